"""The poller: which sources are polled, that readings are recorded and changes are reported."""

from __future__ import annotations

import json
import logging
from dataclasses import replace
from functools import reduce
from typing import Any

import pytest

from nomad_exporter.agents.events import AgentChange
from nomad_exporter.agents.judge.ready import ready
from nomad_exporter.agents.judge.thresholds import Thresholds
from nomad_exporter.agents.poller import Poller, PollGroup, log_poll, sources_to_poll
from nomad_exporter.agents.replication import REPLICATION_SECONDS
from nomad_exporter.agents.snapshot import Reading, Snapshot
from nomad_exporter.agents.store import Store
from nomad_exporter.nomad.agent import Agent, Secret
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.models import Check, Role
from nomad_exporter.nomad.sources import AUTOPILOT, HEALTH, MEMBERS, SELF, SOURCES, Reply, Source, enabled_sources
from nomad_exporter.nomad.sources.health import STALE_PATH
from nomad_exporter.nomad.token_excess import MANAGEMENT, Excess
from nomad_exporter.nomad.token_validity import PATH as TOKEN_PATH
from nomad_exporter.nomad.tokens import Tokens
from nomad_exporter.output.events.event import Event
from nomad_exporter.schedule.timetable import PollOutcome
from tests.support.answers import (
    AGENT,
    HEALTHY,
    REFUSED,
    START,
    FakeClock,
    FakeTransport,
    health,
    recorded,
    self_answer,
)
from tests.support.pages import failed, poll_wanted

SECONDS = 4.0

COMPLETED, HUNG = PollOutcome.COMPLETED, PollOutcome.HUNG


class Harness:
    """A poller of one agent, its fake transport, and the changes that the poller reported."""

    def __init__(
        self, replies: Replies, configured: Agent = AGENT, *, autopilot: bool = False, takes: float = 0.0
    ) -> None:
        clock = FakeClock()
        self.transport = FakeTransport(replies, clock, takes)
        self.store: Store[None] = Store([configured], lambda *_: None)
        self.changes: list[Event] = []
        self.follow_ups: list[str] = []
        self.poller = Poller(
            store=self.store,
            find_transport={AGENT: self.transport, configured: self.transport}.get,
            tokens=Tokens(clock),
            clock=clock,
            seconds=SECONDS,
            sources=enabled_sources(autopilot=autopilot),
            on_report=self._note,
        )

    def _note(self, report):
        self.changes += report.events
        if report.has_returned:
            self.follow_ups.append("return")
        if report.has_membership_changed:
            self.follow_ups.append("membership")

    @property
    def snapshot(self) -> Snapshot:
        entry = self.store.get(AGENT.name)
        assert entry
        return entry.snapshot


Replies = dict[str, Reply | Failure]


def replies_of(name: str) -> Replies:
    """Return the replies of a recorded agent, which refuses all other requests."""
    others: Replies = {source.path: REFUSED for source in SOURCES}
    return others | {path: recorded(name, path) for path in (SELF.path, MEMBERS.path, HEALTH.path, STALE_PATH)}


SERVER = replies_of("2.0.5/healthy/s1-follower")
AUTOPILOT_REPLY = {AUTOPILOT.path: recorded("2.0.5/healthy/s2-leader", AUTOPILOT.path)}
LEADER = {**replies_of("2.0.5/healthy/s2-leader"), **AUTOPILOT_REPLY}
FOLLOWER = {**SERVER, **AUTOPILOT_REPLY}
CLIENT = replies_of("2.0.5/healthy/c1-client")
TIMED_OUT = Failure(FailureReason.TIMEOUT, "no complete response within 4s")
DEAD: dict[str, Reply | Failure] = dict.fromkeys(SERVER, REFUSED)


def snapshot_after(*readings: Reading[Any]) -> Snapshot:
    return reduce(Snapshot.after, readings, Snapshot(AGENT))


