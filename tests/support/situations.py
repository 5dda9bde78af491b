"""Situations of made-up fleets, nodes and jobs, with their problems and their status page."""

from __future__ import annotations

import dataclasses
from typing import Any

from msgspec.structs import replace

from nomad_exporter.agents.judge.cluster import cluster_states
from nomad_exporter.agents.judge.evaluate import evaluate
from nomad_exporter.problems.finders.all_problems import find_problems
from nomad_exporter.problems.problem import Problem
from nomad_exporter.problems.record.findings import Finding
from nomad_exporter.problems.situation.cut_off_servers import advise_servers
from nomad_exporter.problems.situation.situation import Situation
from nomad_exporter.web.status.overview import Overview, build_overview
from tests.support.fleets import AT, THRESHOLDS, Fleet, client, cluster, dead, leaderless
from tests.support.pages import NOW, record_of


def with_dead(*names: str, voters: int = 3) -> Fleet:
    """Return a cluster with the client ``c1``, in which the named agents have failed one poll.

    If the other servers are no majority, they have no leader.
    """
    fleet = {**cluster(voters), "c1": client()}
    survivors = [name for name in cluster(voters) if name not in names]
    if len(survivors) <= voters // 2:
        fleet |= {name: leaderless(fleet[name]) for name in survivors}
    return fleet | {name: dead(fleet[name]) for name in names}


def situation_of(fleet: Fleet | None = None, **fields: Any) -> Situation:
    """Return the situation of a fleet in the region ``global``. By default, the fleet is healthy."""
    snapshots = [replace(snapshot, region="global") for snapshot in (fleet or with_dead()).values()]
    agents = advise_servers(evaluate(snapshots, snapshots, AT, THRESHOLDS), lambda _: snapshots, AT, THRESHOLDS)
    listed = {"default"} - {discovery.cluster for discovery in fields.get("discoveries", ())}
    clusters = cluster_states(agents, {"default"}, AT, THRESHOLDS, listed=listed)
    # Fleets are polled at AT, and nodes and jobs are read before NOW.
    return Situation(now=AT if fleet else NOW, agents=agents, clusters=clusters, **fields)


def problems_of(fleet: Fleet | None = None, **fields: Any) -> list[Problem]:
    return [problem for problem in find_problems(situation_of(fleet, **fields)) if not problem.is_implied]


def findings_of(fleet: Fleet | None = None, *, at: float | None = None, **fields: Any) -> list[Finding]:
    """Return what a first scrape exports, by default at the time of the situation, and otherwise at a Unix time."""
    situation = situation_of(fleet, **fields)
    now = situation.now if at is None else situation.now + (at - situation.now.wall)
    return list(record_of(dataclasses.replace(situation, now=now)).findings)


def overview_of(fleet: Fleet | None = None, **fields: Any) -> Overview:
    situation = situation_of(fleet, **fields)
    return build_overview(situation, record_of(situation))
