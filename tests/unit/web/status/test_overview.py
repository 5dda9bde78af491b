"""The content of the status page: states, rows and what is left out."""

from __future__ import annotations

from typing import Any

import pytest

from nomad_exporter.agents.snapshot import Reading
from nomad_exporter.agents.store import Store
from nomad_exporter.conclusions.problems.find import find_problems
from nomad_exporter.conclusions.situation import in_clusters, whole_situation, with_roles
from nomad_exporter.nomad.failures import FailureReason
from nomad_exporter.nomad.models import Role
from nomad_exporter.nomad.sources import HEALTH, MEMBERS, SELF, SOURCES
from nomad_exporter.verdicts.evaluate import AgentState
from nomad_exporter.verdicts.reasons import VerdictReason
from nomad_exporter.verdicts.tone import Tone
from nomad_exporter.web.status.overview import MAX_ROWS, Overview, build_overview
from nomad_exporter.web.status.rows import AgentRow, ClusterRow, FailedPoll
from nomad_exporter.web.status.times import Moment
from tests.support.answers import agent
from tests.support.pages import NOW, failed, fleet, recorded, site_of, store_of

LEADER = [recorded(source, "2.0.5/healthy/s2-leader") for source in SOURCES]
SERVER = [recorded(source, "2.0.5/healthy/s1-follower") for source in (HEALTH, SELF, MEMBERS)]
CLIENT = [recorded(source, "2.0.5/healthy/c1-client") for source in (HEALTH, SELF)]
DEAD = [failed(HEALTH)] * 3
REJECTED = [failed(source, FailureReason.UNAUTHORIZED, "HTTP 403") for source in (HEALTH, SELF)]


def overview_of(store: Store[Any], after: float = 0.0, *, has_all_rows: bool = False, **filters: Any) -> Overview:
    """Return the page of a store. The ``filters`` are ``clusters``, ``roles`` and ``states``."""
    situation = whole_situation(site_of(store), NOW + after)
    if "clusters" in filters:
        situation = in_clusters(situation, filters["clusters"])
    if "roles" in filters:
        situation = with_roles(situation, filters["roles"])
    return build_overview(situation, find_problems(situation), filters.get("states", ()), has_all_rows=has_all_rows)


def row(*readings: Reading[Any], after: float = 0.0) -> AgentRow:
    """Return the line of the only agent, ``after`` seconds after the ``readings``."""
    line = overview_of(store_of(*readings), after=after).only_agent
    assert line
    return line


def state(*readings: Reading[Any], after: float = 0.0) -> AgentState:
    """Return the state of the only agent."""
    [evaluation] = overview_of(store_of(*readings), after=after).agents
    return evaluation.state


def names(overview: Overview) -> list[str]:
    """Return the names of the listed agents."""
    return [line.name for group in overview.groups for line in group.rows]


def cluster(*readings: Reading[Any]) -> ClusterRow:
    """Return the line of the only cluster."""
    [line] = overview_of(store_of(*readings)).clusters
    return line


def mixed() -> Store[Any]:
    """Return a store with a ready client, a dead client, a client that rejects the token, and an unready server."""
    store = fleet("ready", "dead", "rejected", "unready")
    readings = {"ready": CLIENT, "dead": [*CLIENT, *DEAD], "rejected": REJECTED, "unready": [*SERVER, failed(HEALTH)]}
    for name, each in readings.items():
        for reading in each:
            store.record(agent(name), reading)
    return store


@pytest.mark.parametrize(
    ("readings", "expected"),
    [
        (CLIENT, AgentState.READY),
        (SERVER, AgentState.READY),
        ([*SERVER, failed(HEALTH)], AgentState.NOT_READY),
        ([*SERVER, *DEAD], AgentState.NOT_LIVE),
        (REJECTED, AgentState.UNKNOWN),
        ([], AgentState.UNKNOWN),
    ],
)
def test_condition_of_an_agent(readings: list[Reading[Any]], expected: AgentState) -> None:
    assert state(*readings) is expected


def test_stalled_agent_is_unknown() -> None:
    assert state(*CLIENT, after=10_000.0) is AgentState.UNKNOWN


def test_worst_agents_come_first() -> None:
    overview = overview_of(mixed())

    assert names(overview) == ["dead", "unready", "rejected", "ready"]
    assert [group.heading.tone for group in overview.groups] == list(Tone)
    assert overview.counts == dict.fromkeys(AgentState, 1)
    assert overview.total == 4


def test_servers_come_before_clients() -> None:
    store = fleet("a-client", "b-server")
    for name, readings in (("a-client", CLIENT), ("b-server", SERVER)):
        for reading in readings:
            store.record(agent(name), reading)

    assert names(overview_of(store)) == ["b-server", "a-client"]


@pytest.mark.parametrize(
    ("selection", "listed"),
    [
        ({"states": frozenset({AgentState.NOT_LIVE})}, ["dead"]),
        ({"states": frozenset({AgentState.NOT_LIVE, AgentState.READY})}, ["dead", "ready"]),
        ({"roles": frozenset({Role.SERVER})}, ["unready"]),
        ({"clusters": frozenset({"default"})}, ["dead", "unready", "rejected", "ready"]),
        ({"clusters": frozenset({"other"})}, []),
    ],
)
def test_selection_limits_the_agents(selection: dict[str, Any], listed: list[str]) -> None:
    assert names(overview_of(mixed(), **selection)) == listed


