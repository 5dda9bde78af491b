"""``/health/problems``: the problems as JSON, with 503 if somebody should be notified."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import dataclass

from nomad_exporter.agents.judge.report import NO_AGENT
from nomad_exporter.base.clock import Instant
from nomad_exporter.http_server.http import HTTPError, Request, Response
from nomad_exporter.jobs.judge.region import GapReason
from nomad_exporter.jobs.report.answer import report_jobs
from nomad_exporter.jobs.report.entries import SelectionReason
from nomad_exporter.jobs.report.selection import JobSelection
from nomad_exporter.nomad.agent import AgentKey
from nomad_exporter.nomad.models import Role
from nomad_exporter.output.reports.report import CheckState, Report, to_dict
from nomad_exporter.problems.kinds import BLIND
from nomad_exporter.problems.problem import Problem
from nomad_exporter.problems.report import LEAST_SEVERITIES, PROBLEMS_QUESTION, ProblemsReason, report_problems
from nomad_exporter.problems.selection import concerns_jobs
from nomad_exporter.problems.situation.region_jobs import of_clusters
from nomad_exporter.problems.traits import Area, Severity
from nomad_exporter.web.app_state import AppState
from nomad_exporter.web.health import json_response
from nomad_exporter.web.health_jobs import STATUSES, parse_selection, single_value
from nomad_exporter.web.selection import nodes_of, select_agents, selected_clusters


@dataclass(frozen=True, slots=True)
class _Machines:
    """The machines that a request names."""

    agents: Collection[AgentKey]
    node_ids: Collection[str]
    has_clients: bool

    def has(self, problem: Problem) -> bool:
        """Return whether a problem is about one of the machines, or hides such problems."""
        if problem.about.node:
            return problem.about.node.id in self.node_ids
        if problem.name:
            return problem.about.job_key is None and (problem.region.cluster, problem.name) in self.agents
        area = Area.CLIENTS if self.has_clients else Area.SERVERS
        return problem.kind in BLIND and area in problem.areas


def problems(app_state: AppState, request: Request, now: Instant) -> Response:
    """Return the report on the selected problems.

    Raises HTTPError for an invalid query, and for an unknown cluster or agent.
    """
    clusters = selected_clusters(app_state, request)
    jobs = parse_selection(request)
    least = _least_severity(request)
    machines = _select_machines(app_state, request, now)
    if machines and (jobs.job or jobs.namespace):
        raise HTTPError(400, "agent must not be combined with job or namespace")

    def is_selected(problem: Problem) -> bool:
        if (clusters and problem.region.cluster not in clusters) or not jobs.includes(problem.region):
            return False
        if machines:
            return machines.has(problem)
        return concerns_jobs(problem, jobs) if jobs.job or jobs.namespace else True

    record = app_state.record(now)
    report = report_problems(record, is_selected, least)
    answer = report.answer
    if answer.ok:
        answer = _find_empty_selection(app_state, clusters, jobs, now) or answer
    age = now.since(record.at)
    document = {
        "verdict": PROBLEMS_QUESTION,
        **to_dict(answer._replace(details={"omitted": report.omitted}, ages={PROBLEMS_QUESTION: age})),
        "problems": report.listed,
    }
    return json_response(STATUSES.get(answer.reason, 503), document, age)


def _least_severity(request: Request) -> Severity:
    value = single_value(request, "severity") or Severity.NOTICE
    if value not in LEAST_SEVERITIES:
        raise HTTPError(400, f"severity must be {' or '.join(LEAST_SEVERITIES)} (got {value!r})")
    return Severity(value)


def _select_machines(app_state: AppState, request: Request, now: Instant) -> _Machines | None:
    """Return the machines that ``?agent`` names, or None if it names none.

    Discovery stops polling a lost client after some time, so the name of a node counts, too.
    """
    names = frozenset(request.query_params.get("agent", ()))
    if not names:
        return None
    clusters = request.query_params.get("cluster", ())
    unpolled = {name for name in names if not app_state.store.find(name)}
    nodes = []
    if unpolled:
        nodes = [judged.node for _, judged in nodes_of(app_state, clusters, now) if judged.node.name in unpolled]
    polled = names - {node.name for node in nodes}
    snapshots = [entry.snapshot for entry in select_agents(app_state, request, now, polled)] if polled else []
    return _Machines(
        agents={snapshot.agent.key for snapshot in snapshots},
        node_ids={*(snapshot.node_id for snapshot in snapshots), *(node.id for node in nodes)},
        has_clients=bool(nodes) or any(Role.CLIENT in snapshot.known_roles for snapshot in snapshots),
    )


def _find_empty_selection(
    app_state: AppState, clusters: Collection[str], jobs: JobSelection, now: Instant
) -> Report | None:
    """Return why a selection covers nothing, as after a typo. That it has no problem is then no yes."""
    if not app_state.store.size:
        return NO_AGENT._replace(reason=ProblemsReason.UNKNOWN)
    if jobs == JobSelection():
        return None
    answer = report_jobs(of_clusters(app_state.jobs(now), clusters), jobs).answer
    if answer.reason in tuple(SelectionReason):
        return answer
    if answer.reason == GapReason.NOT_MONITORED and (jobs.job or jobs.namespace):
        return Report(PROBLEMS_QUESTION, CheckState.UNKNOWN, ProblemsReason.UNKNOWN, answer.message, answer.remedy)
    return None
