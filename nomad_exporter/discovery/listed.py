"""Listed agents: recognises a discovered agent that the configuration also lists, so that it is not polled twice."""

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
        self._by_member_name_and_id: dict[tuple[str, str], Snapshot] = {}
        self._by_node_id: dict[str, Snapshot] = {}
        for agent in agents:
            snapshot = snapshots.get(agent.name)
            # If a reload has changed the agent since it was polled, its answers no longer count.
            if snapshot is None or snapshot.agent.address != agent.address or snapshot.agent.roles != agent.roles:
                snapshot = Snapshot(agent)
            self._add(snapshot)

    def _add(self, snapshot: Snapshot) -> None:
        self._by_name[snapshot.agent.name] = snapshot
        self._by_address[snapshot.agent.address] = snapshot
        answer = snapshot[SELF].answer
        if answer and answer.node_id:
            self._by_node_id[answer.node_id] = snapshot
        server_answer = snapshot.server_answer
        if server_answer and server_answer.member:
            self._by_member_name_and_id[server_answer.member.name, server_answer.member.id] = snapshot

    def has_name(self, name: str) -> bool:
        """Return whether a listed agent has this name."""
        return name in self._by_name

    def find(self, registration: Registration, name: str, address: Address | None) -> Agent | None:
        """Return the listed agent that is the same as a discovered agent; None if that agent is not listed.

        An equal ID counts most, then an equal address, then an equal name. ``name`` is the label ``agent``.
        """
        with_same_address = self._by_address.get(address) if address else None
        with_same_name = self._by_name.get(name)
        if registration.role is Role.CLIENT:
            snapshot = self._by_node_id.get(registration.id) or with_same_address or with_same_name
            return snapshot.agent if snapshot else None

        if with_same_name and _has_answered_as_other_server(with_same_name, registration):
            with_same_name = None
        with_same_id = self._by_member_name_and_id.get((registration.name, registration.id))
        for snapshot in (with_same_id, with_same_address, with_same_name):
            if snapshot and snapshot.may_be_server:
                return snapshot.agent
        return None


def _has_answered_as_other_server(listed: Snapshot, registration: Registration) -> bool:
    """Return whether a listed agent has answered with a gossip name other than the name of the registered server."""
    answer = listed.server_answer
    return answer is not None and answer.name != registration.name
