"""The agents of a check: the listed agents, and the agents that discovery finds before each attempt."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Iterator, Sequence, Set
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from dataclasses import replace
from functools import partial

from nomad_exporter.agents.judge.all_agents import JudgedAgent
from nomad_exporter.agents.judge.reasons import Question, VerdictReason
from nomad_exporter.agents.judge.report import build_gap_report
from nomad_exporter.agents.judge.verdict import Verdict
from nomad_exporter.agents.nomad_names import find_by_nomad_name, nomad_name, with_node_name
from nomad_exporter.agents.poller import PollTransport, poll
from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.agents.transitions import apply
from nomad_exporter.base.clock import Instant, now
from nomad_exporter.base.text import format_list, list_known
from nomad_exporter.cli.check.budget import run_until
from nomad_exporter.cli.check.nodes import Histories, ListedNodes, explain_unpolled, list_nodes, read_histories
from nomad_exporter.discovery.cluster import Discovery, Region, by_cluster, with_admissions, with_seeds
from nomad_exporter.discovery.discovered_agent import DiscoveredAgent
from nomad_exporter.discovery.fleet import whole_fleet, without_duplicates
from nomad_exporter.discovery.gaps import find_failures, find_gap, find_refusals
from nomad_exporter.discovery.inventory import server_registration
from nomad_exporter.discovery.log import PLAIN_HTTP_REMEDY, agents_with_exposed_token
from nomad_exporter.discovery.refresh import refresh
from nomad_exporter.discovery.round import RoundContext
from nomad_exporter.discovery.trust import Seed
from nomad_exporter.nodes.judge.ephemeral import NO_EPHEMERAL_NODES, EphemeralNodes
from nomad_exporter.nomad.agent import Agent
from nomad_exporter.nomad.client.credentials import SharedCredentials, Warn
from nomad_exporter.nomad.client.network import Network
from nomad_exporter.nomad.client.transport import Transport
from nomad_exporter.nomad.sources import MEMBERS, SELF
from nomad_exporter.output.reports.remedy import Remedy
from nomad_exporter.output.reports.report import Report
from nomad_exporter.problems.situation.expected_agents import Expected, find_expected

DISCOVERY_SHARE = 0.5
"""The share of an attempt's time that finding the agents may take. The polls get the rest."""

_PLAIN_NAME = re.compile(r"[A-Za-z0-9_.-]+")
"""A name that needs no escaping in a filter."""

MAX_NAME_THREADS = 32


