"""The verdicts about agents and clusters with their advice, as probes, metrics and the status page receive them."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from typing import Any, TypeVar

from nomad_exporter.agents.judge.all_agents import JudgedAgent, judge_agents
from nomad_exporter.agents.judge.cluster import ClusterState, cluster_states
from nomad_exporter.agents.judge.quorum.agent import NO_KNOWN_SERVERS, find_known_servers, find_server_with_same_name
from nomad_exporter.agents.judge.quorum.texts import AWAIT_DISCOVERY, LIST_EVERY_SERVER, with_monitoring_advice
from nomad_exporter.agents.judge.reasons import Question
from nomad_exporter.agents.judge.verdict import Verdict
from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.agents.store import Entry
from nomad_exporter.base.clock import Instant
from nomad_exporter.base.text import format_list
from nomad_exporter.discovery.cluster import Discovery
from nomad_exporter.discovery.gaps import find_undiscovered, group_refused_agents
from nomad_exporter.nomad.agent import AgentKey
from nomad_exporter.nomad.mistakes import MOVE_THE_SETTINGS
from nomad_exporter.nomad.models import Role
from nomad_exporter.problems.situation.advice import needs_advice, with_advice
from nomad_exporter.problems.situation.fleet_state import ClientProfile
from nomad_exporter.problems.situation.stores import Stores

R = TypeVar("R")

MOVE_THE_SEED = f"To monitor the whole cluster, add the seed to --config.file, under discover. {MOVE_THE_SETTINGS}"
"""The advice if the exporter ignores ``--nomad.discover``, because its file lists agents."""


def judge_with_advice(
    known: Stores, entries: Iterable[Entry[Any]], now: Instant, questions: Collection[Question] = tuple(Question)
) -> list[JudgedAgent]:
    """Return the verdicts about the agents in ``entries``, in the same order.

    All monitored servers provide evidence for the verdict ``quorum``, even if they are not in ``entries``. The remedy
    for an agent that is silent or cut off fits what the servers say about it.
    """
    selected = [entry.snapshot for entry in entries]
    if Question.QUORUM in questions:
        judged_agents = _judge_with_quorum(known, _possible_servers(known), selected, now, questions)
    else:
        judged_agents = judge_agents((), selected, now, known.thresholds, questions)
    for judged in judged_agents:
        if needs_advice(judged):  # That is rare, so most probes never look at the nodes.
            return with_advice(judged_agents, known.nodes(now), known.store.servers_of, now, known.thresholds)
    return judged_agents


def judge_alike(
    known: Stores, entries: Iterable[Entry[R]], now: Instant
) -> list[tuple[JudgedAgent, Sequence[Entry[R]]]]:
    """Return the ``entries`` in groups, each with the verdicts about its first agent.

    The healthy clients of a region form a few groups, whose verdicts have the same reasons. Any other agent is alone in
    its group. The verdicts lack the advice of ``judge_with_advice``.
    """
    state = known.fleet_state()
    possible_servers = _possible_servers(known)
    servers_by_cluster = find_known_servers(possible_servers)
    groups: dict[ClientProfile | AgentKey, list[Entry[R]]] = defaultdict(list)
    for entry in entries:
        snapshot = entry.snapshot
        profile = state.profile_at(snapshot, now, known.thresholds)
        servers = servers_by_cluster.get(snapshot.agent.cluster, NO_KNOWN_SERVERS)
        # A client with the name of a server must not share the "safe to stop" of the other clients.
        if profile and find_server_with_same_name(snapshot, servers) is None:
            groups[profile].append(entry)
        else:
            groups[snapshot.agent.key].append(entry)
    firsts = [group[0].snapshot for group in groups.values()]
    judged_agents = _judge_with_quorum(known, possible_servers, firsts, now, tuple(Question))
    return list(zip(judged_agents, groups.values(), strict=True))


def _possible_servers(known: Stores) -> list[Snapshot]:
    """Return the agents on which a quorum verdict can depend."""
    return [entry.snapshot for entry in known.store.entries() if not entry.snapshot.agent.is_discovered_client]


def _judge_with_quorum(
    known: Stores,
    possible_servers: Sequence[Snapshot],
    selected: Sequence[Snapshot],
    now: Instant,
    questions: Collection[Question],
) -> list[JudgedAgent]:
    judged_agents = judge_agents(possible_servers, selected, now, known.thresholds, questions)
    judged_agents = [_with_advice_on_servers(known, judged) for judged in judged_agents]
    gaps = {}
    for discovery in known.discoveries:
        gap = find_undiscovered(Question.QUORUM, discovery)
        if gap:
            gaps[discovery.cluster] = gap
    if not gaps:
        return judged_agents
    return [_withhold_safe_to_stop(judged, gaps) for judged in judged_agents]


def _with_advice_on_servers(known: Stores, judged: JudgedAgent) -> JudgedAgent:
    verdict = judged.verdicts[Question.QUORUM]
    advised = advise_unmonitored(verdict, judged.snapshot.agent.cluster, known.discoveries, known.ignored_discovery)
    return judged if advised is verdict else judged.with_verdict(advised)


def _withhold_safe_to_stop(judged: JudgedAgent, gaps: Mapping[str, Verdict]) -> JudgedAgent:
    """Replace a "safe to stop" if discovery has not found the servers of every region of the agent's cluster.

    ``gaps`` has the verdict ``not_discovered`` for each such cluster, by the name of the cluster.
    A server that discovery has not found yet may have the same name as the agent.
    """
    gap = gaps.get(judged.snapshot.agent.cluster)
    if gap is None or not judged.verdicts[Question.QUORUM].ok:
        return judged
    return judged.with_verdict(gap)


def judge_clusters(known: Stores, judged_agents: Sequence[JudgedAgent], now: Instant) -> list[ClusterState]:
    """Return the state of each cluster, given the verdicts about all its agents."""
    return cluster_states(
        judged_agents, known.store.polled_clusters, now, known.thresholds, listed=known.listed_clusters
    )


def advise_unmonitored(
    verdict: Verdict, cluster: str, discoveries: Iterable[Discovery], ignored_discovery: str
) -> Verdict:
    """Return a quorum verdict about a ``cluster`` or one of its servers, whose remedy asks for no flag that is set."""
    if verdict.own_remedy != LIST_EVERY_SERVER:
        return verdict
    if ignored_discovery:
        return with_monitoring_advice(verdict, MOVE_THE_SEED)
    for discovery in discoveries:
        if discovery.cluster == cluster:
            return with_monitoring_advice(verdict, " ".join(_advise_refused_servers(discovery)) or AWAIT_DISCOVERY)
    return verdict


def _advise_refused_servers(discovery: Discovery) -> Iterator[str]:
    for (_, remedy), agents in group_refused_agents(discovery).items():
        names = [agent.name for agent in agents if agent.role is Role.SERVER]
        if names:
            yield f"Discovery refuses to contact {format_list(names)}. {remedy}"
