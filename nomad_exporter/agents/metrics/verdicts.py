"""Families that depend on the instant of the scrape: the verdicts about agents and about clusters.

The samples of a cluster begin when all its agents have been polled once. They end when it has no agents any more. In a
large fleet, they begin before the clients have been polled, except for the samples that count clients.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any, NamedTuple, TypeVar

from nomad_exporter.agents.judge.all_agents import JudgedAgent
from nomad_exporter.agents.judge.cluster import ClusterState, ClusterStatus
from nomad_exporter.agents.judge.quorum.state import QuorumState
from nomad_exporter.agents.judge.reasons import Question
from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.base.clock import Instant
from nomad_exporter.nomad.sources import HEALTH, SELF, Source
from nomad_exporter.nomad.stats import Number
from nomad_exporter.output.metrics.family import Family, Samples, one, states, with_leading_labels

L = TypeVar("L", bound=str)


_CLUSTER_LABELS = ("nomad_cluster", "nomad_region")


class AgentAtScrape(NamedTuple):
    """An agent and its verdicts at the instant of a scrape. ``max_age`` limits the age of an answer, in seconds."""

    judged_agent: JudgedAgent
    now: Instant
    max_age: float

    @property
    def snapshot(self) -> Snapshot:
        return self.judged_agent.snapshot

    @property
    def is_polled(self) -> bool:
        """Whether the first poll has ended. Before that, no verdict is exported."""
        return self.snapshot.last_poll_ended is not None

    def is_fresh(self, source: Source[Any]) -> bool:
        """Return whether the newest answer of ``source`` is not too old to be exported."""
        return self.judged_agent.snapshot[source].age_without_rest(self.now) <= self.max_age

    def is_current(self, source: Source[Any]) -> bool:
        """Return whether the newest answer of ``source`` still holds at this moment: no later poll has failed."""
        snapshot = self.judged_agent.snapshot
        # Without its leader, a server is not polled for what needs the leader.
        is_unpolled = source.needs_leader and not snapshot.reaches_leader
        return not (is_unpolled or snapshot[source].failure is not None or snapshot.is_silent_since(source))

    @property
    def has_false_claim_to_lead(self) -> bool:
        """Whether the agent claims to lead although it is only a client, or although a newer term has a leader."""
        agent_self = self.snapshot[SELF].answer
        if agent_self is None or not agent_self.is_leader:
            return False
        if self.snapshot.agent.is_client:
            return True
        state = self.judged_agent.quorum_state
        if state is None or state.elected is None:
            return False
        return agent_self.numbers.get("raft.term", 0) < state.elected.term


def _up(agent: AgentAtScrape) -> Samples:
    snapshot = agent.snapshot
    state = snapshot[SELF]
    if snapshot.agent.is_token_withheld and not snapshot.agent.is_client and agent.is_polled:
        return one(0)  # The token is withheld only from a dead server, so no poll of self will show its death.
    if state.last is None:
        return ()
    rest = state.last.rest
    silent_since = snapshot[HEALTH].failing_since
    if silent_since and snapshot.consecutive_failures:
        # The rest ends when a client stops responding, although the next poll of self may be minutes away.
        rest = min(rest, max(0.0, silent_since.since(state.last.ended)))
    # An old answer is not "up": the poller may be stuck, for example in name resolution.
    is_fresh = agent.now.since(state.last.ended) <= agent.max_age + rest
    return one(int(state.failure is None and is_fresh))


def _verdict(question: Question) -> Callable[[AgentAtScrape], Samples]:
    def samples(agent: AgentAtScrape) -> Samples:
        if not agent.is_polled:
            return ()
        return one(int(agent.judged_agent.verdicts[question].ok))

    return samples


def _reasons(agent: AgentAtScrape) -> Samples:
    if not agent.is_polled:
        return ()
    return [((question, verdict.reason), 1) for question, verdict in agent.judged_agent.verdicts.items()]


VERDICTS: tuple[Family[AgentAtScrape], ...] = (
    Family(
        "nomad_agent_up",
        "Whether the last poll of /v1/agent/self succeeded; absent before the first poll.",
        "polls",
        _up,
    ),
    Family(
        "nomad_agent_live",
        "Whether the agent is live, as reported by /health/live.",
        "verdict",
        _verdict(Question.LIVE),
        is_essential=True,
    ),
    Family(
        "nomad_agent_ready",
        "Whether the agent is ready, as reported by /health/ready.",
        "verdict",
        _verdict(Question.READY),
        is_essential=True,
    ),
    Family(
        "nomad_agent_safe_to_stop",
        "Whether the cluster keeps its quorum without the agent, as reported by /health/quorum.",
        "verdict",
        _verdict(Question.QUORUM),
    ),
    Family(
        "nomad_agent_verdict_reason",
        "Reason of each verdict: 1 for the current reason.",
        "verdict",
        _reasons,
        ("verdict", "reason"),
        is_essential=True,
    ),
)
"""The families of the verdicts.

