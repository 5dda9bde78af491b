"""Subjects: what is read once for a whole region. ``app/exporter.py`` lists them."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, Generic, TypeVar

from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.nomad.failures import Failure
from nomad_exporter.nomad.models import Role
from nomad_exporter.nomad.session import Session
from nomad_exporter.nomad.sources import A, Source

J = TypeVar("J")
M = TypeVar("M")


@dataclass(frozen=True, kw_only=True, eq=False)
class RegionSource(Source[A], Generic[A, J]):
    """The source of a subject, and its key in the stores. Its answers have the type ``A``, and its judgements ``J``.

    Unlike the ``Subject``, the source stays the same when the configuration changes.
    """

    role: Role | None = Role.SERVER
    needs_leader: bool = True


def _unchanged(_: RegionKey, answer: A) -> A:
    return answer


@dataclass(frozen=True, slots=True, kw_only=True)
class Subject(Generic[A, J, M]):
    """Everything that is specific to one subject, under the current configuration. Durations are in seconds."""

    source: RegionSource[A, J]
    read: Callable[[Session, Snapshot, A | None], A | Failure]
    """Sends all requests of one read, given the session, the server that is asked, and the previous answer or None."""
    clusters: frozenset[str] | None = None
    """The clusters whose regions are read, or None for all clusters."""
    is_due: Callable[[RegionKey], bool] = lambda _: True
    """Returns False if a region is not to be read now, although the ``interval`` has passed. It must be quick."""
    has_jobs_token: bool = False
    """Whether the readings of this subject say how long the jobs token is valid."""
    interval: float
    timeout: float
    """The time that one server has for all requests of a read."""
    max_age: float
    """How long an answer is shown if no server gives a newer answer."""
    metrics: M
    """The metric families that a judgement fills. Only the ``render`` function of the store reads this field."""
    annotate: Callable[[RegionKey, A], A] = _unchanged
    """Adds to an answer what only the exporter knows, such as the names that discovery has given to nodes.

    If ``judge`` recognizes an unchanged answer by its identity, the function must return the same object when it has
    nothing to add. Otherwise the answer is rendered again.
    """
    annotates_from: Source[Any] | None = None
    """The subject from which ``annotate`` takes what it adds. After each of its reads, this subject is judged again."""
    judge: Callable[[A, J | None, float], J]
    """Returns the judgement of an answer, given the previous judgement or None, and Nomad's time of the read."""
    shift: Callable[[J, float], J] = lambda judgement, _seconds: judgement
    """Moves the times that a judgement remembers by a step of Nomad's clock, so that their ages stay the same."""

    def covers(self, region: RegionKey) -> bool:
        """Return whether the subject is read from this region."""
        return self.clusters is None or region.cluster in self.clusters
