"""The source ``nodes``: the requests for the list of nodes, and the decoding of its pages."""

from __future__ import annotations

from dataclasses import replace
from functools import partial
from urllib.parse import quote

import msgspec
from msgspec.json import Decoder

from nomad_exporter.base.clock import Clock
from nomad_exporter.nodes.read.decoding import decode_node
from nomad_exporter.nodes.read.model import Nodes
from nomad_exporter.nodes.read.node import Node
from nomad_exporter.nomad.decoding import LenientDecoder
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.models import Role
from nomad_exporter.nomad.reply import Reply
from nomad_exporter.nomad.sizes import MIB
from nomad_exporter.nomad.sources.source import Get, NoLeader, Source, TooMany
from nomad_exporter.regions.headers import decode_index, has_leader

NODES_LIMIT = 20_000
"""Maximum number of nodes in a region. A longer list is rejected."""

PAGE_SIZE = 500
"""The number of nodes in a page after the first page. Such a page has 0.7 MB before compression."""

PATH = "/v1/nodes"
FIRST_PAGE = f"{PATH}?stale&per_page=1"
"""The first page has a single node, because its headers may show that the list has not changed."""

_BODY = Decoder(list[msgspec.Raw])


def decode(reply: Reply) -> Nodes:
    """Decode a reply: one page, or the whole list of a Nomad before 1.3, which ignores the parameters for pages.

    Raises NoLeader if the server knew no leader, ValueError or a msgspec error if the body is no list, and TooMany for
    more than ``NODES_LIMIT`` nodes.
    """
    nodes = _decode_list(reply)
    if not nodes.has_leader:
        raise NoLeader  # Only a leader updates the list, so a node that has died would still be listed as ready.
    return nodes


def _decode_list(reply: Reply) -> Nodes:
    raw_nodes = _BODY.decode(reply.body)
    if len(raw_nodes) > NODES_LIMIT:
        raise TooMany(f"more than {NODES_LIMIT} nodes")
    decoder = LenientDecoder()
    nodes: dict[str, Node] = {}
    for raw in raw_nodes:
        node = decode_node(raw, decoder)
        if node:
            nodes[node.id] = node
    return Nodes(
        tuple(nodes.values()),
        index=decode_index(reply),
        next_token=reply.headers.get(b"x-nomad-nexttoken", b"").decode("latin-1"),
        invalid_fields=tuple(decoder.invalid_fields),
        has_leader=has_leader(reply),
    )


_NO_TIME_LEFT = Failure(FailureReason.TIMEOUT, "no time left to read all nodes")
_TOO_MANY = Failure(FailureReason.TOO_LARGE, f"more than {NODES_LIMIT} nodes")


def _request(get: Get[Nodes], clock: Clock, seconds: float, previous: Nodes | None, query: str = "") -> Nodes | Failure:
    """Request the first node. If the index has moved since the ``previous`` answer, also request all other nodes."""
    began = clock()
    page = get(FIRST_PAGE + query, seconds)
    if isinstance(page, Failure):
        return page
    if previous and page.index is not None and page.index == previous.index:
        return previous
    pages = [page]
    while pages[-1].next_token:
        remaining = seconds - clock().since(began)
        page = _request_page(get, pages[-1].next_token, query, remaining)
        if isinstance(page, Failure):
            return replace(page, has_partial_response=True)
        pages.append(page)
        if _is_too_long(pages):
            return _TOO_MANY
    return _join(pages, previous)


def _request_page(get: Get[Nodes], token: str, query: str, seconds: float) -> Nodes | Failure:
    if seconds <= 0:
        return _NO_TIME_LEFT
    return get(f"{PATH}?stale&per_page={PAGE_SIZE}&next_token={quote(token, safe='')}{query}", seconds)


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


NODES = Source(
    name="nodes",
    path=PATH,
    decode=decode,
    body_limit=16 * MIB,  # The whole list of a Nomad before 1.3 has 1.4 kB a node.
    accepts_gzip=True,
    permission="node:read",
    role=Role.SERVER,
    needs_leader=True,
    requests=_request,
)


# Every version of Nomad can select nodes by a prefix of the ID, and hardly any node has this prefix.
NODES_INDEX = replace(NODES, path=f"{FIRST_PAGE}&prefix=00000000", decode=_decode_list, requests=None)
"""The index of the list and whether there is a leader, without the nodes."""


def matching_nodes(expression: str) -> Source[Nodes]:
    """Return the source of the nodes that match a filter expression. An empty expression matches all nodes.

    Unlike ``NODES``, this source also accepts the answer of a server without a leader.
    """
    query = f"&filter={quote(expression, safe='')}" if expression else ""
    return replace(NODES, decode=_decode_list, requests=partial(_request, query=query))
