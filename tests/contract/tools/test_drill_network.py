"""The rounds of network faults repeat, and each of their assertions can fail. These tests need no Nomad."""

from __future__ import annotations

from collections.abc import Sequence

import pytest

from tools.drill_nomad.network.assertions import (
    DEMANDS,
    OUTAGE_SECONDS,
    outage_is_not_ok,
    problems_end_after_repair,
    working_cluster_is_not_critical,
    writes_survive_allowed_stop,
)
from tools.drill_nomad.network.faults import EXPORTER, FAULTS, OUTAGES, Block, Group, Traffic, one_way
from tools.drill_nomad.network.generate import ROUNDS_PER_OUTAGE, Step, generate
from tools.drill_nomad.network.record import Look, Problem, Raft, Record, Stop, Write
from tools.drill_nomad.tally import Assertion, Tally, has_applied_all

ROUNDS = [generate(number) for number in range(400)]
FAULTS_BY_NAME = {fault.name: fault for fault in FAULTS}

QUORUM_LOST = Problem("quorum_lost", "critical")
SILENT = Problem("agent_silent", "warning")
FLAPPING = Problem("leader_flapping", "warning")
RECURRING = SILENT._replace(is_recurring=True)

TWO_SILENT = one_way([EXPORTER], "ab", Traffic.HTTP)
ALL_SILENT = one_way([EXPORTER], "abc", Traffic.HTTP)


def then(
    record: Record, seconds: int, writers: str, *problems: Problem, blocks: Sequence[Block] = (), is_recovered=False
) -> Record:
    """Return the record with a look and with writes in each further second. Each letter is a server."""
    times = range(len(record.looks), len(record.looks) + seconds)
    status = problems[0].severity if problems else "ok"
    looks = [Look(at, status, problems, frozenset(blocks), is_recovered) for at in times]
    writes = [Write(at, server, server in writers) for at in times for server in record.servers]
    return record._replace(looks=[*record.looks, *looks], writes=[*record.writes, *writes])


def healthy(servers: str = "abc") -> Record:
    return then(Record(servers, [], []), 60, servers)


def stopped(record: Record, server: str) -> Record:
    """Return the record with an allowed stop after its last look, at which the server a leads."""
    return record._replace(stop=Stop(record.looks[-1].at + 0.5, server, Raft("a", set(record.servers))))


def outcome(assertion: Assertion[Record], record: Record) -> str:
    tally = Tally(DEMANDS._replace(assertions=[assertion]))
    if tally.judge(record):
        return "violated"
    if tally.excuses:
        return "excused"
    return "met" if has_applied_all(DEMANDS._replace(assertions=[assertion]), [tally]) else "does not apply"


def test_number_gives_the_same_round() -> None:
    assert [generate(each.number) for each in ROUNDS] == ROUNDS


def test_each_fault_happens_with_three_and_with_five_servers() -> None:
    played = {(step.fault, each.size) for each in ROUNDS for step in each.steps}

    assert played == {(fault, size) for fault in FAULTS for size in (3, 5)}


def test_each_step_blocks_something() -> None:
    assert all(step.blocks("abcde"[: each.size]) for each in ROUNDS for step in each.steps)


def test_fault_of_a_majority_leaves_a_server_out() -> None:
    sizes = {
        (len(step.roles), each.size) for each in ROUNDS for step in each.steps if step.fault.group is Group.MAJORITY
    }

    assert sizes == {(2, 3), (3, 5), (4, 5)}


def test_long_outage_comes_regularly() -> None:
    last_steps = [each.steps[-1] for each in ROUNDS[::ROUNDS_PER_OUTAGE]]

    assert all(step.fault in OUTAGES and step.seconds > OUTAGE_SECONDS for step in last_steps)


@pytest.mark.parametrize("servers", ["abc", "cab"])
def test_step_hits_the_server_that_has_the_role(servers: str) -> None:
    step = Step(FAULTS_BY_NAME["rpc-closed"], roles=[0], seconds=20)

    assert {block.target for block in step.blocks(servers)} == {servers[0]}


@pytest.mark.parametrize("servers", ["abc", "abcde"])
def test_split_leaves_no_majority(servers: str) -> None:
    sources = [block.source for block in FAULTS_BY_NAME["no-majority"].blocks(servers, [])]

    assert all(sources.count(server) > len(servers) / 2 for server in servers)


