"""Groups the healthy clients that are alike, so that the search for problems inspects only one client of each group."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping, Sequence
from typing import NamedTuple

from nomad_exporter.agents.judge.all_agents import AgentState, JudgedAgent
from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.base.clock import Instant
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.nomad.models import Role
from nomad_exporter.nomad.sources import SELF
from nomad_exporter.nomad.token_excess import Excess
from nomad_exporter.problems.situation.expiry import Renewal, expiring_token, find_renewals, has_unseen_certificate


class ClientProfile(NamedTuple):
    """All that the finders of problems can read from a healthy client. One client stands for all that are alike."""

    region: RegionKey
    is_token_withheld: bool
    acl_enabled: bool | None
    token_excess: Excess | None
    token_expiry: float | None
    """When the exporter's token expires, if that is soon."""
    exporter_renewals: tuple[Renewal, ...]
    """What needs renewal in the chain of the exporter's certificate."""
    ca_renewals: tuple[Renewal, ...]
    """The client's CA, if that needs renewal."""
    has_unseen_certificate: bool


class AgentsToInspect(NamedTuple):
    """The servers, the clients with any sign of trouble, and one of each group of healthy clients that are alike."""

    snapshots: Sequence[Snapshot] = ()
    left_out: Mapping[RegionKey, int] = {}
    """The number of the other clients in each region."""


def profile_of(judged: JudgedAgent, now: Instant) -> ClientProfile | None:
    """Return the profile of a healthy client, or None for an agent that can have a problem of its own."""
    snapshot = judged.snapshot
    if snapshot.roles != {Role.CLIENT} or judged.state is not AgentState.READY:
        return None
    agent_self = snapshot[SELF].answer
    is_known_as_client = agent_self is not None and agent_self.roles == {Role.CLIENT}
    if not (is_known_as_client or snapshot.agent.is_token_withheld):
        return None
    if any(state.failure for state in snapshot.states.values()):
        return None
    renewals = find_renewals(snapshot.certificates.peer, now) + find_renewals(snapshot.agent.direct_chain, now)
    if not all(renewal.is_ca for renewal in renewals):
        return None
    return ClientProfile(
        RegionKey(snapshot.agent.cluster, snapshot.known_region),
        snapshot.agent.is_token_withheld,
        snapshot.acl_enabled,
        snapshot.token_excess,
        expiring_token(snapshot.token, now),
        find_renewals(snapshot.certificates.own, now),
        renewals,
        has_unseen_certificate(snapshot),
    )


def select_agents_to_inspect(groups: Mapping[ClientProfile | None, Sequence[Snapshot]]) -> AgentsToInspect:
    """Return the agents to inspect, given all agents by their profile."""
    snapshots = list(groups.get(None, ()))
    left_out: Counter[RegionKey] = Counter()
    with_acls = {snapshot.agent.cluster for snapshot in snapshots if snapshot.acl_enabled}
    with_acls.update(profile.region.cluster for profile in groups if profile and profile.acl_enabled)
    for profile, clients in groups.items():
        if profile is None:
            continue
        if profile.acl_enabled is False and profile.region.cluster in with_acls:
            snapshots += clients  # Each of them has a problem.
        else:
            snapshots.append(clients[0])
            left_out[profile.region] += len(clients) - 1
    return AgentsToInspect(snapshots, left_out)
