"""The health of agents: as Nomad reports it, for the health bridge, and the verdicts about it, as JSON.

Without a leader, Nomad delays its response by five seconds, which is too long for most probes. The bridge responds at
once from the store, with the age of the answer, and with 503 if the health is unknown.
"""

from __future__ import annotations

from collections.abc import Container, Iterable, Mapping, Sequence
from dataclasses import replace
from typing import Any

import msgspec

from nomad_exporter.agents.snapshot import SourceState
from nomad_exporter.base import durations
from nomad_exporter.base.clock import Instant
from nomad_exporter.base.text import format_list
from nomad_exporter.discovery.gaps import find_gap
from nomad_exporter.nomad.models import Check, Health, HealthAnswer, Role
from nomad_exporter.nomad.sources import HEALTH
from nomad_exporter.nomad.sources.health import encode
from nomad_exporter.server.http import JSON, HTTPError, Request, Response
from nomad_exporter.verdicts.cluster import cluster_verdict
from nomad_exporter.verdicts.details import verdict_age
from nomad_exporter.verdicts.evaluate import Evaluation
from nomad_exporter.verdicts.json_output import clusters_to_dict, summarize, to_dict
from nomad_exporter.verdicts.reasons import Question, VerdictReason
from nomad_exporter.verdicts.report import build_cluster_report, build_gap_report, build_report, clusters_with_quorum
from nomad_exporter.verdicts.verdict import Verdict
from nomad_exporter.web.site import (
    Site,
    evaluate_agents,
    evaluate_clusters,
    find_agents,
    require_clusters,
    select_agent,
    select_agents,
)

MAX_FAILING = 20
"""Maximum number of agents in the list ``failing``."""


_TRUE = dict.fromkeys(("", "1", "t", "T", "TRUE", "true", "True"), True)
_FALSE = dict.fromkeys(("0", "f", "F", "FALSE", "false", "False"), False)
_STALE = {**_TRUE, **_FALSE}
"""The values of ``?stale`` that Nomad accepts; it responds with 400 to any other."""


# The health bridge.


def bridge(site: Site, request: Request, now: Instant) -> Response:
    """Return the health of one agent: 200 or 500 as Nomad reports it, 503 if it is unknown.

    An invalid request gets a 400, an unknown agent a 404.
    """
    if gap := _find_gap(Question.LIVE, site, request):
        return _health_response(503, {"exporter": Check(ok=False, message=gap.message)})
    try:
        entry, roles, stale = select_agent(site, request), _requested_roles(request), _requested_stale(request)
    except HTTPError as error:
        # A client of Nomad's endpoint expects JSON in the shape of Nomad's answers.
        return _health_response(error.status_code, {"exporter": Check(ok=False, message=error.detail)})
    state = entry.snapshot[HEALTH]
    problem = _health_problem(state, now, site.thresholds.max_health_age)
    if state.answer is None or problem:
        check = Check(ok=False, message=f"exporter: {problem}")
        checks = dict.fromkeys(map(str, roles or sorted(entry.snapshot.roles)), check) or {"agent": check}
        return _with_age(_health_response(503, checks), state, now)
    answer = state.answer.stale if stale else state.answer.plain
    return _with_age(_known_health(answer, roles), state, now)


def _requested_roles(request: Request) -> list[Role]:
    """Return the roles in ``?type=``, none if the parameter is missing. Raises HTTPError for any other value."""
    types = request.query_params.get("type", [])
    for value in types:
        if value not in set(Role):
            raise HTTPError(400, f"type must be client or server (got {value!r})")
    return [Role(value) for value in types]


def _requested_stale(request: Request) -> bool:
    """Return the value of ``?stale``, false if the parameter is missing. Raises HTTPError if it is not a boolean."""
    value = request.query_params.get("stale", ["false"])[0]
    if value not in _STALE:
        raise HTTPError(400, f"stale must be true or false (got {value!r})")
    return _STALE[value]


def _health_problem(state: SourceState[Health], now: Instant, max_age: float) -> str:
    """Return why the last answer cannot be used, or an empty text."""
    if state.last is None:
        return "no poll has completed yet"
    if state.failure:
        return str(state.failure)
    age = state.age(now)
    return f"last answer is {durations.text(round(age, 1))} old" if age > max_age else ""


def _known_health(answer: HealthAnswer, roles: Sequence[Role]) -> Response:
    if not roles:
        return _health_response(answer.status, answer.checks)
    checks = {role: answer.checks.get(role, Check(ok=False, message=f"{role} not enabled")) for role in roles}
    return _health_response(200 if all(check.ok for check in checks.values()) else 500, checks)


def _health_response(status: int, checks: Mapping[Role, Check] | Mapping[str, Check]) -> Response:
    return Response(status, encode(checks), JSON)


