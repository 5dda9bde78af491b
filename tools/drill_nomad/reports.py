"""What the exporter reports about a job, what it should report, and the difference. Nothing here reads a clock."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from itertools import dropwhile, takewhile
from typing import NamedTuple


@dataclass(frozen=True, slots=True)
class Report:
    """What one output says about a job at one moment. Only the JSON outputs have a message and a remedy."""

    state: str
    condition: str = ""
    cause: str = ""
    group: str = ""
    task: str = ""
    message: str = field(default="", compare=False)
    remedy: str = field(default="", compare=False)

    def __str__(self) -> str:
        place = "/".join(filter(None, (self.group, self.task)))
        return ", ".join(filter(None, (self.state, self.condition, self.cause, place)))


class Sample(NamedTuple):
    """A report, and the time of the monotonic clock at which it was seen."""

    at: float
    report: Report


@dataclass(frozen=True, slots=True)
class Expected:
    """The report that must come, and that must then hold without a break. None allows any value."""

    state: str
    cause: str = ""
    task: str | None = None
    group: str | None = None
    condition: str | None = None
    within: float = 45.0
    """The seconds from the incident's last step until the report."""
    holds: float = 20.0
    """The report is watched until the end of the incident's phase, and for at least so many seconds."""
    detours: tuple[str, ...] | None = None
    """For what is no fault: the only other states that may appear from the incident's first step on."""
    action: str = ""
    """The command that the remedy must suggest, if there is something better to do than to look at the cause."""
    state_without_memory: str = ""
    """The state for an exporter that has just started, if Nomad has collected the evidence."""

    def is_met_by(self, report: Report) -> bool:
        """Return whether ``report`` is the expected one."""
        pairs = (
            (self.state, report.state),
            (self.cause, report.cause),
            (self.task, report.task),
            (self.group, report.group),
            (self.condition, report.condition),
        )
        return all(wanted is None or wanted == actual for wanted, actual in pairs)

    def without_memory(self) -> Expected:
        """Return what is expected of ``check jobs``."""
        return replace(self, state=self.state_without_memory or self.state)

    def __str__(self) -> str:
        return str(Report(self.state, self.condition or "", self.cause, self.group or "", self.task or ""))


def reported_since(expected: Expected, samples: Sequence[Sample]) -> float | None:
    """Return the time from which all samples meet the expectation, or None if the last sample does not."""
    last_ones = list(takewhile(lambda sample: expected.is_met_by(sample.report), reversed(samples)))
    return last_ones[-1].at if last_ones else None


def find_miss(expected: Expected, samples: Sequence[Sample], last_step: float, deadline: float) -> str:
    """Return how the samples of one output miss the expectation, or an empty text.

    The samples begin with the incident's first step. ``last_step`` and ``deadline`` are times of their clock.
    """
    if not samples:
        return "was never read"
    for at, report in _forbidden(expected, samples, last_step):
        return f"says [{report}] after {at - last_step:.0f}s: {report.message}".removesuffix(": ")
    since = reported_since(expected, samples)
    if since is None:
        report = samples[-1].report
        return f"says [{report}] in the end: {report.message}".removesuffix(": ")
    if since > deadline:
        return f"says it only after {since - last_step:.0f}s, instead of {deadline - last_step:.0f}s"
    return ""


def _forbidden(expected: Expected, samples: Sequence[Sample], last_step: float) -> list[Sample]:
    """Return the samples that are a false alarm, or a break in the report of a fault."""
    if expected.detours is not None:
        return [sample for sample in samples if sample.report.state not in (expected.state, *expected.detours)]
    once_found = dropwhile(lambda sample: sample.at < last_step or not expected.is_met_by(sample.report), samples)
    return [sample for sample in once_found if not expected.is_met_by(sample.report)]
