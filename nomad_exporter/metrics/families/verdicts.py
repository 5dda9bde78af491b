"""Families of verdicts, about an agent and about a cluster. They depend on the instant of the scrape.

A cluster has samples from the first poll of its last agent until no agent of the cluster is configured.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any, NamedTuple, TypeVar

from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.base.clock import Instant
from nomad_exporter.metrics.family import Family, Samples, one, states
from nomad_exporter.nomad.sources import SELF, Source
from nomad_exporter.nomad.stats import Number
from nomad_exporter.verdicts.cluster import ClusterState, ClusterStatus
from nomad_exporter.verdicts.evaluate import Evaluation
from nomad_exporter.verdicts.quorum.state import QuorumState
from nomad_exporter.verdicts.reasons import Question

L = TypeVar("L", bound=str)

_CLUSTER_LABELS = ("nomad_cluster", "nomad_region")


# Agents.


class AgentAtScrape(NamedTuple):
    """An agent and its verdicts at the instant of a scrape; ``max_age`` limits the age of an answer, in seconds."""

    evaluation: Evaluation
    now: Instant
    max_age: float

    @property
    def snapshot(self) -> Snapshot:
        return self.evaluation.snapshot

    @property
    def is_polled(self) -> bool:
        """Whether the first poll has ended; before that, no verdict is exported."""
        return self.snapshot.last_poll_ended is not None

    def is_fresh(self, source: Source[Any]) -> bool:
        """Return whether the newest answer of ``source`` is not too old to be exported."""
        return self.evaluation.snapshot[source].age(self.now) <= self.max_age

    def is_current(self, source: Source[Any]) -> bool:
        """Return whether the newest answer of ``source`` still holds at this moment: no later poll has failed."""
        snapshot = self.evaluation.snapshot
        # Without its leader, a server is not polled for what needs the leader.
        is_unpolled = source.needs_leader and not snapshot.reaches_leader
        return not (is_unpolled or snapshot[source].failure is not None or snapshot.is_silent_since(source))

    @property
    def has_void_claim_to_lead(self) -> bool:
        """Whether the agent claims to lead although it is only a client, or although a newer term has a leader."""
        agent_self = self.snapshot[SELF].answer
        if agent_self is None or not agent_self.is_leader:
            return False
        if self.snapshot.agent.is_client:
            return True
        state = self.evaluation.quorum_state
        if state is None or state.elected is None:
            return False
        return agent_self.numbers.get("raft.term", 0) < state.elected.term


def _up(agent: AgentAtScrape) -> Samples:
    state = agent.snapshot[SELF]
    if state.last is None:
        return ()
    # A stale answer is not "up": the poller may be stuck, for example in name resolution.
    is_fresh = agent.now.since(state.last.ended) <= agent.max_age
    return one(int(state.failure is None and is_fresh))


def _verdict(question: Question) -> Callable[[AgentAtScrape], Samples]:
    def samples(agent: AgentAtScrape) -> Samples:
        return one(int(agent.evaluation.verdicts[question].ok) if agent.is_polled else None)

    return samples


def _reasons(agent: AgentAtScrape) -> Samples:
    if not agent.is_polled:
        return ()
    return [((question, verdict.reason), 1) for question, verdict in agent.evaluation.verdicts.items()]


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
    ),
    Family(
        "nomad_agent_ready",
        "Whether the agent is ready, as reported by /health/ready.",
        "verdict",
        _verdict(Question.READY),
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
    ),
    Family(
        "nomad_agent_certificate_expiry_timestamp_seconds",
        "Expiry time of the agent's certificate.",
        "polls",
        lambda agent: one(agent.snapshot.certificates.peer),
    ),
    Family(
        "nomad_exporter_client_certificate_expiry_timestamp_seconds",
        "Expiry time of the client certificate presented to the agent.",
        "polls",
        lambda agent: one(agent.snapshot.certificates.own),
    ),
    Family(
        "nomad_exporter_token_expiry_timestamp_seconds",
        "Expiry time of the ACL token sent to the agent; absent if it has none.",
        "polls",
        lambda agent: one(agent.snapshot.token.expires if agent.snapshot.token else None),
    ),
    Family(
        "nomad_exporter_token_validity_seconds",
        "Time from the issue of this token to its expiry.",
        "polls",
        lambda agent: one(agent.snapshot.token.seconds if agent.snapshot.token else None),
    ),
)


# Clusters.


def _of_cluster(
    name: str, help: str, value: Callable[[ClusterState], Samples], labels: tuple[str, ...] = ()
) -> Family[ClusterState]:
    """Return a family whose samples have the labels of the cluster before those in ``labels``."""

    def samples(cluster: ClusterState) -> Samples:
        return [((cluster.name, cluster.region, *values), number) for values, number in value(cluster)]

    return Family(f"nomad_cluster_{name}", help, "cluster", samples, (*_CLUSTER_LABELS, *labels))


def _of_quorum(value: Callable[[QuorumState], Number | None]) -> Callable[[ClusterState], Samples]:
    def samples(cluster: ClusterState) -> Samples:
        number = value(cluster.quorum) if cluster.quorum else None
        return () if number is None else [((), number)]

    return samples


def _has_leader(cluster: ClusterState) -> Samples:
    if cluster.servers is None or cluster.is_out_of_reach:
        return ()
    return one(int(cluster.has_leader))


def _leader_info(cluster: ClusterState) -> Samples:
    return [((cluster.leader.agent, cluster.leader.address), 1)] if cluster.leader else ()


def _by_label(counts: Mapping[L, int] | None) -> Samples:
    return [((label,), number) for label, number in (counts or {}).items()]


def _nodes(cluster: ClusterState) -> Samples:
    if cluster.nodes is None:
        return ()
    return [((status, str(eligible).lower()), number) for (status, eligible), number in cluster.nodes.counts.items()]


CLUSTERS: tuple[Family[ClusterState], ...] = (
    _of_cluster(
        "state",
        "Condition of the cluster: 1 for the first that applies, 0 for the others.",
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
        lambda cluster: _by_label(cluster.quorum.voters_by_health if cluster.quorum else None),
        ("health",),
    ),
    _of_cluster(
        "quorum_size", "Voters needed for quorum, a majority of all voters.", _of_quorum(lambda q: q.count.quorum_size)
    ),
    _of_cluster(
        "voters_expected", "Servers that the cluster waits for at bootstrap.", _of_quorum(lambda q: q.expected)
    ),
    _of_cluster(
        "failure_tolerance",
        "Healthy voters that can be lost; negative if quorum is lost, absent if not known.",
        _of_quorum(lambda q: q.failure_tolerance),
    ),
    _of_cluster(
        "servers", "Monitored servers of the cluster by state.", lambda cluster: _by_label(cluster.servers), ("state",)
    ),
    _of_cluster(
        "nodes",
        "Nodes that the servers know, by status and eligibility, without those that were replaced.",
        _nodes,
        ("status", "eligible"),
    ),
    _of_cluster(
        "clients", "Monitored clients of the cluster by state.", lambda cluster: _by_label(cluster.clients), ("state",)
    ),
)