class Search:
    """Finds the agents that are needed to answer a ``question`` about the agents with these ``names``.

    ``agents`` holds the ``listed`` agents, and the agents that the newest ``run`` has discovered from the ``seeds``.
    ``nodes`` holds the nodes that it has listed. There are none for the quorum, which does not depend on nodes.
    ``names`` holds the given names, with the label of an agent in place of its name in Nomad.
    """

    def __init__(
        self,
        listed: Sequence[Agent],
        seeds: Iterable[Seed],
        question: str,
        names: Collection[str],
        ephemeral: EphemeralNodes = NO_EPHEMERAL_NODES,
    ) -> None:
        self.agents = listed
        self.nodes: ListedNodes = {}
        self.names = names
        self.has_nameless_agents = False
        """Whether an agent was asked for its name in Nomad, and has not told it."""
        self._listed = listed
        # ``live`` and ``health`` need the same discovery as ``ready``, because all three depend only on the selected
        # agents. Only the quorum depends on other agents.
        self._question = Question.QUORUM if question == Question.QUORUM else Question.READY
        self._needs_histories = question == Question.READY and not names
        self._histories: Histories = {}
        self._given_names = names
        self._ephemeral = ephemeral
        self._seeds = tuple(seeds)
        self._discoveries = [with_seeds(None, cluster_seeds) for cluster_seeds in by_cluster(self._seeds).values()]
        self._distinct = self._discoveries
        """The discoveries without the agents that would be polled twice."""

    def run(self, seconds: float, warn: Warn) -> float:
        """Find the agents, and return how many of ``seconds`` are left."""
        self.names = self._given_names
        if not self._seeds and not self._unknown_names():
            return seconds
        began = now()
        deadline = began + seconds * DISCOVERY_SHARE
        if self._seeds:
            self._discover_all(seconds, deadline, warn)
        if self._unknown_names():
            self._look_up_names(deadline, warn)
        # This comes last, because a name that a present agent has, or may have, means that agent.
        if self._unknown_names() and not self._has_failed():
            self._add_left_servers(deadline, warn)
        seconds_used = min(now().since(began), seconds * DISCOVERY_SHARE)
        return round(seconds - seconds_used, 2)

    def _add_left_servers(self, deadline: Instant, warn: Warn) -> None:
        """Add the servers with the unknown names that gossip lists as left, for this attempt only."""
        unknown = set(self._unknown_names())
        count_before = len(self.agents)
        self._use([_with_left_servers(discovery, unknown) for discovery in self._discoveries])
        if len(self.agents) > count_before and self._unknown_names():
            self._look_up_names(deadline, warn)

    def _look_up_names(self, deadline: Instant, warn: Warn) -> None:
        """Replace each name that only Nomad has for an agent with the label of that agent."""
        fleet = ask_for_names(self.agents, deadline, warn)
        found = find_by_nomad_name(self._unknown_names(), fleet, is_about_stop=self._question is Question.QUORUM)
        self.names = {found[name].agent.name if name in found else name for name in self.names}
        self.has_nameless_agents = not all(map(nomad_name, fleet))

    def _discover_all(self, seconds: float, deadline: Instant, warn: Warn) -> None:
        """Discover all clusters at the same time."""
        credentials = SharedCredentials(warn=warn)
        network = Network()
        context = RoundContext(
            connect=lambda agent: closing(Transport(agent, credentials, network)),
            clock=now,
            timeout=seconds,
            deadline=deadline,
        )
        if self._question is Question.QUORUM:
            self._discover_for_quorum(context)
            return
        self._discover(self._seeds, context)
        self._histories = {}
        self.nodes = self._list_nodes()
        if self._needs_histories and (histories := read_histories(self._distinct, self.nodes, context)):
            self._histories = histories
            self.nodes = self._list_nodes()

    def _list_nodes(self, *, only_current: bool = True) -> ListedNodes:
        return list_nodes(self._distinct, self._histories, self._ephemeral, now().wall, only_current=only_current)

    def _discover_for_quorum(self, context: RoundContext) -> None:
        """Discover the servers, and no more clients than it takes to find the named agents."""
        self._discover([replace(seed, servers_only=True) for seed in self._seeds], context)
        unknown = self._unknown_names()
        # Without a name, the question is about the cluster, unless the cluster has only one agent. If one server was
        # found, only the list of clients can show whether that server is the only agent.
        may_be_only_agent = not self.names and len(self.agents) == 1
        if self._has_failed() or not (unknown or may_be_only_agent):
            return
        # A filter by name spares the servers the whole list of nodes.
        if len(unknown) == 1 and _PLAIN_NAME.fullmatch(unknown[0]):
            name = self._without_region(unknown[0])
            self._discover([replace(seed, only_node_name=name) for seed in self._seeds], context)
        # If a name is still unknown, read the whole list. Discovery adds a part of the ID to a duplicate node name, and
        # the filter cannot find such a name. The message about an unknown name also needs the known names.
        if (may_be_only_agent or self._unknown_names()) and not self._has_failed():
            self._discover(self._seeds, context)

    def _discover(self, seeds: Iterable[Seed], context: RoundContext) -> None:
        seeds_by_cluster = by_cluster(seeds)

        def refresh_cluster(before: Discovery) -> Discovery:
            own_seeds = seeds_by_cluster[before.cluster]
            discovery = before
            if before.seeds != own_seeds:
                discovery = with_seeds(before, own_seeds)
            listed = [agent for agent in self._listed if agent.cluster == before.cluster]
            return refresh(discovery, replace(context, listed=listed))

        with ThreadPoolExecutor(len(self._discoveries)) as threads:
            self._discoveries = list(threads.map(refresh_cluster, self._discoveries))
        self._use(self._discoveries)

    def _use(self, discoveries: Iterable[Discovery]) -> None:
        """Set ``agents`` to the listed agents and the agents of these discoveries."""
        self._distinct = [without_duplicates(discovery, self._listed, ()) for discovery in discoveries]
        self.agents = whole_fleet(self._listed, self._distinct)

    def _without_region(self, name: str) -> str:
        """Return the name of an agent without the region that a cluster of several regions appends."""
        for discovery in self._discoveries:
            for region in discovery.regions:
                suffix = discovery.agent_name("", region)
                name = name.removesuffix(suffix)
        return name

    def _unknown_names(self) -> list[str]:
        return sorted(set(self.names) - {agent.name for agent in self.agents})

    def _has_failed(self) -> bool:
        return any(discovery.failure for discovery in self._discoveries)

    def find_gap(self) -> Report | None:
        """Return a report if the question depends on agents that were not discovered, and otherwise None."""
        unknown = self._unknown_names()
        gap = None
        # As at /health/quorum, a known name is not enough for the quorum: a server of a cluster that was not discovered
        # may have the same name.
        if unknown or not self.names or self._question is Question.QUORUM:
            gap = find_gap(self._question, self._distinct, self.names)
        if unknown and not gap:
            gap = self._explain_unknown(unknown[0])
        if gap is None:
            return None
        return build_gap_report(gap)

    def find_expected(self, judged_agents: Sequence[JudgedAgent]) -> Expected:
        """Return what counts for ``ready``, given the verdicts about all ``agents``."""
        return find_expected(judged_agents, self._distinct, self.nodes, self._list_nodes(only_current=False))

    def _explain_unknown(self, name: str) -> Verdict:
        """Return a verdict with the most likely reason why no agent has this name."""
        nodes = self._list_nodes(only_current=False)
        gone = explain_unpolled(self._question, nodes, name)
        if gone:
            return gone
        gap = find_gap(Question.READY, self._distinct, [name])
        if gap:
            return replace(gap, question=self._question)
        known_names = dict.fromkeys(agent.name for agent in self.agents)
        message = f"No agent is called {name} (known: {list_known(known_names)})."
        remedy = Remedy("Check --agent, or wait for the agent to join.")
        return Verdict(self._question, VerdictReason.NOT_DISCOVERED, message, remedy)

    @property
    def warnings(self) -> list[str]:
        """The problems of discovery that the result of the check does not already report."""
        is_gap_reported = self.find_gap() is not None
        lines: list[str] = []
        exposed: list[str] = []
        for discovery in self._distinct:
            if not (discovery.failure and is_gap_reported):
                lines += map(str, [*find_failures(discovery), *find_refusals(discovery)])
            exposed += agents_with_exposed_token(discovery)
        if exposed:
            lines.append(f"The token is sent to {format_list(exposed)} over plain HTTP. {PLAIN_HTTP_REMEDY}")
        return lines


