"""The request for one node, and the details that discovery needs and the list of nodes lacks."""

from __future__ import annotations

from dataclasses import dataclass
from urllib.parse import quote

import msgspec
from msgspec.json import Decoder

from nomad_exporter.nomad.agent import Address, Scheme, advertised_address
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.reply import Reply
from nomad_exporter.nomad.session import NomadRequest, Session


@dataclass(frozen=True, slots=True)
class NodeDetails:
    """The answer to ``GET /v1/node/ID``."""

    address: Address | None = None
    """The address of the node's HTTP API, or None if the node advertises no usable address."""
    status_updated: float = 0.0
    """When the node's status last changed, in Unix time."""


class _Body(msgspec.Struct):
    address: str = msgspec.field(name="HTTPAddr")
    has_tls: bool = msgspec.field(default=False, name="TLSEnabled")
    status_updated: float = msgspec.field(default=0.0, name="StatusUpdatedAt")


_BODY = Decoder(_Body)


def _decode(reply: Reply) -> NodeDetails:
    node = _BODY.decode(reply.body)
    scheme: Scheme = "https" if node.has_tls else "http"
    return NodeDetails(advertised_address(scheme, node.address), node.status_updated)


def read_node_details(node_id: str, session: Session) -> NodeDetails | Failure:
    """Request the details of one node."""
    return session.get(NomadRequest(node_path(node_id), _decode))


def node_path(node_id: str) -> str:
    """Return the path and the query of the request for one node."""
    return f"/v1/node/{quote(node_id, safe='')}?stale"


def concerns_only_one_node(failure: Failure) -> bool:
    """Return whether the request for a node failed because of that node, so that other nodes can still be requested."""
    # A node can register data that is invalid or too large, and the servers may have removed it meanwhile.
    return failure.reason in (FailureReason.DECODE, FailureReason.TOO_LARGE) or failure.status == 404
