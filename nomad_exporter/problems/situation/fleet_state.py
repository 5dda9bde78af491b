"""The state of the fleet: the newest verdicts about each agent, the status of each cluster, and their timelines.

The state groups the healthy clients that are alike, so that the search for problems inspects only one of each group.
"""

from __future__ import annotations

import math
from collections import Counter, defaultdict
from collections.abc import Container, Hashable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, NamedTuple

from nomad_exporter.agents.judge.all_agents import AgentState, JudgedAgent, judge_agent, judge_agents
from nomad_exporter.agents.judge.cluster import ClusterState, ClusterStatus, cluster_states
from nomad_exporter.agents.judge.reasons import Question, VerdictReason
from nomad_exporter.agents.judge.thresholds import Thresholds
from nomad_exporter.agents.judge.verdict import Verdict
from nomad_exporter.agents.snapshot import Reading, Snapshot
from nomad_exporter.base.clock import Instant
from nomad_exporter.nomad.agent import Agent, AgentKey, RegionKey
from nomad_exporter.nomad.models import Role
from nomad_exporter.nomad.sources import HEALTH, SELF
from nomad_exporter.nomad.token_excess import Excess
from nomad_exporter.problems.situation.expiry import Renewal, expiring_token, find_renewals, has_unseen_certificate
from nomad_exporter.problems.situation.timeline import UNSEEN, Timeline
from nomad_exporter.regions.lists import RegionSource

LOGGED_QUESTIONS = (Question.LIVE, Question.READY)
"""The verdicts that are logged for each agent. ``quorum`` is left out, because it changes for all servers at once."""

READY_INTERVALS = 4
"""For how many health intervals the verdicts about a ready agent are reused.

By default, ``self`` is polled every three health intervals, and each of its readings causes new verdicts.
"""


class ClientProfile(NamedTuple):
    """All that the finders of problems can read from a healthy client. One client stands for all that are alike."""

    region: RegionKey
    is_token_withheld: bool
    acl_enabled: bool | None
    token_excess: Excess | None
    token_expiry: float | None
    """When the exporter's token expires, if that is soon."""
    exporter_renewals: tuple[Renewal, ...]
    """What needs renewal in the chain of the exporter's certificate."""
    ca_renewals: tuple[Renewal, ...]
    """The client's CA, if that needs renewal."""
    has_unseen_certificate: bool


class AgentsToInspect(NamedTuple):
    """The servers, the clients with any sign of trouble, and one of each group of healthy clients that are alike."""

    snapshots: Sequence[Snapshot] = ()
    left_out: Mapping[RegionKey, int] = {}
    """The number of the other clients in each region."""


def profile_of(judged: JudgedAgent, now: Instant) -> ClientProfile | None:
    """Return the profile of a healthy client, or None for an agent that can have a problem of its own."""
    snapshot = judged.snapshot
    if snapshot.roles != {Role.CLIENT} or judged.state is not AgentState.READY:
        return None
    agent_self = snapshot[SELF].answer
    is_known_as_client = agent_self is not None and agent_self.roles == {Role.CLIENT}
    if not (is_known_as_client or snapshot.agent.is_token_withheld):
        return None
    if any(state.failure for state in snapshot.states.values()):
        return None
    renewals = find_renewals(snapshot.certificates.peer, now) + find_renewals(snapshot.agent.direct_chain, now)
    if not all(renewal.is_ca for renewal in renewals):
        return None
    return ClientProfile(
        RegionKey(snapshot.agent.cluster, snapshot.known_region),
        snapshot.agent.is_token_withheld,
        snapshot.acl_enabled,
        snapshot.token_excess,
        expiring_token(snapshot.token, now),
        find_renewals(snapshot.certificates.own, now),
        renewals,
        has_unseen_certificate(snapshot),
    )


def select_agents_to_inspect(groups: Mapping[ClientProfile | None, Sequence[Snapshot]]) -> AgentsToInspect:
    """Return the agents to inspect, given all agents by their profile."""
    snapshots = list(groups.get(None, ()))
    left_out: Counter[RegionKey] = Counter()
    with_acls = {snapshot.agent.cluster for snapshot in snapshots if snapshot.acl_enabled}
    with_acls.update(profile.region.cluster for profile in groups if profile and profile.acl_enabled)
    for profile, clients in groups.items():
        if profile is None:
            continue
        if profile.acl_enabled is False and profile.region.cluster in with_acls:
            snapshots += clients  # Each of them has a problem.
        else:
            snapshots.append(clients[0])
            left_out[profile.region] += len(clients) - 1
    return AgentsToInspect(snapshots, left_out)