def test_counts_are_of_the_selected_roles_in_any_condition() -> None:
    selection = {"roles": frozenset({Role.CLIENT}), "states": frozenset({AgentState.READY})}

    assert overview_of(mixed(), **selection).counts == {
        AgentState.NOT_LIVE: 1,
        AgentState.NOT_READY: 0,
        AgentState.UNKNOWN: 0,
        AgentState.READY: 1,
    }


def test_unselected_cluster_has_no_line() -> None:
    assert overview_of(mixed(), clusters=frozenset({"other"})).clusters == []


def fleet_of(number: int, *readings: Reading[Any]) -> Store[Any]:
    """Return a store of equal agents."""
    store = fleet(*(f"c{index}" for index in range(number)))
    for entry in store.entries():
        for reading in readings:
            store.record(entry.snapshot.agent, reading)
    return store


def test_further_agents_of_a_group_are_only_counted() -> None:
    store = fleet_of(MAX_ROWS + 3, *CLIENT)

    [limited] = overview_of(store).groups
    [complete] = overview_of(store, has_all_rows=True).groups

    assert (limited.total, len(limited.rows)) == (MAX_ROWS + 3, MAX_ROWS)
    assert (complete.total, len(complete.rows)) == (MAX_ROWS + 3, MAX_ROWS + 3)


def test_row_has_role_version_and_leader() -> None:
    leader, follower = row(*LEADER), row(*SERVER)

    assert (follower.role, follower.version, follower.is_leader) == ("server", "2.0.5", False)
    assert (leader.role, leader.is_leader) == ("server", True)
    assert (row(*CLIENT).role, row(*CLIENT).quorum) == ("client", VerdictReason.NOT_A_VOTER)


def test_dead_leader_leads_nobody() -> None:
    assert not row(*LEADER, *DEAD).is_leader


def test_agent_of_both_roles_has_both() -> None:
    both = [recorded(source, "2.0.5/single/bacon-mac") for source in (HEALTH, SELF)]

    assert row(*both).role == "client, server"


def test_healthy_agent_has_no_problem() -> None:
    assert row(*CLIENT).first_no is None
    assert row(*CLIENT).last_failure is None


def test_last_failure_stays_after_a_recovery() -> None:
    failure = row(failed(SELF, FailureReason.TIMEOUT, "late"), *CLIENT, after=90.0).last_failure

    assert failure == FailedPoll("self", "timeout", "late", Moment("2026-11-24 06:00:00Z", "1m30s"))


def test_row_has_the_age_of_the_newest_answer() -> None:
    assert row(*SERVER, after=89.6).last_answer == "1m30s"
    assert row(failed(HEALTH)).last_answer == ""


def test_cluster_has_leader_voters_and_agents() -> None:
    line = cluster(*LEADER)

    assert (line.name, line.leader, line.servers, line.clients) == ("default/global", "a1", (1, 1), None)
    assert line.voters == "1 of 3 healthy, 2 needed"


def test_cluster_has_the_reason_why_no_voter_may_be_lost() -> None:
    line = cluster(*LEADER)

    assert line.verdict.reason == VerdictReason.INSUFFICIENT_EVIDENCE
    assert line.tone is Tone.UNKNOWN


def test_cluster_of_clients_has_no_status() -> None:
    line = cluster(*CLIENT)

    assert (line.status, line.tone, line.clients, line.voters) == ("", Tone.OK, (1, 1), "")


def test_planned_lack_of_tolerance_is_no_problem() -> None:
    single = [recorded(source, "2.0.5/single/bacon-mac") for source in (HEALTH, SELF, MEMBERS)]
    line = cluster(*single)

    assert (line.status, line.tone) == ("no_tolerance", Tone.OK)


def test_agents_without_a_cluster_have_no_leader() -> None:
    """Two leaders under one cluster name: none of them is the leader of the cluster."""
    store = fleet("a1", "b1")
    other = recorded(SELF, "2.0.5/single/bacon-mac")
    for reading in LEADER:
        store.record(agent("a1"), reading)
    for reading in (recorded(HEALTH, "2.0.5/single/bacon-mac"), other):
        store.record(agent("b1"), reading)
    overview = overview_of(store)

    assert [line.leader for line in overview.clusters] == [""]
    assert [line.is_leader for group in overview.groups for line in group.rows] == [False, False]


@pytest.mark.parametrize(
    ("store", "tone"),
    [
        (store_of(*CLIENT), Tone.OK),
        (store_of(*CLIENT, failed(HEALTH)), Tone.WARN),
        (store_of(*REJECTED), Tone.UNKNOWN),
        (store_of(*CLIENT, *DEAD), Tone.BAD),
        (mixed(), Tone.BAD),
    ],
)
def test_page_is_as_bad_as_its_worst_cluster(store: Store[Any], tone: Tone) -> None:
    assert overview_of(store).tone is tone


def test_page_without_agents_and_servers_is_not_green() -> None:
    assert overview_of(store_of(*CLIENT), roles=frozenset({Role.SERVER})).tone is Tone.UNKNOWN


def test_nobody_is_called_leader_while_no_healthy_leader_is_known() -> None:
    store = fleet("s1", "s2")
    for name, readings in (("s1", SERVER), ("s2", [*LEADER, failed(HEALTH, FailureReason.TLS, "expired")])):
        for reading in readings:
            store.record(agent(name), reading)
    overview = overview_of(store)

    [line] = overview.clusters
    assert line.verdict.reason is VerdictReason.NO_LEADER
    assert line.leader == ""
    assert [each.is_leader for group in overview.groups for each in group.rows] == [False, False]
