"""Faults that come back or end in steps, and normal work that repeats: exporter and rules in simulated time."""

import logging

import pytest

from tests.simulation.jobs import ClusterWithJobs
from tests.support.sim_requests import JOB_READER

pytestmark = [
    pytest.mark.ci,
    pytest.mark.slow,  # An hour and a half of simulated time.
    pytest.mark.no_cover,  # Coverage does not follow greenlets.
]

STEP = 5
SERVERS = ("s1.global", "s2.global", "s3.global")

UNRELATED = {"NomadTelemetryMissing"}
"""These agents publish only a part of their telemetry."""


class Play:
    """A cluster with an exporter, which Prometheus scrapes every minute and an uptime monitor asks all the time."""

    def __init__(self, folder):
        self.world = ClusterWithJobs(folder)
        self.cluster = self.world.cluster
        self.statuses = []
        self._folder = folder
        self._seconds = 0
        self._prometheus = self.world.start_prometheus()
        self.world.pass_time()
        self.exporter = self.world.start_exporter(jobs_token=JOB_READER, nomad_checks=True)
        self.world.pass_time(60)

    def server(self, *, leads):
        samples = self.exporter.metrics().samples["nomad_agent_leader"]
        return next(f"{labels['agent']}.global" for labels, value in samples if value == leads)

    def run(self, seconds):
        for _ in range(0, seconds, STEP):
            self.world.pass_time(STEP)
            self._seconds += STEP
            self.statuses.append(self.exporter.get("/health/problems")[0])
            if self._seconds % 60 == 0:
                self._prometheus.scrape(self._seconds // 60, lambda path: self.exporter.get(path)[1])

    def restart(self, agent, away, afterwards):
        self.cluster.kill(agent)
        self.run(away)
        self.cluster.start(agent)
        self.run(afterwards)

    def minutes_by_alert(self):
        minutes = {}
        for minute, alerts in sorted(self._prometheus.alerts(self._folder).items()):
            for name in {alert["alertname"] for alert in alerts} - UNRELATED:
                minutes.setdefault(name, []).append(minute)
        return minutes


@pytest.fixture
def play(tmp_path):
    started = Play(tmp_path)
    yield started
    started.world.stop()


def follower_dies(play, bad, good):
    play.restart(play.server(leads=False), bad, good)


def client_dies(play, bad, good):
    play.restart("c2", bad, good)


def docker_dies(play, bad, good):
    play.cluster.stop_docker("c2")
    play.run(bad)
    play.cluster.start_docker("c2")
    play.run(good)


def checks_fail(play, bad, good):
    play.world.inject("fail-checks")
    play.run(bad)
    play.world.inject("repair")
    play.run(good)


@pytest.mark.parametrize(
    ("fault", "bad", "good", "alert"),
    [
        (checks_fail, 30, 20, "NomadJobDown"),
        pytest.param(follower_dies, 150, 50, "NomadAgentNotLive", marks=pytest.mark.full),
        (follower_dies, 10, 60, "NomadAgentNotLive"),
        pytest.param(client_dies, 150, 50, "NomadNodeDown", marks=pytest.mark.full),
        pytest.param(client_dies, 10, 60, "NomadAgentNotLive", marks=pytest.mark.full),
        pytest.param(docker_dies, 150, 80, "NomadDriverUnhealthy", marks=pytest.mark.full),
    ],
)
def test_recurring_fault_is_one_alert_within_ten_minutes(play, caplog, fault, bad, good, alert):
    caplog.set_level(logging.INFO)
    rounds = 800 // (bad + good) + 1
    for _ in range(rounds):
        fault(play, bad, good)
    first_no = play.statuses.index(503)
    assert set(play.statuses[first_no:]) == {503}

    play.run(200)

    [(name, minutes)] = play.minutes_by_alert().items()
    assert name == alert
    assert minutes == list(range(minutes[0], minutes[-1] + 1))
    assert minutes[0] < 10
    assert minutes[-1] >= rounds * (bad + good) // 60
    assert play.statuses[-1] == 200
    ends = [record.fields for record in caplog.records if record.msg == "problem ended"]
    assert sum("returns" in fields for fields in ends) == 1
    assert ", again and again (lasted for " in play.exporter.get("/")[1].partition("Ended problems:")[2]


def test_two_rolling_restarts_notify_nobody_even_if_each_restart_hits_the_leader(play):
    for _ in range(2):
        remaining = set(SERVERS)
        while remaining:
            leader = play.server(leads=True)
            server = leader if leader in remaining else min(remaining)
            remaining.remove(server)
            play.restart(server, away=30, afterwards=45)
    elections = max(play.exporter.metrics().values("nomad_agent_leader_changes_total"))
    play.run(300)

    assert elections >= 4
    assert (play.minutes_by_alert(), set(play.statuses)) == ({}, {200})


@pytest.mark.parametrize("agent", ["s1.global", "c2"])
def test_three_restarts_to_try_a_setting_notify_nobody(play, agent):
    for away in (10, 60, 15):
        play.restart(agent, away, afterwards=45)
    play.run(240)

    assert (play.minutes_by_alert(), set(play.statuses)) == ({}, {200})


def die_and_return_in_turn(play, first, second):
    play.cluster.kill(first)
    play.cluster.kill(second)
    play.run(300)
    play.cluster.start(first)
    play.run(40)
    play.cluster.start(second)


def confirmed(play, fault):
    samples = play.exporter.metrics().samples.get("nomad_problem_start_timestamp_seconds", ())
    series = [labels for labels, _ in samples if (labels["confirmed"], labels["nomad_fault"]) == ("true", fault)]
    return {labels["kind"] for labels in series}


@pytest.mark.parametrize(
    ("agents", "fault", "kinds", "alerts"),
    [
        (("c1", "c2"), "clients", {"node_lost", "job_down"}, {"NomadNodeDown", "NomadClientsNotReady", "NomadJobDown"}),
        (
            SERVERS[1:],
            "servers",
            {"agent_silent", "quorum_lost"},
            {"NomadAgentNotLive", "NomadQuorumLost"},
        ),
    ],
)
def test_cause_and_effects_end_in_the_same_scrape_and_so_do_their_alerts(play, agents, fault, kinds, alerts):
    die_and_return_in_turn(play, *agents)
    scrapes = []
    for _ in range(0, 240, STEP):
        play.run(STEP)
        scrapes.append(frozenset(confirmed(play, fault) & kinds))

    assert list(dict.fromkeys(scrapes)) == [kinds, set()]
    minutes = play.minutes_by_alert()
    [last_minute] = {minutes[name][-1] for name in alerts}
    assert last_minute == max(map(max, minutes.values())) < len(play.statuses) * STEP // 60
    assert all(minutes[name] == list(range(minutes[name][0], last_minute + 1)) for name in alerts)
