"""The polling of a check: which sources are polled, and that one slow agent does not delay the others."""

from __future__ import annotations

import threading
from collections.abc import Iterator, Mapping
from dataclasses import replace
from typing import Any

import pytest

from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.base import clock
from nomad_exporter.cli.check import polls
from nomad_exporter.cli.check.collect import Collector
from nomad_exporter.nomad.agent import Agent
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.models import Role
from nomad_exporter.nomad.sources import AUTOPILOT, HEALTH, MEMBERS, SELF, SOURCES, Reply, Source
from nomad_exporter.nomad.sources.health import STALE_PATH
from tests.support.answers import AGENT, REFUSED, FakeClock, FakeTransport
from tests.support.schedules import recorded_log
from tests.support.waiting import PATIENCE, SHORTEST_DEADLINE
from tests.unit.cli.check.once import collect
from tests.unit.cli.check.transports import CLIENT, FOLLOWER, LEADER, NO_HEALTH, replies

pytestmark = pytest.mark.slow  # Real threads and timeouts.

LEADERLESS = "2.0.5/no-leader/s3-follower"

OTHER_PATHS = (SELF.path, MEMBERS.path, AUTOPILOT.path)
HEALTH_PATHS = {STALE_PATH, HEALTH.path}

KNOWN_CLIENT = replace(AGENT, roles=frozenset({Role.CLIENT}))


class BlockedTransport(FakeTransport):
    """A transport on which requests of some paths block until the end of the test."""

    def __init__(self, replies: Mapping[str, Reply | Failure], blocked: set[str], end: threading.Event) -> None:
        super().__init__(replies)
        self._blocked, self._end = blocked, end

    def get(
        self, path: str, seconds: float, body_limit: int, *, accepts_gzip: bool = False, with_jobs_token: bool = False
    ) -> Reply | Failure:
        if path in self._blocked:
            self._end.wait(PATIENCE)
        return super().get(path, seconds, body_limit)


class BrokenTransport(FakeTransport):
    """A transport that raises an exception, which a transport must not do."""

    def get(
        self, path: str, seconds: float, body_limit: int, *, accepts_gzip: bool = False, with_jobs_token: bool = False
    ) -> Reply | Failure:
        raise RuntimeError("hidden")


@pytest.fixture
def end_of_test() -> Iterator[threading.Event]:
    event = threading.Event()
    yield event
    event.set()


def collect_one(transport: FakeTransport, *sources: Source[Any], seconds: float = PATIENCE) -> Snapshot:
    (snapshot,) = collect({AGENT: transport}, sources, clock.now, seconds)
    return snapshot


def agents(*names: str) -> list[Agent]:
    return [replace(AGENT, name=name) for name in names]


@pytest.mark.parametrize(
    ("name", "sources", "other_paths"),
    [
        pytest.param(FOLLOWER, [HEALTH], set(), id="health-only"),
        pytest.param(FOLLOWER, [HEALTH, SELF], {SELF.path}, id="members-not-required"),
        pytest.param(FOLLOWER, SOURCES, set(OTHER_PATHS), id="server"),
        pytest.param(
            FOLLOWER,
            [HEALTH, SELF, MEMBERS],
            {SELF.path, MEMBERS.path},
            id="autopilot-not-required",
        ),
        pytest.param(LEADERLESS, SOURCES, {SELF.path, MEMBERS.path}, id="server-without-leader"),
        pytest.param(CLIENT, SOURCES, {SELF.path}, id="client"),
    ],
)
def test_sources_are_polled_if_required_and_supported(
    name: str, sources: list[Source[Any]], other_paths: set[str]
) -> None:
    transport = FakeTransport(replies(name))

    collect_one(transport, *sources)

    assert {path for path in transport.paths if path in OTHER_PATHS} == other_paths
    assert HEALTH_PATHS & set(transport.paths)
    assert len(transport.paths) == len(set(transport.paths))


DENIED = Failure(FailureReason.UNAUTHORIZED, "HTTP 403")


