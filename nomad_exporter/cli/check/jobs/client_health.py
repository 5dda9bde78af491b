"""Asks clients for ``/v1/agent/health``, without any credential, at the addresses that discovery would contact."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial

from nomad_exporter.agents.poller import PollTransport
from nomad_exporter.app.open_files import raise_file_limit
from nomad_exporter.base.clock import Clock, Instant
from nomad_exporter.cli.check.budget import plan_budget, run_until
from nomad_exporter.cli.check.jobs.election import Asker
from nomad_exporter.cli.check.polls import GRACE_SECONDS
from nomad_exporter.discovery.client_search import read_clients
from nomad_exporter.discovery.inventory import Clients
from nomad_exporter.discovery.round import DiscoveryError
from nomad_exporter.discovery.seeds import DEFAULT_PORT_OFFSET, DEFAULT_REGION, SeedInfo
from nomad_exporter.discovery.trust import Refusal, Seed
from nomad_exporter.jobs.report.doubt import UnprovenClient
from nomad_exporter.nodes.read.node import Node
from nomad_exporter.nomad.agent import Address, Agent, Credentials, advertised_address
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.models import AgentSelf, Health, Role
from nomad_exporter.nomad.session import Read, Session, T
from nomad_exporter.nomad.sources import HEALTH

Findings = Mapping[str, UnprovenClient | None]
"""Why each client may be dead, by the ID of its node. None if the client has answered."""

_MAX_THREADS = 64
"""How many clients are polled at a time. Far more threads hold each other up, until living clients time out."""

_OUT_OF_TIME = Failure(FailureReason.TIMEOUT, "the check had too little time; raise --timeout")

_NODES_SHARE = 0.5
"""The share of the time that the addresses may take. The polls get the rest."""


@dataclass(frozen=True, slots=True)
class ClientPoller:
    """Polls clients once. ``open_transport`` returns a new transport that keeps no connection open."""

    seeds: Sequence[Seed]
    poll_timeout: float
    open_transport: Callable[[Agent], PollTransport]
    clock: Clock

    def poll(self, asker: Asker, own: AgentSelf | None, is_wanted: Callable[[Node], bool]) -> Findings | Failure:
        """Poll the clients of the wanted nodes.

        ``own`` is what the asked agent says about itself. Return a failure if the nodes cannot be listed.
        """
        seed = self._seed_at(asker.agent.agent, own)
        clients = _read_clients(asker.with_share(_NODES_SHARE), seed)
        if isinstance(clients, Failure):
            return clients
        addresses = {node.id: clients.address(node, seed) for node in clients.nodes if not node.is_silent}
        users = Counter(addresses.values())
        wanted = list(filter(is_wanted, clients.nodes))
        targets = {node.id: _admit(node, seed, addresses.get(node.id), users) for node in wanted}
        outcomes = self._poll_all([each for each in targets.values() if isinstance(each, Agent)], asker.deadline)
        findings = {}
        for node in wanted:
            target = targets[node.id]
            cause = _find_cause(outcomes[target]) if isinstance(target, Agent) else f"not asked: {target}"
            findings[node.id] = UnprovenClient(node.name, cause) if cause else None
        return findings

    def _seed_at(self, agent: Agent, own: AgentSelf | None) -> SeedInfo:
        """Return the asked agent as a seed without credentials, so that no client can inherit any."""
        own = own or AgentSelf(frozenset())
        region = own.region or agent.region or DEFAULT_REGION
        seeds = [seed for seed in self.seeds if seed.agent.cluster == agent.cluster]
        allow = tuple(network for seed in seeds if seed.agent.region in ("", region) for network in seed.allow)
        advertised = advertised_address("https" if own.tls_http else "http", own.http_address)
        seed = Seed(replace(agent, credentials=Credentials()), allow=allow)
        return SeedInfo(seed, region, advertised or agent.address, DEFAULT_PORT_OFFSET)

    def _poll_all(self, agents: Collection[Agent], deadline: Instant) -> Mapping[Agent, Health | Failure]:
        outcomes: dict[Agent, Health | Failure] = dict.fromkeys(agents, _OUT_OF_TIME)

        def poll(agent: Agent) -> None:
            seconds = round(min(self.poll_timeout, deadline.since(self.clock())), 2)
            if seconds > 0:
                outcomes[agent] = HEALTH.poll(Session(self.open_transport(agent).get, self.clock, seconds))

        budget = plan_budget(self.poll_timeout, len(agents), raise_file_limit())
        polls = [partial(poll, agent) for agent in agents]
        run_until(deadline + GRACE_SECONDS, self.clock, polls, min(_MAX_THREADS, budget.max_threads))
        return dict(outcomes)  # A thread that is still busy must not change the result.


def _read_clients(asker: Asker, seed: SeedInfo) -> Clients | Failure:
    def ask(read: Read[T], /) -> T:
        outcome = asker.read(read)
        if isinstance(outcome, Failure):
            raise DiscoveryError(outcome)
        return outcome

    try:
        inventory = read_clients(ask, seed, (), Clients(), None)
    except DiscoveryError as error:
        return error.failure
    # If only the details of some nodes are missing, the other nodes can be asked.
    return inventory.failure if inventory.failure and not inventory.clients.nodes else inventory.clients


def _admit(node: Node, seed: SeedInfo, address: Address | None, users: Mapping[Address | None, int]) -> Agent | str:
    """Return the client of a node, or why it is not asked. ``users`` counts the nodes that advertise each address."""
    if node.is_silent:
        return f"it is {node.status}"
    # An answer does not say who gives it. A machine that was set up again answers at the address of its dead node.
    if address and users[address] > 1:
        return "another node has its address"
    agent = seed.admit(Role.CLIENT, address, None)
    if isinstance(agent, Refusal):
        return f"its address is refused as {agent}"
    return replace(agent, name=node.name, id=node.id)


def _find_cause(outcome: Health | Failure) -> str:
    """Say why the outcome of a poll does not prove that a client lives, or return an empty text."""
    if isinstance(outcome, Failure):
        return "" if outcome.proves_life else outcome.detail
    return "" if Role.CLIENT in outcome.stale.checks else "a server responds at its address"
