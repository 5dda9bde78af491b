"""Profiles of the tests: ``ci`` runs everything, ``dev`` a part of the examples of hypothesis and of long tables."""

from __future__ import annotations

from collections.abc import Container, Iterable

import pytest
from hypothesis import HealthCheck, settings

EXAMPLES = {"dev": 10, "ci": 40}


def register() -> None:
    """Register the profiles and load ``dev``; ``--hypothesis-profile ci`` loads the other."""
    for name, count in EXAMPLES.items():
        # A busy machine is no failure.
        settings.register_profile(
            name, max_examples=count, derandomize=True, deadline=None, suppress_health_check=[HealthCheck.too_slow]
        )
    settings.load_profile("dev")


def scaled(examples: int) -> int:
    """Return the share of ``examples`` that the loaded profile runs, for tests with a number of their own."""
    return examples if is_ci() else max(1, examples // 10)


def share(cases: Iterable[object], full: Container[object] = ()) -> list[object]:
    """Return all ``cases`` of a long table as parameters, with the markers that say when they run.

    The cases in ``full`` are marked ``full``. All but every fourth case are marked ``ci``.
    """
    parameters = []
    for number, case in enumerate(cases):
        marks = [pytest.mark.ci] if number % 4 else []
        if case in full:
            marks.append(pytest.mark.full)
        parameters.append(pytest.param(case, marks=marks))
    return parameters


def is_ci() -> bool:
    """Return whether the profile ``ci`` is loaded."""
    return settings().max_examples == EXAMPLES["ci"]
