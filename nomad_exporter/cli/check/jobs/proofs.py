"""The proofs that clients live, which a yes needs while the leader is too new to have noticed a death.

A client has proven that it lives if, since the election, it has reported on an allocation, or has answered this check.
With an older leader, only the leader's age is read, unless its ``heartbeat_grace`` hides a death for as long as an
election does. If no token has a read that the proofs need, no client is doubted.

``/v1/client/stats`` is not used, because a server passes the token of that request on to the client.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace
from typing import NamedTuple

from nomad_exporter.agents.judge.verdict import describe_failure
from nomad_exporter.agents.poller import PollTransport
from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.base.clock import Clock, Instant
from nomad_exporter.cli.check.jobs.client_health import ClientPoller, Findings
from nomad_exporter.cli.check.jobs.election import Asker, BlindSpot, read_blind_spot, read_self
from nomad_exporter.cli.check.jobs.lost_polls import is_not_allowed
from nomad_exporter.cli.check.jobs.reads import job_options
from nomad_exporter.cli.check.jobs.regions import RegionAccess
from nomad_exporter.jobs.read.endpoints.client_reports import (
    ClientReport,
    reports_of_jobs,
    reports_of_nodes,
    reports_with_tasks,
)
from nomad_exporter.jobs.read.session import JobRequest, is_token_at_fault
from nomad_exporter.jobs.report.doubt import Doubt, UnprovenClient
from nomad_exporter.jobs.report.selection import JobSelection
from nomad_exporter.nodes.read.node import Node
from nomad_exporter.nomad.agent import Agent
from nomad_exporter.nomad.failures import Failure
from nomad_exporter.nomad.models import AgentSelf
from nomad_exporter.nomad.sources import SELF

SHARE_BEFORE_JOBS = 0.6
"""The share of the remaining time that the proofs may take if the jobs have yet to be read."""

_STEP_SHARE = 1 / 3
"""The share of the remaining time that one request may take, so that the clients can still be polled."""

_MIN_SECONDS = 1.0
"""The time that is granted after the other reads, however long they took, so that an old leader costs no yes."""

_NOT_CHECKED = "Not checked, because that needs {}: whether a new leader lists a dead client as ready."
_DEFAULTS_ASSUMED = "Not checked, because that needs agent:read: whether the servers wait longer for heartbeats."
_WITHOUT_NODES = Doubt(not_checked=_NOT_CHECKED.format("node:read"))


class _Inquiry(NamedTuple):
    """What is known before any client has proven anything."""

    asker: Asker
    own: AgentSelf | None
    """What the asked agent says about itself."""
    since: Instant | None
    """From when a sign of life counts. None if autopilot has not answered, so that only a new answer is proof."""
    doubt: Doubt
    """The doubt, still without its clients."""


class Prover:
    """Finds the doubt about clients, for all attempts of a check. ``connect`` returns an agent's transport."""

    def __init__(self, poller: ClientPoller, connect: Callable[[Agent], PollTransport], clock: Clock) -> None:
        self._poller = poller
        self._connect = connect
        self._clock = clock
        self._began = clock()
        self._answered: dict[str, Instant] = {}
        """When each client has last answered, by the ID of its node."""
        self._doubt_ends = -math.inf
        """The monotonic time at which every doubt about a client has ended."""

    def is_doubt_passing(self) -> bool:
        """Return whether a client was doubted, and its leader has yet to become old enough."""
        return self._clock().monotonic < self._doubt_ends

    def doubt_clients(
        self, access: RegionAccess, agent: Snapshot, find_node_ids: Callable[[], set[str]], deadline: Instant
    ) -> Doubt:
        """Return the doubt about some nodes, which are looked for only if the leader of the ``agent`` is new."""
        seconds = max(_MIN_SECONDS, deadline.since(self._clock()))
        inquiry = self._begin(access, self._asker(agent, self._clock() + seconds))
        return inquiry if isinstance(inquiry, Doubt) else self._prove(inquiry, find_node_ids(), None)

    def doubt_jobs(
        self, access: RegionAccess, agent: Snapshot, *, selection: JobSelection, deadline: Instant
    ) -> Doubt | Failure:
        """Return the doubt about the nodes on which the selected services and system jobs run."""
        inquiry = self._begin(access, self._asker(agent, deadline).with_share(SHARE_BEFORE_JOBS))
        if isinstance(inquiry, Doubt):
            return inquiry
        reports = inquiry.asker.with_share(_STEP_SHARE).get(reports_of_jobs(selection.namespace, selection.job))
        if is_token_at_fault(reports):
            return Doubt(not_checked=_NOT_CHECKED.format("read-job"))
        if isinstance(reports, Failure):
            return self._prove_all(inquiry)
        node_ids = {report.node_id for report in reports if not report.is_batch}
        is_whole_list = not selection.namespace and not selection.job
        return self._prove(inquiry, node_ids, reports if is_whole_list else None)

    def _asker(self, agent: Snapshot, deadline: Instant) -> Asker:
        return Asker(agent, job_options(agent), self._connect(agent.agent).get, self._clock, deadline)

    def _begin(self, access: RegionAccess, asker: Asker) -> _Inquiry | Doubt:
        """Ask for the leader's age. Return the final doubt if no client has to prove anything."""
        began = self._clock()
        quick_asker = asker.with_share(_STEP_SHARE)
        outcome = read_self(quick_asker)
        own = None if isinstance(outcome, Failure) else outcome
        answers = [own, *(agent[SELF].answer for agent in access.agents)]
        blind_spot = read_blind_spot(quick_asker, filter(None, answers), self._began)
        doubt = Doubt(not_checked=_DEFAULTS_ASSUMED if is_token_at_fault(outcome) else "")
        if isinstance(blind_spot, BlindSpot):
            seconds_left = blind_spot.noticed_at.since(began)
            if seconds_left <= 0:
                return doubt
            self._remember_agents(access.agents)
            doubt = replace(
                doubt,
                ends_at=blind_spot.noticed_at.wall,
                seconds_left=seconds_left,
                is_from_grace=blind_spot.is_from_grace,
            )
            return _Inquiry(asker, own, blind_spot.began, doubt)
        if is_token_at_fault(blind_spot):
            return Doubt(not_checked=_NOT_CHECKED.format("operator:read"))
        if is_not_allowed(blind_spot):
            return Doubt(not_checked=_NOT_CHECKED.format("/v1/operator/autopilot/health"))
        return _Inquiry(asker, own, None, replace(doubt, why_no_end=describe_failure(blind_spot)))

    def _remember_agents(self, agents: Iterable[Snapshot]) -> None:
        """Note the clients among the agents that have answered at their configured addresses, as through a tunnel."""
        for agent in agents:
            state = agent[SELF]
            if state.answer and state.answer.node_id and state.answered:
                self._answered.setdefault(state.answer.node_id, state.answered)

    def _has_answered(self, node_id: str, inquiry: _Inquiry) -> bool:
        answered = self._answered.get(node_id)
        return answered is not None and inquiry.since is not None and answered.since(inquiry.since) >= 0

    def _prove(self, inquiry: _Inquiry, node_ids: set[str], reports: Sequence[ClientReport] | None) -> Doubt:
        """Return the doubt that is left about these nodes. ``reports`` are theirs, if they have been read already."""
        unproven = {node_id for node_id in node_ids if not self._has_answered(node_id, inquiry)}
        if unproven and inquiry.since:
            unproven = _without_reporting(inquiry.asker, unproven, inquiry.since.wall, reports)
        if not unproven:
            return inquiry.doubt
        findings = self._poller.poll(inquiry.asker, inquiry.own, lambda node: node.id in unproven)
        if is_token_at_fault(findings):
            return _WITHOUT_NODES
        cause = "not asked: its node is not listed"
        if isinstance(findings, Failure):
            cause = f"not asked: {describe_failure(findings)}"
            findings = {}
        not_asked = {node_id: UnprovenClient(node_id[:8], cause) for node_id in unproven}
        return self._conclude(inquiry, {**not_asked, **findings})

    def _prove_all(self, inquiry: _Inquiry) -> Doubt | Failure:
        """Return the doubt about all nodes, because it is not known where the jobs run."""

        def is_unproven(node: Node) -> bool:
            return not node.is_silent and not self._has_answered(node.id, inquiry)

        findings = self._poller.poll(inquiry.asker, inquiry.own, is_unproven)
        if is_token_at_fault(findings):
            return _WITHOUT_NODES
        return findings if isinstance(findings, Failure) else self._conclude(inquiry, findings)

    def _conclude(self, inquiry: _Inquiry, findings: Findings) -> Doubt:
        """Return the doubt after a poll of clients, and keep what later attempts need."""
        now = self._clock()
        self._answered.update({node_id: now for node_id, client in findings.items() if client is None})
        unproven = {node_id: client for node_id, client in findings.items() if client}
        if unproven:
            self._doubt_ends = max(self._doubt_ends, now.monotonic + inquiry.doubt.seconds_left)
        return replace(inquiry.doubt, unproven=unproven)


def _without_reporting(
    asker: Asker, node_ids: set[str], since: float, known: Sequence[ClientReport] | None
) -> set[str]:
    """Return those of the nodes that have reported on no allocation since the Unix time ``since``."""

    def read(request: JobRequest[list[ClientReport]]) -> list[ClientReport]:
        outcome = asker.with_share(_STEP_SHARE).get(request)
        return [] if isinstance(outcome, Failure) else outcome

    reports = read(reports_of_nodes(node_ids)) if known is None else known
    unproven = node_ids - {report.node_id for report in reports if report.reported > since}
    # The events of tasks are long, so they are read only where they can prove something.
    modified = [report.id for report in reports if report.node_id in unproven and report.modified > since]
    if modified:
        unproven -= {report.node_id for report in read(reports_with_tasks(modified)) if report.reported > since}
    return unproven
