"""The quorum of several agents: one report for each cluster, as on the path ``/health/quorum``."""

from __future__ import annotations

import json
from dataclasses import replace
from typing import Any

import pytest
from msgspec import structs

from nomad_exporter.agents.judge.reasons import VerdictReason
from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.cli.check.reports import check
from nomad_exporter.cli.check.result import CommandResult, format_json, format_text
from nomad_exporter.nomad.failures import FAILURE_REASONS, FailureReason
from nomad_exporter.nomad.models import Members, Role
from nomad_exporter.output.reports.report import CheckState
from tests.support.answers import REFUSED, health
from tests.support.fleets import AT, NO_LEADER, client, member, self_answer
from tests.support.sentences import CAN_LOSE_A_VOTER
from tests.unit.cli.check.once import ALL, DENIED, ONCE, TIMED_OUT, UNRESOLVED, failed, server

HEALTHY = [server(1), server(2), server(3)]
DEAD = [failed(number, REFUSED) for number in (1, 2, 3)]


def quorum(*fleet: Snapshot) -> CommandResult:
    return check("quorum", fleet, [], AT, ONCE)


def lines(*fleet: Snapshot) -> list[str]:
    """Return the lines without the remedies."""
    return [line for line in format_text("quorum", quorum(*fleet)).splitlines() if not line.startswith(" ")]


def named(snapshot: Snapshot, **fields: Any) -> Snapshot:
    """Return the snapshot of an agent whose configuration has other ``fields``."""
    return structs.replace(snapshot, agent=replace(snapshot.agent, **fields))


def regional(number: int, region: str, *gossip: str) -> Snapshot:
    """Return a healthy server of a region that sees servers 1 to 3 of the regions in ``gossip``."""
    members = Members(tuple(member(each, region=name) for name in gossip for each in (1, 2, 3)))
    return server(number, agent_self=self_answer(number, ALL, region=region), members=members)


def test_cluster_that_can_lose_a_voter_is_ok() -> None:
    line = f"OK default/unknown quorum: {CAN_LOSE_A_VOTER}"

    assert lines(*HEALTHY) == [f"{line} | voters=3 healthy=3 quorum_size=2"]


def test_dead_client_changes_nothing() -> None:
    assert lines(*HEALTHY, failed(4, REFUSED)) == lines(*HEALTHY, client()) == lines(*HEALTHY)


def test_dead_cluster_is_one_line() -> None:
    dead = [named(snapshot, cluster="prod", region="global") for snapshot in DEAD]

    assert lines(*dead, named(client(), cluster="prod")) == [
        "CRITICAL prod/global quorum: quorum_lost: No server responds: s1, s2, s3 (connection refused)."
    ]


def test_dead_cluster_can_be_downgraded_to_a_warning() -> None:
    result = quorum(*DEAD)

    assert (result.state, result.downgraded().state) == (CheckState.CRITICAL, CheckState.WARNING)


def test_configured_client_is_no_server_that_does_not_respond() -> None:
    (line,) = lines(*DEAD, named(failed(4, TIMED_OUT), roles=frozenset({Role.CLIENT})))

    assert line.endswith("No server responds: s1, s2, s3 (connection refused).")


def test_state_of_a_dead_cluster_is_that_of_the_path() -> None:
    (cluster,) = json.loads(format_json("quorum", quorum(*DEAD)))["clusters"]

    assert (cluster["state"], cluster["reason"]) == ("quorum_lost", "quorum_lost")


def test_fault_of_the_exporter_is_unknown_with_its_remedy() -> None:
    (report,) = quorum(*(failed(number, UNRESOLVED) for number in (1, 2, 3))).reports

    assert (report.state, report.reason) == (CheckState.UNKNOWN, VerdictReason.UNKNOWN)
    assert report.message.endswith(f"Not reporting: s1, s2, s3 ({UNRESOLVED}).")
    assert str(report.remedy) == FAILURE_REASONS[FailureReason.DNS].remedy


@pytest.mark.parametrize(
    ("third", "state"),
    [
        pytest.param(failed(3, DENIED), CheckState.UNKNOWN, id="token"),
        pytest.param(failed(3, REFUSED), CheckState.CRITICAL, id="dead"),
        pytest.param(server(3, health({Role.SERVER: NO_LEADER})), CheckState.CRITICAL, id="unhealthy"),
    ],
)
def test_missing_voter_decides_the_state(third: Snapshot, state: CheckState) -> None:
    assert quorum(server(1), server(2), third).state is state


def test_line_without_a_leader_names_the_dead_servers() -> None:
    (line,) = lines(server(1, health({Role.SERVER: NO_LEADER})), failed(2, REFUSED), failed(3, REFUSED))

    assert line.startswith("CRITICAL default/unknown quorum: no_leader: ")
    assert "Not reporting: s2, s3 (connection refused)." in line


def test_each_cluster_has_a_line_and_named_performance_data() -> None:
    other = [named(failed(number, REFUSED), name=f"e{number}", cluster="edge") for number in (1, 2)]
    first, second = lines(*HEALTHY, *other)

    assert first.startswith("CRITICAL edge/unknown quorum: quorum_lost: ")
    assert first.endswith(" | " + " ".join(f"'default/unknown {n}'={v}" for n, v in NUMBERS.items()))
    assert second.startswith("OK default/unknown quorum: ")


NUMBERS = {"voters": 3, "healthy": 3, "quorum_size": 2}


def test_dead_region_is_not_hidden_by_another() -> None:
    healthy = [regional(number, "us", "us", "eu") for number in (1, 2, 3)]
    dead = [named(failed(number, REFUSED), name=f"e{number}") for number in (1, 2, 3)]

    assert [line.split(" quorum: ")[0] for line in lines(*healthy, *dead)] == [
        "CRITICAL default/unknown",
        "OK default/us",
    ]


def test_dead_client_belongs_to_a_region_that_responds() -> None:
    assert quorum(*(regional(number, "us", "us") for number in (1, 2, 3)), failed(4, REFUSED)).state is CheckState.OK


def test_named_agents_and_a_single_one_are_reported_themselves() -> None:
    assert [report.name for report in check("quorum", HEALTHY, ["s2"], AT, ONCE).reports] == ["s2"]
    assert [report.name for report in quorum(server(1)).reports] == ["s1"]


def test_json_has_the_state_of_the_check_the_clusters_and_the_agents() -> None:
    result = json.loads(format_json("quorum", quorum(*HEALTHY, failed(4, REFUSED))))
    (cluster,) = result["clusters"]

    assert (result["verdict"], result["state"], result["ok"], result["reason"]) == ("quorum", "OK", True, "ok")
    assert {**result, "state": cluster["state"]}.items() >= cluster.items()
    assert [(agent["agent"], agent["state"]) for agent in result["agents"]] == [
        ("s1", "OK"),
        ("s2", "OK"),
        ("s3", "OK"),
        ("s4", "CRITICAL"),
    ]


def test_json_of_several_clusters_has_the_summary_of_the_path() -> None:
    other = [named(snapshot, name=f"e{number}", cluster="edge") for number, snapshot in enumerate(DEAD)]
    result = json.loads(format_json("quorum", quorum(*HEALTHY, *other)))

    assert (result["state"], result["ok"], result["reason"]) == ("CRITICAL", False, "quorum_lost")
    assert result["message"].startswith("1 of 2 clusters ")
    assert result["message"].endswith(": edge/unknown (quorum_lost).")
    assert [cluster["nomad_cluster"] for cluster in result["clusters"]] == ["default", "edge"]