A scrape computes their samples for one healthy client, and copies them to all clients that are alike. So a value that
differs between healthy clients, such as an age, does not belong here.
"""


def _of_cluster(
    name: str, help: str, value: Callable[[ClusterState], Samples], labels: tuple[str, ...] = ()
) -> Family[ClusterState]:
    """Return a family whose samples have the labels of the cluster before the ``labels``."""

    def samples(cluster: ClusterState) -> Samples:
        return with_leading_labels(cluster.key, value(cluster))

    return Family(f"nomad_cluster_{name}", help, "cluster", samples, (*_CLUSTER_LABELS, *labels))


def _of_quorum(value: Callable[[QuorumState], Number | None]) -> Callable[[ClusterState], Samples]:
    def samples(cluster: ClusterState) -> Samples:
        if cluster.quorum is None:
            return ()
        return one(value(cluster.quorum))

    return samples


def _has_leader(cluster: ClusterState) -> Samples:
    if cluster.servers is None or cluster.is_out_of_reach or cluster.lockout:
        return ()
    return one(int(cluster.has_leader))


def _leader_info(cluster: ClusterState) -> Samples:
    if cluster.leader is None:
        return ()
    return [((cluster.leader.agent, cluster.leader.address), 1)]


def _voters(cluster: ClusterState) -> Samples:
    if cluster.quorum is None:
        return ()
    return _by_label(cluster.quorum.voters_by_health)


def _by_label(counts: Mapping[L, int] | None) -> Samples:
    return [((label,), number) for label, number in (counts or {}).items()]


CLUSTERS: tuple[Family[ClusterState], ...] = (
    _of_cluster(
        "state",
        "State of the cluster: 1 for the current state, 0 for the others.",
        lambda cluster: states(cluster.status, ClusterStatus),
        ("state",),
    ),
    _of_cluster("has_leader", "Whether a server recently reached its leader.", _has_leader),
    _of_cluster(
        "leader_info",
        "Leader of the newest term; address is its RPC address.",
        _leader_info,
        ("agent", "address"),
    ),
    _of_cluster(
        "voters",
        "Voters by health; a voter that responds but is not proven healthy is unknown.",
        _voters,
        ("health",),
    ),
    _of_cluster(
        "quorum_size",
        "Voters needed for quorum, a majority of all voters.",
        _of_quorum(lambda quorum: quorum.count.quorum_size),
    ),
    _of_cluster(
        "voters_expected",
        "Highest bootstrap_expect of the living servers.",
        _of_quorum(lambda quorum: quorum.expected),
    ),
    _of_cluster(
        "failure_tolerance",
        "Healthy voters that can be lost; negative if quorum is lost, absent if not known.",
        _of_quorum(lambda quorum: quorum.failure_tolerance),
    ),
    _of_cluster(
        "servers", "Monitored servers of the cluster by state.", lambda cluster: _by_label(cluster.servers), ("state",)
    ),
    _of_cluster(
        "clients", "Monitored clients of the cluster by state.", lambda cluster: _by_label(cluster.clients), ("state",)
    ),
)
