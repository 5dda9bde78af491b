"""The content of the status page: states, rows and what is left out."""

from __future__ import annotations

from typing import Any

import pytest

from nomad_exporter.agents.judge.all_agents import AgentState
from nomad_exporter.agents.judge.tone import Tone
from nomad_exporter.agents.snapshot import Reading
from nomad_exporter.agents.store import Store
from nomad_exporter.nomad.failures import FailureReason
from nomad_exporter.nomad.models import Check, Health, HealthAnswer, Role
from nomad_exporter.nomad.sources import HEALTH, MEMBERS, SELF, SOURCES
from nomad_exporter.problems.recorder import RecordWithAlerts
from nomad_exporter.problems.situation.situation import in_clusters, whole_situation
from nomad_exporter.problems.situation.statuses import MachineStatus
from nomad_exporter.web.status.overview import MAX_ROWS, Overview, build_overview
from nomad_exporter.web.status.rows import ClusterRow, FailedPoll, MachineRow
from nomad_exporter.web.status.words import Moment
from tests.support.answers import agent
from tests.support.pages import NOW, app_state_of, failed, fleet, health, record_of, recorded, store_of

LEADER = [recorded(source, "2.0.5/healthy/s2-leader") for source in SOURCES]
SERVER = [recorded(source, "2.0.5/healthy/s1-follower") for source in (HEALTH, SELF, MEMBERS)]
CLIENT = [recorded(source, "2.0.5/healthy/c1-client") for source in (HEALTH, SELF)]
DEAD = [failed(HEALTH)] * 3
_NO_LEADER = HealthAnswer(500, {Role.SERVER: Check(ok=False, message="no leader")})
LEADERLESS = health(Health(plain=_NO_LEADER, stale=_NO_LEADER))
REJECTED = [failed(source, FailureReason.UNAUTHORIZED, "HTTP 403") for source in (HEALTH, SELF)]


def overview_of(store: Store[Any], after: float = 0.0, *, has_all_rows: bool = False, **filters: Any) -> Overview:
    """Return the page of a store. The ``filters`` are ``clusters``, ``roles`` and ``states``."""
    situation = whole_situation(app_state_of(store), NOW + after)
    record = record_of(situation)
    if "clusters" in filters:
        situation = in_clusters(situation, filters["clusters"])
    return build_overview(
        situation,
        RecordWithAlerts(record),
        filters.get("states", ()),
        filters.get("roles", frozenset()),
        cluster_names=filters.get("clusters", ()),
        has_all_rows=has_all_rows,
    )


def row(*readings: Reading[Any], after: float = 0.0) -> MachineRow:
    """Return the line of the only agent, ``after`` seconds after the ``readings``."""
    line = overview_of(store_of(*readings), after=after).only_agent_row
    assert line
    return line


def state(*readings: Reading[Any], after: float = 0.0) -> AgentState:
    """Return the state of the only agent."""
    [judged] = overview_of(store_of(*readings), after=after).agents
    return judged.state


def names(overview: Overview) -> list[str]:
    """Return the names of the listed agents."""
    return [line.machine.name for line in overview.machine_rows]


def cluster(*readings: Reading[Any]) -> ClusterRow:
    """Return the line of the only cluster."""
    [line] = overview_of(store_of(*readings)).clusters
    return line


def mixed() -> Store[Any]:
    """Return a store with a ready client, a dead client, a client that rejects the token, and an unready server."""
    store = fleet("ready", "dead", "rejected", "unready")
    readings = {"ready": CLIENT, "dead": [*CLIENT, *DEAD], "rejected": REJECTED, "unready": [*SERVER, LEADERLESS]}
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
    assert [line.machine.status.tone for line in overview.machine_rows] == list(Tone)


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


def test_unselected_cluster_has_no_line() -> None:
    assert overview_of(mixed(), clusters=frozenset({"other"})).clusters == []


def fleet_of(number: int, *readings: Reading[Any]) -> Store[Any]:
    """Return a store of equal agents."""
    store = fleet(*(f"c{index}" for index in range(number)))
    for entry in store.entries():
        for reading in readings:
            store.record(entry.snapshot.agent, reading)
    return store


@pytest.mark.parametrize(
    ("readings", "has_all_rows", "rows"),
    [(CLIENT, False, MAX_ROWS), (CLIENT, True, MAX_ROWS + 3), (SERVER, False, MAX_ROWS + 3)],
)
def test_further_clients_are_only_counted(readings: list[Reading[Any]], has_all_rows: bool, rows: int) -> None:
    overview = overview_of(fleet_of(MAX_ROWS + 3, *readings), has_all_rows=has_all_rows)

    assert overview.machine_count == MAX_ROWS + 3
    assert names(overview) == [f"c{number}" for number in range(rows)]


def test_row_has_role_version_and_leader() -> None:
    leader, follower = row(*LEADER), row(*SERVER)

    assert (follower.role, follower.version) == ("server", "2.0.5")
    assert leader.role == "leader"
    assert (row(*CLIENT).role, row(*CLIENT).quorum) == ("client", None)


def test_dead_leader_leads_nobody() -> None:
    assert row(*LEADER, *DEAD).role == "server"


def test_agent_of_both_roles_has_both() -> None:
    both = [recorded(source, "2.0.5/single/bacon-mac") for source in (HEALTH, SELF)]

    assert row(*both).role == "leader, client"


def test_healthy_agent_has_no_problem() -> None:
    assert row(*CLIENT).machine.status is MachineStatus.READY
    assert row(*CLIENT).last_failure is None


def test_last_failure_stays_after_a_recovery() -> None:
    failure = row(failed(SELF, FailureReason.TIMEOUT, "late"), *CLIENT, after=90.0).last_failure

    assert failure == FailedPoll("self", "timeout", "late", Moment("2026-11-24 06:00:00Z", "1m30s"))


def test_cluster_has_leader_and_voters() -> None:
    line = cluster(*LEADER)

    assert (line.name, line.leader) == ("default/global", "a1")
    assert line.voters == "2 of 3 not monitored"


def test_cluster_with_omitted_servers_claims_only_its_leader() -> None:
    line = cluster(*LEADER)

    assert (line.tone, line.text, line.status) == (Tone.OK, "has a leader", "unknown")


def test_cluster_of_clients_has_no_row() -> None:
    assert overview_of(store_of(*CLIENT)).clusters == []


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
    assert ["leader" in line.role for line in overview.machine_rows] == [False, False]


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
    for name, readings in (("s1", SERVER), ("s2", [*LEADER, failed(HEALTH, FailureReason.STATUS, "HTTP 500")])):
        for reading in readings:
            store.record(agent(name), reading)
    overview = overview_of(store)

    [line] = overview.clusters
    assert "no healthy leader is known" in line.message
    assert line.leader == ""
    assert ["leader" in each.role for each in overview.machine_rows] == [False, False]
