"""Premises: what an alert concludes from silence, and what a partner of the exporter may know better.

An exporter that is cut off sees the same as an exporter whose servers are dead. So its alerts name their premise, such
as "no leader in global". Each exporter also says which premises it knows to be false, and the rules ignore an alert
whose premise a partner refutes. An exporter never names a premise that it refutes itself.

When a cut-off exporter reaches the servers again, its alerts stay due until their all-clear. They must still page
nobody, so they now name a premise about the past, such as "recently no leader in global". A partner that has seen the
leader all along refutes that premise. After a real outage, the partner has the same alerts, and does not refute it.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from enum import StrEnum
from typing import NamedTuple

from nomad_exporter.base.clock import Instant
from nomad_exporter.nomad.agent import UNKNOWN_REGION, RegionKey
from nomad_exporter.problems.alerts.context import Context

ELECTION_SECONDS = 20.0
"""For how long a leader that was seen still refutes a premise. That outlasts an election, but no wait of an outage."""

RECOVERY_SECONDS = 180.0
"""For how long alerts name a premise about the past. An alert that lasts longer is about a fault of its own."""


class Lack(StrEnum):
    """What an exporter can miss in a region, although it is there."""

    LEADER = "no leader"
    READY_AGENT = "no ready agent"
    JOBS = "no list of jobs"


class Premise(NamedTuple):
    """That a region lacks something. The unknown region stands for all regions of its cluster."""

    lack: Lack
    region: RegionKey
    is_past: bool = False

    def __str__(self) -> str:
        text = f"{self.lack} in {self.region.name}"
        return f"recently {text}" if self.is_past else text

    @property
    def past(self) -> Premise:
        """The premise that the region has lacked the same until a moment ago."""
        return self._replace(is_past=True)


def find_leaders(before: Mapping[RegionKey, Instant], context: Context) -> Mapping[RegionKey, Instant]:
    """Return when each region last had a leader, if that was within the time of an election."""
    now = context.situation.now
    recent = {region: at for region, at in before.items() if now.since(at) * context.speed < ELECTION_SECONDS}
    return recent | {region: now for region in context.regions if context.has_leader(region)}


def find_refuted(leaders: Mapping[RegionKey, Instant], context: Context) -> Mapping[Premise, bool]:
    """Return whether the exporter refutes each premise about the present state of its regions."""
    refuted: dict[Premise, bool] = {}
    for region in context.regions:
        is_there = {
            Lack.LEADER: region in leaders,
            Lack.READY_AGENT: context.has_ready_agent(region),
            Lack.JOBS: context.can_see_jobs(region),
        }
        for lack in Lack:
            anywhere = Premise(lack, RegionKey(region.cluster, UNKNOWN_REGION))
            for premise in (Premise(lack, region), anywhere):
                refuted[premise] = refuted.get(premise, False) or is_there[lack]
    return refuted


def find_relied_on(
    before: Mapping[Premise, Instant], of_alerts: Collection[Premise], refuted: Mapping[Premise, bool], context: Context
) -> Mapping[Premise, Instant]:
    """Return when each premise of the alerts last seemed true. Leave out those older than ``RECOVERY_SECONDS``."""
    now = context.situation.now
    last_true = {premise: before.get(premise) if refuted.get(premise) else now for premise in of_alerts}
    return {premise: at for premise, at in last_true.items() if at and now.since(at) * context.speed < RECOVERY_SECONDS}


def with_past(
    before: Mapping[Premise, bool], refuted: Mapping[Premise, bool], relied_on: Collection[Premise]
) -> Mapping[Premise, bool]:
    """Add the premises about the past. The exporter does not refute one on which its own alerts still rely.

    While the exporter lacks something itself, it keeps its word about the past, because it has seen that time.
    """
    past = {
        premise.past: premise not in relied_on if is_refuted else before.get(premise.past, False)
        for premise, is_refuted in refuted.items()
    }
    return {**refuted, **past}
