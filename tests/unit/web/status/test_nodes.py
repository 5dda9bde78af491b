"""Nodes on the status page and in the answers of probes, from made-up lists."""

from __future__ import annotations

import shlex
from dataclasses import replace

import pytest

from nomad_exporter.nodes.read.node import Drain
from nomad_exporter.nodes.sources import NODES
from nomad_exporter.nomad.failures import FailureReason, failure_remedy
from nomad_exporter.nomad.sources import HEALTH, MEMBERS, SELF
from nomad_exporter.web.app_state import AppState
from nomad_exporter.web.status.problem_groups import MAX_ALL_PROBLEMS, MAX_PROBLEMS
from tests.support.answers import agent
from tests.support.html_pages import tiles_of
from tests.support.node_lists import app_state_with_nodes, down, node
from tests.support.pages import NOW, app_state_of, failed, get, handle, recorded, store_of
from tests.support.sentences import BEFORE_COMMAND, JOBS_NOT_MONITORED, WORKS

DENIED = failed(NODES, FailureReason.UNAUTHORIZED, "HTTP 403")


def page_of(app_state: AppState, target: str = "/", accept: str = "*/*") -> str:
    return handle(app_state, get(target, accept=accept), NOW).body.decode()


def status_of(app_state: AppState) -> str:
    """Return the first line of the text, without what it says about jobs."""
    return page_of(app_state).splitlines()[0].removeprefix("Status: ").removesuffix(f"; {JOBS_NOT_MONITORED}")


@pytest.mark.ci
def test_replaced_and_drained_nodes_are_no_problem() -> None:
    drained = down("old", eligible=False, last_drain=Drain(is_complete=True), pool="other")
    app_state = app_state_with_nodes(drained, down("reclaimed", modify_index=5), node("new", create_index=6))

    assert "  Nodes of default/global: 1 ready, 1 drained, 1 replaced\n" in page_of(app_state)
    assert "reclaimed" not in page_of(app_state)
    assert "Clients ✔ 2 of 2 ready Not counted: 1 drained 1 replaced" in tiles_of(
        page_of(app_state, accept="text/html")
    )


@pytest.mark.ci
def test_thousands_of_lost_nodes_make_a_short_page() -> None:
    app_state = app_state_with_nodes(*(down(f"c{number}") for number in range(5000)))

    assert page_of(app_state).count("nomad node status") == MAX_PROBLEMS
    assert f"\n    {5000 - MAX_PROBLEMS} more\n" in page_of(app_state)
    assert f'{5000 - MAX_PROBLEMS} more: <a href="./?all=1">list more</a>' in page_of(app_state, accept="text/html")
    assert page_of(app_state, "/?all=1", accept="text/html").count("nomad node status") == MAX_ALL_PROBLEMS


def test_odd_name_and_id_stay_text() -> None:
    odd = "-a|b $(x) '<i>\""
    app_state = app_state_with_nodes(down(odd, id=odd, pool=odd))

    [command] = [line for line in page_of(app_state).splitlines() if line.startswith("      nomad ")]

    assert shlex.split(command) == ["nomad", "node", "status", "-region=global", "--", odd]
    assert "<i>" not in page_of(app_state, accept="text/html")


def test_unread_nodes_are_unknown_unless_the_token_may_not_list_them() -> None:
    server = [recorded(source, "2.0.5/single/bacon-mac") for source in (HEALTH, SELF, MEMBERS)]

    assert status_of(app_state_of(store_of(*server))) == "unknown: The state of nodes is unknown"
    assert status_of(app_state_of(store_of(*server, DENIED))) == f"ok: {WORKS}; nodes are not monitored"


def test_failed_read_is_shown_once_whether_or_not_the_list_is_still_fresh() -> None:
    app_state = app_state_with_nodes(node("c1"))
    app_state.store.record(agent("a1"), DENIED)
    while_fresh = page_of(app_state)
    app_state.regions.configure(replace(region_list, max_age=-1.0) for region_list in app_state.regions.region_lists)

    remedy = failure_remedy(DENIED.outcome)
    assert "a1 (for at least 0s): Poll of nodes failed (HTTP 403)." in while_fresh
    assert while_fresh.count(remedy) == page_of(app_state).count(remedy) == 1


def test_page_does_not_turn_green_when_the_list_of_a_lost_node_expires() -> None:
    app_state = app_state_with_nodes(down("c1"))
    app_state.store.record(agent("a1"), DENIED)
    app_state.regions.configure(replace(region_list, max_age=-1.0) for region_list in app_state.regions.region_lists)

    assert status_of(app_state) == "warning: Client c1 is lost; 1 more problem"
    assert "The state of nodes is unknown" in page_of(app_state)
    assert "servers list" not in page_of(app_state, "/health/live?agent=c1")


@pytest.mark.parametrize("path", ["/", "/health", "/health/live", "/health/ready", "/health/quorum"])
def test_answer_about_an_unpolled_client_says_what_the_servers_know(path: str) -> None:
    response = handle(app_state_with_nodes(down("c2")), get(f"{path}?agent=c2"), NOW)

    assert response.status_code == 404
    assert b"unknown agent 'c2': it is not polled. The servers list the client c2 as down. It was not" in response.body
    assert f"{BEFORE_COMMAND}nomad node status -region=global id-c2".encode() in response.body


def test_node_of_another_cluster_is_not_described() -> None:
    assert (
        page_of(app_state_with_nodes(down("c2")), "/health/live?agent=c2&cluster=lab")
        == "unknown agent 'c2' (known: a1)\n"
    )
