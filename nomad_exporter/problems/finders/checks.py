"""The problems of reading service checks. A failing check is a problem of its job."""

from __future__ import annotations

from collections.abc import Iterator

from nomad_exporter.base.text import MAX_LISTED, format_list
from nomad_exporter.jobs.judge.region import OMISSIONS, find_unknown_checks
from nomad_exporter.jobs.judge.verdict import JudgedJobs
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.output.reports.remedy import Remedy
from nomad_exporter.problems.kinds import Kind
from nomad_exporter.problems.problem import Problem
from nomad_exporter.problems.situation.situation import Situation


def problems_of_checks(situation: Situation) -> Iterator[Problem]:
    """Yield what is unknown or not monitored about the checks of each region that runs a service or a system job."""
    for entry in situation.jobs:
        if isinstance(entry.known, JudgedJobs) and entry.known.tally.can_have_checks:
            yield from _of_region(entry.region, entry.known)


def _of_region(region: RegionKey, known: JudgedJobs) -> Iterator[Problem]:
    checks = known.jobs.checks
    jobs = known.tally.with_unknown_checks
    unknown = find_unknown_checks(checks, known.tally)
    if unknown:
        names = [str(judged.job.key) for judged in jobs[:MAX_LISTED]]
        affected = f" Affected: {format_list(names, omitted=len(jobs) - len(names))}." if jobs else ""
        yield Problem(
            kind=Kind.CHECKS_UNKNOWN,
            region=region,
            message=f"It is unknown whether services answer, because {unknown.cause}.{affected}",
            details=f"{unknown.failure.detail}." if unknown.failure else "",
            remedy=unknown.remedy,
            reason=unknown.failure.reason if unknown.failure else None,
        )
    rows = [OMISSIONS[omission] for omission in checks.omissions.values()]
    if rows:
        yield Problem(
            kind=Kind.CHECKS_NOT_MONITORED,
            region=region,
            message=" ".join(row.message for row in rows),
            remedy=Remedy(" ".join(row.advice for row in rows)),
        )
