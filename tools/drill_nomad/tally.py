"""Count how the assertions of a random search have fared, and which of their exceptions were needed."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Generic, NamedTuple, TypeVar

RecordT = TypeVar("RecordT")

Assertion = Callable[[RecordT], bool | None]
"""Returns whether the last look of a record is right, or None if the assertion does not apply to that look."""


class Excuse(NamedTuple, Generic[RecordT]):
    """An exception to an assertion."""

    assertion: Assertion[RecordT]
    applies: Callable[[RecordT], bool]
    reason: str


class Demands(NamedTuple, Generic[RecordT]):
    """The assertions of a search, and all their exceptions."""

    assertions: Sequence[Assertion[RecordT]]
    excuses: Sequence[Excuse[RecordT]]

    def find_excuse(self, assertion: Assertion[RecordT], record: RecordT) -> Excuse[RecordT] | None:
        """Return the exception that allows the last look to violate the assertion, if there is one."""
        return next((each for each in self.excuses if each.assertion is assertion and each.applies(record)), None)


class Tally(Generic[RecordT]):
    """The results of one history or round."""

    def __init__(self, demands: Demands[RecordT]) -> None:
        self.applied: set[Assertion[RecordT]] = set()
        self.violated: set[Assertion[RecordT]] = set()
        self.excuses: set[Excuse[RecordT]] = set()
        self._demands = demands

    def judge(self, record: RecordT) -> list[Assertion[RecordT]]:
        """Judge the last look of a record, and return the assertions that are violated for the first time."""
        found = []
        for assertion in self._demands.assertions:
            is_met = assertion(record)
            if is_met is None:
                continue
            self.applied.add(assertion)
            if is_met or assertion in self.violated:
                continue
            excuse = self._demands.find_excuse(assertion, record)
            if excuse:
                self.excuses.add(excuse)
            else:
                self.violated.add(assertion)
                found.append(assertion)
        return found


def has_applied_all(demands: Demands[RecordT], tallies: Sequence[Tally[RecordT]]) -> bool:
    """Return whether each assertion has applied at least once."""
    return all(any(assertion in tally.applied for tally in tallies) for assertion in demands.assertions)


def summarize(demands: Demands[RecordT], tallies: Sequence[Tally[RecordT]]) -> list[str]:
    """Return a line with the counts of each assertion, and of each exception."""
    lines = []
    for assertion in demands.assertions:
        applied = sum(assertion in tally.applied for tally in tallies)
        violated = sum(assertion in tally.violated for tally in tallies)
        lines.append(f"{assertion.__name__}: applied in {applied}, violated in {violated}")
        for excuse in demands.excuses:
            if excuse.assertion is assertion:
                lines.append(f"    excused in {sum(excuse in tally.excuses for tally in tallies)}: {excuse.reason}")
    return lines