@pytest.mark.parametrize(
    ("seconds", "writers", "problem", "blocks", "expected"),
    [
        (60, "abc", SILENT, TWO_SILENT, "met"),
        (10, "abc", QUORUM_LOST, TWO_SILENT, "excused"),
        (11, "abc", QUORUM_LOST, TWO_SILENT, "violated"),
        (1, "abc", QUORUM_LOST._replace(is_confirmed=True), TWO_SILENT, "violated"),
        (1, "abc", Problem("servers_conflict", "critical"), TWO_SILENT, "violated"),
        (1, "abc", QUORUM_LOST, [], "violated"),
        (60, "bc", QUORUM_LOST, TWO_SILENT, "violated"),
        (60, "c", QUORUM_LOST, TWO_SILENT, "does not apply"),
        (60, "ab", QUORUM_LOST, TWO_SILENT, "does not apply"),
        (60, "abc", QUORUM_LOST, ALL_SILENT, "does not apply"),
    ],
)
def test_working_cluster_must_not_be_critical(seconds, writers, problem, blocks, expected) -> None:
    record = then(healthy(), seconds, writers, problem, blocks=blocks)

    assert outcome(working_cluster_is_not_critical, record) == expected


@pytest.mark.parametrize(("seconds", "term", "expected"), [(4, 3, "excused"), (4, 2, "violated"), (11, 3, "violated")])
def test_only_a_recent_election_excuses_a_missing_leader(seconds, term, expected) -> None:
    record = then(healthy(), seconds, "abc", Problem("no_leader", "critical"))
    looks = [look._replace(term=term if look.problems else 2) for look in record.looks]

    assert outcome(working_cluster_is_not_critical, record._replace(looks=looks)) == expected


@pytest.mark.parametrize(("server", "writers", "expected"), [("a", "bc", "excused"), ("b", "ac", "violated")])
def test_election_begins_with_the_stop_of_the_leader(server, writers, expected) -> None:
    record = then(stopped(healthy(), server), 2, writers, Problem("no_leader", "critical"))

    assert outcome(working_cluster_is_not_critical, record) == expected


@pytest.mark.parametrize(("writers", "blocks", "grace"), [("", [], 20), ("abc", ALL_SILENT, 35)])
def test_exporter_has_time_to_see_that_the_cluster_works_again(writers, blocks, grace) -> None:
    fault = then(healthy(), 60, writers, QUORUM_LOST, blocks=blocks)

    assert outcome(working_cluster_is_not_critical, then(fault, grace, "abc", QUORUM_LOST)) == "does not apply"
    assert outcome(working_cluster_is_not_critical, then(fault, grace + 1, "abc", QUORUM_LOST)) == "violated"


@pytest.mark.parametrize(
    ("seconds", "writers", "problems", "expected"),
    [
        (301, "", [], "violated"),
        (301, "", [QUORUM_LOST], "met"),
        (299, "", [], "does not apply"),
        (301, "a", [], "does not apply"),
    ],
)
def test_outage_must_not_be_ok(seconds, writers, problems, expected) -> None:
    assert outcome(outage_is_not_ok, then(healthy(), seconds, writers, *problems)) == expected


@pytest.mark.parametrize(
    ("seconds", "writers", "expected"), [(5, "bc", "met"), (40, "", "does not apply"), (46, "", "violated")]
)
def test_writes_must_survive_an_allowed_stop(seconds, writers, expected) -> None:
    record = then(stopped(healthy(), "a"), seconds, writers, blocks=TWO_SILENT)

    assert outcome(writes_survive_allowed_stop, record) == expected


@pytest.mark.parametrize(
    ("servers", "writers", "server", "blocks", "expected"),
    [
        pytest.param("abc", "abc", "a", one_way("bc", "bc"), "excused", id="followers apart"),
        pytest.param("abc", "abc", "a", one_way("abc", "abc", Traffic.NEW_RPC), "excused", id="no new connections"),
        pytest.param("abc", "abc", "b", one_way("bc", "bc"), "violated", id="no election needed"),
        pytest.param("abc", "ab", "a", one_way("ab", "c"), "violated", id="follower visibly broken"),
        pytest.param("abc", "abc", "a", one_way("bc", "bc", Traffic.GOSSIP), "violated", id="only gossip"),
        pytest.param("abcde", "abcde", "a", one_way("bc", "bc"), "violated", id="enough links left"),
    ],
)
def test_only_the_documented_limit_excuses_a_stop(servers, writers, server, blocks, expected) -> None:
    before = then(healthy(servers), 20, writers, blocks=blocks)
    record = then(stopped(before, server), 46, "", blocks=blocks)

    assert outcome(writes_survive_allowed_stop, record) == expected


@pytest.mark.parametrize(
    ("seconds", "problems", "expected"),
    [
        (1, [], "met"),
        (90, [SILENT], "does not apply"),
        (91, [SILENT], "violated"),
        (91, [Problem("voters_missing", "notice")], "violated"),
        (91, [FLAPPING], "excused"),
        (91, [FLAPPING, SILENT], "violated"),
        (690, [FLAPPING, RECURRING], "excused"),
        (691, [RECURRING], "violated"),
        (91, [RECURRING, SILENT], "violated"),
    ],
)
def test_problems_must_end_after_the_repair(seconds, problems, expected) -> None:
    record = then(healthy(), seconds, "abc", *problems, is_recovered=True)

    assert outcome(problems_end_after_repair, record) == expected
