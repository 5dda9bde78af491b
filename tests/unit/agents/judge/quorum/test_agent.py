"""The quorum verdict about any agent: agents without a view, and servers that lock the exporter out."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

import pytest
from msgspec import structs

from nomad_exporter.agents.gossip import guess_member
from nomad_exporter.agents.judge.reasons import VerdictReason
from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.nomad.agent import Registration
from nomad_exporter.nomad.failures import Failure, FailureReason, failure_remedy
from nomad_exporter.nomad.models import Role
from nomad_exporter.nomad.sources import HEALTH, SELF
from tests.support.answers import REFUSED, agent
from tests.support.fleets import (
    GOSSIP,
    after_poll,
    client,
    cluster,
    dead,
    member,
    quorum,
    rpc,
    safe,
    with_regions_in_gossip,
)

EXPIRED = Failure(FailureReason.CERTIFICATE_EXPIRED, "certificate has expired")

ON_HOST_OF_S3 = replace(agent("s3").address, host="10.0.0.3")


def never_reached(name: str, role: Role, **fields: Any) -> Snapshot:
    """Return an agent that has refused all polls. ``fields`` are those of its ``Agent``."""
    snapshot = Snapshot(replace(agent(name), roles=frozenset({role}), **fields))
    return dead(after_poll(snapshot, SELF, REFUSED))


def unseen(number: int) -> Snapshot:
    """Return a discovered server that is alive in gossip, and has refused all polls."""
    registration = Registration(
        Role.SERVER, f"id-{number}", f"s{number}.global", status="alive", rpc_address=rpc(number)
    )
    return never_reached(f"s{number}", Role.SERVER, is_discovered=True, registration=registration)


def test_trusted_gossip_does_not_vouch_for_a_discovered_server_that_has_never_answered() -> None:
    fleet = {**cluster(3, monitor=[1, 2]), "s3": unseen(3)}

    assert not safe(fleet, GOSSIP)
    assert "(s3 unknown: " in quorum(fleet, "s1", GOSSIP).message


@pytest.mark.parametrize(
    ("other", "reason"),
    [
        pytest.param(client(), VerdictReason.OK, id="listed client that has answered"),
        pytest.param(never_reached("c1", Role.CLIENT), VerdictReason.INSUFFICIENT_EVIDENCE, id="silent listed client"),
        pytest.param(never_reached("c1", Role.CLIENT, is_discovered=True), VerdictReason.OK, id="discovered client"),
        pytest.param(unseen(5), VerdictReason.OK, id="discovered server"),
    ],
)
def test_only_a_listed_agent_of_unconfirmed_role_may_be_any_unmonitored_voter(
    other: Snapshot, reason: VerdictReason
) -> None:
    fleet = {**cluster(5, monitor=[1, 2, 3]), other.agent.name: other}

    assert quorum(fleet, "s2", GOSSIP).reason is reason


ON_HOST = never_reached("third", Role.SERVER, address=ON_HOST_OF_S3)


@pytest.mark.parametrize(
    ("silent", "name"),
    [
        pytest.param([never_reached("s3", Role.SERVER)], "s3", id="name"),
        pytest.param([ON_HOST], "third", id="host"),
        pytest.param(
            [structs.replace(ON_HOST, agent=replace(ON_HOST.agent, roles=frozenset()))], "s3.global", id="no role"
        ),
        pytest.param([never_reached("s3", Role.CLIENT)], "s3.global", id="client"),
        pytest.param([never_reached("s3", Role.SERVER, region="west")], "s3.global", id="other region"),
        pytest.param(
            [never_reached(name, Role.SERVER, address=ON_HOST_OF_S3) for name in "ab"], "s3.global", id="two agents"
        ),
    ],
)
def test_dead_voter_has_the_name_of_the_one_listed_agent_that_matches_it(silent: list[Snapshot], name: str) -> None:
    running = map(with_regions_in_gossip, cluster(3, monitor=[1, 2], failed=[3]).values())
    fleet = {each.agent.name: each for each in (*running, *silent)}

    assert f"({name} is not responding)" in quorum(fleet, "s1").message
    assert not safe(fleet, GOSSIP)


def test_host_tells_apart_the_namesakes_of_two_regions() -> None:
    east, west = member(3, name="s3.east", region="east"), member(6, name="s3.west", region="west")

    assert guess_member(replace(agent("s3"), address=ON_HOST_OF_S3), [west, east]) == east
    assert guess_member(agent("s3"), [west, east]) is None


@pytest.mark.parametrize("role", Role)
def test_verdict_about_an_agent_that_has_never_answered_explains_the_failed_poll(role: Role) -> None:
    verdict = quorum({"a1": never_reached("a1", role)}, "a1")

    assert verdict.reason is VerdictReason.UNKNOWN
    assert REFUSED.detail in verdict.message
    assert verdict.remedy.advice == failure_remedy(REFUSED)


def test_lockout_from_the_leader_does_not_hide_that_its_stop_would_lose_quorum() -> None:
    fleet = cluster(3)
    fleet["s1"] = after_poll(fleet["s1"], HEALTH, EXPIRED)
    fleet["s3"] = dead(fleet["s3"])

    assert quorum(fleet, "s1").reason is VerdictReason.WOULD_LOSE_QUORUM
