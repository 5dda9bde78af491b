"""The store of regions: the newest listing, its age, and what a reload does to it."""

from __future__ import annotations

from dataclasses import replace
from functools import partial

from nomad_exporter.agents.snapshot import Reading
from nomad_exporter.nodes.judge.verdict import JudgedNodes
from nomad_exporter.nodes.read.model import NodeNames, Nodes, with_names
from nomad_exporter.nodes.read.node import Node
from nomad_exporter.nodes.sources import NODES
from nomad_exporter.nomad.agent import RegionKey
from tests.support.pages import NOW
from tests.support.regions import ANY_SERVER, region_store

EAST = RegionKey("prod", "east")
WEST = RegionKey("prod", "west")
ONE_NODE = Nodes((Node("1", "c1"),))


def store_with(*regions):
    store = region_store(max_age=45.0)
    for region in regions:
        store.record(region, Reading(NODES, ONE_NODE, NOW, 0.0), ANY_SERVER)
    return store


def fresh_answers(store, now):
    return {region: judged.answer for region, judged in store.fresh_judgements(NODES, now).items()}


def test_each_region_has_its_newest_answer():
    store = store_with(EAST, WEST)
    newer = Nodes(())
    store.record(WEST, Reading(NODES, newer, NOW + 1, 0.0), ANY_SERVER)

    assert fresh_answers(store, NOW + 1) == {EAST: ONE_NODE, WEST: newer}


def test_slow_read_does_not_replace_the_answer_of_a_read_that_began_later():
    store = store_with(EAST)

    assert store.record(EAST, Reading(NODES, Nodes(()), NOW + -1, 3.0), ANY_SERVER) is None
    assert store.get(EAST, NODES).answer is ONE_NODE


def test_old_answer_is_kept_but_not_shown():
    store = store_with(EAST)

    assert fresh_answers(store, NOW + 45) == {EAST: ONE_NODE}
    assert fresh_answers(store, NOW + 46) == {}
    assert store.get(EAST, NODES).answer is ONE_NODE


def test_only_the_regions_to_keep_remain():
    store = store_with(EAST, WEST)
    store.keep({WEST})

    assert fresh_answers(store, NOW).keys() == {WEST}


def test_disabled_list_loses_its_listings_and_takes_no_new_ones():
    store = store_with(EAST)
    store.configure([])

    assert store.record(WEST, Reading(NODES, ONE_NODE, NOW, 0.0), ANY_SERVER) is None
    assert store.fresh_entries(NOW) == []
    assert store.region_lists == ()


def test_new_names_apply_to_the_stored_answer_and_to_later_answers():
    store = store_with(EAST)
    names = {EAST: NodeNames(by_id={"1": "renamed"})}
    store.configure(replace(region_list, annotate=partial(with_names, names)) for region_list in store.region_lists)
    (stored,) = store.fresh_entries(NOW)
    later = store.record(EAST, Reading(NODES, Nodes(ONE_NODE.listed), NOW + 1, 0.0), ANY_SERVER)

    assert stored.listing.answered == NOW
    assert [judged.node.name for judged in stored.rendered.item_chunks] == ["renamed"]
    assert [judged.node.name for judged in later.rendered.item_chunks] == ["renamed"]


def test_list_is_read_and_kept_only_for_its_clusters():
    store = store_with(EAST)
    (region_list,) = store.region_lists
    store.configure([replace(region_list, clusters=frozenset({"lab"}))])

    assert not store.is_read(EAST, NODES)
    assert store.get(EAST, NODES) is None
    assert store.record(EAST, Reading(NODES, ONE_NODE, NOW, 0.0), ANY_SERVER) is None


def test_each_answer_is_judged_with_the_previous_judgement_and_the_time_of_its_request():
    calls = []

    def judge(answer, previous, now):
        calls.append((answer, previous, now))
        return judgement

    judgement = JudgedNodes(Nodes(()), ())
    store = region_store(judge=judge)
    store.record(EAST, Reading(NODES, ONE_NODE, NOW, 2.0), ANY_SERVER)
    store.record(EAST, Reading(NODES, ONE_NODE, NOW + 30, 2.0), ANY_SERVER)

    assert calls == [(ONE_NODE, None, NOW.wall), (ONE_NODE, judgement, NOW.wall + 30)]
    assert store.get(EAST, NODES).judgement is judgement
