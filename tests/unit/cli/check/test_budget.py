"""The time and the open files of a check: what the check itself lacks is never held against an agent."""

from __future__ import annotations

import resource
from collections.abc import Mapping
from dataclasses import replace

import pytest

from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.cli.check.budget import CheckBudget, plan_budget, polling_seconds
from nomad_exporter.cli.check.collect import Collector, poll_agents
from nomad_exporter.cli.check.polls import CUT_SHORT
from nomad_exporter.cli.check.reports import check
from nomad_exporter.nomad.agent import Agent
from nomad_exporter.nomad.failures import Failure
from nomad_exporter.nomad.sources import HEALTH, SELF, Reply
from nomad_exporter.nomad.sources.health import STALE_PATH
from nomad_exporter.output.reports.report import CheckState
from tests.support.answers import AGENT, REFUSED, FakeClock, FakeTransport, agent
from tests.support.fleets import AT
from tests.unit.cli.check.once import ONCE, TIMED_OUT, collect, failed, report_of, server
from tests.unit.cli.check.transports import CLIENT, FOLLOWER, NO_HEALTH, Server, replies

ORDINARY = CheckBudget(fair_seconds=2.0, max_threads=1, cpu_clock=lambda: 0.0)
"""The budget of a check of four seconds. One thread makes the order of the polls certain."""

ALL_PATHS = {STALE_PATH, HEALTH.path, SELF.path}


class HangingTransport(FakeTransport):
    """A transport on which requests of the ``hanging`` paths take their whole timeout on a fake clock."""

    def __init__(self, replies: Mapping[str, Reply | Failure], hanging: set[str], clock: FakeClock) -> None:
        super().__init__(replies, clock)
        self._hanging = hanging

    def get(
        self, path: str, seconds: float, body_limit: int, *, accepts_gzip: bool = False, with_jobs_token: bool = False
    ) -> Reply | Failure:
        if path not in self._hanging:
            return super().get(path, seconds, body_limit)
        self._clock.advance(seconds)
        return TIMED_OUT


def state_after(question: str, name: str, hanging: set[str], seconds: float) -> CheckState:
    """Return the state of a recorded agent that hangs on some paths, if ``seconds`` of an ordinary check are left."""
    clock = FakeClock(AT)
    sources = (HEALTH, SELF) if question == "ready" else (HEALTH,)
    budget = replace(ORDINARY, max_threads=len(sources))
    fleet = collect({AGENT: HangingTransport(replies(name), hanging, clock)}, sources, clock, seconds, budget)
    return check(question, fleet, [], clock(), ONCE).state


HANGING = [
    pytest.param("live", FOLLOWER, ALL_PATHS, id="live"),
    pytest.param("health", FOLLOWER, ALL_PATHS, id="health"),
    pytest.param("ready", FOLLOWER, ALL_PATHS, id="ready"),
    pytest.param("ready", CLIENT, {SELF.path}, id="token of a client"),
    pytest.param("health", FOLLOWER, {HEALTH.path}, id="leader"),
]


@pytest.mark.parametrize(("question", "name", "hanging"), HANGING)
def test_timeout_of_a_shortened_poll_is_unknown(question: str, name: str, hanging: set[str]) -> None:
    assert state_after(question, name, hanging, seconds=0.5) is CheckState.UNKNOWN


@pytest.mark.parametrize(("question", "name", "hanging"), HANGING)
def test_timeout_of_a_whole_poll_is_critical(question: str, name: str, hanging: set[str]) -> None:
    assert state_after(question, name, hanging, seconds=4.0) is CheckState.CRITICAL


def test_server_that_responded_before_its_poll_was_cut_short_is_live() -> None:
    assert state_after("live", FOLLOWER, {HEALTH.path}, seconds=0.5) is CheckState.OK


@pytest.mark.parametrize(("seconds", "failure"), [(4.0, CUT_SHORT), (20.0, TIMED_OUT)])
def test_share_of_the_threads_is_enough_after_raising_the_timeout(seconds: float, failure: Failure) -> None:
    clock = FakeClock()
    transports = {agent(f"a{number}"): HangingTransport({}, ALL_PATHS, clock) for number in range(4)}
    budget = replace(ORDINARY, fair_seconds=plan_budget(seconds, len(transports), 1024).fair_seconds)

    fleet = collect(transports, [HEALTH], clock, seconds, budget)

    assert [snapshot[HEALTH].failure for snapshot in fleet] == [failure] * 4


@pytest.mark.parametrize(("share", "failure"), [(0.9, CUT_SHORT), (0.1, TIMED_OUT)])
def test_time_in_which_the_check_computes_is_not_the_agents(share: float, failure: Failure) -> None:
    clock = FakeClock()
    budget = replace(ORDINARY, cpu_clock=lambda: share * clock().monotonic)

    (snapshot,) = collect({AGENT: HangingTransport({}, ALL_PATHS, clock)}, [HEALTH], clock, 4.0, budget)

    assert snapshot[HEALTH].failure == failure


