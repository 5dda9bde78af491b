"""What is known about the room in a region, its gauge, and the source under which the stores keep it."""

from __future__ import annotations

from collections.abc import Container, Hashable, Mapping, Sequence
from dataclasses import dataclass, field
from enum import Enum, auto
from typing import Any, NamedTuple

from nomad_exporter.base.clock import Instant
from nomad_exporter.jobs.read.model import Capability, JobKey
from nomad_exporter.nomad.failures import Failure
from nomad_exporter.output.metrics.family import Samples, one
from nomad_exporter.regions.lists import RegionSource
from nomad_exporter.regions.metrics import RegionListMetrics, region_family

MAX_CLIENTS = 100
"""The maximum number of eligible clients in a region that is judged. The work grows with the square of this number."""

PAUSE_SECONDS = 900.0
"""The least time between two reads of a region."""

PAUSE_VARIABLE = "NOMAD_SIM_ROOM_PAUSE"
"""The variable in which the demo passes a shorter pause to its exporter. It is not a public name."""


class LossShortage(NamedTuple):
    """If a client is lost, the other clients cannot take all allocations that some jobs have there."""

    node_id: str
    needs: Mapping[JobKey, int]
    """What each job needs.

    If a task group is short by itself, the unit is allocations. If task groups compete, the unit is MB or MHz.
    """
    free: int
    """What the other clients offer at most, in the unit of ``needs``."""
    amounts: str
    """What the jobs need at least of the resources that are short, such as ``600 MB of memory``."""

    def is_certain_for(self, jobs: Container[JobKey]) -> bool:
        """Return whether one of these jobs would stay short even if Nomad placed them before all other jobs."""
        return sum(need for job, need in self.needs.items() if job in jobs) > self.free


class Exemption(Enum):
    """Why a region is not judged."""

    TOO_SMALL = auto()
    """It has only one eligible client, or only ephemeral clients."""
    TOO_LARGE = auto()


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class Room:
    """The newest result about a region. A read that fails, or that meets a change, keeps the previous result."""

    shortages: Sequence[LossShortage] = ()
    names: Mapping[str, str] = field(default_factory=dict)
    """The names of the clients that have a shortage, by node ID."""
    judged_at: Instant | None = None
    """None if there is no result."""
    exemption: Exemption | None = None
    failure: Failure | None = None
    """The failure of the newest read. It is no failed poll, because a failed poll raises an alert."""
    server: str = ""
    """The server that the newest read has asked."""
    fingerprint: object = None
    """What ``read.find_fingerprint`` returned when the result was made."""
    outdated_at: Instant | None = None
    """When the region was first seen to differ from the result. While this is None, no read is due."""
    versions: Mapping[tuple[JobKey, int], Any] = field(default_factory=dict)
    """The versions of each job, by the job and the Raft index of its specification. The next read reuses them."""
    invalid_fields: tuple[str, ...] = ()
    omitted: Mapping[str, int] = field(default_factory=dict)


ROOM: RegionSource[Room, Room] = RegionSource(name="room", permission=Capability.READ_JOB)


def _indispensable_clients(room: Room) -> Samples:
    return one(len(room.names)) if room.judged_at else ()


ROOM_METRICS: RegionListMetrics[Room, Hashable] = RegionListMetrics(
    region_families=(
        region_family(
            "nomad_cluster_indispensable_clients",
            "Clients whose loss would certainly leave a service without room; absent if not judged.",
            _indispensable_clients,
        ),
    )
)
