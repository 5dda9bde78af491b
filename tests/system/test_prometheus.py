"""A real Prometheus scrapes exporters that monitor recorded agents: it accepts every sample, and queries succeed.

The exporters poll once, so their values do not change. Each query must have the expected rows after every scrape. Only
the times after a scrape that timed out are left out, because any scrape can time out on a busy machine.
"""

from __future__ import annotations

import contextlib
import json
import socket
import threading
import time
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import pytest

from nomad_exporter.base.text import printable
from tests.support.agents import RecordedAgent, scripted
from tests.support.exporter import POLL_ONCE, Exporter, running
from tests.support.prometheus import Prometheus, Row, scraping
from tests.support.queries import AGENT_TO_MEMBER, LEADER_TO_MEMBER, MEMBER_TO_RAFT_SERVER
from tests.support.real_tools import require_tool
from tests.support.waiting import eventually, eventually_equal

pytestmark = pytest.mark.slow

SITUATIONS = {
    "s1": "2.0.5/rejoined-nonvoter/s1-leader",
    "s2": "2.0.5/rejoined-nonvoter/s2-nonvoter",
    "s3": "2.0.5/rejoined-nonvoter/s3-follower",
    "c1": "2.0.5/servers-unreachable/c1-client",
    "lone": "1.6.10/single/bacon-mac",
}
"""The agents by name. s1 to s3 are one cluster, in which s2 has rejoined without a vote; c1 reaches no server."""

AGENTS = sorted([*SITUATIONS, "odd"])
"""The names of all agents, each of which has an exporter of its own."""

POLLED_SOURCES = {
    "s1": {"members", "nodes"},
    "s2": {"members"},
    "s3": {"members"},
    "lone": {"members"},
    "odd": {"members"},
}
"""The sources that the queries need, and that are polled only after an agent has reported that it is a server."""

ODD_NAMES = (
    'say "hello"',
    "C:\\nomad\\",
    "one\ntwo",
    "\r\t\x00\x1b\x7f\x85\u2028",
    '"} 1\nfake{a="',
    "".join(chr(plane << 16 | 0x2603) for plane in range(17)),
    "x" * 300,
)


