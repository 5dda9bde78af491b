"""``/health``, which repeats the health of an agent, and ``/health/live``, ``/health/ready`` and ``/health/quorum``."""

from __future__ import annotations

from collections.abc import Container, Iterable, Mapping
from typing import Any

import msgspec

from nomad_exporter.agents.bridge import error_response, repeat_health
from nomad_exporter.agents.judge.all_agents import JudgedAgent
from nomad_exporter.agents.judge.cluster import cluster_verdict
from nomad_exporter.agents.judge.reasons import Question
from nomad_exporter.agents.judge.report import (
    NO_AGENT,
    build_cluster_report,
    build_gap_report,
    build_report,
    clusters_to_dict,
    clusters_with_quorum,
    summarize,
    verdict_age,
)
from nomad_exporter.base.clock import Instant
from nomad_exporter.base.text import format_list
from nomad_exporter.http_server.http import JSON, HTTPError, Request, Response
from nomad_exporter.nomad.agent import unique_name
from nomad_exporter.output.reports.report import to_dict
from nomad_exporter.problems.situation.expected_agents import Expected, find_expected
from nomad_exporter.problems.situation.verdicts import advise_unmonitored, judge_clusters, judge_with_advice
from nomad_exporter.web.app_state import AppState
from nomad_exporter.web.resting_clients import without_outdated
from nomad_exporter.web.selection import (
    find_name_gap,
    find_selection_gap,
    require_clusters,
    require_selection,
    select_agent,
    select_agents,
)

MAX_FAILING = 20
"""The maximum number of agents in the list ``failing`` of a report."""


def probe(question: Question, app_state: AppState, request: Request, now: Instant) -> Response:
    """Return the verdict ``live`` or ``ready``. Raises HTTPError if it is unclear which agents are meant."""
    require_selection(app_state, request)
    return _verdict(question, app_state, request, now)


def _verdict(question: Question, app_state: AppState, request: Request, now: Instant) -> Response:
    """Return a JSON report: with 200 if the verdict about every selected agent is ok, otherwise with 503.

    If discovery may not have found the selected agents yet, report this gap instead of verdicts about agents.
    """
    gap = find_selection_gap(question, app_state, request) or find_name_gap(question, app_state, request)
    entries = () if gap else select_agents(app_state, request, now)
    clusters = request.query_params.get("cluster")
    if clusters and "agent" not in request.query_params:
        require_clusters(app_state, clusters)
        entries = tuple(entry for entry in entries if entry.snapshot.agent.cluster in clusters)
    judged_agents = judge_with_advice(app_state, entries, now, [question])
    if app_state.pacer and question is not Question.QUORUM and "agent" in request.query_params:
        judged_agents = without_outdated(judged_agents, app_state.pacer)
    if judged_agents:
        expected = Expected(judged_agents)
        if question is Question.READY and "agent" not in request.query_params:
            discoveries = app_state.discoveries_of(clusters or ())
            expected = find_expected(judged_agents, discoveries, app_state.nodes(now), app_state.last_known_nodes())
        report = _report(expected, question, now, app_state.store.shared_names)
    elif gap:
        report = to_dict(build_gap_report(gap))
    else:
        report = to_dict(NO_AGENT)
    return _response(question, report, judged_agents, now)


def quorum(app_state: AppState, request: Request, now: Instant) -> Response:
    """Return the verdict about the named agents, or about the only agent. Otherwise, report on each cluster.

    ``?cluster=NAME`` limits the report to the named clusters. Raises HTTPError for an unknown cluster.
    """
    cluster_names = dict.fromkeys(request.query_params.get("cluster", []))
    is_about_only_agent = app_state.store.size <= 1 and not cluster_names
    if (
        request.query_params.get("agent")
        or is_about_only_agent
        or find_selection_gap(Question.QUORUM, app_state, request)
    ):
        return _verdict(Question.QUORUM, app_state, request, now)
    require_clusters(app_state, cluster_names)
    judged_agents = judge_with_advice(app_state, app_state.store.entries(), now, [Question.QUORUM])
    if cluster_names:
        judged_agents = [judged for judged in judged_agents if judged.snapshot.agent.cluster in cluster_names]
    clusters = clusters_with_quorum(judge_clusters(app_state, judged_agents, now))
    reports = []
    for cluster in clusters:
        verdict = advise_unmonitored(
            cluster_verdict(cluster), cluster.name, app_state.discoveries, app_state.ignored_discovery
        )
        reports.append(build_cluster_report(cluster, verdict, cluster.status))
    return _response(Question.QUORUM, clusters_to_dict(reports), judged_agents, now)


def _response(
    question: Question, report: Mapping[str, Any], judged_agents: Iterable[JudgedAgent], now: Instant
) -> Response:
    """Return the response with a report. Its header ``Age`` is the highest age of the verdicts it covers."""
    ages = [verdict_age(judged, question, now) for judged in judged_agents]
    highest_age = max((age for age in ages if age is not None), default=None)
    return json_response(200 if report["ok"] else 503, {"verdict": question, **report}, highest_age)


def json_response(status: int, document: Mapping[str, Any], age: float | None) -> Response:
    """Return a response with indented JSON, and with the header ``Age`` if the ``age`` in seconds is known."""
    body = msgspec.json.format(msgspec.json.encode(document), indent=2) + b"\n"
    headers = {}
    if age is not None:
        headers["Age"] = str(int(max(0, age)))
    return Response(status, body, JSON, headers)


def _report(expected: Expected, question: Question, now: Instant, shared_names: Container[str]) -> Mapping[str, Any]:
    """Return the report on a single agent. For several agents, return a summary and the first failing agents."""
    judged_agents, missing = expected
    if len(judged_agents) == 1 and not missing:
        return to_dict(build_report(judged_agents[0], question, now, shared=shared_names))
    failing = [judged for judged in judged_agents if not judged.verdicts[question].ok]
    reports = [build_report(judged, question, now, shared=shared_names) for judged in failing[:MAX_FAILING]]
    reports += [client.report(shared_names) for client in missing[: MAX_FAILING - len(reports)]]
    summary = summarize(question, len(judged_agents) + len(missing), len(judged_agents) - len(failing), reports)
    partly_checked = [
        unique_name(judged.snapshot.agent.key, shared_names)
        for judged in judged_agents
        if judged.verdicts[question].not_checked
    ]
    if partly_checked:
        summary["message"] += f" Known by Nomad's own health check only: {format_list(partly_checked)}."
    return {**summary, "failing": [to_dict(report) for report in reports]}


def bridge(app_state: AppState, request: Request, now: Instant) -> Response:
    """Return the health of one agent. An invalid request gets a 400, and an unknown agent gets a 404."""
    gap = find_selection_gap(Question.LIVE, app_state, request)
    if gap:
        return error_response(503, gap.message)
    try:
        snapshot = select_agent(app_state, request, now).snapshot
        return repeat_health(snapshot, request, now, app_state.thresholds.max_health_age)
    except HTTPError as error:
        return error_response(error.status_code, error.detail)
