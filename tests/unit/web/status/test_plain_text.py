"""The status page as text."""

from __future__ import annotations

import pytest

from nomad_exporter.agents.metrics.render import Rendered
from nomad_exporter.agents.store import Store
from nomad_exporter.nomad.failures import FailureReason
from nomad_exporter.nomad.sources import HEALTH, MEMBERS, SELF, SOURCES
from nomad_exporter.web.status.facts import MachineFacts
from nomad_exporter.web.status.plain_text import render_text
from tests.support.answers import agent
from tests.support.pages import NOW, app_state_of, failed, fleet, get, handle, recorded, store_of
from tests.support.region_jobs import given_up, read
from tests.support.sentences import CLIENT_IS_READY, NO_KNOWN_LEADER, SAFE_TO_STOP, SERVER_IS_READY
from tests.support.situations import overview_of, with_dead

LEADER = [recorded(source, "2.0.5/healthy/s2-leader") for source in SOURCES]
CLIENT = [recorded(source, "2.0.5/healthy/c1-client") for source in (HEALTH, SELF)]


def lines_of(store: Store[Rendered], target: str = "/", accept: str = "*/*") -> list[str]:
    response = handle(app_state_of(store), get(target, accept=accept), NOW)
    assert (response.status_code, response.media_type.partition(";")[0]) == (200, "text/plain")
    assert response.headers["Vary"] == "Accept"
    return response.body.decode().splitlines()


def block_of(store: Store[Rendered], title: str) -> list[str]:
    """Return the lines of the block that begins with this title."""
    blocks = [block.splitlines() for block in "\n".join(lines_of(store)).split("\n\n")]
    return next(block for block in blocks if block[0].startswith(title))


@pytest.mark.parametrize("accept", ["*/*", "", "application/json", "text/plain"])
def test_clients_other_than_browsers_receive_lines(accept: str) -> None:
    assert f"OK a1 ready: {CLIENT_IS_READY}" in lines_of(store_of(*CLIENT), accept=accept)


@pytest.mark.parametrize("accept", ["text/html", "text/html,application/xhtml+xml,*/*;q=0.8"])
def test_browsers_receive_html(accept: str) -> None:
    response = handle(app_state_of(store_of(*CLIENT)), get("/", accept=accept), NOW)

    assert response.media_type.startswith("text/html")
    assert response.headers["Vary"] == "Accept"


def test_headline_comes_first_and_does_not_pass_for_the_line_of_the_cluster() -> None:
    lines = lines_of(store_of(*LEADER, failed(HEALTH)))

    assert lines[0].startswith(f"Status: critical: {NO_KNOWN_LEADER}")
    [cluster] = [line for line in lines if "Cluster default/global:" in line]
    assert cluster.startswith("Cluster default/global: no_leader: ")


def test_worst_agent_comes_first() -> None:
    store = fleet("c1", "c2", "c3")
    for reading in CLIENT:
        store.record(agent("c1"), reading)
    for source in (HEALTH, SELF, MEMBERS):
        store.record(agent("c2"), failed(source))
    lines = block_of(store, "CRITICAL")

    assert [line.split(" ready: ")[0] for line in lines] == ["CRITICAL c2", "UNKNOWN c3", "OK c1"]


def test_effect_is_indented_below_its_cause() -> None:
    overview = overview_of(with_dead("s3"))
    lines = render_text(overview, MachineFacts({}, {}), [], NOW, endpoints={}, base_url="").body.decode().splitlines()

    cause, effect = (line for line in lines[1:] if "warning: " in line)
    assert cause == f"  warning: {overview.problems.groups[0].title}"
    assert effect == f"      as a result, warning: {overview.problems.groups[1].title}"


def test_link_to_the_runbook_begins_with_the_base_url() -> None:
    overview = overview_of(with_dead(), jobs=[read(given_up())])
    text = render_text(overview, MachineFacts({}, {}), [], NOW, endpoints={}, base_url="/nomad").body.decode()

    assert "\n    Runbook: /nomad/runbooks?alert=NomadJobDown\n" in text


def test_rejected_token_is_unknown_as_in_a_check() -> None:
    store = store_of(*(failed(source, FailureReason.UNAUTHORIZED, "HTTP 403") for source in (HEALTH, SELF)))

    assert next(line for line in lines_of(store) if " ready: " in line).startswith("UNKNOWN a1 ready: ")


def test_text_selects_agents() -> None:
    store = fleet("c1", "c2")

    assert [line[:10] for line in lines_of(store, "/?agent=c2") if " ready: " in line] == ["UNKNOWN c2"]
    assert handle(app_state_of(store), get("/?agent=c3"), NOW).status_code == 404


def test_problems_come_first_then_clusters_values_notices_and_agents() -> None:
    blocks = "\n".join(lines_of(store_of(*LEADER))).split("\n\n")
    _, problems, clusters, values, _raft, _serf, _runtime, _addresses, notices, agent_line, *_ = blocks
    first, nodes, servers, _ = clusters.splitlines()

    assert problems.startswith("Problems:\n")
    assert "\n    Remedy: " in problems
    assert values.startswith("Values:\n")
    assert notices.startswith("Notices:\n")
    assert first.startswith("Cluster default/global: unknown: The cluster has a leader and 3 voters (not monitored")
    assert nodes == "  Nodes of default/global: unknown"
    assert servers == f"  Leader of default/global: a1; {SAFE_TO_STOP}: none"
    assert agent_line == f"OK a1 ready: {SERVER_IS_READY}"


def test_strips_are_of_clusters_and_of_agents_with_trouble() -> None:
    store = fleet("c1", "c2")
    for reading in CLIENT:
        store.record(agent("c1"), reading)
        store.record(agent("c2"), reading)
    store.record(agent("c2"), failed(HEALTH))

    assert block_of(store, "Last hour")[1:] == [f"  [{'!':>30}] c2 not responding for at least 0s"]


def test_single_agent_has_its_values() -> None:
    values = block_of(store_of(*CLIENT), "Values")

    assert "  Version:                      2.0.5" in values


def test_single_server_has_its_quorum_and_its_last_failed_poll() -> None:
    values = block_of(store_of(*LEADER, failed(HEALTH)), "Values")

    assert values[-2:] == [
        "  Safe to stop:                 no: no_leader",
        "  Last failed poll:             2026-11-24 06:00:00Z: health, refused: connection refused",
    ]


def test_value_is_neither_cut_nor_changed() -> None:
    name = "a|" + "c" * 200
    store = store_of(*CLIENT, failed(HEALTH), name=name)

    assert f"] {name} not responding" in block_of(store, "Last hour")[-1]
