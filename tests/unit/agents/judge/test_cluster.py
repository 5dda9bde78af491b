"""The state of a cluster: its status, its agents by state, and the verdict whether it can lose a voter."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from dataclasses import replace
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st
from msgspec import structs

from nomad_exporter.agents.judge.all_agents import JudgedAgent, judge_agents
from nomad_exporter.agents.judge.cluster import (
    NAME_EACH_SERVER,
    ClusterState,
    ClusterStatus,
    cluster_states,
    cluster_verdict,
)
from nomad_exporter.agents.judge.reasons import VerdictReason
from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.base.clock import Instant
from nomad_exporter.nomad.agent import Registration
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.models import Members, Role
from nomad_exporter.nomad.sources import HEALTH, SELF, Source
from tests.support.answers import HEALTHY, REFUSED, agent, health
from tests.support.fleets import (
    AT,
    DENIED,
    THRESHOLDS,
    Fleet,
    Timeline,
    after_poll,
    client,
    cluster,
    dead,
    gossip,
    judge_fleet,
    leaderless,
    member,
    polled_server,
    raft,
    reasons,
    rpc,
    self_answer,
)

BAD_CERTIFICATE = Failure(FailureReason.TLS, "unknown authority")


def states(fleet: Fleet, at: Instant = AT) -> list[ClusterState]:
    snapshots = [*fleet.values()]
    return cluster_states(judge_agents(snapshots, snapshots, at, THRESHOLDS), {"default"}, at, THRESHOLDS)


def state(fleet: Fleet, at: Instant = AT) -> ClusterState:
    [only] = states(fleet, at=at)
    return only


def in_cluster(name: str, fleet: Fleet, prefix: str = "") -> dict[str, Snapshot]:
    """Return the fleet with the name of its cluster configured, and with ``prefix`` before the names of the agents."""
    return {
        prefix + key: structs.replace(each, agent=replace(each.agent, name=prefix + key, cluster=name))
        for key, each in fleet.items()
    }


def refused(name: str, roles: Iterable[Role] = (), region: str = "") -> Snapshot:
    """Return an agent that has never answered, with the configured roles and region."""
    snapshot = Snapshot(replace(agent(name), roles=frozenset(roles), region=region))
    return after_poll(after_poll(snapshot, HEALTH, REFUSED), SELF, REFUSED)


def with_dead(number: int, voters: int = 3) -> Fleet:
    """Return a cluster of which the last ``number`` voters are dead."""
    fleet = cluster(voters)
    return {name: dead(each) if int(name[1:]) > voters - number else each for name, each in fleet.items()}


def without_leader(fleet: Fleet) -> Fleet:
    return {name: each if each.consecutive_failures else leaderless(each) for name, each in fleet.items()}


def after_polls(fleet: Fleet, source: Source[Any], failure: Failure) -> Fleet:
    """Return the fleet after a poll of each agent has failed."""
    return {name: after_poll(each, source, failure) for name, each in fleet.items()}


def discovered(server: Snapshot, in_gossip: str, *, is_at_seed: bool = False) -> Snapshot:
    """Return the server as discovery has found it, with its status in gossip."""
    number = server.agent.name[1:]
    registration = Registration(Role.SERVER, f"id-{number}", f"s{number}.global", status=in_gossip)
    found = replace(server.agent, is_discovered=True, is_at_seed=is_at_seed, registration=registration)
    return structs.replace(server, agent=found)


@pytest.mark.parametrize(
    ("fleet", "status", "has_leader", "tolerance"),
    [
        pytest.param(cluster(3), "ok", True, 1, id="all healthy"),
        pytest.param(with_dead(1, voters=5), "degraded", True, 1, id="one of five dead"),
        pytest.param(with_dead(1), "no_tolerance", True, 0, id="one of three dead"),
        pytest.param(cluster(1), "no_tolerance", True, 0, id="one voter"),
        pytest.param(cluster(3, monitor=[1]), "unknown", True, None, id="one of three monitored"),
        pytest.param(without_leader(cluster(3)), "no_leader", False, None, id="election"),
        pytest.param(without_leader(with_dead(1)), "no_leader", False, None, id="leader dead"),
        pytest.param(with_dead(2), "quorum_lost", True, -1, id="majority dead, leader not stepped down"),
        pytest.param(without_leader(with_dead(2)), "quorum_lost", False, -1, id="majority dead"),
        pytest.param(with_dead(3), "quorum_lost", False, -2, id="all dead"),
    ],
)
def test_first_status_that_applies(fleet: Fleet, status: str, has_leader: bool, tolerance: int | None) -> None:
    found = state(fleet)

    assert (found.status, found.has_leader) == (status, has_leader)
    assert found.quorum
    assert found.quorum.failure_tolerance == tolerance


def test_lost_quorum_stays_known_for_days() -> None:
    assert state(with_dead(3), at=AT + 3 * 86_400).status is ClusterStatus.QUORUM_LOST


def test_lost_quorum_stays_known_when_gossip_gives_up_all_servers() -> None:
    fleet = {name: discovered(each, "failed") for name, each in with_dead(3).items()}

    assert state(fleet).status is ClusterStatus.QUORUM_LOST


def test_cluster_with_a_leader_but_unknown_voters_is_unknown() -> None:
    found = state({"s1": polled_server(1, DENIED, DENIED)})

    assert (found.status, found.has_leader, found.quorum) == (ClusterStatus.UNKNOWN, True, None)
    assert cluster_verdict(found).reason is VerdictReason.UNKNOWN


@pytest.mark.parametrize(
    ("others", "status"),
    [
        pytest.param(after_polls(cluster(3), HEALTH, BAD_CERTIFICATE), ClusterStatus.UNKNOWN, id="no server answers"),
        pytest.param(without_leader(cluster(3)), ClusterStatus.NO_LEADER, id="the other servers answer"),
    ],
)
def test_lockout_hides_the_leader_only_if_no_server_answers(others: Fleet, status: ClusterStatus) -> None:
    locked = after_poll(cluster(3)["s3"], HEALTH, BAD_CERTIFICATE)

    assert state({**others, "s3": locked}).status is status


@pytest.mark.parametrize(
    ("fleet", "name"),
    [
        pytest.param(cluster(3), "s1", id="healthy"),
        pytest.param(without_leader(cluster(3)), "", id="only earlier answers to self name the leader"),
        pytest.param(after_polls(cluster(3), SELF, DENIED), "", id="no fresh answer to self"),
    ],
)
def test_leader_is_named_only_while_servers_reach_and_report_it(fleet: Fleet, name: str) -> None:
    found = state(fleet)

    assert (found.leader.agent if found.leader else "") == name
    assert found.known_leader == name


def not_live(snapshot: Snapshot) -> Snapshot:
    return dead(dead(dead(snapshot)))


DEAD_AT_SEED = {"s1": discovered(not_live(cluster(3)["s1"]), "alive", is_at_seed=True)}
"""A server that last answered a second ago. It stays live, because its address may be a tunnel."""


@pytest.mark.parametrize(
    ("fleet", "later", "is_silent"),
    [
        pytest.param({"s1": refused("s1", {Role.SERVER})}, 0, False, id="first poll failed"),
        pytest.param({"s1": not_live(refused("s1", {Role.SERVER}))}, 0, True, id="never answered, and not live"),
        pytest.param(with_dead(3), 0, False, id="one failed poll of each server"),
        pytest.param(cluster(3), 60, False, id="pause of the exporter"),
        pytest.param(DEAD_AT_SEED, 44, False, id="live in doubt, until the stall timeout"),
        pytest.param(DEAD_AT_SEED, 44.5, True, id="live in doubt, after the stall timeout"),
    ],
)
def test_servers_are_silent_if_none_is_live_or_none_has_responded_for_long(
    fleet: Fleet, later: float, is_silent: bool
) -> None:
    assert state(fleet, at=AT + later).are_servers_silent is is_silent


def test_total_loss_before_any_answer_has_no_leader() -> None:
    found = state({f"s{number}": refused(f"s{number}", {Role.SERVER}, "eu") for number in (1, 2, 3)})

    assert (found.status, found.has_leader, found.quorum) == (ClusterStatus.NO_LEADER, False, None)
    assert (found.region, found.servers) == ("eu", {"ready": 0, "not_ready": 3, "not_live": 0})


def test_agent_without_known_role_leaves_only_an_unknown_status() -> None:
    found = state({"a": refused("a")})

    assert (found.region, found.status, found.servers, found.clients) == ("unknown", "unknown", None, None)


def test_cluster_of_clients_has_no_status() -> None:
    found = state({"c1": client("c1"), "c2": dead(client("c2"))})

    assert (found.status, found.servers) == (None, None)
    assert found.clients == {"ready": 1, "not_ready": 1, "not_live": 0}


def test_agents_are_counted_by_state() -> None:
    fleet = cluster(3)
    fleet = {**fleet, "s2": leaderless(fleet["s2"]), "s3": dead(dead(dead(fleet["s3"])))}

    assert state(fleet).servers == {"ready": 1, "not_ready": 1, "not_live": 1}


def test_one_of_three_healthy_servers_never_proves_a_loss() -> None:
    for members in (gossip(1, 2, 3), gossip(1, 2, failed=[3]), gossip(1, failed=[2, 3]), gossip(1), None):
        found = state({"s1": polled_server(1, self_answer(1, raft(1, 2, 3)), members)})

        assert found.status in (ClusterStatus.UNKNOWN, ClusterStatus.NO_TOLERANCE), members
        assert found.quorum
        assert (found.quorum.failure_tolerance or 0) >= 0


# Servers that the configuration omits.


def listed_state(judged_agents: Mapping[str, JudgedAgent], at: Instant = AT) -> ClusterState:
    """Return the state of a cluster without discovery."""
    [only] = cluster_states([*judged_agents.values()], {"default"}, at, THRESHOLDS, listed={"default"})
    return only


ONLY_FOLLOWER = cluster(3, monitor=[2])
HALF_POLLED_CLIENT = after_poll(Snapshot(agent("c1")), HEALTH, health({Role.CLIENT: HEALTHY}))


@pytest.mark.parametrize(
    ("fleet", "later", "status"),
    [
        pytest.param(ONLY_FOLLOWER, 0, ClusterStatus.OK, id="up to date"),
        pytest.param(after_polls(ONLY_FOLLOWER, SELF, DENIED), 0, ClusterStatus.UNKNOWN, id="voters not current"),
        pytest.param(ONLY_FOLLOWER, 20, ClusterStatus.UNKNOWN, id="polls overdue"),
        pytest.param({**ONLY_FOLLOWER, "c1": HALF_POLLED_CLIENT}, 0, ClusterStatus.UNKNOWN, id="agent not yet polled"),
    ],
)
def test_omitted_servers_count_as_healthy_only_while_the_polls_are_up_to_date(
    fleet: Fleet, later: float, status: ClusterStatus
) -> None:
    found = listed_state(judge_fleet(fleet, at=AT + later), AT + later)

    assert (found.status, found.visible_status) == (ClusterStatus.UNKNOWN, status)


def test_omitted_servers_do_not_hide_a_leader_that_cannot_commit() -> None:
    timeline = Timeline(monitored=[1])
    timeline.poll(1, 0, 20)
    timeline.poll(1, 15, 20, last_log_index=21)
    timeline.poll(1, 30, 20, last_log_index=21)

    assert listed_state(timeline.judged_agents(), AT + 30).visible_status is ClusterStatus.QUORUM_LOST


# Labels.


def test_regions_are_separate_clusters() -> None:
    eu = polled_server(1, self_answer(1, raft(1), region="eu"), gossip(1))
    us = polled_server(1, self_answer(1, raft(1), region="us"), gossip(1), name="us-1")

    assert [(each.name, each.region) for each in states({"s1": eu, "us-1": us})] == [
        ("default", "eu"),
        ("default", "us"),
    ]


def regional(*regions: str) -> dict[str, Snapshot]:
    """Return a server with a cluster of its own in each region."""
    return {
        f"{region}-1": polled_server(1, self_answer(1, raft(1), region=region), gossip(1), f"{region}-1")
        for region in regions
    }


def regions(fleet: Fleet) -> dict[str, list[str]]:
    """Return the servers of each region."""
    return {each.region: [*each.agents] for each in states(fleet)}


def test_agent_without_region_joins_the_only_one_of_its_cluster() -> None:
    silent = {"s9": refused("s9", {Role.SERVER}), "c9": refused("c9", {Role.CLIENT})}
    [found] = states({**silent, **regional("eu")})

    assert (found.region, found.status) == ("eu", ClusterStatus.NO_TOLERANCE)
    assert (found.servers, found.clients) == (
        {"ready": 1, "not_ready": 1, "not_live": 0},
        {"ready": 0, "not_ready": 1, "not_live": 0},
    )


def test_region_of_a_client_is_known() -> None:
    fleet = {"s9": refused("s9", {Role.SERVER}), "c1": client(region="eu")}

    assert regions(fleet) == {"eu": ["s9"]}


def test_agent_without_region_joins_none_of_several() -> None:
    fleet = {**regional("eu", "us"), "s9": refused("s9", {Role.SERVER})}

    assert regions(fleet) == {"eu": ["eu-1"], "us": ["us-1"], "unknown": ["s9"]}


def test_region_of_a_cluster_with_another_name_is_not_joined() -> None:
    fleet = {**in_cluster("west", regional("eu")), "s9": refused("s9", {Role.SERVER})}

    assert regions(fleet) == {"eu": ["eu-1"], "unknown": ["s9"]}


def test_agent_without_role_and_region_joins_no_region() -> None:
    found = states({**regional("eu"), "a": refused("a")})

    assert [(each.region, each.status) for each in found] == [
        ("eu", ClusterStatus.NO_TOLERANCE),
        ("unknown", ClusterStatus.UNKNOWN),
    ]


def test_groups_that_share_both_labels_conflict() -> None:
    other = {f"x{n}": polled_server(n, self_answer(n, raft(7, 8, 9)), gossip(7, 8, 9), f"x{n}") for n in (7, 8, 9)}
    found = state({**cluster(3), **other})

    assert (found.status, found.quorum) == (ClusterStatus.CONFLICTING, None)
    assert cluster_verdict(found).reason is VerdictReason.CONFLICTING_VIEWS
    assert "s1, s2, s3, x7, x8" in cluster_verdict(found).message


def test_dead_group_still_conflicts() -> None:
    lost = polled_server(7, self_answer(7, raft(7, 8, 9)), gossip(7, 8, 9), "x7")

    assert state({**cluster(3), "x7": dead(lost)}, at=AT + 5).status is ClusterStatus.CONFLICTING
    assert state({**cluster(3), "x7": after_poll(lost, SELF, REFUSED)}).status is ClusterStatus.CONFLICTING


@pytest.mark.parametrize(("in_gossip", "status"), [("alive", ClusterStatus.CONFLICTING), ("failed", ClusterStatus.OK)])
def test_discovered_server_of_an_earlier_cluster_conflicts_until_gossip_gives_it_up(
    in_gossip: str, status: ClusterStatus
) -> None:
    lost = dead(polled_server(7, self_answer(7, raft(7, 8, 9)), gossip(7, 8, 9), "x7"))

    assert state({**cluster(3), "x7": discovered(lost, in_gossip)}).status is status


def test_agent_added_by_a_reload_does_not_count_until_polled() -> None:
    found = state({**cluster(3), "s9": Snapshot(agent("s9"))})

    assert replace(found, has_unpolled=False) == state(cluster(3))
    assert cluster_verdict(found).reason is VerdictReason.STARTING


def test_unpolled_agents_alone_are_a_cluster() -> None:
    assert state({"s9": Snapshot(agent("s9"))}).status is ClusterStatus.UNKNOWN


# Verdicts.


@pytest.mark.parametrize(
    ("fleet", "reason"),
    [
        pytest.param(cluster(3), VerdictReason.OK, id="three"),
        pytest.param(with_dead(1, voters=5), VerdictReason.OK, id="four of five"),
        pytest.param(with_dead(1), VerdictReason.WOULD_LOSE_QUORUM, id="two of three"),
        pytest.param(cluster(2), VerdictReason.WOULD_LOSE_QUORUM, id="two"),
        pytest.param(cluster(3, monitor=[1]), VerdictReason.INSUFFICIENT_EVIDENCE, id="one of three monitored"),
        pytest.param(without_leader(cluster(3)), VerdictReason.NO_LEADER, id="election"),
        pytest.param(with_dead(3), VerdictReason.QUORUM_LOST, id="all dead"),
        pytest.param({"s1": refused("s1", {Role.SERVER})}, VerdictReason.NO_LEADER, id="never answered"),
        pytest.param({"a": refused("a")}, VerdictReason.UNKNOWN, id="unknown role"),
        pytest.param({"c1": client()}, VerdictReason.UNKNOWN, id="clients only"),
    ],
)
def test_cluster_can_lose_any_voter_only_with_tolerance(fleet: Fleet, reason: VerdictReason) -> None:
    assert cluster_verdict(state(fleet)).reason is reason


def test_message_of_a_healthy_cluster_counts_its_voters() -> None:
    assert cluster_verdict(state(cluster(3))).message == "Any one voter can be lost: 3 of 3 voters healthy, 2 needed."


def test_cluster_is_starting_until_every_agent_was_polled() -> None:
    found = state({**cluster(2), "s3": Snapshot(agent("s3"))})

    assert cluster_verdict(found).reason is VerdictReason.STARTING


# Two clusters with equal addresses and IDs.

_CHANGES: dict[str, Callable[[Snapshot], Snapshot]] = {
    "none": lambda snapshot: snapshot,
    "dead": dead,
    "leaderless": leaderless,
    "refused self": lambda snapshot: after_poll(snapshot, SELF, REFUSED),
    "never polled": lambda snapshot: Snapshot(snapshot.agent),
}

_CHANGED = st.dictionaries(st.sampled_from(["s1", "s2", "s3"]), st.sampled_from([*_CHANGES]), max_size=3)
_MONITORED = st.sets(st.sampled_from([1, 2, 3]), min_size=1)


def changed(fleet: Fleet, changes: dict[str, str]) -> Fleet:
    return {name: _CHANGES[changes.get(name, "none")](each) for name, each in fleet.items()}


@given(_MONITORED, _CHANGED, _MONITORED, _CHANGED, st.sampled_from([1, 2, 3]))
def test_no_verdict_depends_on_another_cluster(
    monitored: set[int], changes: dict[str, str], others: set[int], other_changes: dict[str, str], leader: int
) -> None:
    east = in_cluster("east", changed(cluster(3, monitor=sorted(monitored)), changes), "east-")
    servers = {
        f"s{number}": polled_server(number, self_answer(number, raft(1, 2, 3), leader), gossip(1, 2, 3))
        for number in sorted(others)
    }
    west = in_cluster("west", changed(servers, other_changes), "west-")

    together = judge_fleet({**east, **west})
    assert {name: _judged(together[name]) for name in east} == {
        name: _judged(each) for name, each in judge_fleet(east).items()
    }
    assert states({**east, **west})[0] == states(east)[0]


def _judged(judged: JudgedAgent) -> object:
    return judged.verdicts, judged.quorum_state


def test_two_servers_at_one_address_conflict_below_raft_protocol_3() -> None:
    by_address = tuple(replace(server, id=server.address) for server in raft(1, 2, 3))

    def servers(prefix: str) -> dict[str, Snapshot]:
        members = replace(gossip(1, 2, 3))
        named = replace(members, members=tuple(replace(each, id=prefix + each.id) for each in members.members))
        return {
            f"{prefix}{number}": polled_server(
                number, self_answer(number, by_address, member=named.members[number - 1]), named, f"{prefix}{number}"
            )
            for number in (1, 2, 3)
        }

    assert rpc(1) == by_address[0].id
    east, west = servers("east"), servers("west")
    assert set(reasons(east).values()) == {VerdictReason.OK}
    assert set(reasons({"west2": west["west2"], **east}).values()) == {VerdictReason.CONFLICTING_VIEWS}


def test_servers_that_share_one_name_are_named() -> None:
    # Three machines made from one image: gossip refuses all but one, so none finds a leader.
    def named(number: int, name: str) -> Snapshot:
        own = member(number, name=name)
        return leaderless(polled_server(number, self_answer(number, (), None, member=own), Members((own,))))

    same = {f"s{number}": named(number, "server.global") for number in (1, 2, 3)}
    different = {f"s{number}": named(number, f"s{number}.global") for number in (1, 2, 3)}

    assert "s1, s2, s3 share the name server.global" in cluster_verdict(state(same)).message
    assert cluster_verdict(state(same)).remedy == NAME_EACH_SERVER
    assert cluster_verdict(state({**different, "s1": same["s1"], "s2": same["s2"]})).remedy == NAME_EACH_SERVER
    assert "share" not in cluster_verdict(state(different)).message


@pytest.mark.parametrize(
    ("changed", "status"),
    [
        pytest.param({}, ClusterStatus.UNKNOWN, id="all were healthy"),
        pytest.param({"s3": dead}, ClusterStatus.UNKNOWN, id="one was dead"),
        pytest.param(dict.fromkeys(["s1", "s2", "s3"], leaderless), ClusterStatus.NO_LEADER, id="none had a leader"),
    ],
)
def test_pause_of_the_exporter_is_no_lost_leader(changed, status) -> None:
    fleet = cluster(3)
    fleet |= {name: change(fleet[name]) for name, change in changed.items()}

    after_pause = state(fleet, at=AT + 35)

    assert after_pause.status is status
    assert not cluster_verdict(after_pause).ok
    assert (cluster_verdict(after_pause).reason is VerdictReason.NO_LEADER) == (status is ClusterStatus.NO_LEADER)
