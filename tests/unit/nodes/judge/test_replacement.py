"""Replacement: a fleet that refills misses no node, and a fleet that shrinks misses as many as it lacks."""

from __future__ import annotations

import random

import pytest

from tests.unit.nodes.judge.fleet import HOUR, MINUTE, Fleet


@pytest.mark.parametrize("delay", [MINUTE, 5 * HOUR])
def test_new_node_replaces_a_lost_node_also_for_a_restarted_exporter(delay):
    fleet = Fleet("a", "b")
    fleet.kill("a")
    fleet.wait(delay)
    assert fleet.missing == {"a"}

    fleet.join("c")
    assert fleet["a"].condition == "replaced"

    fleet.restart_exporter()
    assert fleet["a"].condition == "replaced"


def test_nodes_are_missing_until_the_whole_capacity_is_back():
    fleet = Fleet("a", "b", "c", "d")
    fleet.kill("a", "b", "c")
    numbers = []
    for name in "xyz":
        fleet.wait(HOUR)
        fleet.join(name)
        numbers.append(len(fleet.missing))

    assert numbers == [2, 1, 0]


def test_replacement_that_dies_is_lost_instead_of_its_predecessor():
    fleet = Fleet("a")
    fleet.kill("a")
    fleet.join("b")
    fleet.kill("b")
    assert fleet.missing == {"b"}

    fleet.restart_exporter()
    assert fleet.missing == {"b"}


@pytest.mark.parametrize(
    "fields",
    [
        {"datacenter": "other"},
        {"pool": "other"},
        {"node_class": "other"},
        {"status": "initializing"},
        {"status": ""},
        {"eligible": False},
    ],
    ids=str,
)
def test_node_that_brings_no_such_capacity_replaces_nothing(fields):
    fleet = Fleet("a")
    fleet.kill("a")
    fleet.join("b", **fields)

    assert fleet.missing == {"a"}


def test_node_replaces_another_as_soon_as_it_is_ready():
    fleet = Fleet("a")
    fleet.kill("a")
    fleet.join("b", status="initializing")
    fleet.change("b", status="ready")

    assert fleet.missing == set()


@pytest.mark.parametrize("is_drained", [True, False])
def test_exchange_of_other_machines_does_not_hide_an_old_loss(is_drained):
    fleet = Fleet("database", "a")
    fleet.kill("database")
    fleet.wait(HOUR)
    if is_drained:
        fleet.drain("a")
    fleet.kill("a")
    fleet.join("b")
    assert fleet.missing == {"database"}

    fleet.restart_exporter()
    assert fleet.missing == {"database"}


def test_successor_of_a_purged_node_does_not_replace_a_second_node():
    fleet = Fleet("database", "a")
    fleet.kill("database")
    fleet.wait(HOUR)
    fleet.kill("a")
    fleet.join("b")
    fleet.purge("a")

    assert fleet.missing == {"database"}


def test_node_stays_replaced_when_its_successor_is_purged():
    fleet = Fleet("a")
    fleet.kill("a")
    fleet.join("b")
    fleet.drain("b")
    fleet.kill("b")
    fleet.purge("b")
    assert fleet["a"].condition == "replaced"

    fleet.purge("a")
    assert fleet.judged.successors == {}


def test_rebuilt_machine_replaces_only_itself():
    fleet = Fleet("database", "a")
    fleet.kill("database")
    fleet.join("a-again", name="a", address="a")
    fleet.kill("a")

    assert fleet.missing == {"database"}


def test_node_that_returns_and_dies_again_is_lost():
    fleet = Fleet("a")
    fleet.kill("a")
    fleet.join("b")
    fleet.change("a", status="ready")
    fleet.wait(HOUR)
    fleet.kill("a")

    assert fleet.missing == {"a"}


@pytest.mark.parametrize("delay", [MINUTE, HOUR])
def test_disconnected_node_is_replaced_although_its_index_moves(delay):
    fleet = Fleet("a")
    fleet.change("a", status="disconnected")
    fleet.wait(delay)
    fleet.join("b", status="initializing")
    fleet.change("a", status="disconnected")
    fleet.change("b", status="ready")
    assert fleet["a"].condition == "replaced"

    fleet.change("a", status="disconnected")
    fleet.restart_exporter()
    assert fleet["a"].condition == "replaced"

    fleet.kill("a")
    assert fleet["a"].condition == "replaced"


def test_in_a_fleet_that_always_replaces_some_nodes_the_oldest_loss_is_replaced_first():
    fleet = Fleet("a", "b")
    fleet.kill("a")
    fleet.wait(MINUTE)
    fleet.kill("b")
    fleet.wait(MINUTE)
    fleet.join("c")

    assert fleet.missing == {"b"}


@pytest.mark.parametrize(
    ("age", "lead", "expected"),
    [
        pytest.param(HOUR, 10 * MINUTE, "replaced", id="shortly before"),
        pytest.param(HOUR, 11 * MINUTE, "lost", id="long before"),
        pytest.param(5 * MINUTE, MINUTE, "replaced", id="young machine"),
        pytest.param(MINUTE, MINUTE, "lost", id="started together"),
    ],
)
def test_node_that_registered_before_the_loss_replaces_only_an_older_node(age, lead, expected):
    fleet = Fleet("a")
    fleet.wait(age)
    fleet.join("b")
    fleet.wait(lead)
    fleet.kill("a")

    assert fleet["a"].condition == expected

    fleet.wait(HOUR)
    fleet.restart_exporter()
    assert fleet["a"].condition == expected


