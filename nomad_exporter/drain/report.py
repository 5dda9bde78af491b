"""The report on a drain, as ``check`` prints it: the answer about the client, and a report on each of its jobs."""

from __future__ import annotations

import json
from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from typing import NamedTuple

from nomad_exporter.agents.judge.reasons import DRAIN_QUESTION
from nomad_exporter.base.text import printable
from nomad_exporter.drain.judge.forecast import DrainOutcome, Forecast, find_unrest, forecast_drain
from nomad_exporter.drain.judge.moving_groups import find_move
from nomad_exporter.drain.read.layout import Layout
from nomad_exporter.jobs.judge.texts import name_namespaces
from nomad_exporter.jobs.read.endpoints.fields import shown
from nomad_exporter.jobs.report.doubt import Doubt, explain, with_note
from nomad_exporter.jobs.report.entries import key_labels, region_labels
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.output.reports.remedy import NO_REMEDY, Remedy
from nomad_exporter.output.reports.report import (
    OK_REASON,
    CheckState,
    Report,
    downgrade,
    remedy_lines,
    report_lines,
    to_dict,
)


class _Row(NamedTuple):
    state: CheckState
    label: str
    """What the jobs with this outcome are called in the answer."""
    remedy: Remedy = NO_REMEDY


_MAKE_ROOM = Remedy(
    "Add or free a suitable client, or change what the job asks for, and ask again. If you drain anyway, Nomad stops "
    "the allocations by the drain's deadline although nothing replaces them."
)

_END_DEPLOYMENT = Remedy(
    "More room does not help. Let a paused deployment go on (nomad deployment resume), or follow a failed deployment "
    "with a new version of the job. Ask again when the deployment has succeeded."
)

_JUDGE_BY_HAND = Remedy(
    "If a deployment or a drain is under way, let it end and ask again. Otherwise, make sure yourself that another "
    "client can take the job, and watch the job during the drain."
)

_ROWS: Mapping[DrainOutcome, _Row] = {
    DrainOutcome.DOWN: _Row(CheckState.CRITICAL, "at risk of an outage", _MAKE_ROOM),
    DrainOutcome.NOT_JUDGED: _Row(CheckState.UNKNOWN, "not judged", _JUDGE_BY_HAND),
    DrainOutcome.FEWER_ALLOCATIONS: _Row(CheckState.WARNING, "at risk of losing allocations", _MAKE_ROOM),
    DrainOutcome.INTERRUPTED: _Row(CheckState.OK, "interrupted while moving"),
    DrainOutcome.DELAYS_DRAIN: _Row(CheckState.OK, "delaying the drain"),
    DrainOutcome.STOPS_WITH_CLIENT: _Row(CheckState.OK, "stopping with the client"),
    DrainOutcome.HAS_PLACE: _Row(CheckState.OK, "moving without a gap"),
}

_OPENINGS: Mapping[CheckState, str] = {
    CheckState.OK: "Every service on {client} has a place on another client.",
    CheckState.WARNING: "Not every allocation on {client} has a place on another client.",
    CheckState.CRITICAL: "Do not drain: not every service on {client} has a place on another client.",
    CheckState.UNKNOWN: "It is not known whether every service on {client} has a place on another client.",
}


@dataclass(frozen=True, slots=True)
class DrainReport:
    """The answer about a drain, and the reports on the jobs of the client, the worst first."""

    answer: Report
    jobs: Sequence[Report] = ()

    @property
    def state(self) -> CheckState:
        """The state of the answer."""
        return self.answer.state

    def downgraded(self) -> DrainReport:
        """Return the report with WARNING instead of CRITICAL."""
        return DrainReport(downgrade(self.answer), [downgrade(job) for job in self.jobs])