def odd(connection: socket.socket, _: threading.Event) -> None:
    """Serve as an agent whose members have names that are impossible in Nomad."""
    bodies = {
        b"GET /v1/agent/self": {"stats": {"nomad": {"leader": "false"}}},
        b"GET /v1/agent/members": {"Members": [{"Name": name, "Status": "alive"} for name in ODD_NAMES]},
        b"GET /v1/agent/health": {"server": {"ok": True, "message": "ok"}},
    }
    while request := connection.recv(65536):
        [answer] = [answer for start, answer in bodies.items() if request.startswith(start)]
        body = json.dumps(answer).encode()
        connection.sendall(b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%b" % (len(body), body))


@dataclass(frozen=True)
class Scraped:
    """A Prometheus, and the Unix times after the scrapes at which all its targets were up."""

    prometheus: Prometheus
    times: list[float]
    began: float
    """The Unix time before the exporters were started."""

    def query(self, promql: str, *labels: str) -> list[Row]:
        """Return the rows of a query. Fail unless they are the same at all ``times``."""
        first, *others = (self.prometheus.query(promql, *labels, at=at) for at in self.times)
        for rows in others:
            assert rows == first
        return first


def wait_for_polls(exporter: Exporter, sources: set[str]) -> None:
    """Wait until the exporter has answers of ``health``, ``self`` and ``sources``."""

    def missing_sources() -> set[str]:
        samples = exporter.samples("nomad_exporter_poll_last_success_timestamp_seconds")
        return {"health", "self", *sources} - {sample.labels["source"] for sample in samples}

    eventually_equal(missing_sources, set())


@pytest.fixture(scope="module")
def scraped(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Scraped]:
    require_tool("prometheus")  # Skip the tests before any agent is started.
    began = time.time()
    with contextlib.ExitStack() as stack:
        urls = {name: stack.enter_context(RecordedAgent(situation)).url for name, situation in SITUATIONS.items()}
        urls["odd"] = str(stack.enter_context(scripted(odd)))
        exporters = {
            name: stack.enter_context(running("--nomad.address", url, "--nomad.agent-name", name, *POLL_ONCE))
            for name, url in urls.items()
        }
        for name, exporter in exporters.items():
            wait_for_polls(exporter, POLLED_SOURCES.get(name, set()))
        targets = [exporter.url for exporter in exporters.values()]
        prometheus = stack.enter_context(scraping(targets, tmp_path_factory.mktemp("prometheus"), interval="500ms"))
        yield Scraped(prometheus, prometheus.wait_for_all_targets_up(3 * len(targets)), began)


def test_every_exporter_and_every_agent_is_up(scraped: Scraped) -> None:
    assert scraped.prometheus.scrape_errors() == []
    assert scraped.query("nomad_agent_up", "agent") == [(name, 1.0) for name in AGENTS]


def test_prometheus_logs_no_problem_and_drops_no_sample(scraped: Scraped) -> None:
    dropped = scraped.prometheus.dropped_samples()

    assert scraped.prometheus.log_problems() == []
    assert len(dropped) > 0
    assert set(dropped.values()) == {0.0}


def test_every_line_of_a_page_becomes_a_series(scraped: Scraped) -> None:
    missing = 'scrape_samples_scraped - on (instance) count by (instance) ({job="nomad", __name__!~"up|scrape_.+"})'

    assert scraped.query(missing) == [(0.0,)] * len(AGENTS)


QUERIES: dict[str, tuple[str, tuple[str, ...], list[Row]]] = {
    "leader": (
        "nomad_agent_leader == 1",
        ("agent",),
        [("lone", 1.0), ("s1", 1.0)],
    ),
    "raft states": (
        'nomad_agent_raft_state{agent=~"s[0-9]"} == 1',
        ("agent", "state"),
        [("s1", "Leader", 1.0), ("s2", "Follower", 1.0), ("s3", "Follower", 1.0)],
    ),
    "entries behind the leader": (
        'scalar(max(nomad_agent_raft_commit_index{agent=~"s[0-9]"})) - nomad_agent_raft_applied_index{agent=~"s[0-9]"}',
        ("agent",),
        [("s1", 0.0), ("s2", 0.0), ("s3", 0.0)],
    ),
    "clients without contact to servers": (
        "nomad_agent_client_last_heartbeat_seconds > bool nomad_agent_client_heartbeat_ttl_seconds",
        ("agent",),
        [("c1", 1.0), ("lone", 0.0)],
    ),
    "voters of the cluster": (
        'nomad_agent_raft_servers{agent="s1",nomad_cluster="default"} > 0',
        ("suffrage",),
        [("Nonvoter", 1.0), ("Voter", 2.0)],
    ),
    "health, also of a client without contact to servers": (
        'nomad_agent_healthy{agent=~"c1|lone"}',
        ("agent", "role"),
        [("c1", "client", 1.0), ("lone", "client", 1.0), ("lone", "server", 1.0)],
    ),
    "versions": (
        "count by (version) (nomad_agent_info)",
        ("version",),
        [("", 1.0), ("1.6.10", 1.0), ("2.0.5", 4.0)],
    ),
    "members by status": (
        'nomad_agent_members{agent="s1",nomad_cluster="default"} > 0',
        ("nomad_region", "status"),
        [("global", "alive", 3.0)],
    ),
}


@pytest.mark.parametrize(("promql", "labels", "rows"), QUERIES.values(), ids=QUERIES)
def test_query_returns_the_expected_rows(
    scraped: Scraped, promql: str, labels: tuple[str, ...], rows: list[Row]
) -> None:
    assert scraped.query(promql, *labels) == rows


def test_timestamps_of_polls_are_unix_times(scraped: Scraped) -> None:
    promql = 'nomad_exporter_poll_last_success_timestamp_seconds{agent="s1",nomad_cluster="default"}'
    timestamps = dict(scraped.prometheus.query(promql, "source", at=scraped.times[0]))

    assert timestamps.keys() == {"health", "members", "nodes", "self"}
    for timestamp in timestamps.values():
        assert scraped.began < timestamp < time.time()


def test_agent_is_joined_with_its_gossip_member(scraped: Scraped) -> None:
    assert scraped.query(AGENT_TO_MEMBER, "agent", "member", "status") == [
        ("lone", "bacon-mac.global", "alive", 1.0),
        ("s1", "s1.global", "alive", 1.0),
        ("s2", "s2.global", "alive", 1.0),
        ("s3", "s3.global", "alive", 1.0),
    ]


def test_member_is_joined_with_its_raft_server(scraped: Scraped) -> None:
    expected = [("lone", "bacon-mac.global", "Voter", 1.0)]
    for agent in ("s1", "s2", "s3"):
        expected.append((agent, "s1.global", "Voter", 1.0))
        expected.append((agent, "s2.global", "Nonvoter", 1.0))
        expected.append((agent, "s3.global", "Voter", 1.0))

    assert scraped.query(MEMBER_TO_RAFT_SERVER, "agent", "member", "suffrage") == expected


def test_leader_is_joined_with_its_member_name(scraped: Scraped) -> None:
    assert scraped.query(LEADER_TO_MEMBER, "agent", "member") == [
        ("lone", "bacon-mac.global", 1.0),
        ("s1", "s1.global", 1.0),
        ("s2", "s1.global", 1.0),
        ("s3", "s1.global", 1.0),
    ]


def test_odd_names_are_stored_as_printable_text(scraped: Scraped) -> None:
    rows = scraped.query('nomad_agent_member_status{agent="odd",nomad_cluster="default", status="alive"}', "member")

    assert [name for name, _ in rows] == sorted(map(printable, ODD_NAMES))


@pytest.mark.full
def test_frozen_agent_is_down_and_its_values_expire(tmp_path: Path) -> None:
    require_tool("prometheus")
    intervals = ("--poll.interval", "250ms", "--poll.health-interval", "250ms", "--poll.max-age", "2s")
    with (
        RecordedAgent("2.0.5/healthy/s1-follower") as agent,
        running("--nomad.address", agent.url, *intervals) as exporter,
        scraping([exporter.url], tmp_path) as prometheus,
    ):
        # A failed scrape ends all series, so each of these queries also needs a series that the exporter has sent.
        term_while_up = "nomad_agent_raft_term and on (agent) nomad_agent_up == 1 and on (agent) nomad_agent_members"
        term_while_down = "nomad_agent_raft_term and on (agent) nomad_agent_up == 0"
        up_without_values = "nomad_agent_up unless on (agent) (nomad_agent_raft_term or nomad_agent_healthy)"
        eventually(lambda: prometheus.query(term_while_up))
        term = prometheus.query("max_over_time(nomad_agent_raft_term[1m])")
        agent.play("2.0.5/frozen/s1-follower")

        eventually_equal(lambda: prometheus.query(up_without_values), [(0.0,)])
        assert prometheus.query(f"max_over_time(({term_while_down})[1m:100ms])") == term
        # Whether nodes is polled once more depends on how soon health fails.
        eventually_equal(
            lambda: prometheus.query('nomad_exporter_poll_failing{source!="nodes"}', "source", "reason"),
            [("health", "timeout", 1.0), ("members", "timeout", 1.0), ("self", "timeout", 1.0)],
        )
        assert prometheus.log_problems() == []
