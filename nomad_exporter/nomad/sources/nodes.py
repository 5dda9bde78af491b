"""The source ``nodes``: the clients of a region, as its servers know them. One server of each region is polled."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterable, Mapping
from dataclasses import KW_ONLY, dataclass, field, replace
from functools import cached_property, partial
from typing import Annotated
from urllib.parse import quote

import msgspec
from msgspec.json import Decoder

from nomad_exporter.base.clock import Clock
from nomad_exporter.base.text import printable
from nomad_exporter.nomad.decoding import TEXT_LIMIT, LenientDecoder
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.models import Role
from nomad_exporter.nomad.reply import Reply
from nomad_exporter.nomad.sizes import MIB
from nomad_exporter.nomad.sources.source import Get, NoLeader, Source, TooMany

DOWN = "down"
NODE_STATUSES = ("initializing", "ready", "disconnected", DOWN)


@dataclass(frozen=True, slots=True)
class Node:
    """A client as the servers know it. What they did not report is empty or None."""

    id: str
    name: str
    _: KW_ONLY
    address: str = ""
    """The host of its HTTP API, without the port."""
    datacenter: str = ""
    pool: str = ""
    node_class: str = ""
    version: str = ""
    status: str = ""
    eligible: bool | None = None
    draining: bool | None = None
    create_index: int = 0
    """An index of the Raft log, as is ``modify_index``."""
    modify_index: int = 0
    own_name: str = ""
    """The name that the node has registered, if ``name`` is another one."""

    @property
    def is_lost(self) -> bool:
        """Whether the node is down and eligible: nobody drained it before."""
        return self.status == DOWN and bool(self.eligible)


@dataclass(frozen=True, slots=True)
class NodeNames:
    """The labels ``agent`` that discovery has given out in a region, so that a node has the name of its agent."""

    by_id: Mapping[str, str] = field(default_factory=dict)
    reserved: frozenset[str] = frozenset()
    """The names of the servers, which no other node may have."""
    suffix: str = ""
    """What ends the name of every other node: the region, if the cluster has several."""


OWN_NAMES = NodeNames()
"""The names without discovery: each node has its own name, as far as that is unique."""


@dataclass(frozen=True, eq=False)
class Nodes:
    """The answer to ``GET /v1/nodes``. It equals only itself: while no node changes, it stays the same object."""

    listed: tuple[Node, ...]
    """The nodes as Nomad lists them, each ID once."""
    index: int | None = None
    """The index of the newest change of any node; None if the server did not report it."""
    next_token: str = ""
    """Where the next page begins; empty if there is none."""
    invalid_fields: tuple[str, ...] = ()
    omitted: Mapping[str, int] = field(default_factory=dict)
    has_leader: bool = True
    names: NodeNames = OWN_NAMES

    def with_names(self, names: NodeNames) -> Nodes:
        """Return the answer whose ``current`` nodes have these names; the same object if they have them already."""
        return self if names is self.names or names == self.names else replace(self, names=names)

    @cached_property
    def current(self) -> tuple[Node, ...]:
        """The nodes that were not replaced, sorted by name. Each has a name of its own."""
        return tuple(sorted(_name_uniquely(_without_replaced(self.listed), self.names), key=lambda node: node.name))

    @cached_property
    def counts(self) -> Mapping[tuple[str, bool], int]:
        """The number of current nodes by status and eligibility, zeros included."""
        tally = Counter((node.status, node.eligible) for node in self.current)
        return {(status, eligible): tally[status, eligible] for status in NODE_STATUSES for eligible in (True, False)}

    @cached_property
    def lost(self) -> tuple[str, ...]:
        """The names of the current nodes that are lost."""
        return tuple(node.name for node in self.current if node.is_lost)


def _without_replaced(nodes: Collection[Node]) -> list[Node]:
    """Return the nodes without those that are down and have a successor.

    A successor is not down and has the same name, and either the same address, or was created after the old node went
    down.
    """
    living = [node for node in nodes if node.status != DOWN]
    places = {(node.name, node.address) for node in living}
    newest = {node.name: node.create_index for node in sorted(living, key=lambda node: node.create_index)}
    return [
        node
        for node in nodes
        if node.status != DOWN
        or not ((node.name, node.address) in places or newest.get(node.name, 0) > node.modify_index)
    ]


def _name_uniquely(nodes: Iterable[Node], names: NodeNames) -> Iterable[Node]:
    """Yield each node with its name from ``names``, or else with a name that is still free.

    The oldest node chooses first. A node whose own name is taken has a part of its ID, or the whole ID, in its name.
    """
    taken = {*names.reserved, *names.by_id.values()}
    for node in sorted(nodes, key=lambda node: (node.create_index, node.id)):
        name = names.by_id.get(node.id)
        if name is None:
            choices = (choice + names.suffix for choice in possible_names(node.name, node.id))
            name = next((choice for choice in choices if choice not in taken), None)
        if name:  # Only a node that imitates the names of others has none.
            taken.add(name)
            yield node if name == node.name else replace(node, name=name, own_name=node.name)


def possible_names(name: str, node_id: str) -> tuple[str, ...]:
    """Return the labels ``agent`` that a node can have, the preferred one first."""
    return name, f"{name}-{node_id[:8]}", f"{name}-{node_id}"


# Decoding and requests.


NODES_LIMIT = 20_000
"""Maximum number of nodes in a region. A longer list is rejected."""

PAGE_SIZE = 500
"""The number of nodes in a page after the first one; such a page has 0.7 MB."""

PATH = "/v1/nodes"
FIRST_PAGE = f"{PATH}?stale&per_page=1"

_Text = Annotated[str, msgspec.Meta(max_length=TEXT_LIMIT)]


class _Node(msgspec.Struct, rename="pascal"):
    id: _Text = msgspec.field(name="ID")
    name: _Text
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


_BODY = Decoder(list[msgspec.Raw])
_NODE = Decoder(_Node)
_ELIGIBILITIES = {"eligible": True, "ineligible": False}
_INDEX_DIGITS = 20  # A Raft index has 64 bits.


def decode(reply: Reply) -> Nodes:
    """Decode a reply: one page, or the whole list of a Nomad before 1.3, which ignores the parameters for pages.

    Raises NoLeader if the server knew no leader, ValueError or a msgspec error if the body is no list, and TooMany for
    more than ``NODES_LIMIT`` nodes.
    """
    nodes = _decode_list(reply)
    if not nodes.has_leader:
        raise NoLeader  # Without a leader, no state changes, whatever happens to a node.
    return nodes


def _decode_list(reply: Reply) -> Nodes:
    raw_nodes = _BODY.decode(reply.body)
    if len(raw_nodes) > NODES_LIMIT:
        raise TooMany(f"more than {NODES_LIMIT} nodes")
    decoder = LenientDecoder()
    nodes: dict[str, Node] = {}
    for raw in raw_nodes:
        if node := _decode_node(raw, decoder):
            nodes[node.id] = node
    return Nodes(
        tuple(nodes.values()),
        _decode_index(reply),
        reply.headers.get(b"x-nomad-nexttoken", b"").decode("latin-1"),
        tuple(decoder.invalid_fields),
        has_leader=reply.headers.get(b"x-nomad-knownleader") != b"false",
    )


def _decode_index(reply: Reply) -> int | None:
    """Return the Raft index in the headers; None if there is none. Raises ValueError, which quotes no header."""
    header = reply.headers.get(b"x-nomad-index", b"").strip()
    if not header:
        return None
    if not header.isdigit() or len(header) > _INDEX_DIGITS:
        raise ValueError("header X-Nomad-Index is not a number")
    return int(header)


def _decode_node(raw: msgspec.Raw, decoder: LenientDecoder) -> Node | None:
    """Decode one node; None if it has no ID or no name, or a value of another type."""
    # Not field by field as in other sources: that takes four times as long, and there can be thousands of nodes.
    fields = decoder.read(raw, _NODE, "[]")
    if fields is None or not (fields.id and fields.name):
        return None
    if fields.status not in ("", *NODE_STATUSES):
        decoder.mark_invalid("[].Status")
    return Node(
        printable(fields.id),
        printable(fields.name),
        address=printable(fields.address),
        datacenter=printable(fields.datacenter),
        pool=printable(fields.node_pool),
        node_class=printable(fields.node_class),
        version=printable(fields.version),
        status=fields.status if fields.status in NODE_STATUSES else "",
        eligible=_ELIGIBILITIES.get(fields.scheduling_eligibility),
        draining=fields.drain,
        create_index=fields.create_index,
        modify_index=fields.modify_index,
    )


def _request(get: Get[Nodes], clock: Clock, seconds: float, previous: Nodes | None, query: str = "") -> Nodes | Failure:
    """Request the first node and, if any node has changed since the ``previous`` answer, the pages with the others."""
    began = clock()
    page = get(FIRST_PAGE + query, seconds)
    if isinstance(page, Failure):
        return page
    if previous and page.index is not None and page.index == previous.index:
        return previous
    pages = [page]
    while page.next_token:
        remaining = seconds - clock().since(began)
        path = f"{PATH}?stale&per_page={PAGE_SIZE}&next_token={quote(page.next_token, safe='')}"
        following = get(path + query, remaining) if remaining > 0 else _NO_TIME_LEFT
        if isinstance(following, Failure):
            return replace(following, has_partial_response=True)
        page = following
        pages.append(page)
        if len(pages) > NODES_LIMIT / PAGE_SIZE + 1 or sum(len(each.listed) for each in pages) > NODES_LIMIT:
            return _TOO_MANY
    return _join(pages)


_NO_TIME_LEFT = Failure(FailureReason.TIMEOUT, "no time left to read all nodes")
_TOO_MANY = Failure(FailureReason.TOO_LARGE, f"more than {NODES_LIMIT} nodes")


def _join(pages: list[Nodes]) -> Nodes:
    """Return the nodes of all pages, with the index of the first one: a later change is found by the next poll."""
    if len(pages) == 1:
        return pages[0]
    nodes = {node.id: node for page in pages for node in page.listed}
    invalid_fields = tuple(name for page in pages for name in page.invalid_fields)
    return Nodes(tuple(nodes.values()), pages[0].index, invalid_fields=invalid_fields)


NODES = Source(
    name="nodes",
    path=PATH,
    decode=decode,
    body_limit=16 * MIB,  # The whole list of a Nomad before 1.3 has 1.4 kB a node.
    accepts_gzip=True,
    permission="node:read",
    role=Role.SERVER,
    needs_leader=True,
    once_per_region=True,
    requests=_request,
)


# Every version selects by the prefix of the ID, and hardly a node has this one.
NODES_INDEX = replace(NODES, path=f"{FIRST_PAGE}&prefix=00000000", decode=_decode_list, requests=None)
"""The index of the list and whether there is a leader, without the nodes."""


def matching_nodes(expression: str) -> Source[Nodes]:
    """Return the source of the nodes that match a filter expression, or of all; it also answers without a leader."""
    query = f"&filter={quote(expression, safe='')}" if expression else ""
    return replace(NODES, decode=_decode_list, requests=partial(_request, query=query))
