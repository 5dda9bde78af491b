"""Subjects: what is read once for a whole region. ``app/subjects.py`` lists them."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, Generic, TypeVar

from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.nomad.sources import A, Source
from nomad_exporter.nomad.sources.source import Poll

M = TypeVar("M")


def _unchanged(_: RegionKey, answer: A) -> A:
    return answer


@dataclass(frozen=True, slots=True, kw_only=True)
class Subject(Generic[A, M]):
    """Everything that is specific to one subject, under the current configuration. Durations are in seconds."""

    source: Source[A]
    """The requests, and the decoding of their responses."""
    requests: Callable[[Snapshot], Poll[A]] | None = None
    """Returns the function that reads the subject from a server. None if that is ``source.poll`` for every server."""
    is_enabled: bool
    clusters: frozenset[str] | None = None
    """The clusters whose regions are read, or None for all clusters."""
    interval: float
    timeout: float
    """The time that one server has for all requests of a read."""
    max_age: float
    """How long an answer is shown if no server gives a newer answer."""
    metrics: M
    """The metric families that a judgement fills. Only the ``render`` function of the store reads this field."""
    annotate: Callable[[RegionKey, A], A] = _unchanged
    """Adds to an answer what only the exporter knows, such as the names that discovery has given to nodes.

    If there is nothing to add, the function must return the same object, so that the answer is not rendered again.
    """
    judge: Callable[[A, Any, float], Any]
    """Returns the judgement of an answer, given the previous judgement or None, and the Unix time of the read."""

    def covers(self, region: RegionKey) -> bool:
        """Return whether the subject is read from this region."""
        return self.clusters is None or region.cluster in self.clusters
