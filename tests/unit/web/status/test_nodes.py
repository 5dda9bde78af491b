"""Nodes on the status page and in the answers of probes, from made-up lists."""

from __future__ import annotations

import shlex
from dataclasses import replace

import pytest

from nomad_exporter.nodes.judge.verdict import JudgedNodes
from nomad_exporter.nodes.read.node import Drain, Node
from nomad_exporter.nodes.subject import NODES
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.nomad.failures import FailureReason
from nomad_exporter.nomad.sources import HEALTH, MEMBERS, SELF
from nomad_exporter.verdicts.tone import Tone
from nomad_exporter.web.site import Site
from nomad_exporter.web.status.node_regions import MAINTENANCE_SECONDS, NodesGap, RegionNodes
from nomad_exporter.web.status.nodes import MAX_ALL_NODES, MAX_NODES, NodesOverview, build_nodes_overview
from tests.support.answers import agent
from tests.support.node_lists import REGION, down, judged, node, site_with_nodes, with_docker_down
from tests.support.pages import NOW, failed, get, handle, recorded, site_of, store_of
from tests.support.sentences import BEFORE_COMMAND, JOBS_NOT_MONITORED, WORKS

DENIED = failed(NODES, FailureReason.UNAUTHORIZED, "HTTP 403")


def page_of(site: Site, target: str = "/", accept: str = "*/*") -> str:
    return handle(site, get(target, accept=accept), NOW).body.decode()


def status_of(site: Site) -> str:
    """Return the first line of the text, without what it says about jobs."""
    return page_of(site).splitlines()[0].removeprefix("Status: ").removesuffix(f"; {JOBS_NOT_MONITORED}")


def overview_of(nodes: JudgedNodes) -> NodesOverview:
    return build_nodes_overview([RegionNodes(REGION, nodes)], NOW)


@pytest.mark.parametrize(
    ("nodes", "status"),
    [
        ([node("c1")], f"ok: {WORKS}"),
        ([node("c1", eligible=False)], f"ok: {WORKS}"),
        ([down("c1", eligible=False, last_drain=Drain(is_complete=True))], f"ok: {WORKS}"),
        ([down("c1", modify_index=5), node("c2", create_index=6)], f"ok: {WORKS}"),
        ([down("c1", eligible=False)], f"warning: {WORKS}, but node c1 is lost"),
        ([node("c1", status="disconnected")], f"warning: {WORKS}, but node c1 is disconnected"),
        ([with_docker_down("c1")], f"warning: {WORKS}, but node c1 has an unhealthy driver"),
        ([node("c1", status="")], f"unknown: {WORKS}, but node c1 has an unknown status"),
        ([down("c1"), down("c2"), node("c3"), node("c4")], f"warning: {WORKS}, but 2 nodes are lost"),
        ([down("c1"), down("c2"), node("c3")], "critical: 2 nodes are lost"),
    ],
)
def test_headline_follows_the_nodes(nodes: list[Node], status: str) -> None:
    assert status_of(site_with_nodes(*nodes)) == status


def test_worst_nodes_come_first_each_with_its_command() -> None:
    site = site_with_nodes(
        node("a", eligible=False, draining=True),
        node("b", eligible=False),
        with_docker_down("c"),
        node("d", status="disconnected"),
        down("e", pool="gpu", node_class="spot"),
    )

    assert [line for line in page_of(site).splitlines() if line.startswith(("Node ", "  nomad "))] == [
        "Node e (datacenter dc1, pool gpu, class spot): lost for at least 0s",
        "  nomad node status id-e",
        "Node d (datacenter dc1): disconnected for at least 0s",
        "  nomad node status id-d",
        "Node c (datacenter dc1): unhealthy driver docker: Failed to connect",
        "  nomad node status -verbose id-c",
        "Node b (datacenter dc1): ineligible for at least 0s",
        "  nomad node eligibility -enable id-b",
        "Node a (datacenter dc1): draining for at least 0s",
        "  nomad node status id-a",
    ]
    assert "<code>nomad node status id-e</code>" in page_of(site, accept="text/html")


def test_replaced_and_drained_nodes_are_only_counted() -> None:
    drained = down("old", eligible=False, last_drain=Drain(is_complete=True), pool="other")
    site = site_with_nodes(drained, down("reclaimed", modify_index=5), node("new", create_index=6))

    assert "  Nodes of default/global: 1 ready, 1 drained, 1 replaced\n" in page_of(site)
    assert "reclaimed" not in page_of(site) + page_of(site, accept="text/html")