def test_node_that_was_drained_and_stopped_before_a_loss_replaces_nothing():
    fleet = Fleet("a")
    fleet.wait(HOUR)
    fleet.join("b")
    fleet.drain("b")
    fleet.kill("b")
    fleet.wait(MINUTE)
    fleet.kill("a")
    assert fleet.missing == {"a"}

    fleet.restart_exporter()
    assert fleet.missing == {"a"}


def test_scale_in_does_not_take_the_replacement_of_a_loss():
    fleet = Fleet("surplus", "a")
    fleet.wait(HOUR)
    fleet.drain("surplus")
    fleet.kill("surplus")
    fleet.wait(MINUTE)
    fleet.join("b")
    fleet.wait(MINUTE)
    fleet.kill("a")

    assert fleet.missing == set()


def test_early_replacements_do_not_pass_an_old_gap_from_node_to_node():
    fleet = Fleet("old", "0")
    fleet.kill("old")
    for number in range(3):
        fleet.wait(HOUR)
        fleet.join(str(number + 1))
        fleet.wait(2 * MINUTE)
        fleet.kill(str(number))
        assert fleet.missing == {"old"}

    fleet.restart_exporter()
    assert fleet.missing == {"old"}

    fleet.purge("old")
    assert fleet.missing == set()


@pytest.mark.ci
@pytest.mark.parametrize("seed", range(20))
def test_missing_nodes_are_what_the_fleet_lacks_of_its_largest_size(seed):
    """The events are further apart than an exchange, so the oracle is a plain count."""
    generator = random.Random(seed)  # noqa: S311
    living = [f"first-{number}" for number in range(5)]
    fleet = Fleet(*living)
    largest = len(living)
    for number in range(60):
        fleet.wait(11 * MINUTE)
        if generator.random() < 0.1:
            fleet.restart_exporter()
        elif living and generator.random() < 0.5:
            fleet.kill(living.pop(generator.randrange(len(living))))
        else:
            living.append(str(number))
            fleet.join(str(number))
        largest = max(largest, len(living))

        assert len(fleet.missing) == largest - len(living)


@pytest.mark.ci
@pytest.mark.parametrize("seed", range(20))
def test_quick_changes_never_hide_that_the_fleet_is_smaller_than_at_the_start(seed):
    generator = random.Random(seed)  # noqa: S311
    living = [f"first-{number}" for number in range(8)]
    fleet = Fleet(*living)
    for number in range(80):
        fleet.wait(generator.choice([0, MINUTE, 4 * MINUTE, 15 * MINUTE]))
        if number % 16 == 15:
            fleet.restart_exporter()
        if living and generator.random() < 0.55:
            fleet.kill(living.pop(generator.randrange(len(living))))
        else:
            living.append(str(number))
            fleet.join(str(number))

        assert len(fleet.missing) >= 8 - len(living)
        assert len(set(fleet.judged.successors.values())) == len(fleet.judged.successors)


@pytest.mark.parametrize("is_restarted", [False, True])
@pytest.mark.parametrize("address", ["edge", "elsewhere"])
@pytest.mark.parametrize(
    ("namesakes", "new_name", "is_expected"),
    [([], "edge", False), ([], "other", True), (["twin"], None, True), (["twin"], "other", True)],
    ids=["reinstalled", "unrelated new node", "old namesake", "old namesake and unrelated new node"],
)
def test_disconnected_node_is_expected_back_unless_it_is_reinstalled(
    namesakes, new_name, is_expected, address, is_restarted
):
    fleet = Fleet("edge", *namesakes)
    for node_id in namesakes:
        fleet.change(node_id, name="edge", address=address)
    fleet.wait(HOUR)
    fleet.change("edge", status="disconnected")
    if new_name:
        fleet.join("new", name=new_name, address=address)
    fleet.change("edge", status="disconnected")  # Each missed heartbeat moves the index.
    if is_restarted:
        fleet.restart_exporter()

    assert ("edge" in fleet.judged.expected) is is_expected

    fleet.purge("edge")

    assert "edge" not in fleet.judged.expected


@pytest.mark.parametrize(("address", "expected"), [("edge", {"new"}), ("other", {"edge", "new"})])
def test_namesake_from_before_the_loss_is_a_reinstall_only_at_the_same_address(address, expected):
    fleet = Fleet("edge")
    fleet.wait(HOUR)
    fleet.join("new", name="edge", address=address)
    fleet.change("edge", status="disconnected")

    assert fleet.judged.expected == expected


def test_reinstall_counts_although_the_node_was_drained_and_has_another_class():
    fleet = Fleet("edge")
    fleet.drain("edge")
    fleet.change("edge", status="disconnected")
    fleet.join("new", name="edge", node_class="other")

    assert fleet.judged.expected == {"new"}


def test_second_reinstall_counts_after_the_first_node_has_gone_down():
    fleet = Fleet("edge")
    fleet.kill("edge")
    fleet.join("second", name="edge", address="edge")
    fleet.change("second", status="disconnected")
    fleet.join("third", name="edge", address="edge")

    assert "second" not in fleet.judged.expected


def test_one_new_namesake_is_the_reinstall_of_only_one_node():
    fleet = Fleet("a", "b")
    fleet.change("a", name="edge", status="disconnected")
    fleet.change("b", name="edge", status="disconnected")
    fleet.join("new", name="edge")
    fleet.join("unrelated")

    assert fleet.judged.expected == {"a", "new", "unrelated"}
