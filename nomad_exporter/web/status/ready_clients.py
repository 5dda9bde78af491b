"""The first page of a large fleet shows only a few of its ready clients. The others are only counted."""

from __future__ import annotations

from collections import defaultdict
from dataclasses import replace
from heapq import nsmallest
from typing import Any

from nomad_exporter.agents.store import Entry
from nomad_exporter.base.clock import Instant
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.problems.situation.failing_clients import failing_node_ids
from nomad_exporter.problems.situation.knowledge import Knowledge
from nomad_exporter.problems.situation.region_timelines import node_statuses
from nomad_exporter.problems.situation.situation import Situation, situation_of_fleet
from nomad_exporter.problems.situation.statuses import MachineStatus
from nomad_exporter.problems.situation.verdicts import judge_with_advice
from nomad_exporter.web.status.machines import sortable_name


def situation_with_few_ready_clients(known: Knowledge, now: Instant, number: int) -> Situation:
    """Return the whole situation, but of the discovered and ready clients of each region only the first ``number``."""
    entries, ready = _separate_ready_clients(known, now)
    left_out = {}
    for region, by_id in ready.items():
        first = nsmallest(number, by_id.values(), key=lambda entry: sortable_name(entry.snapshot.agent.name))
        entries += first
        left_out[region] = by_id.keys() - {entry.snapshot.agent.id for entry in first}
    situation = situation_of_fleet(known, judge_with_advice(known, entries, now), now)
    return replace(situation, left_out_nodes=left_out)


def _separate_ready_clients(
    known: Knowledge, now: Instant
) -> tuple[list[Entry[Any]], dict[RegionKey, dict[str, Entry[Any]]]]:
    """Return the other agents, and the discovered clients that are healthy and have a ready node, by their node IDs."""
    state = known.fleet_state()
    nodes = known.nodes(now)
    failing = failing_node_ids(known.jobs(now), nodes, now)
    statuses = {region: node_statuses(state, region, listed, failing) for region, listed in nodes.items()}

    others = []
    ready: dict[RegionKey, dict[str, Entry[Any]]] = defaultdict(dict)
    for entry in known.store.entries():
        agent = entry.snapshot.agent
        profile = state.profile_at(entry.snapshot, now, known.thresholds) if agent.is_discovered else None
        if profile and statuses.get(profile.region, {}).get(agent.id) is MachineStatus.READY:
            ready[profile.region][agent.id] = entry
        else:
            others.append(entry)
    return others, ready
