"""The *doubt* of a check after an election: which clients may have died unnoticed, and how an answer says so."""

from __future__ import annotations

import math
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field, replace
from typing import NamedTuple

from nomad_exporter.base.text import format_list, printable
from nomad_exporter.jobs.judge.texts import format_time
from nomad_exporter.jobs.read.options import SilentNode, SilentNodes
from nomad_exporter.jobs.report.answer import JobsReport
from nomad_exporter.jobs.report.entries import region_labels
from nomad_exporter.jobs.states import JobState
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.output.reports.remedy import Remedy
from nomad_exporter.output.reports.report import CheckState, Report

_MINUTE = 60


class UnprovenClient(NamedTuple):
    """A client that has not proven that it lives."""

    name: str
    cause: str
    """A fragment, such as ``connection refused``."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Doubt:
    """What an election leaves open about some clients of a region."""

    unproven: Mapping[str, UnprovenClient] = field(default_factory=dict)
    """The clients that may be dead, by the IDs of their nodes."""
    ends_at: float | None = None
    """The Unix time by which the leader has noticed every dead client. None if the leader's age is not known."""
    seconds_left: float = 0.0
    """The time until ``ends_at``."""
    is_from_grace: bool = False
    """Whether the doubt lasts until then because of a long ``heartbeat_grace``, and not because of an election."""
    why_no_end: str = ""
    """A fragment that says why the leader's age is not known."""
    not_checked: str = ""
    """If the token lacks a read, the sentence about what was not checked."""

    @property
    def silent_nodes(self) -> SilentNodes:
        """The ``unproven`` clients, as a read of jobs takes them."""
        return {node_id: SilentNode(client.name) for node_id, client in self.unproven.items()}

    def blame(self, report: Report) -> Report:
        """Return a report that this doubt has made unknown with the doubt's reason and remedy. Leave a no as it is."""
        if report.state is not CheckState.UNKNOWN:
            return report
        again = "ask again"
        if self.ends_at is not None:
            again = f"ask again with --wait {math.ceil(self.seconds_left / _MINUTE) + 1}m"
        advice = (
            "Check the machines of these clients (systemctl status nomad). If they run, and this machine cannot reach "
            f"their HTTP port, {again}."
        )
        return report._replace(reason=JobState.ON_SILENT_CLIENT, remedy=Remedy(advice))


NO_DOUBT = Doubt()


def explain(report: Report, doubt: Doubt, leader: str = "The leader") -> Report:
    """Return the report with the clients that may be dead, and with the end of that doubt."""
    clients = printable(format_list([f"{client.name} ({client.cause})" for client in sorted(doubt.unproven.values())]))
    if doubt.ends_at is None:
        age = f"{leader} may be new, because its age is not known ({doubt.why_no_end})."
    else:
        end = format_time(math.ceil(doubt.ends_at / _MINUTE) * _MINUTE)
        cause = "has a long heartbeat_grace" if doubt.is_from_grace else "is new"
        age = f"{leader} {cause}, and may list a dead client as ready until {end}."
    return report._replace(message=f"{report.message} {age} No sign of life from {clients}.")


def with_note(report: Report, doubt: Doubt) -> Report:
    """Return the report with the sentence about what was not checked, if there is one that the report lacks."""
    if doubt.not_checked in report.message:
        return report
    return report._replace(message=f"{report.message} {doubt.not_checked}")


def explain_jobs(report: JobsReport, doubts: Iterable[tuple[RegionKey, Doubt]]) -> JobsReport:
    """Return a report on jobs with the doubt of each region in which that doubt matters."""
    for region, doubt in doubts:
        if report.answer.ok:
            report = replace(report, answer=with_note(report.answer, doubt))
        elif doubt.unproven:
            report = _explain_region(report, region, doubt)
    return report


def _explain_region(report: JobsReport, region: RegionKey, doubt: Doubt) -> JobsReport:
    def is_doubted(job: Report) -> bool:
        return job.reason is JobState.ON_SILENT_CLIENT and region_labels(region).items() <= job.labels.items()

    if not any(map(is_doubted, report.failing)):
        return report
    answer = doubt.blame(report.answer) if is_doubted(report.failing[0]) else report.answer
    leader = f"The leader of {region.place}" if report.survey.has_several_regions else "The leader"
    failing = [doubt.blame(job) if is_doubted(job) else job for job in report.failing]
    return replace(report, answer=explain(answer, doubt, leader), failing=failing)
