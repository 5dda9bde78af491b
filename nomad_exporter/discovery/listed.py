"""Listed agents: which of them is a discovered agent, so that no agent is polled twice."""

from __future__ import annotations

from collections.abc import Iterable

from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.nomad.agent import Address, Agent, Registration
from nomad_exporter.nomad.models import Role
from nomad_exporter.nomad.sources import SELF


class ListedAgents:
    """The agents of one cluster that the configuration lists, with what they have answered."""

    def __init__(self, agents: Iterable[Agent], polled: Iterable[Snapshot]) -> None:
        snapshots = {snapshot.agent.name: snapshot for snapshot in polled if not snapshot.agent.is_discovered}
        self._by_name: dict[str, Snapshot] = {}
        self._by_address: dict[Address, Snapshot] = {}
        self._by_server: dict[tuple[str, str], Snapshot] = {}
        self._by_node_id: dict[str, Snapshot] = {}
        for agent in agents:
            snapshot = snapshots.get(agent.name)
            # A reload may have changed the agent since it was polled.
            if snapshot is None or (snapshot.agent.address, snapshot.agent.roles) != (agent.address, agent.roles):
                snapshot = Snapshot(agent)
            self._add(snapshot)

    def _add(self, snapshot: Snapshot) -> None:
        self._by_name[snapshot.agent.name] = snapshot
        self._by_address[snapshot.agent.address] = snapshot
        if (answer := snapshot[SELF].answer) and answer.node_id:
            self._by_node_id[answer.node_id] = snapshot
        if (answer := snapshot.server_answer) and answer.member:
            self._by_server[answer.member.name, answer.member.id] = snapshot

    def has_name(self, name: str) -> bool:
        """Return whether a listed agent has this name."""
        return name in self._by_name

    def find(self, registration: Registration, name: str, address: Address | None) -> Agent | None:
        """Return the listed agent that is the same as the discovered agent with this name and address, or None."""
        at_address = self._by_address.get(address) if address else None
        namesake = self._by_name.get(name)
        if registration.role is Role.CLIENT:
            found = self._by_node_id.get(registration.id) or at_address or namesake
            return found.agent if found else None
        # A listed agent that has answered as another server has only borrowed the name.
        answer = namesake.server_answer if namesake else None
        if answer and answer.name != registration.name:
            namesake = None
        with_same_id = self._by_server.get((registration.name, registration.id))
        for snapshot in (with_same_id, at_address, namesake):
            if snapshot and snapshot.may_be_server:
                return snapshot.agent
        return None
