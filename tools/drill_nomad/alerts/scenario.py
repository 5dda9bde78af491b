"""A scenario as a value."""

from __future__ import annotations

from dataclasses import dataclass

from tools.drill_nomad.agents import Version
from tools.drill_nomad.alerts.notifications import ExpectedMessages
from tools.drill_nomad.steps import Step

THREE_SERVERS = ("server-1", "server-2", "server-3")

AFTER_REPAIR_SECONDS = 600.0
"""How long the notifications are watched after each repair."""


@dataclass(frozen=True, slots=True)
class AlertIncident:
    """Something that happens to a cluster, and who must be told."""

    name: str
    expected_messages: ExpectedMessages
    steps: tuple[Step, ...] = ()
    """The fault begins when the last of these steps is over."""
    before: tuple[Step, ...] = ()
    """The steps that prepare the incident. They are taken before Prometheus starts."""
    after: tuple[Step, ...] = ()
    """The steps that are taken while the fault lasts."""
    repair: tuple[Step, ...] = ()
    """The steps that end the fault. Each incident that notifies has some."""
    lasts: float | None = None
    """The seconds from the start of the fault until its repair, if that comes before the scenario's other repairs."""
    clients: tuple[str, ...] = ("shared",)
    """The clients on which the jobs may run. An incident that harms a client has the last of them for itself."""
    min_version: Version = (1, 4)
    needs_consul: bool = False
    never: tuple[str, ...] = ()
    """The states that the exporter must never report for the incident's jobs."""
    never_kinds: tuple[str, ...] = ()
    """The kinds of problems that the exporter must never report, about any subject."""
    is_normal_work: bool = False
    """Whether ``/health/problems`` must answer 200 all the time."""


@dataclass(frozen=True, slots=True)
class Scenario:
    """Incidents that happen side by side on a cluster of their own.

    A notification belongs to the incidents whose jobs or agents it is about, and otherwise to the last incident.
    """

    name: str
    incidents: tuple[AlertIncident, ...]
    minutes: float = 12.0
    """How long the incidents last until they are repaired. Many slow rules wait for ten minutes."""
    servers: tuple[str, ...] = ("server",)
    other_clients: tuple[str, ...] = ()
    """The clients that no incident uses."""
    docker_clients: tuple[str, ...] = ()
    critical_jobs: tuple[str, ...] = ()
    flags: tuple[str, ...] = ()
    """Further flags of the exporter and of ``check jobs``."""
    has_acls: bool = True
    is_redundant: bool = False
    """Whether the monitoring has a pair of exporters, and a cluster of three Alertmanagers."""
    exporter_client: str = ""
    """The client that runs the exporter as the Nomad job of ``init``. By default, the exporter runs outside Nomad."""
    heartbeat_grace: str = "10s"
    """The default is Nomad's."""
