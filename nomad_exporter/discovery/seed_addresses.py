"""The agents that answer only at the address of a seed, and are therefore polled there.

An agent may keep its API on loopback, be reached through a tunnel, or have a certificate only for the name in the
seed's address. The user has already trusted that address, so polling it sends no credential to a new place.

A seed may also be a load balancer, and an answer to ``health`` does not say which agent has sent it. So an agent is
polled at a seed only while no other agent answers there. ``agents/poller.py`` checks the ID after each poll of health.

Other programs still connect to the agent's own address, so each round also reads the certificates at that address.
"""

from __future__ import annotations

from collections.abc import Container, Sequence
from dataclasses import dataclass, replace
from typing import NamedTuple

from nomad_exporter.agents.attribution import is_answer_of
from nomad_exporter.agents.identity import agent_id
from nomad_exporter.discovery.inventory import Inventory, SeenChain, client_registration, server_registration
from nomad_exporter.discovery.presence import Presence
from nomad_exporter.discovery.round import RoundContext
from nomad_exporter.discovery.seeds import SeedInfo
from nomad_exporter.discovery.trust import Refusal
from nomad_exporter.nomad.agent import Address, Agent, Registration
from nomad_exporter.nomad.failures import FailureReason
from nomad_exporter.nomad.models import AgentSelf

CONFIRMATIONS = 4
"""How many new connections to a seed must lead to the same agent. A load balancer usually spreads them."""

CHAIN_SECONDS = 3 * 3600.0
"""For how long the certificates at an address count after it has fallen silent. The rules hold an alert as long."""


class _Registered(NamedTuple):
    """An agent of the inventory, with its discovered address."""

    registration: Registration
    address: Address | None


class _Detour(NamedTuple):
    """Says that an agent cannot be polled at its discovered address."""

    direct_chain: SeenChain | None = None
    """The certificates that were last seen at that address."""


@dataclass(frozen=True, slots=True, kw_only=True)
class SeedAddressSearch:
    """One round's search for the agents of a region that answer only as a seed."""

    seeds: Sequence[SeedInfo]
    """The seeds of the region. The settings of the first seed apply to the discovered addresses."""
    failed_seeds: Container[Address]
    inventory: Inventory
    previous: Inventory
    """The result of the previous round."""
    presence: Presence
    context: RoundContext

    def run(self) -> Inventory:
        """Return the inventory with its ``seed_addresses`` and ``direct_chains``."""
        addresses: dict[str, Address] = {}
        chains: dict[str, SeenChain] = {}
        for seed in self.seeds:
            own_id = agent_id(seed.answer)
            if not own_id or own_id in addresses:
                continue
            detour = self._find_detour(seed, own_id)
            if detour is None:
                continue
            for each_id in filter(None, (own_id, seed.answer.node_id)):
                addresses[each_id] = seed.address
                if detour.direct_chain:
                    chains[each_id] = detour.direct_chain
        return replace(self.inventory, seed_addresses=addresses, direct_chains=chains)

    def _find_detour(self, seed: SeedInfo, own_id: str) -> _Detour | None:
        """Return None unless the agent that has last answered as ``seed`` must be polled there."""
        was_polled_here = self.previous.seed_addresses.get(own_id) == seed.address
        has_failed = seed.address in self.failed_seeds
        if seed.identity.has_several or (has_failed and not was_polled_here):
            return None
        registered = self._find_registered(seed)
        if registered is None:
            return None
        # If the discovered address is the seed's address, only the TLS name has failed. Trying that name again in each
        # round would fill the agent's log with failed handshakes.
        is_settled = was_polled_here and registered.address == seed.address and seed.address.scheme == "https"
        detour = _Detour() if is_settled else self._try_discovered_address(seed, registered)
        if detour is None:
            return None
        if was_polled_here and (has_failed or self.presence.is_answering(own_id, seed.address)):
            return detour
        is_confirmed = all(self._answers(seed.seed.agent, registered.registration) for _ in range(CONFIRMATIONS))
        return detour if is_confirmed else None

    def _find_registered(self, seed: SeedInfo) -> _Registered | None:
        """Return the server or the selected client that has answered as ``seed``. None if the inventory lacks it."""
        if seed.answer.member is None:
            return self._find_client(seed.answer.node_id)
        server = self.inventory.servers.by_name.get(seed.answer.member.name)
        # Whoever has only a client's certificate must not receive the jobs token by claiming to be a server.
        if server is None or seed.seed.agent.is_client:
            return None
        return _Registered(server_registration(server.member), server.address)

    def _find_client(self, node_id: str) -> _Registered | None:
        clients = self.inventory.clients
        if node_id not in clients.selected:
            return None
        for node in clients.nodes:
            if node.id == node_id:
                return _Registered(client_registration(node), clients.address(node, self.seeds[0]))
        return None

    def _try_discovered_address(self, seed: SeedInfo, registered: _Registered) -> _Detour | None:
        """Return None if an agent keeps its discovered address.

        It does if it answers there, if the configuration lists it, or if ``allow`` excludes the seed's own address.
        """
        registration, address = registered
        short_name = registration.name.removesuffix(f".{seed.region}")
        if self.context.listed_agents.find(registration, short_name, address):
            return None
        discovered = self.seeds[0].admit(registration.role, address, self.inventory.client_token.grant)
        if isinstance(discovered, Refusal):
            # If the allowed networks exclude the very IP address of the seed, the refusal stands.
            does_refusal_stand = address == seed.address and seed.address.ip is not None
            return None if does_refusal_stand else _Detour()
        if _is_same_way(discovered, seed.seed.agent) or self.presence.is_answering(registration.id, address):
            return None

        outcome, chain = self.context.identify_with_chain(discovered)
        if isinstance(outcome, AgentSelf):
            return None if is_answer_of(registration, outcome) else _Detour()
        if chain:
            return _Detour(SeenChain(chain, self.context.clock()))
        has_moved_its_api = outcome.reason is FailureReason.REFUSED and seed.address not in self.failed_seeds
        if has_moved_its_api:
            return _Detour()
        # Silence does not prove that the certificate was renewed, so the last one still counts.
        return _Detour(self._recent_chain(registration.id))

    def _recent_chain(self, own_id: str) -> SeenChain | None:
        seen = self.previous.direct_chains.get(own_id)
        if seen is None or self.context.clock().since(seen.at) > CHAIN_SECONDS:
            return None
        return seen

    def _answers(self, agent: Agent, registration: Registration) -> bool:
        """Return whether the registered agent answers ``self`` on a new connection with the settings of ``agent``."""
        answer = self.context.identify(agent)
        return isinstance(answer, AgentSelf) and is_answer_of(registration, answer)


def _is_same_way(first: Agent, second: Agent) -> bool:
    """Return whether two agents are asked at the same address, with the same password and TLS settings."""
    if first.address != second.address or first.credentials.basic_auth != second.credentials.basic_auth:
        return False
    return first.address.scheme != "https" or first.tls == second.tls