def test_members_are_polled_if_only_health_proves_a_server() -> None:
    snapshot = collect_one(FakeTransport({**replies(FOLLOWER), SELF.path: DENIED}), *SOURCES)

    assert (snapshot[SELF].failure, snapshot[HEALTH].failure) == (DENIED, None)
    assert snapshot[MEMBERS].answer


def test_members_are_polled_if_only_self_proves_a_server() -> None:
    snapshot = collect_one(FakeTransport({**replies(FOLLOWER), STALE_PATH: DENIED}), *SOURCES)

    assert snapshot[HEALTH].failure == DENIED
    assert snapshot[MEMBERS].answer


def test_members_are_not_polled_if_the_role_is_unknown() -> None:
    transport = FakeTransport({**replies(FOLLOWER), SELF.path: DENIED, STALE_PATH: DENIED})

    collect_one(transport, *SOURCES)

    assert MEMBERS.path not in transport.paths


def test_answers_are_in_snapshot() -> None:
    sources: tuple[Source[Any], ...] = (HEALTH, SELF, MEMBERS)
    snapshot = collect_one(FakeTransport(replies(LEADER)), *sources)

    assert [snapshot[source].failure for source in sources] == [None, None, None]
    agent_self = snapshot[SELF].answer
    assert agent_self
    assert agent_self.is_leader
    assert [snapshot[source].polls for source in sources] == [1, 1, 1]


@pytest.mark.parametrize(
    ("changed", "paths"),
    [
        pytest.param({}, [STALE_PATH, HEALTH.path], id="healthy"),
        pytest.param(NO_HEALTH, [STALE_PATH, SELF.path], id="no health endpoint"),
        pytest.param({STALE_PATH: REFUSED}, [STALE_PATH], id="dead"),
    ],
)
def test_only_agent_without_health_endpoint_is_asked_who_it_is(
    changed: Mapping[str, Reply | Failure], paths: list[str]
) -> None:
    transport = FakeTransport({**replies(FOLLOWER), **changed})
    collector = Collector(lambda _: transport, clock.now)
    collector.poll([AGENT], [HEALTH], PATIENCE)

    collector.identify_agents_without_health(clock.now() + PATIENCE)

    (identified,) = collector.snapshots()
    assert transport.paths == paths
    assert (identified[SELF].answer is not None) is (SELF.path in paths)


def test_blocked_agent_times_out_without_delaying_others(end_of_test: threading.Event) -> None:
    blocked, healthy = agents("blocked", "healthy")
    transports = {
        blocked: BlockedTransport(replies(FOLLOWER), {*HEALTH_PATHS, SELF.path}, end_of_test),
        healthy: FakeTransport(replies(FOLLOWER)),
    }

    first, second = collect(transports, [HEALTH, SELF], clock.now, SHORTEST_DEADLINE)

    assert (
        first[HEALTH].failure == first[SELF].failure == Failure(FailureReason.TIMEOUT, "no complete response within 4s")
    )
    assert (first.consecutive_failures, first.is_polled) == (1, True)
    assert (second[HEALTH].failure, second[SELF].failure) == (None, None)


def test_blocked_health_does_not_delay_other_sources(end_of_test: threading.Event) -> None:
    snapshot = collect_one(
        BlockedTransport(replies(FOLLOWER), HEALTH_PATHS, end_of_test), *SOURCES, seconds=SHORTEST_DEADLINE
    )

    assert snapshot[HEALTH].failure
    assert snapshot[SELF].answer
    assert snapshot[MEMBERS].answer


def test_blocked_health_of_a_client_leaves_time_for_self(end_of_test: threading.Event) -> None:
    transport = BlockedTransport(replies(CLIENT), HEALTH_PATHS, end_of_test)

    (snapshot,) = collect({KNOWN_CLIENT: transport}, [HEALTH, SELF], clock.now, SHORTEST_DEADLINE)

    assert snapshot[SELF].answer
    assert dict(transport.requests)[SELF.path] <= (1 - polls.REUSE_SHARE) * SHORTEST_DEADLINE, "it waited for health"


