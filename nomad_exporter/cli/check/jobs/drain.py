"""The steps of ``check drain``: find the client among the nodes of all regions, read the layout, and report."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import replace
from enum import StrEnum
from functools import partial
from typing import NamedTuple

from nomad_exporter.agents.poller import PollTransport
from nomad_exporter.base.clock import Clock, Instant
from nomad_exporter.base.text import list_known
from nomad_exporter.cli.check.jobs.proofs import Prover
from nomad_exporter.cli.check.jobs.reads import OpenFurther, job_options
from nomad_exporter.cli.check.jobs.regions import RegionAccess
from nomad_exporter.cli.check.jobs.run import JUDGING_SHARE, RegionFinder, explain_obstacle
from nomad_exporter.drain.read.layout import read_layout
from nomad_exporter.drain.report import DrainReport, clients_relied_on, relies_on_clients, report_drain, with_doubt
from nomad_exporter.jobs.judge.region import GapReason, JobsGap, failure_gap
from nomad_exporter.jobs.read.model import Obstacle
from nomad_exporter.jobs.read.session import JobSession
from nomad_exporter.jobs.read.source import is_too_old
from nomad_exporter.jobs.report.entries import SelectionReason
from nomad_exporter.nodes.read.model import Nodes, possible_names
from nomad_exporter.nodes.read.node import DOWN, Node
from nomad_exporter.nodes.read.source import NODE_LIST
from nomad_exporter.nomad.agent import Agent, name_in_region
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.session import Session
from nomad_exporter.output.reports.remedy import Remedy
from nomad_exporter.output.reports.report import CheckState, Report

_TIMEOUT_REMEDY = Remedy("Raise --timeout, or check the load of the servers.")
_INVALID_NODES = Failure(FailureReason.DECODE, "the list of nodes has invalid fields")


class ClientReason(StrEnum):
    """Why ``--agent`` selects no client. The value is the ``reason`` of a report."""

    UNKNOWN_AGENT = "unknown_agent"
    AMBIGUOUS_AGENT = "ambiguous_agent"


class _Found(NamedTuple):
    access: RegionAccess
    nodes: Nodes
    node: Node


class DrainCheck:
    """The attempts of one check about the ``client``. ``connect`` returns the transport to an agent."""

    def __init__(
        self,
        finder: RegionFinder,
        client: str,
        region: str,
        *,
        prover: Prover,
        connect: Callable[[Agent], PollTransport],
        clock: Clock,
        open_further: OpenFurther | None = None,
    ) -> None:
        self._finder = finder
        self._client = client
        self._region = region
        self._prover = prover
        self._connect = connect
        self._clock = clock
        self._open_further = open_further

    def attempt(self, seconds: float) -> DrainReport:
        """Return the report on a drain that would begin now, within about ``seconds``."""
        deadline = self._clock() + seconds * (1 - JUDGING_SHARE)
        found = self._find_client(self._finder.find(seconds), deadline)
        if isinstance(found, Report):
            return DrainReport(found)
        access = found.access
        options = job_options(access.agents[0], self._open_further)
        if is_too_old(options.version):
            return DrainReport(self._unread(access, explain_obstacle(Obstacle.VERSION)))
        session = JobSession(self._session(access, deadline), options)
        layout = read_layout(session, found.nodes, found.node, options.version)
        if isinstance(layout, Failure):
            return DrainReport(self._failed(access, layout))
        report = report_drain(access.region, layout)
        if not relies_on_clients(report, layout):
            return report
        doubt = self._prover.doubt_clients(access, access.agents[0], partial(clients_relied_on, layout), deadline)
        return with_doubt(report, access.region, layout, doubt)

    def _session(self, access: RegionAccess, deadline: Instant) -> Session:
        transport = self._connect(access.agents[0].agent)
        return Session(transport.get, self._clock, round(deadline.since(self._clock()), 2))

    def _find_client(self, regions: Sequence[RegionAccess], deadline: Instant) -> _Found | Report:
        """Return the client that ``--agent`` names.

        The nodes of every selected region must be read, because two regions can have clients of the same name.
        """
        selected = [access for access in regions if self._region in ("", access.region.name)]
        if not selected:
            known = list_known(access.region.name for access in regions) or "none"
            message = f"No region is called {self._region} (known: {known})."
            advice = "Check the spelling, and that the token has the policy agent:read."
            return self._no_answer(SelectionReason.UNKNOWN_REGION, message, Remedy(advice))
        candidates = []
        for access in selected:
            if access.gap:
                return self._unread(access, access.gap)
            nodes = self._session(access, deadline).get(NODE_LIST)
            if isinstance(nodes, Failure):
                return self._failed(access, nodes)
            if nodes.invalid_fields:
                return self._failed(access, _INVALID_NODES)
            candidates += [_Found(access, nodes, node) for node in nodes.listed]
        return self._choose(candidates)

    def _choose(self, candidates: Sequence[_Found]) -> _Found | Report:
        named = [each for each in candidates if self._client in _names_of(each.node, each.access.region.name)]
        # A machine that was set up again leaves a dead node with its name behind.
        named = [each for each in named if each.node.status != DOWN] or named
        if len(named) == 1:
            return named[0]
        if named:
            ids = list_known(f"{each.node.id} in {each.access.region.place}" for each in named)
            message = f"Several clients are called {self._client}: {ids}."
            return self._no_answer(ClientReason.AMBIGUOUS_AGENT, message, Remedy("Give --agent the ID of the node."))
        known = list_known(sorted({each.node.name for each in candidates})) or "none"
        message = f"No client is called {self._client} (known: {known})."
        remedy = Remedy("Give --agent the name or the ID that Nomad has for the client.", "nomad node status")
        return self._no_answer(ClientReason.UNKNOWN_AGENT, message, remedy)

    def _failed(self, access: RegionAccess, failure: Failure) -> Report:
        gap = failure_gap(failure.at(access.agents[0].agent.name))
        if failure.reason is FailureReason.TIMEOUT:
            gap = replace(gap, remedy=_TIMEOUT_REMEDY)
        return self._unread(access, gap)

    def _unread(self, access: RegionAccess, gap: JobsGap) -> Report:
        message = f"The clients and allocations of {access.region.place} are not known: {gap.cause}."
        return self._no_answer(GapReason.UNREAD, message, gap.remedy)

    def _no_answer(self, reason: str, message: str, remedy: Remedy) -> Report:
        return Report(self._client, CheckState.UNKNOWN, reason, message, remedy, labels={"agent": self._client})


def _names_of(node: Node, region: str) -> set[str]:
    """Return the names by which the status page or Nomad's own commands may show a node."""
    names = possible_names(node.name, node.id)
    return {*names, *(name_in_region(name, region) for name in names), node.id, node.id[:8]}