class KnownAgent(NamedTuple):
    """The newest verdicts about an agent."""

    agent: Agent
    verdicts: Mapping[Question, Verdict]
    """The newest verdicts, ignoring those with the reason ``starting`` and those that are ok only for lack of polls."""
    timeline: Timeline = UNSEEN
    reading: Reading[Any] | None = None
    """The snapshot's ``last_significant_reading`` when it was judged. Any later one causes new verdicts."""
    expires_at: float = -math.inf
    """When to judge the agent again even without a new reading, in monotonic time. Verdicts also depend on ages."""
    is_client: bool = False
    profile: ClientProfile | None = None
    """None unless the agent is a healthy client."""


KnownAgents = Mapping[AgentKey, KnownAgent]
"""What is known about each agent."""


@dataclass(frozen=True, slots=True)
class KnownCluster:
    """The ``state`` of a cluster, and the single word that sums it up (``status``).

    If the status becomes unknown, ``state`` and ``status`` keep their previous values for a short time.
    """

    state: ClusterState
    status: ClusterStatus
    unknown_since: Instant | None = None
    """When the status became unknown. None if the status is known."""
    timeline: Timeline = UNSEEN
    """Records every status, even a status that was unknown only for a short time."""


KnownClusters = Mapping[tuple[str, str], KnownCluster]
"""The clusters that have a status, by their labels ``nomad_cluster`` and ``nomad_region``."""


class Circumstances(NamedTuple):
    """What the status of a node or a job depends on, beside its own judgement."""

    is_outdated: bool
    """Whether the newest read is out of date."""
    failing_nodes: frozenset[str]
    """The IDs of the nodes on which allocations cannot start."""


class Timelines(NamedTuple):
    """The timelines of the nodes of a region by their IDs, or of its jobs by their keys."""

    by_key: Mapping[Hashable, Timeline]
    statuses: Mapping[Any, Any]
    """The present status of each member, by the same keys."""
    members: object
    """The judged nodes or jobs that the timelines have seen last."""
    circumstances: Circumstances


RegionTimelines = Mapping[tuple[RegionKey, RegionSource[Any, Any]], Timelines]
"""The timelines of each list of each region."""


@dataclass(frozen=True, slots=True)
class FleetState:
    """What is known about all agents and clusters at one instant, and the timelines of all nodes and jobs."""

    agents: KnownAgents = field(default_factory=dict)
    clusters: KnownClusters = field(default_factory=dict)
    thresholds: Thresholds | None = None
    """The thresholds with which the verdicts were made. A reload can change them."""
    regions: RegionTimelines = field(default_factory=dict)
    to_inspect: AgentsToInspect = field(default_factory=AgentsToInspect)

    def timeline_of(self, region: RegionKey, source: RegionSource[Any, Any], key: Hashable) -> Timeline:
        """Return the timeline of a node by its ID, or of a job by its key."""
        timelines = self.regions.get((region, source))
        return timelines.by_key.get(key, UNSEEN) if timelines else UNSEEN

    def profile_at(self, snapshot: Snapshot, now: Instant, thresholds: Thresholds) -> ClientProfile | None:
        """Return the profile of a client that was healthy at the watch's last tick, if it is certain to be healthy now.

        That is so if the client has only repeated itself since, and none of its answers is overdue.
        """
        known = self.agents.get(snapshot.agent.key)
        if known is None or known.profile is None or thresholds is not self.thresholds:
            return None
        is_overdue = snapshot[HEALTH].age_without_rest(now) > min(thresholds.max_health_age, thresholds.max_age)
        return known.profile if _is_still_valid(known, snapshot, now) and not is_overdue else None


def next_state(
    before: FleetState,
    fleet: Sequence[Snapshot],
    polled: Container[str],
    now: Instant,
    thresholds: Thresholds,
    listed: Container[str] = (),
) -> FleetState:
    """Return the state of the ``fleet`` at this instant, and reuse the verdicts in ``before`` that are still valid.

    ``polled`` are the names of the clusters in which every agent has been polled.
    ``listed`` are the names of the clusters without discovery.
    """
    has_same_thresholds = thresholds == before.thresholds
    agents = {}
    servers = []
    by_profile: dict[ClientProfile | None, list[Snapshot]] = defaultdict(list)
    for snapshot in fleet:
        key = snapshot.agent.key
        known = before.agents.get(key)
        if not (known and has_same_thresholds and _is_still_valid(known, snapshot, now)):
            known = _update_agent(known, snapshot, now, thresholds)
        agents[key] = known
        by_profile[known.profile].append(snapshot)
        if not known.is_client:
            servers.append(snapshot)
    # Most agents are clients. They matter to a cluster's status only if a server has not reported its region.
    has_all_regions = all(server.known_region for server in servers)
    relevant = servers if has_all_regions else fleet
    clusters = update_clusters(before.clusters, relevant, polled, now, thresholds, listed)
    return FleetState(agents, clusters, thresholds, to_inspect=select_agents_to_inspect(by_profile))


