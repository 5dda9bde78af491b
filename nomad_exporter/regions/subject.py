"""Subjects: what is read once for a whole region. ``app/subjects.py`` lists them."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from typing import Generic, TypeVar

from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.nomad.sources import A, Source

M = TypeVar("M")


def _unchanged(_: RegionKey, answer: A) -> A:
    return answer


@dataclass(frozen=True, slots=True, kw_only=True)
class Subject(Generic[A, M]):
    """Everything that is specific to one subject, under the current configuration. Durations are in seconds."""

    source: Source[A]
    """The requests, and the decoding of their responses."""
    is_enabled: bool
    interval: float
    timeout: float
    """The time that one server has for all requests of a read."""
    max_age: float
    """How long an answer is shown if no server gives a newer answer."""
    metrics: M
    """The metric families that an answer fills. Only the ``render`` function of the store reads this field."""
    annotate: Callable[[RegionKey, A], A] = _unchanged
    """Adds to an answer what only the exporter knows, such as the names that discovery has given to nodes.

    If there is nothing to add, the function must return the same object, so that the answer is not rendered again.
    """
