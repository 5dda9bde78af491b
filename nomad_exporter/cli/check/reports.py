"""The reports of a check, made from the snapshots of the agents that it has polled. All functions are pure."""

from __future__ import annotations

from collections.abc import Callable, Collection, Container, Mapping, Sequence
from dataclasses import replace
from functools import partial
from typing import Any

from msgspec import structs

from nomad_exporter.agents.judge.details import NOMAD_HEALTH
from nomad_exporter.agents.judge.evaluate import Evaluation, evaluate
from nomad_exporter.agents.judge.live import failed_poll_verdict, is_answered_by_another
from nomad_exporter.agents.judge.reasons import Question, VerdictReason
from nomad_exporter.agents.judge.report import build_report
from nomad_exporter.agents.judge.thresholds import Thresholds
from nomad_exporter.agents.judge.verdict import Verdict, in_brackets
from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.base.clock import Instant
from nomad_exporter.cli.check.clusters import group_by_cluster, report_clusters, report_clusters_without_servers
from nomad_exporter.cli.check.failures import (
    NO_FAILURES,
    OUT_OF_TIME,
    Failures,
    depends_on_poll_cut_short,
    failures_of,
    find_failures,
    with_failed_servers,
    with_remedy_for_failures,
)
from nomad_exporter.cli.check.nodes import ListedNodes
from nomad_exporter.cli.check.result import Result
from nomad_exporter.nomad.agent import Agent, RegionKey, shared_names
from nomad_exporter.nomad.sources import HEALTH, AgentSource, enabled_sources
from nomad_exporter.output.reports.report import Report
from nomad_exporter.problems.situation.advice import with_advice

_BEFORE_ANY_POLL = Instant(float("-inf"), float("-inf"))


def required_sources(question: str, thresholds: Thresholds) -> tuple[AgentSource[Any], ...]:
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
    *,
    nodes: ListedNodes | None = None,
) -> Result:
    """Answer a question about the agents with these ``names``, or about the whole ``fleet`` if ``names`` is empty.

    As at ``/health/quorum``, a question about the quorum of several agents without names is about their clusters.
    ``configured`` are all agents, including the clients that were not polled for the quorum. The ``nodes`` may
    explain why a client does not respond.
    """
    settled = [_as_settled(snapshot) for snapshot in fleet]
    # The exporter wants two answers in a row that lack the leader's entries before it concludes that a server does not
    # store them. A check has time for only a few polls, so one such answer is enough.
    thresholds = replace(thresholds, lagging_answers=1)
    wanted_names = frozenset(names)
    selected = [snapshot for snapshot in settled if not names or snapshot.agent.name in wanted_names]
    questions = [] if question == NOMAD_HEALTH else [Question(question)]
    evaluations = evaluate(settled, selected, now, thresholds, questions)
    evaluations = with_advice(evaluations, nodes or {}, partial(_servers_of, settled), now, thresholds)
    agents = _report_agents(question, evaluations, settled, now)
    is_about_clusters = question == Question.QUORUM and not names and len(configured or fleet) != 1
    if not is_about_clusters:
        return Result(agents)
    if not fleet:
        return Result(agents, report_clusters_without_servers(configured))
    return Result(agents, report_clusters(evaluations, now, thresholds))


def _servers_of(fleet: Sequence[Snapshot], region: RegionKey) -> list[Snapshot]:
    return [snapshot for snapshot in fleet if snapshot.server_region == region]


def _as_settled(snapshot: Snapshot) -> Snapshot:
    """Return the snapshot as if the agent had always been in its current state.

    The exporter polls each server at another time, so two rules of the quorum wait for further polls. A check polls all
    servers at the same time, and has no further polls to wait for:

    - If servers report different leaders or voters, the exporter waits until they repeat the report. For a check, the
      servers are in conflict at once.
    - If one server becomes unhealthy, the exporter waits for newer answers from the other servers. In a check, these
      answers are already as new as the answer of the unhealthy server.
    """
    return structs.replace(
        snapshot, stable_since=_BEFORE_ANY_POLL, unhealthy_since=_BEFORE_ANY_POLL, changed_at=_BEFORE_ANY_POLL
    )


def _report_agents(
    question: str, evaluations: Sequence[Evaluation], fleet: Sequence[Snapshot], now: Instant
) -> list[Report]:
    server_failures: Mapping[str, Failures] = {}
    # Only the quorum depends on other agents.
    if question == Question.QUORUM:
        servers_by_cluster = group_by_cluster(snapshot for snapshot in fleet if snapshot.may_be_server)
        server_failures = {cluster: find_failures(servers) for cluster, servers in servers_by_cluster.items()}
    shared = shared_names(snapshot.agent for snapshot in fleet)
    reports = []
    for evaluation in evaluations:
        servers = server_failures.get(evaluation.snapshot.agent.cluster, NO_FAILURES)
        reports.append(_report_agent(question, evaluation, servers, now, shared))
    return reports


def _report_agent(
    question: str, evaluation: Evaluation, servers: Failures, now: Instant, shared: Container[str]
) -> Report:
    """Return the report about one agent. ``servers`` are the failures of the servers that the verdict depends on."""
    failures = [*failures_of(evaluation.snapshot), *servers.kinds]
    verdict = _VERDICTS[question](evaluation)
    if depends_on_poll_cut_short(verdict, servers):
        verdict = OUT_OF_TIME
    verdict = with_failed_servers(verdict, servers)
    verdict = with_remedy_for_failures(verdict, failures)
    return build_report(evaluation, question, now, verdict, is_proven=verdict.is_proven(failures), shared=shared)


def _live(evaluation: Evaluation) -> Verdict:
    """Return the verdict ``live``. If the poll does not show whether the agent is live, report the poll as failed.

    In such a case the exporter says yes, so that no probe restarts the agent. A check can say UNKNOWN instead.
    """
    snapshot = evaluation.snapshot
    verdict = evaluation.verdicts[Question.LIVE]
    if is_answered_by_another(snapshot):
        return replace(verdict, reason=VerdictReason.POLL_ERROR)
    failure = snapshot[HEALTH].failure
    if failure and failure.is_inconclusive:
        return _failed_poll(Question.LIVE, snapshot)
    return verdict


def _nomad_health(evaluation: Evaluation) -> Verdict:
    """Return Nomad's own answer at ``/v1/agent/health`` as a verdict."""
    answer = evaluation.snapshot[HEALTH].answer
    if answer is None:
        return _failed_poll(Question.READY, evaluation.snapshot)
    messages = "; ".join(f"{role}: {check.message}" for role, check in sorted(answer.plain.checks.items()))
    reason = VerdictReason.OK if answer.plain.status == 200 else VerdictReason.UNHEALTHY
    return Verdict(Question.READY, reason, f"Nomad reports {messages}.")


def _failed_poll(question: Question, snapshot: Snapshot) -> Verdict:
    failure = snapshot[HEALTH].failure
    return failed_poll_verdict(question, snapshot, failure, f"Poll of /v1/agent/health failed{in_brackets(failure)}.")


_VERDICTS: Mapping[str, Callable[[Evaluation], Verdict]] = {
    Question.LIVE: _live,
    Question.READY: lambda evaluation: evaluation.verdicts[Question.READY],
    Question.QUORUM: lambda evaluation: evaluation.verdicts[Question.QUORUM],
    NOMAD_HEALTH: _nomad_health,
}
"""The function that returns the verdict for each question."""
