"""The reports of a check on agents and clusters that were polled once. Pure functions."""

from __future__ import annotations

import json
from collections import defaultdict
from collections.abc import Callable, Collection, Container, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from itertools import islice
from typing import Any

from msgspec import structs

from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.base.clock import Instant
from nomad_exporter.base.text import MAX_LISTED, format_list, shorten
from nomad_exporter.cli.check.polls import NOT_POLLED, is_cut_short
from nomad_exporter.nomad.agent import Agent, shared_names
from nomad_exporter.nomad.failures import Failure, failure_remedy
from nomad_exporter.nomad.models import Role
from nomad_exporter.nomad.sources import HEALTH, MEMBERS, Source, enabled_sources
from nomad_exporter.verdicts.cluster import UNKNOWN_REGION, ClusterState, ClusterStatus, cluster_states, cluster_verdict
from nomad_exporter.verdicts.details import NOMAD_HEALTH
from nomad_exporter.verdicts.evaluate import Evaluation, evaluate
from nomad_exporter.verdicts.json_output import clusters_to_dict, summarize, to_dict
from nomad_exporter.verdicts.live import failed_poll_verdict, is_answered_by_another
from nomad_exporter.verdicts.quorum.server import NO_CONFIGURATION
from nomad_exporter.verdicts.reasons import VERDICT_REASONS, Question, VerdictReason
from nomad_exporter.verdicts.report import CheckState, Report, build_cluster_report, build_report, clusters_with_quorum
from nomad_exporter.verdicts.text_output import worst_first
from nomad_exporter.verdicts.thresholds import Thresholds
from nomad_exporter.verdicts.verdict import Verdict, in_brackets

ALWAYS = Instant(float("-inf"), float("-inf"))
"""An instant before any poll."""

NO_TIME_REMEDY = "Raise --timeout, or check fewer agents at a time, so that every poll has enough time."


@dataclass(frozen=True, slots=True)
class Result:
    """The result of a check."""

    agents: Sequence[Report]
    clusters: Sequence[Report] = ()
    """The reports about clusters, which decide if there are any."""

    @property
    def reports(self) -> Sequence[Report]:
        """The reports that decide."""
        return self.clusters or self.agents

    @property
    def state(self) -> CheckState:
        """The state of all together."""
        return worst_first(self.reports)[0].state


def required_sources(question: str, thresholds: Thresholds) -> tuple[Source[Any], ...]:
    """Return the sources to poll for a question."""
    enabled = enabled_sources(autopilot=thresholds.autopilot)
    return tuple(source for source in enabled if source is HEALTH or question in source.verdicts)


def check(
    question: str,
    fleet: Sequence[Snapshot],
    names: Collection[str],
    now: Instant,
    thresholds: Thresholds,
    configured: Collection[Agent] = (),
) -> Result:
    """Answer a question about the agents in ``names``, or about all agents of ``fleet`` if ``names`` is empty.

    As on the path of the verdict, the quorum of several agents is that of their clusters, unless some are named.
    ``configured`` are all agents, including the clients that were not polled for the quorum.
    """
    # A check polls once, or twice if in doubt, so a single answer must count as a stable one, and as proof.
    # All its polls are of one moment, so no good news is older than the trouble of a server.
    stable = [
        structs.replace(snapshot, stable_since=ALWAYS, unhealthy_since=ALWAYS, changed_at=ALWAYS) for snapshot in fleet
    ]
    thresholds = replace(thresholds, lagging_answers=1)
    chosen_names = frozenset(names)
    chosen = [snapshot for snapshot in stable if not names or snapshot.agent.name in chosen_names]
    questions = [Question(question)] if question in set(Question) else []
    evaluations = evaluate(stable, chosen, now, thresholds, questions)
    is_quorum = question == Question.QUORUM  # Only the quorum depends on other agents.
    evidence = _by_cluster(each for each in stable if each.may_be_server) if is_quorum else {}
    servers = {cluster: find_failures(agents) for cluster, agents in evidence.items()}
    shared = shared_names(snapshot.agent for snapshot in fleet)
    agents = [_check_agent(question, evaluation, servers, now, shared) for evaluation in evaluations]
    if not is_quorum or names or len(configured or fleet) == 1:
        return Result(agents)
    if not fleet:
        return Result(agents, _check_clusters_of_clients(configured))
    return Result(agents, _check_clusters(evaluations, now, thresholds))


# Agents.


def _check_agent(
    question: str, evaluation: Evaluation, servers: Mapping[str, Failures], now: Instant, shared: Container[str]
) -> Report:
    """Return the report about one agent; ``servers`` are the failures of the servers that are evidence, by cluster."""
    others = servers.get(evaluation.snapshot.agent.cluster, NO_FAILURES)
    failures = [*failures_of(evaluation.snapshot), *others.kinds]
    verdict = _VERDICTS[question](evaluation)
    if _depends_on_cut_poll(verdict, others):
        verdict = _OUT_OF_TIME
    verdict = _with_remedy(_name_failures(verdict, others), failures)
    return build_report(evaluation, question, now, verdict, is_proven=verdict.is_proven(failures), shared=shared)