def answered(source: Source[Any], answer: Any) -> Reading[Any]:
    return Reading(source, answer, START, 0.0)


SERVER_SELF = answered(SELF, self_answer(Role.SERVER))
HEALTHY_SERVER = answered(HEALTH, health({Role.SERVER: HEALTHY}))
UNHEALTHY_SERVER = answered(HEALTH, health({Role.SERVER: Check(ok=False, message="no leader")}))
HEALTHY_CLIENT = answered(HEALTH, health({Role.CLIENT: HEALTHY}))


@pytest.mark.parametrize(
    ("readings", "expected"),
    [
        pytest.param([], [HEALTH, SELF], id="nothing known"),
        pytest.param([HEALTHY_CLIENT], [HEALTH, SELF], id="client"),
        pytest.param([SERVER_SELF], [HEALTH, SELF, MEMBERS], id="server"),
        pytest.param([UNHEALTHY_SERVER], [HEALTH, SELF, MEMBERS], id="server without a leader"),
        pytest.param([HEALTHY_SERVER], [HEALTH, SELF, MEMBERS, AUTOPILOT], id="server that reaches its leader"),
        pytest.param(
            [HEALTHY_SERVER, answered(HEALTH, REFUSED)], [HEALTH, SELF, MEMBERS], id="server that fails after that"
        ),
    ],
)
def test_sources_to_poll_depend_on_the_snapshot(readings: list[Reading[Any]], expected: list[Source[Any]]) -> None:
    assert sources_to_poll(snapshot_after(*readings), (HEALTH, SELF, MEMBERS, AUTOPILOT)) == tuple(expected)


def test_only_enabled_sources_are_polled() -> None:
    assert sources_to_poll(snapshot_after(HEALTHY_SERVER), (SELF, AUTOPILOT)) == (SELF, AUTOPILOT)


@pytest.mark.parametrize(
    ("source", "paths"),
    [(HEALTH, [STALE_PATH, HEALTH.path]), (SELF, [SELF.path]), (MEMBERS, [MEMBERS.path])],
    ids=str,
)
def test_poll_polls_one_source(source: Source[Any], paths: list[str]) -> None:
    harness = Harness(SERVER)
    harness.poller.poll(AGENT, source)

    assert harness.transport.paths == paths
    assert harness.snapshot[source].answer


def test_server_is_polled_for_self_and_members() -> None:
    harness = Harness(SERVER)
    poll_wanted(harness.poller, AGENT, [SELF, MEMBERS])

    assert harness.transport.requests == [(SELF.path, SECONDS), (MEMBERS.path, SECONDS)]


def test_client_is_not_polled_for_members() -> None:
    harness = Harness(CLIENT)
    poll_wanted(harness.poller, AGENT)
    poll_wanted(harness.poller, AGENT)

    assert MEMBERS.path not in harness.transport.paths


@pytest.mark.parametrize(
    ("replies", "group"),
    [
        pytest.param(CLIENT, PollGroup.CLIENTS, id="client"),
        pytest.param(SERVER, PollGroup.OTHERS, id="server"),
        pytest.param(DEAD, PollGroup.OTHERS, id="unknown role"),
    ],
)
def test_agent_is_in_one_group(replies: Replies, group: PollGroup) -> None:
    harness = Harness(replies)
    harness.poller.poll(AGENT, HEALTH)

    assert {each for each in PollGroup if harness.poller.wants(AGENT, HEALTH, each)} == {PollGroup.ALL, group}


@pytest.mark.parametrize(
    ("age_before", "age", "is_reported"),
    [
        pytest.param("2s", "9s", False, id="heartbeat stays on time"),
        pytest.param("2s", "17s", True, id="heartbeat becomes late"),
        pytest.param("17s", "2s", True, id="heartbeat returns"),
    ],
)
def test_statistics_of_a_discovered_client_are_reported_if_a_heartbeat_is_late(age_before, age, is_reported):
    agent = replace(AGENT, is_discovered=True, roles=frozenset({Role.CLIENT}))
    replies = {**CLIENT, SELF.path: self_with_heartbeat(age_before)}
    poller = Harness(replies, agent).poller
    poll_wanted(poller, agent)

    reports = []
    replies[SELF.path] = self_with_heartbeat(age)
    replace(poller, on_report=reports.append).poll(agent, SELF)

    assert any(not report.is_routine for report in reports) == is_reported


