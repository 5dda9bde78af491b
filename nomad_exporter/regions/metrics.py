"""The metrics of a subject, such as the nodes of a region: families about the whole answer, and about each item."""

from __future__ import annotations

from collections.abc import Callable, Hashable, Iterable
from dataclasses import dataclass
from typing import Any, Generic, TypeVar

from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.output.metrics.family import Family, Samples, T, with_leading_labels
from nomad_exporter.output.metrics.formats import Labels

J = TypeVar("J")
Item = TypeVar("Item", bound=Hashable)


@dataclass(frozen=True, slots=True)
class InRegion(Generic[T]):
    """An answer about a region, or an item of that answer, together with the region."""

    region: RegionKey
    value: T


def region_family(
    name: str, help: str, value: Callable[[J], Samples], labels: tuple[str, ...] = ()
) -> Family[InRegion[J]]:
    """Return a family about a whole region, whose samples have the labels of the region before the ``labels``."""

    def samples(judged: InRegion[J]) -> Samples:
        return with_leading_labels(judged.region, value(judged.value))

    return Family(name, help, "cluster", samples, ("nomad_cluster", "nomad_region", *labels))


@dataclass(frozen=True, kw_only=True, eq=False)
class SubjectMetrics(Generic[J, Item]):
    """How the answers about one subject become series. A subject that is judged has its judgement as the answer."""

    region_families: tuple[Family[InRegion[J]], ...]
    """The families about the answer as a whole, such as the number of nodes."""
    item_families: tuple[Family[InRegion[Item]], ...] = ()
    """The families about each item, such as the status of a node."""
    items: Callable[[J], Iterable[Item]] = lambda _: ()
    """Returns the items of an answer. An item that equals an item of the previous answer is not rendered again."""
    item_labels: Callable[[RegionKey, Item], Labels] = lambda _region, _item: {}
    """Returns the labels that every series about an item has."""
    item_identity: Callable[[Item], Hashable] = lambda item: item
    """Returns the label values that Nomad's users can choose, such as a node's name. New values create new series."""
    items_per_hour: int = 0
    """How many different identities a region may have in an hour. Further items are left out."""

    @property
    def families(self) -> tuple[Family[Any], ...]:
        """All families, in the order of the exposition."""
        return (*self.region_families, *self.item_families)
