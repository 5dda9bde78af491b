"""The regions of ``check jobs``, and the agents through which the jobs of each region can be read. All is pure.

A token that may only read jobs does not reveal the region of an agent. So agents are grouped by the leader that they
name, which needs no token.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace

from nomad_exporter.agents.judge.verdict import in_brackets
from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.base.text import format_list
from nomad_exporter.cli.check.failures import NO_TIME_REMEDY, is_lack_of_time
from nomad_exporter.cli.check.reports import gossiped_regions, group_by_cluster, guess_region
from nomad_exporter.discovery.trust import Seed
from nomad_exporter.jobs.judge.region import GapReason, JobsGap
from nomad_exporter.nomad.agent import UNKNOWN_REGION, Agent, RegionKey
from nomad_exporter.nomad.failures import Failure, failure_remedy
from nomad_exporter.nomad.models import Role
from nomad_exporter.nomad.sources import HEALTH, MEMBERS, SELF
from nomad_exporter.nomad.sources.leader import LEADER
from nomad_exporter.output.reports.remedy import Remedy

SOURCES = (HEALTH, LEADER, SELF, MEMBERS)
"""The sources to poll. Only the first two must be answered; the others add the names of the regions."""

MAX_CLIENTS = 3
"""How many of the configured clients of a region are polled. Any client can forward the requests."""

_NO_LEADER_REMEDY = Remedy("Without a leader, the state of the jobs may be out of date.", "nomad-exporter check quorum")
_NAME_THE_REGIONS = Remedy(
    "The check cannot tell whether these agents belong to another region, which it has not read. Bring them "
    "back, or set the key region of each agent in --config.file."
)
_SEVERAL_LEADERS = JobsGap(
    GapReason.UNREAD,
    "the agents name different leaders",
    Remedy(
        "During an election, ask again. If the agents belong to several Nomad clusters, set the key cluster of each "
        "agent in --config.file."
    ),
)


@dataclass(frozen=True, slots=True)
class RegionAccess:
    """The way to the jobs of one region."""

    region: RegionKey
    agents: Sequence[Snapshot] = ()
    """The agents that reach the region's leader, in the order in which to ask them."""
    gap: JobsGap | None = None
    """Why there are no ``agents``."""


def choose_candidates(agents: Iterable[Agent], seeds: Iterable[Seed]) -> list[Agent]:
    """Return the agents to poll: all that may be servers, and a few clients. A seed counts as an agent."""
    known = list(agents)
    addresses = {(agent.cluster, agent.address) for agent in known}
    for seed in seeds:
        if (seed.agent.cluster, seed.agent.address) not in addresses:
            known.append(replace(seed.agent, name=str(seed.agent.address)))
    clients: Counter[tuple[str, str]] = Counter()
    candidates = []
    for agent in known:
        if agent.is_client:
            clients[agent.cluster, agent.region] += 1
        if not agent.is_client or clients[agent.cluster, agent.region] <= MAX_CLIENTS:
            candidates.append(agent)
    return candidates


def find_unplaced(agents: Iterable[Agent], fleet: Sequence[Snapshot]) -> list[Agent]:
    """Return the ``agents`` that must be polled too, because they may belong to a region that ``fleet`` lacks.

    That is each agent without a configured region, unless gossip shows that its cluster has only one region.
    """
    polled = {snapshot.agent for snapshot in fleet}
    single = {cluster for cluster, members in group_by_cluster(fleet).items() if len(gossiped_regions(members)) == 1}
    return [agent for agent in agents if agent not in polled and not agent.region and agent.cluster not in single]


def is_server(snapshot: Snapshot) -> bool:
    """Return whether an agent says that it is a server, and is not configured as a client."""
    return snapshot.may_be_server and Role.SERVER in snapshot.roles


def find_access(fleet: Iterable[Snapshot]) -> list[RegionAccess]:
    """Return the way to each region of the polled agents."""
    return [access for cluster, agents in group_by_cluster(fleet).items() for access in _of_cluster(cluster, agents)]


def _of_cluster(cluster: str, agents: Sequence[Snapshot]) -> Iterator[RegionAccess]:
    groups_by_region = _group_by_leader(agents)
    for name, groups in groups_by_region.items():
        region = RegionKey(cluster, name or UNKNOWN_REGION)
        if name and len(groups) > 1:
            yield RegionAccess(region, gap=_SEVERAL_LEADERS)
        else:
            yield from (RegionAccess(region, group) for group in groups)
    # Without gossip, nothing shows that a silent agent belongs to one of the regions that were found.
    guessed_region = guess_region(agents) if gossiped_regions(agents) else ""
    cut_off: dict[str, list[Snapshot]] = defaultdict(list)
    for agent in agents:
        if not _leader_of(agent):
            cut_off[agent.known_region or guessed_region].append(agent)
    for name, members in cut_off.items():
        if name and name in groups_by_region:
            continue
        gap = _explain_cut_off(members)
        if not name and groups_by_region:
            gap = replace(gap, remedy=_NAME_THE_REGIONS)
        yield RegionAccess(RegionKey(cluster, name or UNKNOWN_REGION), gap=gap)


def _group_by_leader(agents: Iterable[Snapshot]) -> dict[str, list[list[Snapshot]]]:
    """Return the groups of agents that name the same leader, by the name of their region, which may be empty."""
    by_leader: dict[str, list[Snapshot]] = defaultdict(list)
    # Servers come first, because only they receive the jobs token. The leader saves forwarding each request.
    for agent in sorted(agents, key=lambda agent: (not is_server(agent), not agent.is_leader)):
        leader = _leader_of(agent)
        if leader:
            by_leader[leader].append(agent)
    by_region: dict[str, list[list[Snapshot]]] = defaultdict(list)
    for group in by_leader.values():
        name = next((agent.known_region for agent in group if agent.known_region), "")
        by_region[name].append(group)
    return dict(by_region)


def _leader_of(agent: Snapshot) -> str:
    """Return the address of the leader that an agent reaches, or an empty text."""
    leader = agent[LEADER].answer
    if leader is None or agent.other_agent or (is_server(agent) and not agent.reaches_leader):
        return ""
    return leader.address


def _explain_cut_off(agents: Sequence[Snapshot]) -> JobsGap:
    """Return why none of the agents of a region reaches a leader."""
    leaderless = [agent.agent.name for agent in agents if not _failure_of(agent)]
    if leaderless:
        return JobsGap(GapReason.UNREAD, f"no leader is reached through {format_list(leaderless)}", _NO_LEADER_REMEDY)
    failures = {agent.agent.name: _failure_of(agent) for agent in agents}
    names = [f"{name}{in_brackets(failure)}" for name, failure in failures.items()]
    remedy = Remedy(failure_remedy(_failure_of(agents[0])))
    if any(failure and is_lack_of_time(failure) for failure in failures.values()):
        remedy = NO_TIME_REMEDY
    return JobsGap(GapReason.UNREAD, f"no usable response from {format_list(names)}", remedy)


def _failure_of(agent: Snapshot) -> Failure | None:
    return agent[HEALTH].failure or agent[LEADER].failure
