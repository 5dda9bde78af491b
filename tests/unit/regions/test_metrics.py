"""Rendering a listing: only changed items are rendered again, and no more items than the budget allows."""

from __future__ import annotations

from dataclasses import replace
from functools import cache

from nomad_exporter.nodes.judge.all_nodes import judge_nodes
from nomad_exporter.nodes.metrics import NODE_METRICS
from nomad_exporter.nodes.read.model import Nodes
from nomad_exporter.nodes.read.node import Node
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.regions.lists import Listing
from nomad_exporter.regions.metrics import render_listing
from tests.support.pages import NOW
from tests.support.regions import ANY_SERVER, region_store
from tests.support.scraping import parse_page

HOUR = 3600.0


def node(number, status="ready"):
    return Node(str(number), f"c{number}", status=status)


@cache
def region_list_with(items_per_hour):
    (region_list,) = region_store(metrics=replace(NODE_METRICS, items_per_hour=items_per_hour)).region_lists
    return region_list


def listing(*nodes, seconds=0.0, items_per_hour=100):
    region_list = region_list_with(items_per_hour)
    answer = Nodes(nodes)
    judgement = judge_nodes(answer, None, NOW.wall)
    return Listing(
        RegionKey("default", "global"), region_list, answer, NOW + seconds, NOW + seconds, ANY_SERVER, judgement
    )


def chunks_by_node(rendered):
    return {judged.node: chunks for judged, chunks in rendered.item_chunks.items()}


def test_only_changed_nodes_are_rendered_again():
    before = render_listing(listing(node(1), node(2)), None)
    after = render_listing(listing(node(1), node(2, "down")), before)

    assert chunks_by_node(after)[node(1)] is chunks_by_node(before)[node(1)]
    assert (
        parse_page(b"".join(chunks_by_node(after)[node(2, "down")]).decode()).value("nomad_node_status", status="down")
        == 1
    )
    assert node(2) not in chunks_by_node(after)


def test_same_answer_is_not_rendered_again():
    first = listing(node(1))
    before = render_listing(first, None)

    assert render_listing(replace(first, answered=NOW + 15), before) is before


def test_nodes_beyond_the_budget_are_left_out_and_counted():
    rendered = render_listing(listing(node(1), node(2), node(3), items_per_hour=2), None)

    assert list(chunks_by_node(rendered)) == [node(1), node(2)]
    assert rendered.omitted == {"nodes": 1}


def test_node_that_was_left_out_appears_in_the_next_hour_although_the_answer_is_the_same():
    full = render_listing(listing(node(1), items_per_hour=1), None)
    second = listing(node(2), items_per_hour=1)
    left_out = render_listing(second, full)
    later = render_listing(replace(second, answered=NOW + HOUR), left_out)

    assert list(chunks_by_node(left_out)) == []
    assert list(chunks_by_node(later)) == [node(2)]