def test_answers_before_timeout_are_kept(end_of_test: threading.Event) -> None:
    snapshot = collect_one(
        BlockedTransport(replies(FOLLOWER), {MEMBERS.path}, end_of_test), *SOURCES, seconds=SHORTEST_DEADLINE
    )

    assert snapshot[SELF].answer
    assert snapshot[MEMBERS].last is None


def test_agent_is_always_polled(end_of_test: threading.Event) -> None:
    # So a check never reports a verdict for lack of evidence, such as starting.
    snapshot = collect_one(BlockedTransport({}, {STALE_PATH}, end_of_test), HEALTH, seconds=SHORTEST_DEADLINE)

    assert snapshot.last_poll_ended is not None
    assert snapshot.consecutive_failures == 1


def test_later_poll_has_remaining_time() -> None:
    moving_clock = FakeClock()
    transport = FakeTransport(replies(FOLLOWER), moving_clock, takes=1.0)

    collect({AGENT: transport}, SOURCES, moving_clock, PATIENCE)

    assert dict(transport.requests)[MEMBERS.path] <= PATIENCE - 1.0


def test_exception_becomes_failure_and_is_logged_once() -> None:
    with recorded_log("nomad_exporter.cli.check.polls") as records:
        snapshot = collect_one(BrokenTransport({}), HEALTH, SELF)

    assert [vars(record)["fields"]["error"] for record in records] == ["RuntimeError"]
    assert snapshot[HEALTH].failure == snapshot[SELF].failure
    assert snapshot[HEALTH].failure == Failure(FailureReason.INTERNAL, "internal error: RuntimeError")


def test_all_agents_are_polled_with_fewer_threads(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(polls, "MAX_THREADS", 2)
    transports = {agent: FakeTransport(replies(FOLLOWER)) for agent in agents("a", "b", "c", "d", "e")}

    snapshots = collect(transports, [HEALTH, SELF], clock.now, PATIENCE)

    assert [snapshot.agent for snapshot in snapshots] == list(transports)
    assert all(snapshot[HEALTH].answer and snapshot[SELF].answer for snapshot in snapshots)


def reason_of(snapshot: Snapshot) -> FailureReason:
    """Return the reason why the poll of health failed."""
    failure = snapshot[HEALTH].failure
    assert failure
    return failure.reason


def test_agent_whose_poll_never_began_is_not_blamed(
    monkeypatch: pytest.MonkeyPatch, end_of_test: threading.Event
) -> None:
    monkeypatch.setattr(polls, "MAX_THREADS", 1)
    blocked, waiting = agents("blocked", "waiting")
    transports = {blocked: BlockedTransport({}, {STALE_PATH}, end_of_test), waiting: FakeTransport(replies(FOLLOWER))}

    first, second = collect(transports, [HEALTH], clock.now, SHORTEST_DEADLINE)

    assert (first.consecutive_failures, second.consecutive_failures) == (1, 0)
    assert reason_of(second) is FailureReason.INTERNAL


def test_polls_share_the_time_if_threads_are_fewer(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(polls, "MAX_THREADS", 2)
    transports = {agent: FakeTransport(replies(FOLLOWER)) for agent in agents("a", "b", "c", "d", "e")}

    collect(transports, [HEALTH], clock.now, PATIENCE)

    assert all(seconds <= PATIENCE / 3 for transport in transports.values() for _, seconds in transport.requests)


def test_refused_threads_leave_agents_unpolled(monkeypatch: pytest.MonkeyPatch) -> None:
    def refuse(_: threading.Thread) -> None:
        raise RuntimeError("can't start new thread")

    monkeypatch.setattr(threading.Thread, "start", refuse)

    assert reason_of(collect_one(FakeTransport(replies(FOLLOWER)), HEALTH)) is FailureReason.INTERNAL
