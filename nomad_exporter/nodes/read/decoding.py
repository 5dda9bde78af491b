"""The decoding of one node in the list of nodes."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping
from functools import lru_cache
from typing import Annotated

import msgspec
from msgspec.json import Decoder

from nomad_exporter.base.text import printable, truncate
from nomad_exporter.nodes.read.node import NODE_STATUSES, Drain, Driver, Node
from nomad_exporter.nomad.bounded import SMALL_BODY_ENTRIES, BoundedDecoder
from nomad_exporter.nomad.decoding import BOOLEAN, ERRORS, OBJECT, TEXT_LIMIT, LenientDecoder, shared

DRIVERS_LIMIT = 32
"""Maximum number of detected task drivers of one node. Of more drivers, the unhealthy ones are kept first."""

_Text = Annotated[str, msgspec.Meta(max_length=TEXT_LIMIT)]


class _Node(msgspec.Struct, rename="pascal"):
    id: _Text = msgspec.field(name="ID")
    name: _Text = ""
    address: _Text = ""
    datacenter: _Text = ""
    node_pool: _Text = ""
    node_class: _Text = ""
    version: _Text = ""
    status: _Text = ""
    scheduling_eligibility: _Text = ""
    drain: bool | None = None
    create_index: int = 0
    modify_index: int = 0
    # These are decoded apart, so that what a driver plugin reports cannot hide the whole node.
    last_drain: msgspec.Raw = msgspec.Raw()
    drivers: msgspec.Raw = msgspec.Raw()


class _Indexes(msgspec.Struct, rename="pascal"):
    create_index: int = 0
    modify_index: int = 0


class _Drain(msgspec.Struct, rename="pascal"):
    status: _Text = ""
    updated_at: _Text = ""


class _Driver(msgspec.Struct, rename="pascal"):
    detected: bool = False
    healthy: bool = False
    health_description: str = ""


_NODE = Decoder(_Node)
_INDEXES = Decoder(_Indexes)
_DRAIN = Decoder(_Drain)
_DRIVERS = BoundedDecoder(Decoder(dict[_Text, _Driver | None]), SMALL_BODY_ENTRIES)
_ELIGIBILITIES = {"eligible": True, "ineligible": False}


def decode_node(raw: msgspec.Raw, decoder: LenientDecoder, known: Mapping[str, Node]) -> Node | None:
    """Decode one node. Return None if it has no valid ID. A node without a valid name is named after its ID.

    ``known`` are the nodes of an earlier list, by their IDs. A node that has not been modified stays the same object.
    """
    try:
        fields = _NODE.decode(raw)
    except ERRORS:
        # This takes four times as long, and there can be thousands of nodes. So only a node that needs it gets it.
        fields = _decode_field_by_field(raw, decoder)
    if not fields.id:
        decoder.mark_invalid("[]")
        return None
    if fields.status not in ("", *NODE_STATUSES):
        decoder.mark_invalid("[].Status")
    old = known.get(fields.id)
    if old and _is_unmodified(old, fields):
        return old
    return Node(
        printable(fields.id),
        printable(fields.name or fields.id),
        address=printable(fields.address),
        datacenter=shared(printable(fields.datacenter)),
        pool=shared(printable(fields.node_pool)),
        node_class=shared(printable(fields.node_class)),
        version=shared(printable(fields.version)),
        status=shared(fields.status) if fields.status in NODE_STATUSES else "",
        eligible=_ELIGIBILITIES.get(fields.scheduling_eligibility),
        draining=fields.drain,
        last_drain=_decode_drain(fields.last_drain, decoder),
        # Since 1.1, Nomad sends null for a node that was never drained. Before, the key is missing.
        has_drain_history=len(fields.last_drain) > 0,
        drivers=_decode_drivers(fields.drivers, decoder),
        create_index=fields.create_index,
        modify_index=fields.modify_index,
    )


def _is_unmodified(old: Node, new: _Node) -> bool:
    # Nomad raises the index whenever a node changes. To be safe, the status, name and address are compared too.
    has_same_index = new.modify_index > 0 and new.modify_index == old.modify_index
    return has_same_index and (new.status, new.name, new.address) == (old.status, old.name, old.address)


def _decode_field_by_field(raw: msgspec.Raw, decoder: LenientDecoder) -> _Node:
    """Return the valid fields of a node that has an invalid field. The ID is empty if there is no such node."""
    try:
        values = defaultdict(msgspec.Raw, OBJECT.decode(raw))
    except ERRORS:
        return _Node(id="")
    indexes = decoder.read(raw, _INDEXES, "[].ModifyIndex") or _Indexes()
    return _Node(
        id=decoder.text(values["ID"], "[].ID"),
        name=decoder.name(values["Name"], "[].Name"),
        address=decoder.text(values["Address"], "[].Address"),
        # These three are names, too. If they were left out, a node of another group could replace this node.
        datacenter=decoder.name(values["Datacenter"], "[].Datacenter"),
        node_pool=decoder.name(values["NodePool"], "[].NodePool"),
        node_class=decoder.name(values["NodeClass"], "[].NodeClass"),
        version=decoder.text(values["Version"], "[].Version"),
        status=decoder.text(values["Status"], "[].Status"),
        scheduling_eligibility=decoder.text(values["SchedulingEligibility"], "[].SchedulingEligibility"),
        drain=decoder.read(values["Drain"], BOOLEAN, "[].Drain"),
        create_index=indexes.create_index,
        modify_index=indexes.modify_index,
        last_drain=values["LastDrain"],
        drivers=values["Drivers"],
    )


def _decode_drain(raw: msgspec.Raw, decoder: LenientDecoder) -> Drain | None:
    drain = decoder.read(raw, _DRAIN, "[].LastDrain")
    if drain is None:
        return None
    return Drain(is_complete=drain.status == "complete", updated_at=drain.updated_at)


def _decode_drivers(raw: msgspec.Raw, decoder: LenientDecoder) -> tuple[Driver, ...]:
    """Return the detected drivers. Nomad also lists the drivers that are not installed, and calls them unhealthy."""
    reported = decoder.read(raw, _DRIVERS, "[].Drivers") or {}
    detected = {}
    for name, fields in reported.items():
        if name and fields and fields.detected:
            description = "" if fields.healthy else truncate(fields.health_description, TEXT_LIMIT)
            driver = _shared_driver(name, fields.healthy, description)
            detected[driver.name] = driver
    drivers = list(detected.values())
    if len(drivers) > DRIVERS_LIMIT:
        decoder.mark_invalid("[].Drivers")
        drivers.sort(key=lambda driver: (driver.is_healthy, driver.name))
    return tuple(sorted(drivers[:DRIVERS_LIMIT]))


@lru_cache(maxsize=256)
def _shared_driver(name: str, is_healthy: bool, description: str) -> Driver:
    """Return a driver. Thousands of nodes report the same few drivers, and then share these objects."""
    return Driver(printable(name), is_healthy, printable(description))
