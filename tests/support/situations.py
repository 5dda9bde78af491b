"""Situations of made-up fleets, nodes and jobs, with their problems and their status page."""

from __future__ import annotations

import dataclasses
from collections import defaultdict
from collections.abc import Iterable, Mapping
from itertools import chain
from typing import Any

from msgspec.structs import replace

from nomad_exporter.agents.judge.all_agents import judge_agents
from nomad_exporter.agents.judge.cluster import cluster_states
from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.problems.finders.all_problems import find_problems
from nomad_exporter.problems.problem import ExportedProblem, Problem
from nomad_exporter.problems.recorder import RecordWithAlerts
from nomad_exporter.problems.situation.advice import advise_servers
from nomad_exporter.problems.situation.fleet_state import profile_of, select_agents_to_inspect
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
    agents = advise_servers(judge_agents(snapshots, snapshots, AT, THRESHOLDS), lambda _: snapshots, AT, THRESHOLDS)
    listed = {"default"} - {discovery.cluster for discovery in fields.get("discoveries", ())}
    clusters = cluster_states(agents, {"default"}, AT, THRESHOLDS, listed=listed)
    # Fleets are polled at AT, and nodes and jobs are read before NOW.
    return Situation(now=AT if fleet else NOW, agents=agents, clusters=clusters, **fields)


def problems_of(fleet: Fleet | None = None, **fields: Any) -> list[Problem]:
    """Return the listed problems. Fail if the exporter, which skips most healthy clients, would find others."""
    situation = situation_of(fleet, **fields)
    if fleet:
        _assert_selection_hides_nothing(situation, fields)
    return [problem for problem in find_problems(situation) if not problem.is_implied]


def _assert_selection_hides_nothing(situation: Situation, fields: Mapping[str, Any]) -> None:
    by_profile = defaultdict(list)
    for judged in situation.agents:
        profile = profile_of(judged, situation.now)
        by_profile[profile].append(judged.snapshot)
        if profile:
            # The selection never skips a client that is alone, and most tests have only one.
            by_profile[profile].append(_twin_of(judged.snapshot))
    selected = select_agents_to_inspect(by_profile)

    of_all = _find_among(chain.from_iterable(by_profile.values()), fields)
    of_selected = _find_among(selected.snapshots, {**fields, "left_out": selected.left_out})

    differing = sorted(f"{kind} {name}".strip() for kind, name, _ in of_all ^ of_selected)
    assert not differing, (
        f"The exporter inspects only one healthy client of each ClientProfile, which changes these problems: "
        f"{', '.join(differing)}. See profile_of in problems/situation/fleet_state.py."
    )


def _twin_of(snapshot: Snapshot) -> Snapshot:
    return replace(snapshot, agent=dataclasses.replace(snapshot.agent, name=f"{snapshot.agent.name}-twin"))


def _find_among(snapshots: Iterable[Snapshot], fields: Mapping[str, Any]) -> set[tuple[str, str, str]]:
    """Return the kind, the name and the whole text of each problem of some agents."""
    in_order = sorted(snapshots, key=lambda snapshot: snapshot.agent.key)
    fleet = {str(snapshot.agent.key): snapshot for snapshot in in_order}
    problems = find_problems(situation_of(fleet, **fields))
    return {(problem.kind.label, problem.name, repr(problem)) for problem in problems}


def exported_of(fleet: Fleet | None = None, *, at: float | None = None, **fields: Any) -> list[ExportedProblem]:
    """Return what a first scrape exports, by default at the time of the situation, and otherwise at a Unix time."""
    situation = situation_of(fleet, **fields)
    now = situation.now if at is None else situation.now + (at - situation.now.wall)
    return list(record_of(dataclasses.replace(situation, now=now)).exported)


def overview_of(fleet: Fleet | None = None, **fields: Any) -> Overview:
    situation = situation_of(fleet, **fields)
    return build_overview(situation, RecordWithAlerts(record_of(situation)))
