"""A problem as a value."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace
from typing import NamedTuple

from nomad_exporter.base.clock import Instant
from nomad_exporter.conclusions.problems.kinds import Kind, Severity
from nomad_exporter.conclusions.timeline import Timeline
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.nomad.failures import FailureReason
from nomad_exporter.reports.remedy import Remedy
from nomad_exporter.verdicts.reasons import VerdictReason


class Since(NamedTuple):
    """When a problem began."""

    time: float
    """A Unix time."""

    is_exact: bool = True
    """False if the problem may be older, because it was already there when the exporter first looked."""


def since_instant(began: Instant, now: Instant, *, is_exact: bool = True) -> Since:
    """Return the start of a problem by today's wall clock, which may have been set since the problem ``began``."""
    return Since(now.wall - now.since(began), is_exact)


def since_last_change(timeline: Timeline, now: Instant) -> Since | None:
    """Return when the present state of a timeline began, or None if no state has been seen."""
    if timeline.since is None:
        return None
    return since_instant(timeline.since, now, is_exact=timeline.has_known_beginning)


@dataclass(frozen=True, slots=True, kw_only=True)
class Problem:
    """Something that is wrong with a cluster, an agent, a node, a job, or with what the exporter can see of them."""

    kind: Kind
    region: RegionKey
    """Its name is ``unknown`` if the problem concerns all regions of the cluster, or if the region is not known."""

    name: str = ""
    """The agent, the node or the job. Empty if the problem is about the whole region."""

    since: Since | None = None
    """None if the start is not known."""

    message: str
    """What was measured, in whole sentences."""

    remedy: Remedy | None
    """None if there is nothing to do."""

    reason: VerdictReason | FailureReason | None = None
    """The reason of the verdict or of the failed poll that shows the problem, if there is such a reason."""

    own_severity: Severity | None = None
    """None if the usual severity of the kind applies."""

    cause: Problem | None = None
    """The problem of which this problem is an effect, if there is evidence for that."""

    @property
    def severity(self) -> Severity:
        """How bad the problem is."""
        return self.own_severity or self.kind.value.severity

    def with_causes(self) -> Iterator[Problem]:
        """Yield this problem, its cause, the cause of that cause, and so on."""
        problem: Problem | None = self
        while problem:
            yield problem
            problem = problem.cause


def as_last_seen(problems: Iterable[Problem]) -> Iterator[Problem]:
    """Yield the faults that an outdated read has shown. A fault does not end because the exporter cannot see it."""
    for problem in problems:
        if problem.severity in (Severity.CRITICAL, Severity.WARNING):
            yield replace(problem, message=f"{problem.message} This was last seen in a read that is out of date.")
