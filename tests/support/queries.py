"""The queries of docs/reference/metrics.md, by the comment above each."""

import re
from pathlib import Path

PAGE = (Path(__file__).parents[2] / "docs/reference/metrics.md").read_text()

QUERIES, JOINS = (
    dict(query.removeprefix("# ").split("\n", 1) for query in block.split("\n\n"))
    for block in re.findall(r"```promql\n(.+?)```", PAGE, re.DOTALL)
)

# These are looked up on import, so that a reworded comment already fails the quick tests of the documents.
AGENT_TO_MEMBER = JOINS["The gossip status that each server reports about itself"]
MEMBER_TO_RAFT_SERVER = JOINS["Each member with its suffrage as a Raft server, which says whether it is a voter"]
LEADER_TO_MEMBER = JOINS["The member that each server knows as its leader"]
