"""Budgets: limits on how many different values an agent or a region can add to the metrics in a period."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import dataclass, replace
from typing import Generic, TypeVar

from nomad_exporter.base.clock import Instant

K = TypeVar("K")


@dataclass(frozen=True, slots=True)
class ValueBudget(Generic[K]):
    """The different values that were ``admitted`` since the period ``began``.

    A period lasts ``seconds``, and admits at most ``limit`` values. A value that returns within a period counts once.
    """

    limit: int
    seconds: float
    began: Instant | None = None
    admitted: frozenset[K] = frozenset()

    def is_over(self, now: Instant) -> bool:
        """Return whether the next value begins a new period."""
        return self.began is None or now.since(self.began) >= self.seconds

    def admit(self, values: Collection[K], now: Instant) -> ValueBudget[K]:
        """Return the budget with ``values`` admitted in their order, until the limit is reached."""
        budget = self
        if self.is_over(now):
            budget = replace(self, began=now, admitted=frozenset())
        room = budget.limit - len(budget.admitted)
        if room <= 0 or budget.admitted.issuperset(values):
            return budget
        new_values = [value for value in dict.fromkeys(values) if value not in budget.admitted]
        return replace(budget, admitted=budget.admitted.union(new_values[:room]))
