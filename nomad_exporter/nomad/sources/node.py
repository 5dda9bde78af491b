"""One node of the list of nodes, for what the list does not tell. Only discovery requests it."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from urllib.parse import quote

import msgspec
from msgspec.json import Decoder

from nomad_exporter.nomad.agent import Address, advertised_address
from nomad_exporter.nomad.reply import Reply
from nomad_exporter.nomad.sources.source import Source


@dataclass(frozen=True, slots=True)
class NodeDetails:
    """The answer to ``GET /v1/node/ID``."""

    address: Address | None = None
    """That of its HTTP API; None if it is not usable."""
    status_updated: float = 0.0
    """When its status last changed, in Unix time."""
    invalid_fields: tuple[str, ...] = ()
    omitted: Mapping[str, int] = field(default_factory=dict)


class _Body(msgspec.Struct):
    address: str = msgspec.field(name="HTTPAddr")
    has_tls: bool = msgspec.field(default=False, name="TLSEnabled")
    status_updated: float = msgspec.field(default=0.0, name="StatusUpdatedAt")


_BODY = Decoder(_Body)


def _decode(reply: Reply) -> NodeDetails:
    node = _BODY.decode(reply.body)
    return NodeDetails(advertised_address("https" if node.has_tls else "http", node.address), node.status_updated)


def node_details(node_id: str) -> Source[NodeDetails]:
    """Return the source of one node."""
    return Source(name="node", path=f"/v1/node/{quote(node_id, safe='')}?stale", decode=_decode)