def test_newest_loss_comes_first_and_only_a_seen_loss_has_an_exact_age() -> None:
    first = judged(down("a"), node("b"), ago=900)

    [group] = overview_of(judged(down("a"), down("b"), after=first, ago=250)).groups

    assert [(row.name, row.duration) for row in group.rows] == [("b", "for 4m"), ("a", "for over 15m")]


@pytest.mark.parametrize(
    ("ready", "seconds", "problems"),
    [
        (2, MAINTENANCE_SECONDS + 1, ["2 nodes have been ineligible for over 2h"]),
        (2, MAINTENANCE_SECONDS - 1, []),
        (3, MAINTENANCE_SECONDS + 1, []),
    ],
)
def test_maintenance_is_a_fault_only_if_long_and_large(ready: int, seconds: float, problems: list[str]) -> None:
    in_maintenance = [node("a", eligible=False), node("b", eligible=False, draining=True)]

    overview = overview_of(judged(*in_maintenance, *(node(f"c{n}") for n in range(ready)), ago=seconds))

    assert (overview.problems, overview.tone) == (problems, Tone.WARN if problems else Tone.OK)
    assert [group.total for group in overview.groups] == [1, 1]


def test_thousands_of_lost_nodes_make_a_short_page() -> None:
    site = site_with_nodes(*(down(f"c{number}") for number in range(5000)))

    assert page_of(site).count("nomad node status") == MAX_NODES
    assert f"Nodes not listed (lost): {5000 - MAX_NODES} more" in page_of(site)
    assert "list more nodes" in page_of(site, accept="text/html")
    assert page_of(site, "/?all=1", accept="text/html").count("nomad node status") == MAX_ALL_NODES


def test_odd_name_and_id_stay_text() -> None:
    odd = "-a|b $(x) '<i>\""
    site = site_with_nodes(down(odd, id=odd, pool=odd))

    [command] = [line for line in page_of(site).splitlines() if line.startswith("  nomad ")]

    assert shlex.split(command) == ["nomad", "node", "status", "--", odd]
    assert "<i>" not in page_of(site, accept="text/html")


def test_rows_and_commands_name_the_region_if_there_are_several() -> None:
    west = RegionNodes(RegionKey("default", "west"), judged(down("c1")))

    overview = build_nodes_overview([RegionNodes(REGION, NodesGap.UNKNOWN), west], NOW)

    assert overview.problems == ["node c1 in default/west is lost"]
    assert overview.doubt == "the state of nodes in default/global is unknown"
    assert overview.groups[0].rows[0].command == "nomad node status -region=west id-c1"


def test_unread_nodes_are_unknown_unless_the_token_may_not_list_them() -> None:
    server = [recorded(source, "2.0.5/single/bacon-mac") for source in (HEALTH, SELF, MEMBERS)]

    assert status_of(site_of(store_of(*server))) == f"unknown: {WORKS}, but the state of nodes is unknown"
    assert status_of(site_of(store_of(*server, DENIED))) == f"ok: {WORKS}; nodes are not monitored"


def test_page_does_not_turn_green_when_the_list_of_a_lost_node_expires() -> None:
    site = site_with_nodes(down("c1"))
    site.store.record(agent("a1"), DENIED)
    site.regions.configure(replace(subject, max_age=-1.0) for subject in site.regions.subjects)

    assert status_of(site) == f"unknown: {WORKS}, but the state of nodes is unknown"
    assert "servers list" not in page_of(site, "/health/live?agent=c1")


@pytest.mark.parametrize("path", ["/", "/health", "/health/live", "/health/ready", "/health/quorum"])
def test_answer_about_an_unpolled_client_says_what_the_servers_know(path: str) -> None:
    response = handle(site_with_nodes(down("c2")), get(f"{path}?agent=c2"), NOW)

    assert response.status_code == 404
    assert b"unknown agent 'c2': it is not polled. The servers list the client c2 as down. It was not" in response.body
    assert f"{BEFORE_COMMAND}nomad node status id-c2".encode() in response.body


def test_node_of_another_cluster_is_not_described() -> None:
    assert (
        page_of(site_with_nodes(down("c2")), "/health/live?agent=c2&cluster=lab") == "unknown agent 'c2' (known: a1)\n"
    )
