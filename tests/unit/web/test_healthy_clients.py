"""Clients that the watch's last tick has found healthy are not judged again, and no output shows a difference."""

from dataclasses import replace
from functools import partial

import pytest

from nomad_exporter.agents.snapshot import Reading
from nomad_exporter.nomad.agent import Address, Agent
from nomad_exporter.nomad.sources import HEALTH, SELF
from nomad_exporter.output.events.log import EventLog
from nomad_exporter.problems.recorder import RecordWithAlerts
from nomad_exporter.problems.watch import Watch
from nomad_exporter.web.routes import ROUTES
from nomad_exporter.web.self_metrics import SelfMetrics
from nomad_exporter.web.status import overview, page
from tests.support.clusters import calm_cluster
from tests.support.discovery import Watcher
from tests.support.pages import failed, get, record_of
from tests.support.scraping import Line
from tests.support.situations import situation_of
from tests.support.work import work

ROWS = 2
OUTPUTS = ["/metrics", "/"]


@pytest.fixture(autouse=True)
def few_rows(monkeypatch):
    monkeypatch.setattr(page, "MAX_ROWS", ROWS)
    monkeypatch.setattr(overview, "MAX_ROWS", ROWS)


class Ticked:
    """A discovered cluster with some clients, and a tick of its watch."""

    def __init__(self, clients=5, listed=()):
        self.watcher = Watcher(cluster=calm_cluster(clients=clients), listed=listed).run(2)
        self.now = self.watcher.now()
        record = record_of(situation_of())
        self.app_state = replace(self.watcher.app_state, record_of=lambda *_: RecordWithAlerts(record))
        self.tick()

    def tick(self):
        watch = Watch(EventLog(lambda: self.now), lambda: self.app_state, lambda: self.now, lambda: None)
        watch.tick()
        self.state = watch.fleet_state()

    def record(self, name, reading):
        self.watcher.store.record(self.watcher.store.get(name).snapshot.agent, reading)

    def lines(self, path, state):
        [route] = (route for route in ROUTES if route.path == path)
        app_state = replace(self.app_state, fleet_state=lambda: state, self_metrics=SelfMetrics(has_process=False))
        lines = route.handler(app_state, get(path, accept="text/html"), self.now).body.decode().splitlines()
        return sorted(map(Line, lines)) if path == "/metrics" else lines

    def assert_same_as_if_all_were_judged(self, path):
        agents = {key: known._replace(profile=None) for key, known in self.state.agents.items()}
        assert self.lines(path, self.state) == self.lines(path, replace(self.state, agents=agents))


def nothing(_):
    pass


def failed_poll(ticked):
    ticked.record("c4", Reading(HEALTH, failed(HEALTH).outcome, ticked.now, 0.0))


def overdue_answer(overdue, ticked):
    """One answer of one client becomes too old, just after a tick."""
    ticked.now += 43
    for entry in ticked.watcher.store.entries():
        name = entry.snapshot.agent.name
        for source in (HEALTH, SELF):
            if (name, source) != ("c4", overdue):
                ticked.record(name, Reading(source, entry.snapshot[source].answer, ticked.now, 0.0))
    ticked.tick()
    ticked.now += 3


def drained_node(ticked):
    ticked.watcher.cluster.drain("c4")
    ticked.watcher.run()
    ticked.now = ticked.watcher.now()
    ticked.tick()


CHANGES = {
    "nothing": nothing,
    "failed poll": failed_poll,
    "health is overdue": partial(overdue_answer, HEALTH),
    "self is overdue": partial(overdue_answer, SELF),
    "drained node": drained_node,
}


@pytest.mark.ci
@pytest.mark.parametrize("path", OUTPUTS)
@pytest.mark.parametrize("change", CHANGES.values(), ids=CHANGES)
def test_output_is_the_same_as_if_all_clients_were_judged(change, path):
    ticked = Ticked()

    change(ticked)

    ticked.assert_same_as_if_all_were_judged(path)


def test_client_with_the_name_of_a_server_does_not_share_the_yes_of_other_clients():
    listed = [
        Agent(name, Address("http", host, 4646)) for name, host in {"a": "127.0.1.101", "s1": "127.0.1.102"}.items()
    ]
    ticked = Ticked(listed=listed)

    lines = ticked.lines("/metrics", ticked.state)

    assert 'nomad_agent_safe_to_stop{agent="a",nomad_cluster="default"} 1' in lines
    assert 'nomad_agent_safe_to_stop{agent="s1",nomad_cluster="default"} 0' in lines


@pytest.mark.ci
@pytest.mark.parametrize("path", OUTPUTS)
def test_healthy_clients_are_not_judged_again(path):
    few, many = Ticked(clients=3), Ticked(clients=6)

    def judging(ticked):
        return work(partial(ticked.lines, path, ticked.state), package="nomad_exporter.agents.judge.ready")

    assert judging(many) == judging(few)
