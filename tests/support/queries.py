"""The queries of docs/reference/metrics.md, by the comment above each, and further joins that the labels must allow."""

import re
from pathlib import Path

PAGE = (Path(__file__).parents[2] / "docs/reference/metrics.md").read_text()

QUERIES, CLUSTER_AVAILABILITY, JOB_AVAILABILITY, _DOCUMENTED_JOINS = (
    dict(query.removeprefix("# ").split("\n", 1) for query in block.split("\n\n"))
    for block in re.findall(r"```promql\n(.+?)```", PAGE, re.DOTALL)
)

OWN_RULE = re.search(r"```yaml\n(- alert: NomadProblem.+?)```", PAGE, re.DOTALL)[1]

_AGENT = "job, instance, nomad_cluster, agent"

AGENT_TO_MEMBER = (
    f"max by ({_AGENT}, member, status) (nomad_agent_member_status == 1)"
    f" and on ({_AGENT}, member) max by ({_AGENT}, member) (nomad_agent_info)"
)
MEMBER_TO_RAFT_SERVER = (
    f"max by ({_AGENT}, member, address) (nomad_agent_member_info) * on ({_AGENT}, address) group_left (suffrage)"
    f" max by ({_AGENT}, address, suffrage) (nomad_agent_raft_server_info)"
)
LEADER_TO_MEMBER = (
    f"max by ({_AGENT}, member, address) (nomad_agent_member_info)"
    f" and on ({_AGENT}, address) max by ({_AGENT}, address) (nomad_agent_leader_info)"
)

JOINS = {
    "The gossip status that each server reports about itself": AGENT_TO_MEMBER,
    "Each member with its suffrage as a Raft server": MEMBER_TO_RAFT_SERVER,
    "The member that each server knows as its leader": LEADER_TO_MEMBER,
    **_DOCUMENTED_JOINS,
}
