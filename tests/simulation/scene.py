"""The scene of a history: the datacenter, and the exporter that runs at the moment."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from nomad_sim.model.agents import Agent
from tests.simulation.configuration import Configuration, up_to_date
from tests.simulation.datacenter import Datacenter
from tests.simulation.exporter import RunningExporter
from tests.simulation.history import History
from tests.simulation.machines import address_of, own_cluster


class Scene:
    """What the actions change, and what the invariants observe."""

    def __init__(self, history: History) -> None:
        self.datacenter = Datacenter(history, own_cluster(history))
        configuration = up_to_date(Configuration(history.has_acl), self.datacenter)
        self.exporter = RunningExporter(self.datacenter, configuration)

    @property
    def now(self) -> float:
        """The simulated time in seconds."""
        return self.datacenter.world.now

    @property
    def configuration(self) -> Configuration:
        """The configuration that the exporter has loaded."""
        return self.exporter.configuration

    def reload_exporter(self, **changes: Any) -> None:
        """Bring the configuration up to date, change these fields of it, and reload."""
        self.exporter.reload(replace(up_to_date(self.configuration, self.datacenter), **changes))

    def restart_exporter(self) -> None:
        """Bring the configuration up to date, and start a new exporter in place of the running one."""
        self.exporter.kill()
        self.exporter = RunningExporter(self.datacenter, up_to_date(self.configuration, self.datacenter))

    def monitored(self) -> dict[str, Agent]:
        """Return the agents that the configuration asks the exporter to monitor, by the names that probes use.

        A listed name means the agent at the listed address. A client that shares its name with a server is left out,
        also after the server is gone: a dead server keeps its name for as long as it is monitored.
        """
        configuration = self.configuration
        monitored = {}
        if configuration.seeds:
            for name, agent in self.datacenter.named().items():
                has_name_of_server = self.datacenter.has_name_of_server(agent)
                is_wanted = agent.server or not (configuration.is_beside_server or has_name_of_server)
                if is_wanted and configuration.trusts(agent.setup.host) and not configuration.listed_address(name):
                    monitored[name] = agent
        for agent in self.datacenter.agents():
            if configuration.listed_address(agent.setup.name) == address_of(agent.setup):
                monitored[agent.setup.name] = agent
        return monitored
