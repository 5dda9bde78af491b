"""What ``ready`` about all agents says of a dead client, over HTTP and in ``check``, also when it is not polled."""

import json

import pytest

from nomad_exporter.cli import entry
from nomad_exporter.discovery import roster
from nomad_exporter.nomad.client.transport import Transport
from nomad_exporter.nomad.sources import SELF, Reply
from tests.support import discovery
from tests.support.discovery import INTERVAL, Watcher, seed

pytestmark = pytest.mark.slow


@pytest.fixture(autouse=True)
def short_retention(monkeypatch):
    """Let discovery stop polling a dead client after two rounds."""
    monkeypatch.setattr(roster, "LOST_SECONDS", 2 * INTERVAL)


@pytest.fixture
def check(monkeypatch, capsys):
    """Return a function from a watcher and arguments to the exit code and the output of ``check``."""

    def check(watcher, *arguments):
        monkeypatch.setattr(
            Transport, "get", lambda own, *rest, **more: watcher.transport(own.agent).get(*rest, **more)
        )
        flags = ["--nomad.address=http://127.0.1.1:4646", "--nomad.discover", "--timeout=20s"]
        code = entry.command().main(["check", *arguments, *flags], standalone_mode=False)
        return code, capsys.readouterr().out

    return check


def ready(watcher):
    return json.loads(watcher.get("/health/ready?cluster=default").body)


def after_loss(*seeds, fault="kill"):
    watcher = Watcher(*seeds).run()
    getattr(watcher.cluster, fault)("c1")
    return watcher.run(5)


def test_lost_client_is_a_no_until_it_returns(check):
    watcher = after_loss()

    assert "c1" not in watcher.agents
    assert ready(watcher)["message"] == "4 of 5 agents ready. Not ready: c1 (node lost)."
    code, output = check(watcher, "ready")
    assert code == 2
    assert output.startswith("CRITICAL c1 ready: unresponsive: The servers list the client c1 as down.")

    watcher.cluster.start("c1")

    assert ready(watcher.run(2))["message"] == "5 of 5 agents ready."
    assert check(watcher, "ready")[0] == 0


@pytest.mark.ci
def test_lost_client_changes_no_other_answer(check):
    watcher = after_loss()

    for path in ("live?cluster=default", "quorum", "ready?agent=c2", "ready?agent=c2&agent=s1"):
        assert watcher.get(f"/health/{path}").status_code == 200, path
    for arguments in (["live"], ["health"], ["quorum"], ["ready", "--agent=c2"]):
        assert check(watcher, *arguments)[0] == 0, arguments


@pytest.mark.ci
def test_polled_client_is_counted_once():
    watcher = Watcher().run()
    watcher.cluster.kill("c1")

    assert ready(watcher.run(2))["message"] == "4 of 5 agents ready. Not ready: c1 (connection refused)."


@pytest.mark.ci
def test_cut_off_client_is_a_no_although_only_its_health_can_be_read():
    watcher = Watcher().run()
    watcher.tamper = lambda path, reply: Reply(403, b"Permission denied") if is_self_of_c1(watcher, path) else reply
    watcher.cluster.disconnect("c1")
    watcher.run(3)

    assert watcher.get("/health/ready?agent=c1").status_code == 200
    assert ready(watcher)["message"].startswith("4 of 5 agents ready. Not ready: c1 (node ")


def is_self_of_c1(watcher, path):
    return path == SELF.path and watcher.requests[-1][0] == "127.0.1.101"


@pytest.mark.ci
@pytest.mark.parametrize(
    ("rules", "is_ready"),
    [({"filter": 'Name == "c2"'}, True), ({"servers_only": True}, True), ({"filter": 'Name == "c1"'}, False)],
)
def test_only_a_selected_client_counts_even_after_nomad_has_removed_it(rules, is_ready):
    watcher = after_loss(seed(**rules))
    assert ready(watcher)["ok"] is is_ready

    watcher.cluster.collect_nodes("s1.global")

    assert ready(watcher.run(3))["ok"] is is_ready


@pytest.mark.ci
def test_client_stays_missing_while_the_nodes_cannot_be_read():
    watcher = after_loss()
    watcher.tamper = lambda path, reply: Reply(500, b"failed") if path.startswith("/v1/nodes") else reply

    assert not ready(watcher.run(3))["ok"]


@pytest.mark.ci
def test_new_exporter_says_no_before_it_has_judged_the_nodes(monkeypatch):
    watcher = Watcher(cluster=after_loss().cluster)
    monkeypatch.setattr(discovery, "read_regions", lambda _: None)

    assert ready(watcher.run())["reason"] == "starting"


@pytest.mark.ci
def test_drained_client_is_no_fault(check):
    watcher = Watcher().run()
    watcher.cluster.drain("c1")
    watcher.run(2).cluster.kill("c1")

    assert ready(watcher.run(2))["message"] == "4 of 4 agents ready."
    assert check(watcher, "ready")[0] == 0


@pytest.mark.ci
def test_client_whose_replacement_came_first_is_no_fault(check):
    watcher = Watcher().run(8)
    watcher.join("c3", "127.0.1.103")
    watcher.run().cluster.kill("c1")

    assert ready(watcher.run(2))["message"] == "5 of 5 agents ready."
    assert check(watcher, "ready")[0] == 0