def self_with_heartbeat(age):
    body = json.loads(CLIENT[SELF.path].body)
    body["stats"]["client"].update(last_heartbeat=age, heartbeat_ttl="15s")
    return Reply(200, json.dumps(body).encode())


def test_agent_of_unknown_role_is_not_polled_for_members() -> None:
    harness = Harness({**SERVER, SELF.path: REFUSED})
    poll_wanted(harness.poller, AGENT, [SELF, MEMBERS])

    assert harness.transport.paths == [SELF.path]


def test_members_are_polled_if_health_proves_a_server() -> None:
    harness = Harness({**SERVER, SELF.path: REFUSED})
    poll_wanted(harness.poller, AGENT)

    assert harness.transport.paths[-2:] == [SELF.path, MEMBERS.path]
    assert harness.snapshot[MEMBERS].answer


@pytest.mark.parametrize("replies", [LEADER, FOLLOWER], ids=["leader", "follower"])
def test_server_that_reaches_leader_is_polled_for_autopilot(replies: Replies) -> None:
    harness = Harness(replies, autopilot=True)
    poll_wanted(harness.poller, AGENT)

    assert harness.transport.paths[2:] == [SELF.path, MEMBERS.path, AUTOPILOT.path]
    assert harness.snapshot[AUTOPILOT].answer


@pytest.mark.parametrize(
    ("replies", "autopilot"),
    [
        pytest.param(LEADER, False, id="leader, autopilot not enabled"),
        pytest.param(CLIENT, True, id="client"),
        pytest.param(replies_of("2.0.5/no-leader/s3-follower"), True, id="server without a leader"),
        pytest.param({**LEADER, STALE_PATH: REFUSED}, True, id="leader whose health poll failed"),
    ],
)
def test_other_agents_are_not_polled_for_autopilot(replies: Replies, autopilot: bool) -> None:
    harness = Harness(replies, autopilot=autopilot)
    poll_wanted(harness.poller, AGENT)

    assert AUTOPILOT.path not in harness.transport.paths


def test_denied_autopilot_leaves_other_sources_alone() -> None:
    harness = Harness({**LEADER, AUTOPILOT.path: Reply(403, b"Permission denied")}, autopilot=True)
    poll_wanted(harness.poller, AGENT)

    assert [state.source for state in harness.snapshot.source_states if state.failure] == [AUTOPILOT]
    assert harness.snapshot[SELF].answer
    assert harness.snapshot[MEMBERS].answer


@pytest.mark.parametrize("lateness", [0.0, 1.5])
def test_reading_includes_the_lateness(lateness: float) -> None:
    harness = Harness(SERVER)
    harness.poller.poll(AGENT, SELF, lateness)

    last = harness.snapshot[SELF].last
    assert last
    assert last.lateness == lateness


@pytest.mark.parametrize(
    ("source", "replies", "outcome"),
    [
        pytest.param(HEALTH, SERVER, COMPLETED, id="health in time"),
        pytest.param(HEALTH, {STALE_PATH: TIMED_OUT}, HUNG, id="health timed out"),
        pytest.param(HEALTH, DEAD, COMPLETED, id="health refused at once"),
        pytest.param(SELF, SERVER, COMPLETED, id="self in time"),
        pytest.param(SELF, {SELF.path: TIMED_OUT}, HUNG, id="self timed out"),
        pytest.param(SELF, {**SERVER, MEMBERS.path: TIMED_OUT}, COMPLETED, id="members time out, not self"),
        pytest.param(MEMBERS, {**SERVER, SELF.path: TIMED_OUT}, COMPLETED, id="self times out, not members"),
    ],
)
def test_poll_returns_whether_it_hung(source: Source[Any], replies: Replies, outcome: PollOutcome) -> None:
    assert Harness(replies).poller.poll(AGENT, source) is outcome