def known_about(agent: Agent, known: KnownAgent | None) -> KnownAgent:
    """Return ``known`` if it is about this agent, and an empty record otherwise.

    After a reload, an agent with other settings may have the same name.
    """
    if known and (known.agent is agent or known.agent == agent):
        return known
    return KnownAgent(agent, {})


def _is_still_valid(known: KnownAgent, snapshot: Snapshot, now: Instant) -> bool:
    """Return whether the snapshot need not be judged again."""
    return (
        known.reading is snapshot.last_significant_reading
        and known.agent is snapshot.agent
        and now.monotonic < known.expires_at
    )


def _update_agent(known: KnownAgent | None, snapshot: Snapshot, now: Instant, thresholds: Thresholds) -> KnownAgent:
    """Judge an agent. Keep its known verdict if the new verdict is ``starting``, or ok only for lack of polls."""
    before = known_about(snapshot.agent, known)
    judged = judge_agent(snapshot, None, now, thresholds, LOGGED_QUESTIONS)
    verdicts = dict(before.verdicts)
    for question, verdict in judged.verdicts.items():
        if not verdict.is_assumed and verdict.reason is not VerdictReason.STARTING:
            verdicts[question] = verdict
    state = judged.state
    timeline = before.timeline
    if snapshot.is_polled:
        timeline = timeline.after(state, state.tone, now)
    # Nearly all agents are ready. Without a new reading, a ready agent changes only when its answers become too old.
    intervals = READY_INTERVALS if state is AgentState.READY else 1
    expires_at = now.monotonic + intervals * thresholds.max_health_interval + snapshot.rest
    if snapshot.last_poll_ended is None:
        expires_at = math.inf  # Nothing has an age yet, and the first polls of a large fleet take minutes.
    profile = profile_of(judged, now)
    if profile and not profile.is_token_withheld:
        expires_at = min(expires_at, now.monotonic + thresholds.max_age - snapshot[SELF].age_without_rest(now))
    is_client = snapshot.known_roles == {Role.CLIENT}
    reading = snapshot.last_significant_reading
    return KnownAgent(snapshot.agent, verdicts, timeline, reading, expires_at, is_client, profile)


def update_clusters(
    known: KnownClusters,
    fleet: Sequence[Snapshot],
    polled: Container[str],
    now: Instant,
    thresholds: Thresholds,
    listed: Container[str] = (),
) -> KnownClusters:
    """Return the clusters of a fleet that have a status.

    ``polled`` are the names of the clusters in which every agent has been polled.
    ``listed`` are the names of the clusters without discovery.
    """
    # Most agents are clients, and a cluster of clients alone has no status.
    servers = [snapshot for snapshot in fleet if snapshot.known_roles != {Role.CLIENT}]
    polled_servers = [server for server in servers if server.is_polled]
    judged_agents = judge_agents(servers, polled_servers, now, thresholds, [Question.QUORUM])
    clusters = {}
    for state in cluster_states(judged_agents, polled, now, thresholds, fleet, listed):
        status = state.status
        if not state.is_polled or status is None:
            continue
        key = (state.name, state.region)
        before = known.get(key)
        timeline = before.timeline if before else UNSEEN
        new = KnownCluster(state, status, timeline=timeline.after(status, state.tone, now))
        if before and status is ClusterStatus.UNKNOWN:
            new = _delay_unknown(before, new, now, thresholds.max_age)
        clusters[key] = new
    return clusters


def _delay_unknown(before: KnownCluster, unknown: KnownCluster, now: Instant, delay: float) -> KnownCluster:
    """Keep the previous status of a cluster until its status has been unknown for ``delay`` seconds."""
    # During an election, evidence about some voters is missing for a few seconds.
    since = before.unknown_since or now
    reported = before if now.since(since) < delay else unknown
    return replace(reported, unknown_since=since, timeline=unknown.timeline)