def test_refused_connection_counts_however_short_the_poll() -> None:
    (snapshot,) = collect({AGENT: FakeTransport({STALE_PATH: REFUSED})}, [HEALTH], FakeClock(), 0.5, ORDINARY)

    assert snapshot[HEALTH].failure == REFUSED


def test_late_question_who_an_agent_is_does_not_blame_it() -> None:
    clock = FakeClock()
    transport = HangingTransport(NO_HEALTH, {SELF.path}, clock)
    collector = Collector(lambda _: transport, clock, ORDINARY)
    collector.poll([AGENT], [HEALTH], 4.0)

    collector.identify_agents_without_health(clock() + 0.5)

    (snapshot,) = collector.snapshots()
    assert snapshot[SELF].failure == CUT_SHORT


def test_late_second_poll_does_not_blame_the_server() -> None:
    clock = FakeClock()
    leader = Server("leader", 8)
    follower = Server("s2", 2)
    transports: dict[Agent, FakeTransport] = {leader.agent: leader, follower.agent: follower}
    collector = Collector(transports.__getitem__, clock, ORDINARY)
    collector.poll(transports, [SELF], 4.0)
    transports[follower.agent] = HangingTransport({}, ALL_PATHS, clock)

    collector.poll_servers_behind(clock() + 1.5, clock.advance)

    _, behind = collector.snapshots()
    assert behind[SELF].failure == CUT_SHORT


# Reports.


@pytest.mark.parametrize("question", ["live", "ready", "health", "quorum"])
def test_remedy_is_to_raise_the_timeout(question: str) -> None:
    report = report_of(question, failed(1, CUT_SHORT), server(2), server(3))

    assert report.state is CheckState.UNKNOWN
    assert report.remedy.advice.startswith("Raise --timeout")


PARTIAL = replace(CUT_SHORT, has_partial_response=True)


@pytest.mark.parametrize("names", [[], ["s1"], ["s3"]], ids=["cluster", "s1", "s3"])
@pytest.mark.parametrize("trust_gossip", [False, True])
@pytest.mark.parametrize(
    "fleet",
    [
        pytest.param([server(1), server(2), server(3, CUT_SHORT)], id="health"),
        pytest.param([server(1), server(2), server(3, PARTIAL)], id="path to the leader"),
        pytest.param([server(1), server(2), server(3, members=CUT_SHORT)], id="members"),
        pytest.param([server(number, CUT_SHORT) for number in (1, 2, 3)], id="health of all"),
    ],
)
def test_quorum_is_unknown_if_the_poll_of_a_server_was_cut_short(
    fleet: list[Snapshot], trust_gossip: bool, names: list[str]
) -> None:
    (report,) = check("quorum", fleet, names, AT, replace(ONCE, trust_gossip=trust_gossip)).reports

    assert report.state is CheckState.UNKNOWN
    assert report.remedy.advice.startswith("Raise --timeout")


def test_dead_server_is_critical_beside_a_poll_that_was_cut_short() -> None:
    fleet = (server(1), server(2, members=CUT_SHORT), failed(3, REFUSED))

    assert report_of("quorum", *fleet).state is CheckState.CRITICAL


# The plan.


@pytest.mark.parametrize(
    ("timeout", "elapsed", "seconds"),
    [
        pytest.param(4.0, 0.15, 3.65, id="minus start and end"),
        pytest.param(60.0, 0.2, 59.6, id="longest timeout"),
        pytest.param(0.2, 0.15, 0.1, id="at least half"),
        pytest.param(0.01, 5.0, 0.01, id="never zero"),
    ],
)
def test_polling_takes_what_is_left_of_timeout(timeout: float, elapsed: float, seconds: float) -> None:
    assert polling_seconds(timeout, elapsed) == pytest.approx(seconds)


@pytest.mark.parametrize(("seconds", "fair_seconds"), [(0.5, 0.25), (3.6, 1.8), (60.0, 2.0)])
def test_agent_must_have_had_half_of_the_time_or_two_seconds(seconds: float, fair_seconds: float) -> None:
    assert plan_budget(seconds, agents=3, file_limit=1024).fair_seconds == fair_seconds


@pytest.mark.parametrize(
    ("agents", "file_limit", "threads", "can_keep"),
    [(3, 1024, 412, True), (1500, 1024, 412, False), (1500, 524288, 262044, True), (3, 2, 1, False)],
)
def test_connections_fit_into_the_limit_of_open_files(
    agents: int, file_limit: int, threads: int, can_keep: bool
) -> None:
    budget = plan_budget(4.0, agents, file_limit)

    assert (budget.max_threads, budget.can_keep_connections) == (threads, can_keep)


def test_check_raises_its_limit_of_open_files() -> None:
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (min(512, hard), hard))
    try:
        poll_agents([], [], [HEALTH], 4.0, pytest.fail)
        assert resource.getrlimit(resource.RLIMIT_NOFILE) == (hard, hard)
    finally:
        resource.setrlimit(resource.RLIMIT_NOFILE, (soft, hard))
