"""Asks agents for their names in Nomad, if ``--agent`` is not the label of any agent."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import closing
from functools import partial

from nomad_exporter.agents.node_name import with_node_name
from nomad_exporter.agents.poller import Wire, poll
from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.agents.transitions import apply
from nomad_exporter.base.clock import Instant, now
from nomad_exporter.cli.check.threads import run_until
from nomad_exporter.nomad.agent import Agent
from nomad_exporter.nomad.client.credentials import SharedCredentials, Warn
from nomad_exporter.nomad.client.network import Network
from nomad_exporter.nomad.client.transport import Transport
from nomad_exporter.nomad.sources import MEMBERS, SELF

MAX_THREADS = 32


def ask_for_names(agents: Sequence[Agent], deadline: Instant, warn: Warn) -> list[Snapshot]:
    """Return a snapshot of each agent, with the answers about names that have arrived by the ``deadline``."""
    snapshots = {agent: Snapshot(agent) for agent in agents}
    credentials = SharedCredentials(warn=warn)
    network = Network()

    def ask(agent: Agent) -> None:
        if deadline.since(now()) <= 0:
            return
        with closing(Transport(agent, credentials, network)) as wire:
            snapshots[agent] = _poll_names(agent, wire, deadline)

    # Discovery already knows the names of its clients.
    questions = [partial(ask, agent) for agent in agents if not agent.is_discovered_client]
    run_until(deadline, now, questions, MAX_THREADS)
    return list(snapshots.values())


def _poll_names(agent: Agent, wire: Wire, deadline: Instant) -> Snapshot:
    """Poll an agent for its own name, and a server also for the names of the other servers."""
    seconds = deadline.since(now())
    reading = with_node_name(poll(SELF, wire, now, seconds), None, wire.get, now, seconds)
    snapshot, _ = apply(Snapshot(agent), reading)
    if snapshot.server_answer:
        snapshot, _ = apply(snapshot, poll(MEMBERS, wire, now, deadline.since(now())))
    return snapshot