def _with_age(response: Response, state: SourceState[Health], now: Instant) -> Response:
    """Return the response with the age of the last poll in whole seconds; unchanged before the first poll."""
    if state.last is None:
        return response
    return response.with_header("Age", str(max(0, int(now.since(state.last.ended)))))


# Verdicts.


def verdict(question: Question, site: Site, request: Request, now: Instant) -> Response:
    """Return 200 if the verdict about every selected agent is ok, else 503; the body is a report as JSON."""
    gap = _find_gap(question, site, request)
    entries = () if gap else select_agents(site, request)
    if "agent" not in request.query_params and (clusters := request.query_params.get("cluster")):
        require_clusters(site, clusters)
        entries = tuple(entry for entry in entries if entry.snapshot.agent.cluster in clusters)
    evaluations = evaluate_agents(site, entries, now, [question])
    if not evaluations:
        gap = gap or Verdict(question, VerdictReason.NOT_DISCOVERED, "No agent is known.")
        return _verdict_response(question, to_dict(build_gap_report(gap)), (), now)
    return _verdict_response(question, _report(evaluations, question, now, site.store.shared_names), evaluations, now)


def quorum(site: Site, request: Request, now: Instant) -> Response:
    """Return the verdict about the selected agents; if none is selected of several, about every cluster.

    ``?cluster=NAME`` selects clusters by name. Raises HTTPError for an unknown cluster.
    """
    names, agents = (dict.fromkeys(request.query_params.get(name, [])) for name in ("cluster", "agent"))
    if agents or (site.store.size <= 1 and not names) or _find_gap(Question.QUORUM, site, request):
        return verdict(Question.QUORUM, site, request, now)
    require_clusters(site, names)
    evaluations = evaluate_agents(site, site.store.entries(), now, [Question.QUORUM])
    selected = [each for each in evaluations if not names or each.snapshot.agent.cluster in names]
    clusters = clusters_with_quorum(evaluate_clusters(site, selected, now))
    reports = [build_cluster_report(each, cluster_verdict(each), each.status) for each in clusters]
    return _verdict_response(Question.QUORUM, clusters_to_dict(reports), selected, now)


def _find_gap(question: Question, site: Site, request: Request) -> Verdict | None:
    """Return the verdict if the request is about agents that discovery has not delivered."""
    if not site.discoveries:
        return None
    names, clusters = request.query_params.get("agent", ()), request.query_params.get("cluster", ())
    discoveries = site.discoveries_of(clusters)
    if question is Question.QUORUM:
        # Also for a known name: the server that is meant may be its namesake in a cluster that is missing.
        return find_gap(question, discoveries, names)
    if not names:
        return None if question is Question.LIVE and site.store.size else find_gap(question, discoveries)
    unknown = [name for name in names if not find_agents(site, name, clusters)]
    gap = find_gap(question, discoveries, unknown) if unknown else None
    if unknown and not gap and not all(each.is_current for each in discoveries):
        gap = Verdict(
            question, VerdictReason.NOT_DISCOVERED, "No such agent is known, but discovery is not up to date."
        )
    # Nothing proves that this agent is dead, and a liveness probe would restart it.
    is_probe = question is Question.LIVE and len(names) == 1
    return replace(gap, reason=VerdictReason.STARTING) if gap and is_probe else gap


def _verdict_response(
    question: Question, report: Mapping[str, Any], evaluations: Iterable[Evaluation], now: Instant
) -> Response:
    """Return the response with a report, and with the age of the oldest of the ``evaluations`` that it rests on."""
    compact = msgspec.json.encode({"verdict": question, **report})
    ages = [each for evaluation in evaluations if (each := verdict_age(evaluation, question, now)) is not None]
    headers = {"Age": str(int(max(0, *ages)))} if ages else {}
    return Response(200 if report["ok"] else 503, msgspec.json.format(compact, indent=2) + b"\n", JSON, headers)


def _report(
    evaluations: Sequence[Evaluation], question: Question, now: Instant, shared: Container[str]
) -> Mapping[str, Any]:
    """Return the report on one agent; on several, a summary and the reports on the first failing agents."""
    if len(evaluations) == 1:
        return to_dict(build_report(evaluations[0], question, now, shared=shared))
    failing = [evaluation for evaluation in evaluations if not evaluation.verdicts[question].ok]
    reports = [build_report(evaluation, question, now, shared=shared) for evaluation in failing[:MAX_FAILING]]
    summary = summarize(question, len(evaluations), len(evaluations) - len(failing), reports)
    if partly := [each.snapshot.agent.name for each in evaluations if each.verdicts[question].not_checked]:
        summary["message"] += f" Known by Nomad's own health check only: {format_list(partly)}."
    return {**summary, "failing": [to_dict(report) for report in reports]}
