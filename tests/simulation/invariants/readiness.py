"""A dead agent is not ready, and ``/sd`` does not give its name to another agent at its address."""

from __future__ import annotations

import json
from typing import NamedTuple

from nomad_sim.model.agents import Agent, State
from tests.simulation import limits
from tests.simulation.datacenter import Listener, NoListener
from tests.simulation.exporter import describe
from tests.simulation.invariants.violation import Violation
from tests.simulation.machines import address_of
from tests.simulation.scene import Scene

SELF = "/v1/agent/self"


class _Death(NamedTuple):
    """Since when no agent with a name runs, and where the last one ran."""

    since: float
    address: str


class Readiness:
    """Follows since when each name has had no agent, and since when another agent has had its address."""

    def __init__(self, scene: Scene) -> None:
        self._scene = scene
        self._datacenter = scene.datacenter
        self._deaths: dict[str, _Death] = {}
        self._taken_since: dict[str, float] = {}

    def observe(self) -> None:
        """Record the truth of this moment."""
        now = self._scene.now
        agents = self._datacenter.world.agents.values()
        living = {agent.setup.name for agent in agents if agent.state is not State.DEAD}
        self._deaths = {
            agent.setup.name: self._deaths.get(agent.setup.name, _Death(now, address_of(agent.setup)))
            for agent in agents
            if agent.setup.name not in living
        }
        for name in self._deaths:
            if self._successor(name):
                self._taken_since.setdefault(name, now)
        self._taken_since = {name: time for name, time in self._taken_since.items() if name in self._deaths}

    def check(self) -> None:
        """Raise Violation if an agent that has been dead for longer than the documented delay passes for alive."""
        for name, death in self._deaths.items():
            if limits.is_within(limits.DEAD_SERVER_COUNTS, death.since, self._scene.now):
                continue
            if name in self._taken_since and self._may_be_confused(name):
                continue
            response = self._scene.exporter.get(f"/health/ready?agent={name}")
            if response.status_code == 200:
                raise Violation("dead agent is ready", f"ready of {name} is {describe(response)}")
            if self._successor(name) and self._target(name) == death.address:
                raise Violation("target is another agent", f"/sd has {name} at {death.address}")

    def _successor(self, name: str) -> Agent | None:
        """Return the agent that now has the address at which the exporter would poll a dead one."""
        address = self._scene.configuration.listed_address(name) or self._deaths[name].address
        listeners: list[Listener] | NoListener = self._datacenter.listeners(address)
        return None if isinstance(listeners, NoListener) else listeners[0].agent

    def _may_be_confused(self, name: str) -> bool:
        """Return whether the answers of a successor may pass for those of the dead agent."""
        if self._scene.configuration.listed_address(name):
            return True  # At a listed address, a new ID is a restart.
        since = self._taken_since[name]
        if limits.is_within(limits.REPLACED_AGENT_COUNTS, since, self._scene.now):
            return True
        successor = self._successor(name)
        if successor is None:
            self._taken_since.pop(name)
            self._deaths[name] = self._deaths[name]._replace(since=self._scene.now)
            return True
        # An answer without an ID, such as an error, is no mismatch.
        answered = self._scene.exporter.first_answer(name, SELF, successor, since)
        return answered is None or self._scene.now - answered <= limits.TIMEOUT

    def _target(self, name: str) -> str | None:
        """Return the address that ``/sd`` has for a name, or None."""
        response = self._scene.exporter.get("/sd")
        groups = json.loads(response.body) if response.status_code == 200 else []
        return next((group["targets"][0] for group in groups if group["labels"]["__meta_nomad_agent"] == name), None)
