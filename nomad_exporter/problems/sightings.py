"""First sightings, which date the problems whose start neither Nomad nor the stores can tell."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace

from nomad_exporter.base.clock import Instant
from nomad_exporter.problems.problem import Problem, ProblemKey, since_instant


class Sightings:
    """Remembers when each problem was first seen, for as long as every later look shows the problem."""

    def __init__(self) -> None:
        self._first: Mapping[ProblemKey, Instant] = {}

    def date(self, problems: Sequence[Problem], now: Instant) -> list[Problem]:
        """Return all current ``problems`` in the same order, each with a start."""
        before = self._first
        first = {problem.key: before.get(problem.key, now) for problem in problems}
        self._first = first
        return [
            problem if problem.since else replace(problem, since=since_instant(first[problem.key], now, is_exact=False))
            for problem in problems
        ]
