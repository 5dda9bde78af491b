"""An incident as a value."""

from __future__ import annotations

from dataclasses import dataclass
from enum import IntEnum

from tools.drill_nomad.agents import Version
from tools.drill_nomad.reports import Expected
from tools.drill_nomad.steps import Step


class Phase(IntEnum):
    """When the steps of an incident are taken. Each later phase destroys the evidence of the earlier phases."""

    SIDE_BY_SIDE = 1
    GARBAGE_COLLECTION = 2
    SNAPSHOT_RESTORE = 3


@dataclass(frozen=True, slots=True)
class Incident:
    """Something that happens to the job ``name``, and what the exporter must report about that job."""

    name: str
    expected: Expected
    steps: tuple[Step, ...]
    before: tuple[Step, ...] = ()
    """The steps that prepare the incident. They are taken in the first phase, and are not judged."""
    clients: tuple[str, ...] = ("shared",)
    """The clients on which the job may run. An incident that harms a client has the last of them for itself."""
    phase: Phase = Phase.SIDE_BY_SIDE
    min_version: Version = (1, 4)
    needs_root: bool = False
