"""The recorder: what the outputs say if its step fails or is late, and what a step costs."""

from dataclasses import replace

import pytest

from nomad_exporter.agents.judge.thresholds import Thresholds
from nomad_exporter.nomad.failures import FailureReason
from nomad_exporter.nomad.sources import HEALTH, MEMBERS, SELF
from nomad_exporter.problems import recorder
from nomad_exporter.problems.finders.all_problems import find_problems
from nomad_exporter.problems.recorder import MAX_DELAY, START_SECONDS, Recorder
from nomad_exporter.problems.situation.fleet_state import FleetState, next_state
from nomad_exporter.problems.situation.situation import whole_situation
from tests.support.answers import agent
from tests.support.pages import NOW, app_state_of, failed, fleet, get, handle, recorded
from tests.support.work import work

SERVERS = {"s1": "s1-follower", "s2": "s2-leader", "s3": "s3-follower"}
CLIENT = [recorded(source, "2.0.5/healthy/c1-client") for source in (HEALTH, SELF)]


class Recorded:
    """Three servers and some clients, with a recorder whose clock the test sets."""

    def __init__(self, clients=1, dead=0, uptime=0):
        names = [f"c{number}" for number in range(clients)]
        self.store = fleet(*SERVERS, *names)
        for name, recording in SERVERS.items():
            for source in (HEALTH, SELF, MEMBERS):
                self.store.record(agent(name), recorded(source, f"2.0.5/healthy/{recording}"))
        for number, name in enumerate(names):
            for reading in [*CLIENT, *[failed(HEALTH)] * 3 * (number < dead)]:
                self.store.record(agent(name), reading)
        self.now = NOW + -uptime
        self.state = FleetState()
        self.recorder = Recorder(lambda: self.app_state, lambda: self.now, lambda _: None)
        self.now = NOW
        self.app_state = replace(
            app_state_of(self.store), fleet_state=lambda: self.state, record_of=self.recorder.newest
        )

    def tick(self):
        snapshots = [entry.snapshot for entry in self.store.entries()]
        self.state = next_state(self.state, snapshots, self.store.polled_clusters, self.now, Thresholds())

    def step(self):
        self.tick()
        self.recorder.step()
        return self

    def text(self, target):
        return handle(self.app_state, get(target), self.now).body.decode()


def fail(*_):
    raise RuntimeError


def assert_unknown(recorded, message):
    assert "The exporter cannot tell what is wrong (pages on-call)\n    default (for" in recorded.text("/")
    assert message in recorded.text("/")
    assert not recorded.text("/?agent=c0").startswith("Status: ok")
    assert 'kind="problems_unknown"' in recorded.text("/metrics")


STARTING = "Status: unknown: The exporter is starting\n"


def test_exporter_is_starting_before_its_first_step_unless_that_step_is_late():
    recorded = Recorded()
    assert recorded.text("/").startswith(STARTING)
    assert "  unknown: The exporter is starting\n" in recorded.text("/")
    assert "restart" not in (recorded.text("/") + recorded.text("/health/problems")).lower()
    assert 'kind="problems_unknown"' in recorded.text("/metrics")

    recorded.now += MAX_DELAY + 1

    assert_unknown(recorded, "is late")


def test_exporter_is_starting_for_a_short_time_while_the_nodes_are_unread():
    recorded = Recorded().step()
    assert recorded.text("/").startswith(STARTING)
    assert 'kind="nodes_unread"' in recorded.text("/metrics")

    recorded.now += START_SECONDS

    assert recorded.text("/").startswith("Status: unknown: The state of nodes is unknown")


def test_start_hides_no_failed_poll():
    recorded = Recorded()
    recorded.store.record(agent("s1"), failed(MEMBERS, FailureReason.UNAUTHORIZED, "token rejected"))

    assert "Poll of members failed (token rejected)" in recorded.step().text("/")


def test_failed_step_repeats_no_ok_and_the_next_step_mends_that(monkeypatch):
    recorded = Recorded(uptime=START_SECONDS).step()
    assert recorded.text("/?agent=c0").startswith("Status: ok")
    recorded.now += 1

    with monkeypatch.context() as patch:
        patch.setattr(recorder, "find_problems", fail)
        with pytest.raises(RuntimeError):
            recorded.step()

    assert_unknown(recorded, "has failed")
    assert "problems_unknown" not in recorded.step().text("/metrics")


def test_late_step_repeats_no_ok_and_ends_no_fault():
    recorded = Recorded(dead=1).step()
    recorded.now += MAX_DELAY
    assert "problems_unknown" not in recorded.text("/metrics")

    recorded.now += 1

    assert_unknown(recorded, "is late")
    assert 'kind="client_silent"' in recorded.text("/metrics")


def test_page_is_not_ok_between_a_failed_poll_and_the_next_step():
    recorded = Recorded(uptime=START_SECONDS).step()

    recorded.store.record(agent("c0"), failed(SELF))

    assert not recorded.text("/?agent=c0").startswith("Status: ok")


def test_step_finds_the_problems_of_the_whole_fleet():
    recorded = Recorded(clients=20, dead=3).step()

    whole = find_problems(whole_situation(recorded.app_state, NOW))

    assert [each.key for each in recorded.app_state.record(NOW).problems] == [each.key for each in whole]
    assert sum(problem.kind.label == "client_silent" for problem in whole) == 3


@pytest.mark.ci
def test_healthy_clients_add_no_work_to_a_step():
    def work_of_step(clients):
        recorded = Recorded(clients, dead=2).step()
        recorded.now += 1
        recorded.tick()
        return work(recorded.recorder.step)

    assert work_of_step(200) == work_of_step(20)


@pytest.mark.ci
def test_many_problems_make_the_steps_rarer():
    recorded = Recorded(clients=200, dead=200).step()

    recorded.now += 3
    assert recorded.step().app_state.record(recorded.now).at == NOW
    recorded.now += 2
    assert recorded.step().app_state.record(recorded.now).at == NOW + 5