def test_agent_without_transport_is_not_polled() -> None:
    harness = Harness(SERVER)
    removed = replace(AGENT, name="s2")

    assert harness.poller.poll(removed, HEALTH) is COMPLETED
    assert harness.transport.requests == []


def test_poll_is_logged_at_debug_with_duration_and_size(caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level(logging.DEBUG)
    harness = Harness(SERVER, takes=0.25)
    harness.poller.poll(AGENT, SELF)

    (record,) = [record for record in caplog.records if record.getMessage() == "polled"]
    size = len(recorded("2.0.5/healthy/s1-follower").body)
    assert record.__dict__["fields"] == {"agent": AGENT.name, "source": SELF, "seconds": "0.250", "bytes": size}


def test_debug_line_names_a_cluster_other_than_the_default(caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level(logging.DEBUG)

    log_poll(replace(AGENT, cluster="lab"), failed(SELF))

    assert caplog.records[-1].__dict__["fields"]["nomad_cluster"] == "lab"


def test_size_of_a_poll_is_that_of_all_its_responses() -> None:
    harness = Harness(SERVER)
    harness.poller.poll(AGENT, HEALTH)

    last = harness.snapshot[HEALTH].last
    bodies = [recorded("2.0.5/healthy/s1-follower", path).body for path in harness.transport.paths]
    assert len(bodies) == 2
    assert last
    assert last.size == sum(map(len, bodies))


def test_failure_is_recorded() -> None:
    harness = Harness(DEAD)
    harness.poller.poll(AGENT, HEALTH)

    assert harness.snapshot[HEALTH].failure == REFUSED


def test_change_is_reported_once_with_its_agent() -> None:
    harness = Harness(DEAD)
    poll_wanted(harness.poller, AGENT)
    harness.poller.poll(AGENT, HEALTH)

    assert [(change.about.agent, change.kind, change.fields["source"]) for change in harness.changes] == [
        (AGENT.key, AgentChange.POLL_FAILED, "health")
    ]


def test_reading_of_replaced_agent_is_discarded() -> None:
    harness = Harness(DEAD, configured=replace(AGENT, address=replace(AGENT.address, port=4647)))
    harness.poller.poll(AGENT, HEALTH)

    assert harness.snapshot[HEALTH].last is None
    assert harness.changes == []


def test_removed_agent_is_not_polled_further() -> None:
    harness = Harness(SERVER, configured=replace(AGENT, name="s2"))
    poll_wanted(harness.poller, AGENT, [SELF, MEMBERS])

    assert harness.transport.paths == [SELF.path]
    assert harness.changes == []


@pytest.mark.parametrize(("seconds", "outcome"), [(0.4 * SECONDS, COMPLETED), (0.6 * SECONDS, HUNG)])
def test_slow_failure_of_any_reason_is_a_hang(seconds: float, outcome: PollOutcome) -> None:
    harness = Harness(DEAD, takes=seconds)

    assert harness.poller.poll(AGENT, HEALTH) is outcome


# Node names of clients.

NODE_ID = "c0ffee00-0000-4000-8000-000000000001"
NODE_PATH = f"/v1/node/{NODE_ID}?stale"
UNNAMED: Replies = {SELF.path: Reply(200, b'{"stats": {"client": {"node_id": "%b"}}}' % NODE_ID.encode())}


def test_unnamed_client_is_named_after_its_node_with_one_request() -> None:
    harness = Harness({**UNNAMED, NODE_PATH: Reply(200, b'{"Name": "worker-17"}')})
    harness.poller.poll(AGENT, SELF)
    harness.poller.poll(AGENT, SELF)

    assert harness.transport.paths == [SELF.path, NODE_PATH, SELF.path]
    answer = harness.snapshot[SELF].answer
    assert answer
    assert answer.name == "worker-17"


@pytest.mark.parametrize("reply", [Reply(403, b""), Reply(404, b""), TIMED_OUT])
def test_failed_request_for_the_name_is_no_failed_poll(reply: Reply | Failure) -> None:
    harness = Harness({**UNNAMED, NODE_PATH: reply})
    outcomes = {harness.poller.poll(AGENT, SELF) for _ in range(2)}

    assert outcomes == {COMPLETED}
    assert harness.transport.paths == [SELF.path, NODE_PATH, SELF.path]
    assert (harness.snapshot[SELF].polls, harness.snapshot[SELF].failures) == (2, 0)
    assert [change.kind for change in harness.changes] == [AgentChange.AGENT_UP]


# Work that a poll makes urgent.


def follow_ups_after(*situations: Replies, agent: Agent = AGENT) -> list[str]:
    """Return what the poller asks for while an agent gives one set of replies after the other."""
    replies: Replies = {}
    harness = Harness(replies, agent)
    for situation in situations:
        replies.update(situation)
        poll_wanted(harness.poller, agent)
    return harness.follow_ups


def test_agent_that_stays_the_same_makes_nothing_urgent() -> None:
    assert follow_ups_after(SERVER, SERVER, SERVER) == []


def test_agent_that_responds_again_is_asked_who_it_is() -> None:
    hanging: Replies = dict.fromkeys(CLIENT, Failure(FailureReason.TIMEOUT, "no response"))

    assert follow_ups_after(CLIENT, hanging, CLIENT, CLIENT) == ["return"]


@pytest.mark.parametrize(
    "away",
    [replies_of("2.0.5/no-leader/s3-follower"), dict.fromkeys(SERVER, Failure(FailureReason.DNS, "no such host"))],
    ids=["without a leader", "out of sight"],
)
def test_server_that_returns_is_asked_at_once_whether_it_votes(away: Replies) -> None:
    assert "return" not in follow_ups_after(SERVER, away, away)
    assert follow_ups_after(SERVER, away, SERVER, SERVER).count("return") == 1


@pytest.mark.parametrize(("replies", "polls"), [(LEADER, 2), (FOLLOWER, 1)], ids=["leader", "follower"])
def test_failed_poll_of_members_is_repeated_once_after_an_election(replies: Replies, polls: int) -> None:
    harness = Harness({**replies, MEMBERS.path: REFUSED})
    for source in (HEALTH, MEMBERS, SELF, SELF):
        harness.poller.poll(AGENT, source)

    assert harness.snapshot[MEMBERS].polls == polls


@pytest.mark.parametrize(("failure", "follow_ups"), [(REFUSED, ["return"]), (TIMED_OUT, [])])
def test_server_that_has_refused_only_self_is_asked_again_at_once(failure: Failure, follow_ups: list[str]) -> None:
    harness = Harness({**SERVER, SELF.path: failure})
    for source in (HEALTH, SELF, HEALTH):
        harness.poller.poll(AGENT, source)

    assert harness.follow_ups == follow_ups


def test_follower_that_may_be_catching_up_is_asked_again_soon() -> None:
    replies = dict(SERVER)
    harness = Harness(replies, takes=REPLICATION_SECONDS)
    behind: list[Agent] = []
    poller = replace(harness.poller, on_report=lambda report: behind.extend(report.behind))
    poller.poll(AGENT, HEALTH)

    def is_asked_again(situation: Replies) -> bool:
        behind.clear()
        replies[SELF.path] = situation[SELF.path]
        poller.poll(AGENT, SELF)
        return bool(behind)

    assert [is_asked_again(SERVER) for _ in range(2)] == [True, False]
    assert is_asked_again(replies_of("2.0.5/no-leader/s3-follower"))
    assert [is_asked_again(SERVER) for _ in range(3)] == [True, True, False]


class ClosingTransport(FakeTransport):
    """A transport whose agent closes every idle connection."""

    def get(self, *arguments: Any, **options: Any) -> Reply | Failure:
        self.closures += 1
        return super().get(*arguments, **options)


@pytest.mark.parametrize(("replies", "polls_of_self"), [(SERVER, 3), (CLIENT, 1)], ids=["server", "client"])
def test_closed_connection_is_followed_by_self_before_the_health_counts(replies: Replies, polls_of_self: int) -> None:
    harness = Harness(replies, takes=0.25)
    poll_wanted(harness.poller, AGENT)
    transport = ClosingTransport(replies, harness.poller.clock, 0.25)
    poller = replace(harness.poller, find_transport=lambda _: transport)

    for _ in range(3):
        poller.poll(AGENT, HEALTH)
        assert ready(harness.snapshot, poller.clock(), Thresholds()).ok

    assert transport.paths.count(SELF.path) == polls_of_self
    assert harness.follow_ups == []


@pytest.mark.parametrize("path", [SELF.path, MEMBERS.path])
def test_other_voters_or_other_gossip_start_discovery(path: str) -> None:
    changed = {path: recorded("2.0.5/one-left/s2-follower", path)}

    assert follow_ups_after(SERVER, changed, changed) == ["membership"]


@pytest.mark.parametrize(("role", "rounds"), [(Role.SERVER, 2), (Role.CLIENT, 0)])
def test_discovered_server_starts_discovery_when_it_dies_and_when_it_returns(role: Role, rounds: int) -> None:
    agent = replace(AGENT, is_discovered=True, roles=frozenset({role}))
    dead: Replies = dict.fromkeys(SERVER, REFUSED)

    assert follow_ups_after(SERVER, dead, dead, dead, SERVER, agent=agent).count("membership") == rounds


def harness_with_token(agent: Replies, *, has_acls: bool = True) -> tuple[Harness, Replies]:
    """Return a harness whose agent accepts a token that may list jobs, and the replies of that agent."""
    agent_self = json.loads(agent[SELF.path].body)
    agent_self["config"]["ACL"]["Enabled"] = has_acls
    description = {"CreateTime": "2026-12-21T00:00:00Z", "SecretID": "usual", "Type": "management", "Policies": None}
    replies = agent | {
        SELF.path: Reply(200, json.dumps(agent_self).encode()),
        TOKEN_PATH: Reply(200, json.dumps(description).encode()),
    }
    harness = Harness(replies)
    harness.transport.token = Secret("usual")
    return harness, replies


@pytest.mark.parametrize(
    ("agent", "has_acls", "excess"),
    [(CLIENT, True, MANAGEMENT), (CLIENT, False, None), (SERVER, True, None)],
    ids=["client", "client without ACLs", "server"],
)
def test_only_a_client_with_acls_is_asked_for_the_excess(agent: Replies, has_acls: bool, excess: Excess | None) -> None:
    harness, _ = harness_with_token(agent, has_acls=has_acls)

    harness.poller.poll(AGENT, SELF)

    assert harness.snapshot.token_excess is excess


def test_client_that_is_down_does_not_keep_an_excess() -> None:
    harness, replies = harness_with_token(CLIENT)
    harness.poller.poll(AGENT, SELF)

    replies[SELF.path] = REFUSED
    harness.poller.poll(AGENT, SELF)

    assert harness.snapshot.token_excess is None


@pytest.mark.parametrize(("takes", "requests"), [(SECONDS, 1), (35.0, 2)])
def test_poll_that_a_pause_of_the_exporter_has_failed_is_repeated(takes: float, requests: int) -> None:
    harness = Harness({SELF.path: TIMED_OUT}, takes=takes)

    harness.poller.poll(AGENT, SELF)

    assert len(harness.transport.requests) == requests
    assert harness.snapshot[SELF].failures == 1
