"""The recent changes as events."""

from __future__ import annotations

from collections.abc import Mapping

import pytest

from nomad_exporter.agents.events import EVENTS, LineKind
from nomad_exporter.changes.fleet_state import CLUSTER_EVENT, VERDICT_EVENTS, DatedLine, Line
from nomad_exporter.nomad.models import Member, Members
from nomad_exporter.nomad.sources import MEMBERS, SELF
from nomad_exporter.web.status.episodes import build_episodes
from nomad_exporter.web.status.texts import Names
from tests.support.answers import agent
from tests.support.pages import NOW, fleet, recorded

KINDS: Mapping[str, LineKind] = dict([*EVENTS.items(), *VERDICT_EVENTS.values()])


def line(second: float, event: str, name: str = "s1", **fields: str) -> DatedLine:
    """Return a line of the log; ``from_`` is the field ``from``."""
    named = {key.rstrip("_"): value for key, value in fields.items()}
    return NOW + second, Line(KINDS.get(event, LineKind(event)), {"event": event, **named}, name)


def cluster(second: float, message: str, state: str) -> DatedLine:
    labels = {"nomad_cluster": "prod", "nomad_region": "east", "voters": "3", "healthy": "2"}
    return NOW + second, Line(LineKind(message), {"event": CLUSTER_EVENT, "state": state, **labels})


def names() -> Names:
    """Return the names of a cluster of which two servers are monitored, as a1 and a2."""
    store = fleet("a1", "a2")
    for name, recording in (("a1", "s1-follower"), ("a2", "s2-leader")):
        for source in (SELF, MEMBERS):
            store.record(agent(name), recorded(source, f"2.0.5/healthy/{recording}"))
    return Names(entry.snapshot for entry in store.entries())


def server(number: int) -> Member:
    """Return a recorded server as gossip knows it."""
    answer = recorded(MEMBERS, "2.0.5/healthy/s1-follower").outcome
    assert isinstance(answer, Members)
    return next(member for member in answer.members if member.name.startswith(f"s{number}"))


def texts(*lines: DatedLine) -> list[str]:
    return [f"{', '.join(event.subjects)} {event.text}" for event in build_episodes(lines, names())]


OUTAGE = (
    line(0, "poll_failed", source="self", reason="refused", detail="connection refused"),
    line(1, "not_ready", reason="unresponsive"),
    line(3, "not_live", reason="unresponsive"),
)


def test_agent_that_is_down_is_one_event() -> None:
    assert texts(*OUTAGE) == ["s1 stopped responding"]


@pytest.mark.parametrize("order", [("restarted", "live", "agent_recovered"), ("live", "agent_recovered", "restarted")])
def test_restart_is_one_event_with_its_duration(order: tuple[str, ...]) -> None:
    assert texts(*OUTAGE, *(line(36.0, event) for event in order), line(37, "ready")) == ["s1 restarted, away for 36s"]


def test_agent_that_returns_without_a_restart_responds_again() -> None:
    assert texts(*OUTAGE, line(90, "live"), line(90, "agent_recovered")) == ["s1 responds again, away for 1m"]


def test_later_restart_is_another_event() -> None:
    events = texts(*OUTAGE, line(10, "live"), line(500, "restarted"))

    assert events == ["s1 responds again, away for 10s", "s1 restarted"]


def test_other_failure_names_the_source() -> None:
    failed = line(0, "poll_failed", source="self", reason="unauthorized")

    assert texts(failed) == ["s1 failed a poll of self"]
    assert texts(failed, line(20, "agent_recovered")) == ["s1 answers all polls again after 20s"]


def test_verdict_that_repeats_a_failed_poll_is_no_event() -> None:
    lines = (line(0, "poll_failed", source="health", reason="tls"), line(1, "not_ready", reason="poll_error"))

    assert texts(*lines) == ["s1 failed a poll of health"]


def test_unready_agent_is_ready_again() -> None:
    unready = [line(0, "not_ready", reason="no_leader"), line(2, "not_ready", reason="leader_unreachable")]

    assert texts(*unready) == ["s1 not ready"]
    assert texts(*unready, line(5, "ready")) == ["s1 ready again after 5s"]


def test_new_leader_is_reported_once_and_by_name() -> None:
    change = {"from_": server(1).address, "to": server(2).address}

    assert texts(line(0, "leader_changed", "a1", **change), line(9, "leader_changed", "a2", **change)) == [
        "default/global leader changed from a1 to a2"
    ]


def test_server_that_is_not_monitored_has_its_name_in_gossip() -> None:
    [event] = texts(line(0, "leader_changed", "a1", from_=server(1).address, to=server(3).address))

    assert event.startswith("default/global leader changed from a1 to s3.")


def test_member_is_reported_once_and_only_if_it_is_not_monitored() -> None:
    lines = [line(0, "member_failed", name, member="s9.global") for name in ("a1", "a2")]

    assert texts(*lines, line(0, "member_failed", "a2", member=server(1).name)) == ["s9.global failed in gossip"]


def test_equal_events_of_several_agents_are_merged() -> None:
    lines = [line(0, "agent_up", name, roles="client", version="2.0.5") for name in ("c1", "c2")]

    assert texts(*lines) == ["c1, c2 first answered"]


def test_cluster_has_the_duration_of_its_problem() -> None:
    lines = (cluster(0, "no leader", "no_leader"), cluster(4, "cluster ok", "ok"), cluster(9, "no leader", "no_leader"))

    assert texts(*lines) == ["prod/east no leader", "prod/east cluster ok after 4s", "prod/east no leader"]


def test_cluster_that_becomes_worse_has_no_duration() -> None:
    lines = (cluster(0, "no failure tolerance", "no_tolerance"), cluster(4, "quorum lost", "quorum_lost"))

    assert texts(*lines) == ["prod/east no failure tolerance", "prod/east quorum lost"]


def test_line_about_many_agents_has_their_number() -> None:
    combined = Line(LineKind("agent not live"), {"event": "not_live", "agents": "40", "names": "c1,c2,…"})

    assert texts((NOW, combined)) == ["40 agents not live"]


def test_line_about_a_removed_agent_keeps_its_address() -> None:
    assert texts(line(0, "leader_changed", "gone", from_="10.0.0.1:4647", to="10.0.0.2:4647")) == [
        "gone leader changed from 10.0.0.1:4647 to 10.0.0.2:4647"
    ]