def _live(evaluation: Evaluation) -> Verdict:
    failure = evaluation.snapshot[HEALTH].failure
    # Neither the response of another service nor an unknown host name shows whether the agent is live.
    if is_answered_by_another(evaluation.snapshot):
        return replace(evaluation.verdicts[Question.LIVE], reason=VerdictReason.POLL_ERROR)
    if failure and failure.is_inconclusive:
        return _failed_poll(Question.LIVE, evaluation.snapshot)
    return evaluation.verdicts[Question.LIVE]


def _health(evaluation: Evaluation) -> Verdict:
    """Return what Nomad reports as a verdict."""
    health = evaluation.snapshot[HEALTH]
    if health.answer is None:
        return _failed_poll(Question.READY, evaluation.snapshot)
    messages = "; ".join(f"{role}: {check.message}" for role, check in sorted(health.answer.plain.checks.items()))
    reason = VerdictReason.OK if health.answer.plain.status == 200 else VerdictReason.UNHEALTHY
    return Verdict(Question.READY, reason, f"Nomad reports {messages}.")


def _failed_poll(question: Question, snapshot: Snapshot) -> Verdict:
    failure = snapshot[HEALTH].failure
    return failed_poll_verdict(question, snapshot, failure, f"Poll of /v1/agent/health failed{in_brackets(failure)}.")


_VERDICTS: Mapping[str, Callable[[Evaluation], Verdict]] = {
    Question.LIVE: _live,
    Question.READY: lambda evaluation: evaluation.verdicts[Question.READY],
    Question.QUORUM: lambda evaluation: evaluation.verdicts[Question.QUORUM],
    NOMAD_HEALTH: _health,
}


# Clusters.


def _check_clusters(evaluations: Sequence[Evaluation], now: Instant, thresholds: Thresholds) -> list[Report]:
    fleet = {each.snapshot.agent.key: each.snapshot for each in evaluations}
    names = {snapshot.agent.cluster for snapshot in fleet.values()}
    regions = {cluster: _assumed_region(agents) for cluster, agents in _by_cluster(fleet.values()).items()}
    assumed = [each._replace(snapshot=_assume_labels(each.snapshot, regions)) for each in evaluations]
    clusters = clusters_with_quorum(cluster_states(assumed, names, now, thresholds))
    return [_check_cluster(cluster, [fleet[cluster.name, name] for name in cluster.agents]) for cluster in clusters]


def _check_clusters_of_clients(clients: Iterable[Agent]) -> list[Report]:
    """Return a no for each cluster of these clients, because no server is there to ask."""
    labels = dict.fromkeys((client.cluster, client.region or UNKNOWN_REGION) for client in clients)
    return [_check_cluster(ClusterState(name=name, region=region), []) for name, region in labels]


def _assumed_region(agents: Sequence[Snapshot]) -> str:
    """Return the region of the agents of one cluster that do not report one; empty if no server responds."""
    answers = [answer for agent in agents if (answer := agent[MEMBERS].answer)]
    responding = {agent.region for agent in agents if Role.SERVER in agent.roles} - {""}
    # The agents may be the servers of a region that gossip lists and of which no server responds.
    missing = {member.region for answer in answers for member in answer.members} - responding - {""}
    return UNKNOWN_REGION if missing else min(responding, default="")


def _assume_labels(snapshot: Snapshot, regions: Mapping[str, str]) -> Snapshot:
    """Return the snapshot with a configured role and region, which a running exporter would have learned before."""
    agent = snapshot.agent
    roles = frozenset({Role.SERVER if snapshot.may_be_server else Role.CLIENT})
    region = snapshot.known_region or regions[agent.cluster]
    return structs.replace(snapshot, agent=replace(agent, roles=roles, region=region))


def _check_cluster(cluster: ClusterState, servers: Sequence[Snapshot]) -> Report:
    failed, failures = find_failures(servers), [failure for server in servers if (failure := server[HEALTH].failure)]
    status, verdict = cluster.status, cluster_verdict(cluster)
    # A check polls once, so it knows no Raft configuration of servers that do not respond.
    if not (cluster.quorums or cluster.is_out_of_reach) and 0 < len(failures) == len(servers):
        status, verdict = ClusterStatus.UNKNOWN, Verdict(Question.QUORUM, VerdictReason.UNKNOWN, NO_CONFIGURATION)
        if all(failure.counts_as_lost_voter for failure in failures):
            message = f"No server responds: {failed.describe()}."
            status, verdict = ClusterStatus.QUORUM_LOST, Verdict(Question.QUORUM, VerdictReason.QUORUM_LOST, message)
    if _depends_on_cut_poll(verdict, failed):
        status = ClusterStatus.UNKNOWN
        verdict = _OUT_OF_TIME
    verdict = _with_remedy(_name_failures(verdict, failed), failed.kinds)
    return build_cluster_report(cluster, verdict, status, is_proven=verdict.is_proven(failed.kinds))


