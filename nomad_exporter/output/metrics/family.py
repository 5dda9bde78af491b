"""Metric families: one row of the catalogue of metrics, and the helpers that build its samples."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Collection, Iterable
from dataclasses import dataclass
from enum import StrEnum, auto
from functools import cached_property
from typing import Any, Generic, Literal, TypeVar

from nomad_exporter.nomad.stats import Number

T = TypeVar("T")

OwnLabels = tuple[Any, ...]
"""The label values of a sample in the order of the family's ``labels``, unless the family ``has_varying_labels``."""

Sample = tuple[OwnLabels, Number]

Samples = Collection[Sample]


class Lifetime(StrEnum):
    """How long the samples of an answer are exported."""

    MAX_AGE = auto()
    """Until the answer is older than ``--poll.max-age``."""
    MOMENT = auto()
    """Like ``MAX_AGE``, but only while the answer describes the present moment.

    That ends when a poll of its source fails or is not sent, or when a poll of ``health`` or ``self`` has no response.
    """
    TERM = auto()
    """Like ``MOMENT``. A claim to lead also ends when another server reports a leader of a higher Raft term."""
    CONFIGURED = auto()
    """As long as the agent is monitored, with the last known values."""


@dataclass(frozen=True, slots=True)
class Header:
    """The metadata above the samples of a family. The ``name`` of a counter ends in ``_total``, as in its samples."""

    name: str
    type: Literal["gauge", "counter"]
    help: str


@dataclass(frozen=True, eq=False)
class Family(Generic[T]):
    """A metric family of the catalogue."""

    name: str
    help: str
    origin: str
    """The source of the values, for HELP and the documentation."""
    samples: Callable[[T], Samples]
    """A pure function that returns the samples of some data, such as an answer or the state of a source."""
    labels: tuple[str, ...] = ()
    """The names of the family's own labels. The labels that identify an agent are added when it is rendered."""
    type: Literal["gauge", "counter"] = "gauge"
    lifetime: Lifetime = Lifetime.MAX_AGE
    """How long the samples of an answer are exported."""
    is_essential: bool = False
    """Whether clients and nodes keep the family with ``--web.minimal-client-metrics``."""
    has_varying_labels: bool = False
    """Whether each sample has pairs of a label's name and value, because the series differ in these names."""

    @cached_property
    def header(self) -> Header:
        return Header(self.name, self.type, f"{self.help} ({self.origin})")


def one(number: Number | None) -> Samples:
    """Return the only sample of a family without labels, or no sample if the number is unknown."""
    if number is None:
        return ()
    return (((), number),)


def info(*label_values: str) -> Samples:
    """Return the sample of an ``_info`` family, or no sample if all label values are empty."""
    if not any(label_values):
        return ()
    return ((label_values, 1),)


def states(current: str | None, known: Iterable[str]) -> Samples:
    """Return one sample for each ``known`` state: 1 for the ``current`` state, and 0 for every other state.

    Return no samples if ``current`` is None.
    """
    if current is None:
        return ()
    return [((state,), int(state == current)) for state in known]


def counts(values: Iterable[str], known: Iterable[str]) -> Samples:
    """Return how often each ``known`` value occurs in ``values``, zeros included."""
    occurrences = Counter(values)
    return [((value,), occurrences[value]) for value in known]


def with_leading_labels(values: tuple[str, ...], samples: Samples) -> Samples:
    """Return the samples with these label ``values`` before their own label values."""
    return [((*values, *own_values), number) for own_values, number in samples]
