"""Premises: what an alert concludes from silence, and what a partner of the exporter may know better.

An exporter that is cut off sees the same as an exporter whose servers are dead. So its alerts name their premise, such
as "no leader in global". Each exporter also says which premises it knows to be false, and the rules ignore an alert
whose premise a partner refutes. An exporter never names a premise that it refutes itself.
"""

from __future__ import annotations

from collections.abc import Mapping
from enum import StrEnum
from typing import NamedTuple

from nomad_exporter.base.clock import Instant
from nomad_exporter.nomad.agent import UNKNOWN_REGION, RegionKey
from nomad_exporter.problems.alerts.context import Context

ELECTION_SECONDS = 20.0
"""For how long a leader that was seen still refutes a premise. That outlasts an election, but no wait of an outage."""


class Lack(StrEnum):
    """What an exporter can miss in a region, although it is there."""

    LEADER = "no leader"
    READY_AGENT = "no ready agent"
    JOBS = "no list of jobs"


class Premise(NamedTuple):
    """That a region lacks something. The unknown region stands for all regions of its cluster."""

    lack: Lack
    region: RegionKey

    def __str__(self) -> str:
        return f"{self.lack} in {self.region.name}"


def find_leaders(before: Mapping[RegionKey, Instant], context: Context) -> Mapping[RegionKey, Instant]:
    """Return when each region last had a leader, if that was within the time of an election."""
    now = context.situation.now
    recent = {region: at for region, at in before.items() if now.since(at) * context.speed < ELECTION_SECONDS}
    return recent | {region: now for region in context.regions if context.has_leader(region)}


def find_refuted(leaders: Mapping[RegionKey, Instant], context: Context) -> Mapping[Premise, bool]:
    """Return whether the exporter refutes each premise about its regions."""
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
