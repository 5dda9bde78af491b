"""The log of an agent as a stream: levels, dropped lines, target agents and permissions."""

from __future__ import annotations

import json

import pytest

from nomad_sim.api.http import Stream
from nomad_sim.api.routes import NomadApi
from nomad_sim.model.cluster import LOG_LINES, Cluster
from nomad_sim.model.messages import LogMessage
from tests.support.clusters import calm_cluster, leader
from tests.support.sim_requests import (
    AGENT_READER,
    MANAGER,
    MONITOR,
    UNKNOWN_TOKEN,
    api_with_acl,
    is_pending,
    respond,
    send,
    status_and_text,
    with_clients,
)

MONITOR_LOG = "GET /v1/agent/monitor"


def open_stream(api: NomadApi, name: str, query: str = "", token: str = "") -> Stream:
    stream = send(api, name, MONITOR_LOG + query, token)
    assert isinstance(stream, Stream), stream
    return stream


def write_log(cluster: Cluster, name: str, level: str, message: str) -> None:
    cluster.world.log(name, "nomad", (LogMessage(level, message),))


def shown_levels(api: NomadApi, query: str) -> list[str]:
    """Log one message at each level; return the levels that the stream shows."""
    stream = open_stream(api, "s1.global", f"?plain=true{query}")
    for level in ("trace", "debug", "info", "warn", "error"):
        write_log(api.cluster, "s1.global", level, f"at {level}")
    return [line.rpartition("at ")[2] for line in stream.next_chunk(api.cluster.world.now).decode().splitlines()]


@pytest.mark.parametrize(
    ("query", "levels"),
    [
        ("", ["info", "warn", "error"]),
        ("&log_level=trace", ["trace", "debug", "info", "warn", "error"]),
        ("&log_level=DEBUG", ["debug", "info", "warn", "error"]),
        ("&log_level=Warn", ["warn", "error"]),
        ("&log_level=error", ["error"]),
        ("&log_level=off", []),
    ],
)
def test_stream_shows_lines_of_its_level_and_above(query: str, levels: list[str]) -> None:
    assert shown_levels(NomadApi(calm_cluster()), query) == levels


def test_stream_shows_each_new_line_once() -> None:
    api = NomadApi(calm_cluster())
    write_log(api.cluster, "s1.global", "info", "before")
    stream = open_stream(api, "s1.global", "?plain=true")

    assert stream.next_chunk(10.0) == b""
    write_log(api.cluster, "s1.global", "info", "after")
    assert stream.next_chunk(10.2).endswith(b" [INFO]  nomad: after\n")
    assert stream.next_chunk(10.4) == b""


def test_two_streams_show_the_same_lines() -> None:
    api = NomadApi(calm_cluster())
    one, other = (open_stream(api, "s1.global", "?plain=true") for _ in range(2))
    write_log(api.cluster, "s1.global", "info", "said")

    assert one.next_chunk(10.0) == other.next_chunk(10.0) != b""


def test_plain_stream_sends_json_lines() -> None:
    api = NomadApi(calm_cluster())
    stream = open_stream(api, "s1.global", "?plain=true&log_json=true")
    write_log(api.cluster, "s1.global", "info", "one")
    write_log(api.cluster, "s1.global", "info", "two")

    lines = [json.loads(line) for line in stream.next_chunk(10.0).splitlines()]

    assert [line["@message"] for line in lines] == ["one", "two"]


def test_dropped_lines_are_counted() -> None:
    api = NomadApi(calm_cluster())
    stream = open_stream(api, "s1.global", "?plain=true&log_json=true")
    for number in range(LOG_LINES + 88):
        write_log(api.cluster, "s1.global", "info", str(number))

    lines = stream.next_chunk(10.0).splitlines()

    assert lines[0] == b"[WARN] Monitor dropped 88 logs during monitor request"
    assert [json.loads(line)["@message"] for line in lines[1:]] == [str(number) for number in range(88, LOG_LINES + 88)]


@pytest.mark.parametrize(
    ("query", "name"),
    [
        ("?node_id=id-global-c1", "c1"),
        ("?server_id=s2.global", "s2.global"),
        ("?server_id=s3", "s3.global"),
        ("?server_id=leader", "the leader"),
        ("", "s1.global"),
    ],
)
def test_stream_shows_log_of_target_agent(query: str, name: str) -> None:
    api = NomadApi(with_clients())
    names = {"the leader": leader(api.cluster)}
    stream = open_stream(api, "s1.global", f"{query or '?'}&plain=true")
    for agent in api.cluster.world.agents:
        write_log(api.cluster, agent, "info", f"of {agent}")

    assert stream.next_chunk(0.0).decode().rstrip().rpartition("of ")[2] == names.get(name, name)


@pytest.mark.parametrize("token", [AGENT_READER, MONITOR, MANAGER])
@pytest.mark.parametrize("name", ["s1.global", "c1"])
def test_agent_read_allows_monitor(name: str, token: str) -> None:
    assert isinstance(send(api_with_acl(), name, MONITOR_LOG, token), Stream)


def test_token_without_capability_is_denied() -> None:
    api = api_with_acl()
    without_capability = NomadApi(api.cluster, type(api.acl)({UNKNOWN_TOKEN: frozenset()}))

    assert status_and_text(respond(without_capability, "s1.global", MONITOR_LOG, UNKNOWN_TOKEN)) == (
        403,
        "Permission denied",
    )


def test_request_without_valid_token_is_denied() -> None:
    api = api_with_acl()

    assert status_and_text(respond(api, "s1.global", MONITOR_LOG)) == (403, "Permission denied")
    assert status_and_text(respond(api, "c1", MONITOR_LOG, UNKNOWN_TOKEN)) == (403, "Permission denied")


def test_monitor_of_paused_agent_is_held() -> None:
    api = NomadApi(with_clients())
    api.cluster.pause("c1")

    assert is_pending(api, "c1", MONITOR_LOG)
    assert is_pending(api, "s1.global", f"{MONITOR_LOG}?node_id=id-global-c1")
