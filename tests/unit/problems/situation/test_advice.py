"""The status page, the probes and ``check`` never give opposite advice about a simulated cluster that they discover.

The simulated incidents compare the same for listed agents.
"""

from __future__ import annotations

import json

import pytest

from nomad_exporter.agents.failover import FAILOVER_SECONDS
from nomad_exporter.cli import entry
from tests.support.advice import assert_not_opposite, compare_page_with_probes
from tests.support.clusters import pass_time
from tests.support.discovery import Watcher


@pytest.fixture
def watcher(monkeypatch):
    """Return a watcher whose cluster also answers the requests of ``check``, by the same clock."""
    watcher = Watcher().run()
    monkeypatch.setattr(
        "nomad_exporter.nomad.client.transport.Transport.get",
        lambda own, *rest, **options: watcher.transport(own.agent).get(*rest, **options),
    )
    monkeypatch.setattr("nomad_exporter.cli.check.search.now", watcher.now)
    return watcher


@pytest.fixture
def check(capsys):
    """Return a function from the arguments of ``check`` to its remedy."""

    def check(*arguments):
        flags = ["--nomad.discover", "--nomad.address=http://127.0.1.1:4646", "--timeout=20s", "--json"]
        entry.command().main(["check", *flags, *arguments], standalone_mode=False)
        return json.loads(capsys.readouterr().out)["remedy"]

    return check


def block(watcher):
    watcher.cluster.block_http("c1")
    watcher.run(2)


def block_for_long(watcher):
    block(watcher)
    pass_time(watcher.cluster, FAILOVER_SECONDS)
    watcher.run()


def kill_with_the_servers(watcher):
    """Let the servers return after a long outage. Their new leader lists the dead client as ready."""
    servers = [f"s{number}.global" for number in (1, 2, 3)]
    for name in ("c1", *servers):
        watcher.cluster.kill(name)
    pass_time(watcher.cluster, FAILOVER_SECONDS)
    for name in servers:
        watcher.cluster.start(name)
    watcher.run(4)


def kill(watcher):
    watcher.cluster.kill("c1")
    watcher.run(3)


def disconnect(watcher):
    watcher.cluster.disconnect("c1")
    watcher.cluster.block_http("c1")
    watcher.run(3)


def replace(watcher):
    kill(watcher)
    watcher.join("c3", "127.0.1.103")
    watcher.run(2)


@pytest.mark.ci
@pytest.mark.parametrize(
    ("fault", "of_exporter", "of_check"),
    [
        (block, "If it works on its own machine, do not restart it", "If it works on its own machine, do not restart"),
        (block_for_long, "Do not restart the client.", "If it works on its own machine, do not restart it"),
        (kill_with_the_servers, "Start the agent if it is down", "If it works on its own machine, do not restart it"),
        (kill, "Check the machine", "Check the machine"),
        (disconnect, "Check the network to the client first", "Check the network to the client first"),
        (replace, "needs no repair", "needs no repair"),
    ],
)
def test_advice_about_a_silent_client(watcher, check, fault, of_exporter, of_check):
    fault(watcher)

    remedies = compare_page_with_probes(lambda target: watcher.get(target).body.decode(), watcher.agents)

    assert list(remedies) == ["c1"]
    assert of_exporter in remedies["c1"]
    assert json.loads(watcher.get("/health/live?agent=c1").body)["remedy"] == remedies["c1"]
    for question in ("live", "ready"):
        assert of_check in check(question, "--agent=c1")


@pytest.mark.ci
def test_advice_about_a_client_that_is_cut_off(watcher, check, capsys):
    watcher.cluster.partition("c1", ["s1.global", "s2.global", "s3.global"])
    watcher.run(3)

    remedies = compare_page_with_probes(lambda target: watcher.get(target).body.decode(), watcher.agents)

    assert remedies["c1"].startswith("Check the network from the client to the RPC port")
    assert check("ready", "--agent=c1") == remedies["c1"]
    arguments = ["check", "live", "--nomad.discover", "--nomad.address=http://127.0.1.1:4646", "--timeout=20s"]
    entry.command().main(arguments, standalone_mode=False)
    text = capsys.readouterr().out
    assert "Note: running clients that reach no server" in text
    assert "add a client" not in text + watcher.get("/").body.decode()


@pytest.mark.ci
def test_advice_about_a_dead_server_does_not_change_when_autopilot_removes_it(watcher, check):
    watcher.cluster.kill("s3.global")

    voters = set()
    for _ in range(5):
        watcher.run()
        report = json.loads(watcher.get("/health/quorum").body)
        voters.add(report["details"]["voters"])

        assert "Bring back s3 first" in report["remedy"]
        assert json.loads(watcher.get("/health/quorum?agent=s1").body)["remedy"] == report["remedy"]
        assert report["remedy"] in watcher.get("/").body.decode()
        assert_not_opposite(report["remedy"], check("quorum"))
    assert voters == {3, 2}
    assert "Bring back" in check("quorum")


@pytest.mark.parametrize(
    "remedies",
    [
        ("Do not restart them.", "Check the log, then start or restart the agent."),
        ("The client needs no repair.", "Check its process (systemctl status nomad)."),
        ("Bring back s3 first.", "There are too few: add servers."),
    ],
)
def test_comparison_notices_opposite_advice(remedies):
    with pytest.raises(AssertionError, match="opposite advice"):
        assert_not_opposite(*remedies)