def report_drain(region: RegionKey, layout: Layout) -> DrainReport:
    """Return the report on a drain of the client that the ``layout`` is about."""
    forecasts = forecast_drain(layout)
    jobs = [_job_report(region, forecast) for forecast in forecasts]
    client = layout.drained.name
    answer = Report(client, CheckState.OK, OK_REASON, "", labels={"agent": client, **region_labels(region)})
    unrest = find_unrest(layout)
    loss = next((job for job in jobs if job.reason is DrainOutcome.FEWER_ALLOCATIONS), None)
    if loss and jobs[0].reason is DrainOutcome.NOT_JUDGED:
        # The loss already makes the answer a no. A warning would rule out an outage of the job that is not judged.
        answer = answer._replace(state=CheckState.CRITICAL, reason=DrainOutcome.DOWN, remedy=loss.remedy)
    elif jobs and not jobs[0].ok:
        answer = answer._replace(state=jobs[0].state, reason=jobs[0].reason, remedy=jobs[0].remedy)
    elif unrest:
        # Even an empty client may be the place that another drain counts on.
        answer = answer._replace(state=CheckState.UNKNOWN, reason=DrainOutcome.NOT_JUDGED, remedy=_JUDGE_BY_HAND)
    opening = _OPENINGS[answer.state].format(client=client)
    if not layout.leaving:
        objection = unrest or ("" if answer.ok else "a drain may harm other work")
        opening = f"No service runs on {client}, but {objection}." if objection else f"No service runs on {client}."
    namespaces = sorted(map(shown, {allocation.namespace for allocation in layout.allocations}))
    sentences = [opening, _count_outcomes(forecasts), _describe_coverage(namespaces)]
    details = {"node_id": layout.drained.id, "namespaces": namespaces}
    return DrainReport(answer._replace(message=" ".join(filter(None, sentences)), details=details), jobs)


def relies_on_clients(report: DrainReport, layout: Layout) -> bool:
    """Return whether other clients must live for the answer to be true. A warning, too, rules out an outage."""
    return report.state in (CheckState.OK, CheckState.WARNING) and bool(layout.leaving or layout.activity.returning)


def clients_relied_on(layout: Layout) -> set[str]:
    """Return the IDs of the nodes that may take the work, or that keep the other allocations of its task groups."""
    node_ids: set[str] = set()
    for moving in find_move(layout).moving_groups:
        node_ids.update(moving.demand.possible, moving.keepers)
    returning = layout.activity.returning
    if returning:
        node_ids.update(client.id for client in layout.others)
        node_ids.update(each.node_id for each in layout.allocations if each.job in returning)
    return node_ids - {layout.drained.id}


def with_doubt(report: DrainReport, region: RegionKey, layout: Layout, doubt: Doubt) -> DrainReport:
    """Return the report that is left after the ``doubt`` about the clients that it relies on."""
    names = {node_id: client.name for node_id, client in doubt.unproven.items()}
    doubted = report_drain(region, replace(layout, unproven=names)) if names else report
    if doubted == report:
        return replace(report, answer=with_note(report.answer, doubt))
    jobs = [job if job in report.jobs else doubt.blame(job) for job in doubted.jobs]
    return DrainReport(explain(doubt.blame(doubted.answer), doubt), jobs)


def _job_report(region: RegionKey, forecast: Forecast) -> Report:
    row = _ROWS[forecast.outcome]
    return Report(
        name=str(forecast.job),
        state=row.state,
        reason=forecast.outcome,
        message=printable(f"{forecast.explanation}."),
        remedy=_END_DEPLOYMENT if forecast.is_caused_by_deployment else row.remedy,
        labels=key_labels(region, forecast.job),
        is_message_fragment=True,
    )


def _count_outcomes(forecasts: Sequence[Forecast]) -> str:
    counts = Counter(_ROWS[forecast.outcome].label for forecast in forecasts)
    return f"Jobs: {', '.join(f'{number} {label}' for label, number in counts.items())}." if counts else ""


def _describe_coverage(namespaces: Sequence[str]) -> str:
    """Name the namespaces that were seen, because only the user can notice that the token hides another one."""
    if not namespaces:
        return "No allocation is seen in any namespace."
    return f"This covers {name_namespaces(namespaces)}."


def format_drain_lines(report: DrainReport) -> str:
    """Return a line with the answer, a line for each job on the client, and one indented line per remedy."""
    failing = [job for job in report.jobs if not job.ok]
    lines = report_lines(DRAIN_QUESTION, [report.answer, *report.jobs])
    return "\n".join([*lines, *remedy_lines(failing or [report.answer])])


def format_drain_json(report: DrainReport) -> str:
    """Return a JSON object with the keys of the other questions, and with the list ``jobs``."""
    jobs = [{"state": job.state.name, **to_dict(job)} for job in report.jobs]
    document = {"verdict": DRAIN_QUESTION, **to_dict(report.answer), "state": report.state.name, "jobs": jobs}
    return json.dumps(document, indent=2)
