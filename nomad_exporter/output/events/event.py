"""The event: something happened to an agent, a cluster, a node or a job. Its log line follows from its values."""

from __future__ import annotations

import logging
from collections import Counter
from collections.abc import Mapping
from dataclasses import KW_ONLY, dataclass, field
from typing import NamedTuple

from nomad_exporter.base.clock import Instant
from nomad_exporter.base.text import shorten
from nomad_exporter.nomad.agent import DEFAULT_CLUSTER, AgentKey, RegionKey, unique_name


@dataclass(frozen=True, slots=True)
class EventKind:
    """What has happened. ``name`` is the field ``event`` of the log line, and ``level`` is a level of ``logging``."""

    name: str
    message: str
    level: int = logging.INFO
    phrase: str = ""
    """The words that follow a name on the status page, as in "s1 restarted". If empty, ``message`` is shown."""
    is_listed: bool = True
    """Whether the event gets a row in "Recent changes". It needs none if a problem or another event says the same."""


@dataclass(frozen=True, slots=True)
class Category:
    """A sort of entity, such as ``job``. A combined line has the number of entities in the field ``{noun}s``."""

    noun: str
    is_always_combined: bool = False
    """Whether equal events share one line from the first event on."""
    is_frequent: bool = False
    """Whether events occur all day. They are kept and shown apart, so that they do not push out the rare events."""


class Entity(NamedTuple):
    """Whom an event is about."""

    category: Category
    name: str
    fields: tuple[tuple[str, str], ...]
    """The log fields that name the entity in a line of its own."""
    agent: AgentKey | None = None
    """The agent whose own status page shows the events of the entity."""
    region: RegionKey | None = None
    """If set, the entity shares its rate limit with the rest of this region, and is combined only within the region."""


@dataclass(frozen=True, slots=True)
class Event:
    """Something happened to one entity, or to several entities at once."""

    kind: EventKind
    about: Entity
    fields: Mapping[str, str] = field(default_factory=dict)
    """The log fields that must be equal if events are to be combined."""
    _: KW_ONLY
    details: Mapping[str, str] = field(default_factory=dict)
    """The log fields that may differ between equal events, such as a message with an age. Combining drops them."""
    summary: str = ""
    """The details in words, for the status page. If empty, the status page lists ``fields``."""
    payload: object = None
    """The typed value from which the status page words the event, if the texts are not enough."""
    transition: tuple[str, tuple[str, ...]] | None = None
    """The change counter that the event increments, with its label values. None if the event is only logged."""
    combined: tuple[Entity, ...] = ()
    """If this event stands for several equal events, all their entities. The other values are those of the first."""

    @property
    def entities(self) -> tuple[Entity, ...]:
        """Everyone whom the event is about."""
        return self.combined or (self.about,)

    @property
    def names(self) -> list[str]:
        """The names of the entities. A name that several agents have includes the cluster."""
        counts = Counter(entity.name for entity in self.entities)
        shared = {name for name, count in counts.items() if count > 1}
        return [unique_name(entity.agent, shared) if entity.agent else entity.name for entity in self.entities]

    def log_fields(self) -> dict[str, str]:
        """Return the fields of the log line, in the order in which they are written."""
        about = self.about
        fields = {"event": self.kind.name, **self.fields}
        if self.combined:
            fields[f"{about.category.noun}s"] = str(len(self.combined))
            fields["names"] = ",".join(shorten(self.names))
        else:
            fields.update(about.fields)
            fields.update(self.details)

        if about.region:
            fields["nomad_cluster"] = about.region.cluster
            fields["nomad_region"] = about.region.name
        elif about.agent and not self.combined:
            cluster, _ = about.agent
            if cluster != DEFAULT_CLUSTER:
                fields["nomad_cluster"] = cluster
        return fields


class DatedEvent(NamedTuple):
    """An event, and the time at which it was logged."""

    at: Instant
    event: Event