# Evidence.


def _by_cluster(fleet: Iterable[Snapshot]) -> Mapping[str, Sequence[Snapshot]]:
    clusters: dict[str, list[Snapshot]] = defaultdict(list)
    for snapshot in fleet:
        clusters[snapshot.agent.cluster].append(snapshot)
    return clusters


_OUT_OF_TIME = Verdict(Question.QUORUM, VerdictReason.UNKNOWN, "The check had too little time to poll every server.")


def _depends_on_cut_poll(verdict: Verdict, evidence: Failures) -> bool:
    """Return whether a verdict about the quorum might differ if the polls of all servers had had enough time."""
    if not evidence.has_cut_server:
        return False
    # The server may hang, which weaker evidence would hide. It may also be the healthy leader that seems to be missing.
    return verdict.ok or all(failure.is_own for failure in evidence.kinds)


def _name_failures(verdict: Verdict, evidence: Failures) -> Verdict:
    """Return the verdict; if too little is known, its message names what failed of the ``evidence``."""
    is_explained = VERDICT_REASONS[verdict.reason].is_conclusive and verdict.reason is not VerdictReason.NO_LEADER
    if verdict.ok or is_explained:
        return verdict
    failures = evidence.describe(verdict.message)
    return replace(verdict, message=f"{verdict.message} Not reporting: {failures}.") if failures else verdict


def _with_remedy(verdict: Verdict, failures: Sequence[Failure]) -> Verdict:
    """Return the verdict, with the remedy for the failed polls if they are why nothing is known."""
    if not failures or (verdict.is_proven(failures) and verdict.reason is not VerdictReason.UNKNOWN):
        return verdict
    if any(map(_is_lack_of_time, failures)):
        return replace(verdict, own_remedy=NO_TIME_REMEDY)
    return replace(verdict, own_remedy=failure_remedy(failures[0]))


def _is_lack_of_time(failure: Failure) -> bool:
    return failure == NOT_POLLED or is_cut_short(failure)


# Output.


def downgrade_critical(result: Result) -> Result:
    """Return the result with WARNING instead of CRITICAL."""
    agents, clusters = (
        [
            report._replace(state=CheckState.WARNING) if report.state is CheckState.CRITICAL else report
            for report in reports
        ]
        for reports in (result.agents, result.clusters)
    )
    return Result(agents, clusters)


def format_json(question: str, result: Result) -> str:
    """Return the object that the path of the question returns, with the state of the check.

    Several agents and their clusters are listed, too. A cluster has a state of its own, so only its entry in the list
    has that.
    """
    reports = worst_first(result.reports)
    failing = [report for report in reports if not report.verdict.ok]
    if result.clusters:
        found = {**clusters_to_dict(reports), "clusters": [to_dict(report) for report in result.clusters]}
    elif len(reports) == 1:
        found = {**to_dict(reports[0])}
    else:
        found = {**summarize(question, len(reports), len(reports) - len(failing), failing)}
    agents = [{"state": each.state.name, **to_dict(each)} for each in result.agents]
    listed = {"agents": agents} if len(agents) > 1 or result.clusters else {}
    return json.dumps({"verdict": question, **found, "state": result.state.name, **listed}, indent=2)


# Failed polls, reduced to what a report needs, so that no agent is compared with every other.


@dataclass(frozen=True, slots=True)
class Failures:
    """The failed polls of several agents."""

    names: Mapping[str, str] = field(default_factory=dict)
    """The names of the agents, by the text of the first failure of each."""
    kinds: Sequence[Failure] = ()
    """The first failure, and the first of each other kind: the state of a report depends on the kinds alone."""
    has_cut_server: bool = False
    """Whether a poll of an agent that is known to be a server was cut short."""

    def describe(self, known: str = "") -> str:
        """Return the first agents with their failures, except for failures that the text ``known`` has."""
        described = (f"{names}{failure}" for failure, names in self.names.items() if failure not in known)
        return ", ".join(shorten([*islice(described, MAX_LISTED + 1)]))


NO_FAILURES = Failures()


def failures_of(snapshot: Snapshot) -> list[Failure]:
    """Return the failures of the newest polls of an agent."""
    return [state.failure for state in snapshot.source_states if state.failure]


def find_failures(agents: Iterable[Snapshot]) -> Failures:
    """Return the failures of the newest polls of these agents."""
    names: dict[str, list[str]] = defaultdict(list)
    kinds: dict[tuple[bool, ...], Failure] = {}
    has_cut_server = False
    for agent in agents:
        failures = failures_of(agent)
        if Role.SERVER in agent.known_roles and any(map(is_cut_short, failures)):
            has_cut_server = True
        if failures:
            names[in_brackets(failures[0])].append(agent.agent.name)
        for failure in failures:
            kinds.setdefault((failure.is_own, failure.is_foreign, _is_lack_of_time(failure)), failure)
    listed = {failure: format_list(failed) for failure, failed in names.items()}
    return Failures(listed, [*kinds.values()], has_cut_server)
