"""The names of the agents on a roster. Several agents can have the same own name, but each needs a unique label.

The first agent keeps the name, and every other agent gets its ID appended. If a node is replaced by a new node with the
same name, the new node is its *successor*, and takes over the name when the old node leaves the roster.

The old node must go down within 10 minutes after the new node has appeared. Otherwise they are separate machines.
"""

from __future__ import annotations

from collections.abc import Container, Iterable, Iterator, Mapping

from nomad_exporter.discovery.discovered_agent import LONG_AGO, DiscoveredAgent, Roster, find_previous
from nomad_exporter.discovery.presence import Presence
from nomad_exporter.nodes.read.model import possible_names
from nomad_exporter.nomad.models import Role


def with_likely_successors(roster: Roster, presence: Presence, now: float) -> Roster:
    """Return the roster with ``found_at`` set to ``now`` for each likely successor that was on the first roster.

    The agents of the first roster count as found long ago, and an old agent cannot take over a name. But the exporter
    may have started while a client was being replaced. An agent is a likely successor if another client has its name,
    and that client has never responded.
    """
    names_never_reached = {
        agent.name
        for agent in roster.values()
        if agent.role is Role.CLIENT and agent.registration.id in presence.never_reached
    }
    updated = dict(roster)
    for key, agent in roster.items():
        has_id_in_name = agent.name != agent.own_name
        if agent.found_at == LONG_AGO and has_id_in_name and agent.own_name in names_never_reached:
            updated[key] = agent._replace(found_at=now)
    return updated


def with_names(
    agents: Iterable[DiscoveredAgent], before: Roster, now: float, found_earlier: Mapping[str, float]
) -> Iterator[DiscoveredAgent]:
    """Yield each agent with a unique name, and with the time at which it was found.

    Servers choose first, so that no client takes the name of a server. Then come the clients whose names are settled.
    ``found_earlier`` says when each known server was first found, by its ID. A server that returns keeps that time.
    """
    # A name is settled unless the agent may be a successor. A successor loses the appended ID when the old node goes.
    settled_names = {}
    for key, agent in before.items():
        if agent.name == agent.own_name or agent.is_separate_machine(now):
            settled_names[key] = agent.name

    def order_of_choice(agent: DiscoveredAgent) -> tuple[bool, bool]:
        return agent.role is Role.CLIENT, agent.key not in settled_names

    found_now = now if before else LONG_AGO
    taken: set[str] = set()
    for agent in sorted(agents, key=order_of_choice):
        previous = find_previous(before, agent.registration)
        choices = possible_names(agent.own_name, agent.registration.id)
        if previous and previous.own_name == agent.own_name and agent.key in settled_names:
            choices = (settled_names[agent.key], *choices)
        name = _first_free_name(choices, taken)
        if name is None:
            continue  # All choices are taken only if agents imitate the names and IDs of other agents.
        taken.add(name)
        found_at = previous.found_at if previous else found_earlier.get(agent.registration.id, found_now)
        yield agent._replace(name=name, found_at=found_at)


def _first_free_name(choices: Iterable[str], taken: Container[str]) -> str | None:
    """Return the first choice that is neither empty nor taken; None if there is no such choice."""
    for name in choices:
        if name and name not in taken:
            return name
    return None
