"""The requests for the list of nodes, and the decoding of its pages.

The first request asks for a single node, to see whether the list's Raft index has changed. In a busy cluster it always
has, because every update of an allocation raises it. The whole list then follows in pages, compressed with gzip. If no
node has changed, no node is judged or rendered again, and discovery does not repeat its filters.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping
from dataclasses import replace
from functools import lru_cache, partial
from typing import Annotated
from urllib.parse import quote

import msgspec
from msgspec.json import Decoder

from nomad_exporter.base.text import printable, truncate
from nomad_exporter.nodes.read.model import Nodes
from nomad_exporter.nodes.read.node import NODE_STATUSES, Drain, Driver, Node
from nomad_exporter.nomad.bounded import SMALL_BODY_ENTRIES, BoundedDecoder
from nomad_exporter.nomad.decoding import BOOLEAN, ERRORS, OBJECT, TEXT_LIMIT, LenientDecoder, shared
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.reply import Reply
from nomad_exporter.nomad.session import NoLeader, NomadRequest, Session
from nomad_exporter.nomad.sizes import MIB
from nomad_exporter.regions.headers import REPLAYING, decode_index, has_leader, is_replaying

NODES_LIMIT = 40_000
"""Maximum number of nodes in a region. A longer list is rejected."""

PAGE_SIZE = 500
"""The number of nodes in a page after the first page. Such a page has 0.7 MB before compression."""

PAGE_SECONDS = 0.2
"""How much more time a read gets for each page after the first ``PAGES_IN_TIMEOUT`` pages."""

PAGES_IN_TIMEOUT = 3

PATH = "/v1/nodes"
FIRST_PAGE = f"{PATH}?stale&per_page=1"
"""The first page has a single node, because its headers may show that the list has not changed."""

_NO_NODE = "prefix=00000000"
"""Every version of Nomad can select nodes by a prefix of the ID, and hardly any node has this prefix."""

_BODY = BoundedDecoder(Decoder(list[msgspec.Raw]), NODES_LIMIT, "nodes")
_NO_NODES: Mapping[str, Node] = {}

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


def decode(reply: Reply, known: Mapping[str, Node] = _NO_NODES) -> Nodes:
    """Decode a reply: one page, or the whole list of a Nomad before 1.3, which ignores the parameters for pages.

    Raises NoLeader if the server knew no leader, ValueError or a msgspec error if the body is no list, and TooMany for
    more than ``NODES_LIMIT`` nodes. The ``known`` nodes are not decoded again unless they were modified.
    """
    nodes = _decode_list(reply, known)
    if not nodes.has_leader:
        raise NoLeader  # Only a leader updates the list, so a node that has died would still be listed as ready.
    return nodes


def _decode_list(reply: Reply, known: Mapping[str, Node] = _NO_NODES) -> Nodes:
    raw_nodes = _BODY.decode(reply.body)
    decoder = LenientDecoder()
    nodes: dict[str, Node] = {}
    for raw in raw_nodes:
        node = _decode_node(raw, decoder, known)
        if node:
            nodes[node.id] = node
    return Nodes(
        tuple(nodes.values()),
        index=decode_index(reply),
        next_token=reply.headers.get(b"x-nomad-nexttoken", b"").decode("latin-1"),
        invalid_fields=tuple(decoder.invalid_fields),
        has_leader=has_leader(reply),
    )


NODE_LIST = NomadRequest(
    PATH,
    decode,
    body_limit=64 * MIB,  # The whole list of a Nomad before 1.3 has 1.4 kB a node.
    accepts_gzip=True,
    out_of_time=Failure(FailureReason.TIMEOUT, "no time left to read all nodes"),
)
"""What the requests for all pages have in common. Each page adds its own query."""

_WITH_OR_WITHOUT_LEADER = replace(NODE_LIST, decode=_decode_list)
_TOO_MANY = Failure(FailureReason.TOO_LARGE, f"more than {NODES_LIMIT} nodes")


def read_node_list(session: Session, previous: Nodes | None) -> Nodes | Failure:
    """Return all nodes. Return the ``previous`` answer if its index shows that nothing has changed.

    The session's timeout is meant for a single poll, so a long list extends it.
    """
    session.request_timeout = session.timeout
    # Invalid fields are counted during decoding. If the last list had any, decode every node again to count them.
    known = previous.by_id if previous and not previous.invalid_fields else _NO_NODES
    request = replace(NODE_LIST, decode=partial(decode, known=known))
    nodes = _read_pages(session, request, previous=previous, seconds_per_page=PAGE_SECONDS)
    if isinstance(nodes, Failure) or previous is None or nodes is previous:
        return nodes
    return replace(nodes, restored_at=session.began if _has_gone_back(previous, nodes) else previous.restored_at)


def _has_gone_back(previous: Nodes, nodes: Nodes) -> bool:
    """Return whether a node is in an earlier state than before. The index of the list soon rises again."""
    if nodes.listed is previous.listed:
        return False
    before = previous.by_id
    return any(0 < node.modify_index < before.get(node.id, node).modify_index for node in nodes.listed)


def read_matching_nodes(expression: str, session: Session) -> Nodes | Failure:
    """Return the nodes that match a filter expression, even from a server without a leader.

    An empty expression matches all nodes.
    """
    query = f"&filter={quote(expression, safe='')}" if expression else ""
    return _read_pages(session, _WITH_OR_WITHOUT_LEADER, query=query)


def read_nodes_index(session: Session) -> Nodes | Failure:
    """Return the index of the list and whether there is a leader, without the nodes."""
    return session.get(replace(_WITH_OR_WITHOUT_LEADER, path=f"{FIRST_PAGE}&{_NO_NODE}"))


def read_leaders_index(session: Session) -> int | Failure | None:
    """Return the index of the list as the leader has it."""
    return session.get(NomadRequest(f"{PATH}?per_page=1&{_NO_NODE}", decode_index))


def _read_pages(
    session: Session,
    request: NomadRequest[Nodes],
    *,
    query: str = "",
    previous: Nodes | None = None,
    seconds_per_page: float = 0.0,
) -> Nodes | Failure:
    """Request the first node. If the index has moved since the ``previous`` answer, also request all other nodes."""
    page = session.get(replace(request, path=FIRST_PAGE + query))
    if isinstance(page, Failure):
        return page
    if previous and page.index is not None and page.index == previous.index:
        return previous
    if previous and is_replaying(page.index, previous.index, partial(read_leaders_index, session)):
        return REPLAYING
    pages = [page]
    while page.next_token:
        if len(pages) >= PAGES_IN_TIMEOUT:
            session.timeout += seconds_per_page
        path = f"{PATH}?stale&per_page={PAGE_SIZE}&next_token={quote(page.next_token, safe='')}{query}"
        page = session.get(replace(request, path=path))
        if isinstance(page, Failure):
            return replace(page, has_partial_response=True)
        pages.append(page)
        if _is_too_long(pages):
            return _TOO_MANY
    return _join(pages, previous)


def _is_too_long(pages: list[Nodes]) -> bool:
    # Pages count, too, because a faulty server could send empty pages without end.
    if len(pages) > NODES_LIMIT / PAGE_SIZE + 1:
        return True
    return sum(len(page.listed) for page in pages) > NODES_LIMIT


def _join(pages: list[Nodes], previous: Nodes | None) -> Nodes:
    """Return the nodes of all pages.

    The result has the index of the first page, so the next poll finds a change that happened between two pages.
    """
    nodes_by_id = {node.id: node for page in pages for node in page.listed}
    listed = tuple(nodes_by_id.values())
    # In a busy cluster, the index moves all the time while the nodes stay the same. Keep the old tuple then, because
    # discovery tests with "is" whether a node has changed.
    if previous and previous.listed == listed:
        listed = previous.listed
    invalid_fields = tuple(name for page in pages for name in page.invalid_fields)
    return replace(pages[0], listed=listed, next_token="", invalid_fields=invalid_fields)


def _decode_node(raw: msgspec.Raw, decoder: LenientDecoder, known: Mapping[str, Node]) -> Node | None:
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
