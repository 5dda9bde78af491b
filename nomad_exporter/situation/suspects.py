"""Suspects: the few agents of a fleet in which problems can be found, so that the healthy clients cost nothing."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping, Sequence
from typing import NamedTuple

from nomad_exporter.agents.judge.evaluate import AgentState, Evaluation
from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.nomad.models import Role
from nomad_exporter.nomad.token_excess import Excess


class Likeness(NamedTuple):
    """All that the finders of problems can read from a healthy client. One client stands for all that are alike."""

    region: RegionKey
    token_excess: Excess | None


class Suspects(NamedTuple):
    """The servers, the clients with any sign of trouble, and one of each group of healthy clients that are alike."""

    snapshots: Sequence[Snapshot] = ()
    left_out: Mapping[RegionKey, int] = {}
    """The number of the other clients in each region."""


def likeness_of(evaluation: Evaluation) -> Likeness | None:
    """Return the likeness of a healthy client, or None for an agent that can have a problem of its own."""
    snapshot = evaluation.snapshot
    if snapshot.known_roles != {Role.CLIENT} or evaluation.state is not AgentState.READY:
        return None
    if any(state.failure for state in snapshot.states.values()):
        return None
    return Likeness(RegionKey(snapshot.agent.cluster, snapshot.known_region), snapshot.token_excess)


def find_suspects(groups: Mapping[Likeness | None, Sequence[Snapshot]]) -> Suspects:
    """Return the suspects, given all agents by their likeness."""
    snapshots = list(groups.get(None, ()))
    left_out: Counter[RegionKey] = Counter()
    for likeness, clients in groups.items():
        if likeness:
            snapshots.append(clients[0])
            left_out[likeness.region] += len(clients) - 1
    return Suspects(snapshots, left_out)
