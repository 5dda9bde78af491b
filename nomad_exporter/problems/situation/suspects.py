"""Suspects: the few agents of a fleet in which problems can be found, so that the healthy clients cost nothing."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping, Sequence
from typing import NamedTuple

from nomad_exporter.agents.judge.evaluate import AgentState, Evaluation
from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.base.clock import Instant
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.nomad.models import Role
from nomad_exporter.nomad.sources import SELF
from nomad_exporter.nomad.token_excess import Excess
from nomad_exporter.problems.situation.expiry import expiring_certificate, expiring_token


class Likeness(NamedTuple):
    """All that the finders of problems can read from a healthy client. One client stands for all that are alike."""

    region: RegionKey
    acl_enabled: bool | None
    token_excess: Excess | None
    token_expiry: float | None
    """When the exporter's token expires, if that is soon."""
    certificate_expiry: float | None
    """When the exporter's certificate expires, if that is soon."""


class Suspects(NamedTuple):
    """The servers, the clients with any sign of trouble, and one of each group of healthy clients that are alike."""

    snapshots: Sequence[Snapshot] = ()
    left_out: Mapping[RegionKey, int] = {}
    """The number of the other clients in each region."""


def likeness_of(evaluation: Evaluation, now: Instant) -> Likeness | None:
    """Return the likeness of a healthy client, or None for an agent that can have a problem of its own."""
    snapshot = evaluation.snapshot
    if snapshot.roles != {Role.CLIENT} or evaluation.state is not AgentState.READY:
        return None
    agent_self = snapshot[SELF].answer
    if agent_self is None or agent_self.roles != {Role.CLIENT}:
        return None
    if any(state.failure for state in snapshot.states.values()):
        return None
    if expiring_certificate(snapshot.certificates.peer, now) is not None:
        return None
    return Likeness(
        RegionKey(snapshot.agent.cluster, snapshot.known_region),
        snapshot.acl_enabled,
        snapshot.token_excess,
        expiring_token(snapshot.token, now),
        expiring_certificate(snapshot.certificates.own, now),
    )


def find_suspects(groups: Mapping[Likeness | None, Sequence[Snapshot]]) -> Suspects:
    """Return the suspects, given all agents by their likeness."""
    snapshots = list(groups.get(None, ()))
    left_out: Counter[RegionKey] = Counter()
    with_acls = {snapshot.agent.cluster for snapshot in snapshots if snapshot.acl_enabled}
    with_acls.update(likeness.region.cluster for likeness in groups if likeness and likeness.acl_enabled)
    for likeness, clients in groups.items():
        if likeness is None:
            continue
        if likeness.acl_enabled is False and likeness.region.cluster in with_acls:
            snapshots += clients  # Each of them has a problem.
        else:
            snapshots.append(clients[0])
            left_out[likeness.region] += len(clients) - 1
    return Suspects(snapshots, left_out)