def _with_left_servers(discovery: Discovery, names: Set[str]) -> Discovery:
    """Return the discovery with each removed server that has one of the ``names``, with or without its region.

    Autopilot removes a server that has died or is cut off. A running exporter remembers such a server. A check has no
    memory, so unless the region lacks just that server, its discovery takes it for one that was removed on purpose.
    """
    regions = {}
    for region_name, region in discovery.regions.items():
        named = {
            server.key: server
            for server in _left_servers(region, region_name)
            if server.name in names or server.registration.name in names
        }
        # A roster must have its servers before its clients.
        regions[region_name] = replace(region, roster={**named, **region.roster})
    return with_admissions(replace(discovery, regions=regions), discovery)


def _left_servers(region: Region, region_name: str) -> Iterator[DiscoveredAgent]:
    """Yield the removed servers, unless an agent on the roster has taken over the name or the address."""
    taken_names = {agent.own_name for agent in region.roster.values()}
    taken_addresses = {agent.address for agent in region.roster.values()}
    servers = region.inventory.servers
    for member, address in servers.by_name.values():
        name = member.name.removesuffix(f".{region_name}")
        if servers.is_removed(member) and name not in taken_names and address not in taken_addresses:
            yield DiscoveredAgent(server_registration(member), name, address, is_alive=False, name=name)


def ask_for_names(agents: Sequence[Agent], deadline: Instant, warn: Warn) -> list[Snapshot]:
    """Return a snapshot of each agent, with the answers about names that have arrived by the ``deadline``."""
    snapshots = {agent: Snapshot(agent) for agent in agents}
    credentials = SharedCredentials(warn=warn)
    network = Network()

    def ask(agent: Agent) -> None:
        if deadline.since(now()) <= 0:
            return
        with closing(Transport(agent, credentials, network)) as transport:
            snapshots[agent] = _poll_names(agent, transport, deadline)

    # Discovery already knows the names of its clients.
    questions = [partial(ask, agent) for agent in agents if not agent.is_discovered_client]
    run_until(deadline, now, questions, MAX_NAME_THREADS)
    return list(snapshots.values())


def _poll_names(agent: Agent, transport: PollTransport, deadline: Instant) -> Snapshot:
    """Poll an agent for its own name, and a server also for the names of the other servers."""
    seconds = deadline.since(now())
    reading = with_node_name(poll(SELF, transport, now, seconds), None, transport.get, now, seconds)
    snapshot, _ = apply(Snapshot(agent), reading)
    if snapshot.server_answer:
        snapshot, _ = apply(snapshot, poll(MEMBERS, transport, now, deadline.since(now())))
    return snapshot
