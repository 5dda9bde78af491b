"""Agents that were polled once, for a check, and the reports about them."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from typing import Any

from nomad_exporter.agents.judge.thresholds import Thresholds
from nomad_exporter.agents.poller import PollTransport
from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.base.clock import Clock
from nomad_exporter.cli.check.budget import UNLIMITED, CheckBudget
from nomad_exporter.cli.check.collect import Collector
from nomad_exporter.cli.check.reports import check
from nomad_exporter.nomad.agent import Agent
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.models import Role
from nomad_exporter.nomad.sources import HEALTH, MEMBERS, SELF, Source
from nomad_exporter.output.reports.report import Report
from tests.support.answers import HEALTHY, agent, health
from tests.support.fleets import AT, Fleet, after_poll, gossip, raft, self_answer

ONCE = Thresholds(health_interval=3600.0, max_age=10800.0, failure_threshold=1)
"""The thresholds of the command."""

TIMED_OUT = Failure(FailureReason.TIMEOUT, "no complete response within 4s")
DENIED = Failure(FailureReason.UNAUTHORIZED, "HTTP 403: the token was rejected or lacks a permission")
UNREADABLE = Failure(FailureReason.CREDENTIALS, "token: No such file or directory")
UNRESOLVED = Failure(FailureReason.DNS, "any DNS error")
EXPIRED = Failure(FailureReason.CERTIFICATE_EXPIRED, "certificate has expired")
UNTRUSTED = Failure(FailureReason.TLS, "any TLS error")

ALL = raft(1, 2, 3)
HEALTHY_SERVER = health({Role.SERVER: HEALTHY})


def collect(
    transports: Mapping[Agent, PollTransport],
    sources: Collection[Source[Any]],
    clock: Clock,
    seconds: float,
    budget: CheckBudget = UNLIMITED,
) -> list[Snapshot]:
    """Return the snapshots after the first round of polls."""
    collector = Collector(transports.__getitem__, clock, budget)
    collector.poll(transports, sources, seconds)
    return collector.snapshots()


def server(number: int, health: object = HEALTHY_SERVER, agent_self: object = None, members: object = None) -> Snapshot:
    """Return one of three servers after a single poll of each source, healthy unless an argument differs."""
    snapshot = after_poll(Snapshot(agent(f"s{number}")), HEALTH, health)
    snapshot = after_poll(snapshot, SELF, self_answer(number, ALL) if agent_self is None else agent_self)
    return after_poll(snapshot, MEMBERS, gossip(1, 2, 3) if members is None else members)


def failed(number: int, failure: Failure) -> Snapshot:
    """Return a server of which every poll failed."""
    snapshot = Snapshot(agent(f"s{number}"))
    for source in (HEALTH, SELF):
        snapshot = after_poll(snapshot, source, failure)
    return snapshot


def report_of(question: str, *fleet: Snapshot, thresholds: Thresholds = ONCE) -> Report:
    """Return the report about the first agent."""
    (report,) = check(question, fleet, [fleet[0].agent.name], AT, thresholds).reports
    return report


def snapshots_of(fleet: Fleet) -> list[Snapshot]:
    return list(fleet.values())
