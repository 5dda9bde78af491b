"""The seam between the exporter and the system, through which a simulation can run the whole exporter."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass

from nomad_exporter.base import clock
from nomad_exporter.base.clock import Clock
from nomad_exporter.nomad.agent import Agent
from nomad_exporter.nomad.client.credentials import SharedCredentials
from nomad_exporter.nomad.client.network import Network
from nomad_exporter.nomad.client.transport import Transport
from nomad_exporter.schedule.schedule import Schedule
from nomad_exporter.schedule.workers import Chore, Workers


@dataclass(frozen=True, slots=True, kw_only=True)
class Runtime:
    """The clock, and the constructors of all parts that use threads or sockets. A simulation replaces them."""

    clock: Clock = clock.now
    transport: Callable[[Agent, SharedCredentials, Network], Transport] = Transport
    schedule: Callable[..., Schedule] = Schedule
    workers: Callable[[str], Workers] = Workers
    chore: Callable[..., Chore] = Chore


SYSTEM_RUNTIME = Runtime()
