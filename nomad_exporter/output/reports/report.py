"""Reports: the answer to a question about an agent, a cluster, a region or a job, and its form as a JSON object."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from enum import IntEnum
from types import MappingProxyType
from typing import Any, NamedTuple

from nomad_exporter.output.reports.remedy import NO_REMEDY, Remedy

OK_REASON = "ok"
"""The reason of a yes that needs no explanation."""


class CheckState(IntEnum):
    """The result of a check, as Nagios names it. The value is the exit code."""

    OK = 0
    WARNING = 1
    CRITICAL = 2
    UNKNOWN = 3


_SEVERITY = (CheckState.CRITICAL, CheckState.UNKNOWN, CheckState.WARNING, CheckState.OK)
"""The states, the worst first. This order differs from the order of the exit codes."""


class Report(NamedTuple):
    """The answer to a question, with the values behind it."""

    name: str
    """What the report is about, for people."""
    state: CheckState
    reason: str
    """A value from one of the closed lists of reasons, such as ``VerdictReason`` or ``JobState``."""
    message: str
    remedy: Remedy = NO_REMEDY
    labels: Mapping[str, str | None] = MappingProxyType({})
    """The JSON keys that say what the report is about."""
    details: Mapping[str, Any] = MappingProxyType({})
    ages: Mapping[str, float] | None = None
    """The ages in seconds of the data behind the answer, by source. If None, the JSON object has no such key."""
    failure: str = ""
    """The description of the failed poll that caused the answer. Empty if no failed poll did."""
    is_message_fragment: bool = False
    """Whether the message makes sense only after the name, as ``0 of 2 running.`` does."""

    @property
    def ok(self) -> bool:
        """Whether the answer is yes."""
        return self.state is CheckState.OK

    @property
    def full_message(self) -> str:
        """The message for a place that does not show the name."""
        if self.is_message_fragment:
            return f"{self.name}: {self.message}"
        return self.message


def worst_first(reports: Iterable[Report]) -> list[Report]:
    """Return the reports, the worst first. Reports with the same state keep their order."""
    return sorted(reports, key=lambda report: _SEVERITY.index(report.state))


def downgrade(report: Report) -> Report:
    """Return the report with WARNING instead of CRITICAL, as ``check --warn`` prints it."""
    if report.state is CheckState.CRITICAL:
        return report._replace(state=CheckState.WARNING)
    return report


def to_dict(report: Report) -> Mapping[str, Any]:
    """Return a report as a JSON object, with ages rounded to milliseconds."""
    result: dict[str, Any] = {
        "ok": report.ok,
        **report.labels,
        "reason": report.reason,
        "message": report.full_message,
        "remedy": str(report.remedy),
        "details": dict(report.details),
    }
    if report.ages is not None:
        result["ages"] = {source: round(age, 3) for source, age in report.ages.items()}
    return result
