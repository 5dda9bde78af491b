"""The drains and the drivers of a node, as Nomad writes them and as a faulty plugin might."""

from __future__ import annotations

import json
from dataclasses import replace

import pytest

from nomad_exporter.nodes.read.node import Driver
from nomad_exporter.nodes.read.source import DRIVERS_LIMIT, NODE_LIST
from nomad_exporter.nomad.sources import Reply

HEALTHY = {"Detected": True, "Healthy": True, "HealthDescription": "Healthy"}
UNHEALTHY = {"Detected": True, "Healthy": False, "HealthDescription": "Failed to connect to docker daemon"}


def decode(**fields):
    """Return a node that is down and ineligible, and the invalid fields of its list."""
    body = [{"ID": "1", "Name": "c1", "Status": "down", "SchedulingEligibility": "ineligible", **fields}]
    answer = NODE_LIST.read(Reply(200, json.dumps(body).encode(), {}))
    return answer.listed[0], answer.invalid_fields


@pytest.mark.parametrize(
    ("fields", "is_lost"),
    [
        pytest.param({}, False, id="before Nomad 1.1"),
        pytest.param({"LastDrain": None}, True, id="never drained"),
        pytest.param({"LastDrain": {"Status": "draining"}}, True, id="draining"),
        pytest.param({"LastDrain": {"Status": "canceled"}}, True, id="canceled"),
        pytest.param({"LastDrain": {"Status": "complete", "Meta": None}}, False, id="complete"),
    ],
)
def test_ineligible_node_is_lost_unless_its_last_drain_is_complete(fields, is_lost):
    node, invalid_fields = decode(**fields)

    assert (node.is_down_without_drain, invalid_fields) == (is_lost, ())


def test_invalid_last_drain_proves_no_drain():
    node, invalid_fields = decode(LastDrain="complete")

    assert (node.is_down_without_drain, invalid_fields) == (True, ("[].LastDrain",))


@pytest.mark.parametrize(
    ("key", "attribute"),
    [("Name", "name"), ("Datacenter", "datacenter"), ("NodePool", "pool"), ("NodeClass", "node_class")],
)
def test_long_names_are_shortened_and_stay_distinct(key, attribute):
    node, invalid_fields = decode(**{key: "n" * 301})
    other, _ = decode(**{key: "n" * 302})

    assert (getattr(node, attribute), invalid_fields) == ("n" * 64 + "-22dbb7af", (f"[].{key}",))
    assert node != other


@pytest.mark.parametrize(
    ("key", "value", "lost"),
    [
        ("Name", 3, {"name": "1"}),
        ("Address", "a" * 301, {"address": ""}),
        ("Version", [], {"version": ""}),
        ("Status", "s" * 301, {"status": ""}),
        ("SchedulingEligibility", True, {"eligible": None}),
        ("Drain", "no", {"draining": None}),
        ("ModifyIndex", "7", {"modify_index": 0}),
    ],
    ids=lambda value: str(value)[:21],
)
def test_invalid_field_loses_only_itself(key, value, lost):
    valid = {"Address": "10.0.0.1", "Datacenter": "dc1", "NodePool": "default", "NodeClass": "db", "Version": "2.0.5"}
    valid |= {"Drain": False, "ModifyIndex": 2**40, "LastDrain": None, "Drivers": {"exec": HEALTHY}}
    whole, _ = decode(**valid)

    assert decode(**valid | {key: value}) == (replace(whole, **lost), (f"[].{key}",))


def test_only_detected_drivers_count():
    not_installed = {"Detected": False, "Healthy": False}
    node, _ = decode(Drivers={"exec": HEALTHY, "docker": UNHEALTHY, "qemu": not_installed, "java": None, "": HEALTHY})

    assert node.drivers == (
        Driver("docker", is_healthy=False, description="Failed to connect to docker daemon"),
        Driver("exec", is_healthy=True),
    )


@pytest.mark.parametrize("drivers", [[], {"docker": {"Detected": "yes"}}, {"x" * 301: HEALTHY}])
def test_invalid_drivers_do_not_hide_the_node(drivers):
    node, invalid_fields = decode(Drivers=drivers)

    assert (node.name, node.drivers, invalid_fields) == ("c1", (), ("[].Drivers",))


def test_texts_of_a_driver_are_printable_short_and_unique():
    node, _ = decode(Drivers={"a b": HEALTHY, "a\nb": {**UNHEALTHY, "HealthDescription": "\x1b[2J" + "x" * 999}})

    assert node.drivers == (Driver("a b", is_healthy=False, description=" [2J" + "x" * 295 + "…"),)


def test_of_too_many_drivers_the_unhealthy_are_kept():
    drivers = {f"driver-{number}": HEALTHY for number in range(DRIVERS_LIMIT)}
    node, invalid_fields = decode(Drivers={**drivers, "last": UNHEALTHY})

    assert len(node.drivers) == DRIVERS_LIMIT
    assert node.drivers[-1].name == "last"
    assert invalid_fields == ("[].Drivers",)
