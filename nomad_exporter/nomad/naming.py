"""Requests the node name of an agent.

An agent without ``name`` in its configuration reports an empty node name. A client then registers under its host name,
which only ``/v1/node/ID`` reveals. The exporter also needs the node name for an agent behind a Unix socket, whose
address has no host to name the agent after.
"""

from __future__ import annotations

from contextlib import closing

import msgspec
from msgspec.json import Decoder

from nomad_exporter.base import clock
from nomad_exporter.nomad.agent import Agent
from nomad_exporter.nomad.client.credentials import SharedCredentials
from nomad_exporter.nomad.client.network import Network
from nomad_exporter.nomad.client.transport import Transport
from nomad_exporter.nomad.decoding import ERRORS, UUID, LenientDecoder
from nomad_exporter.nomad.failures import Failure
from nomad_exporter.nomad.models import AgentSelf
from nomad_exporter.nomad.reply import Reply, Send
from nomad_exporter.nomad.session import Session
from nomad_exporter.nomad.sizes import MIB
from nomad_exporter.nomad.sources import SELF

TIMEOUT_SECONDS = 2.0
"""Timeout of ``node_name``, for all its requests together."""


class _Body(msgspec.Struct, rename="pascal"):
    name: msgspec.Raw = msgspec.Raw()


_BODY = Decoder(_Body)


def request_name(node_id: str, send: Send, seconds: float) -> str:
    """Request the node with this ID from its own client, and return the name of the node.

    Returns an empty text if the ID is no UUID, and if there is no usable response within ``seconds``.
    """
    # The ID comes from the agent and becomes part of a path, so it must be checked.
    if not UUID.fullmatch(node_id):
        return ""
    # The client forwards the request to a server. With ?stale, that server needs no leader.
    reply = send(f"/v1/node/{node_id}?stale", seconds, MIB)
    if isinstance(reply, Failure):
        return ""
    return decode_name(reply)


def decode_name(reply: Reply) -> str:
    """Return the name in a reply, or an empty text if the reply does not describe a node."""
    if reply.status != 200:
        return ""
    try:
        return LenientDecoder().name(_BODY.decode(reply.body).name, "Name")
    except ERRORS:
        return ""


def node_name(agent: Agent) -> str:
    """Return the node name of ``agent``, or its node ID if the name cannot be found.

    Every exporter that runs on the node gets the same result. If the agent does not answer within ``TIMEOUT_SECONDS``,
    return an empty text.
    """
    # Drop warnings about the token file. The log does not exist yet, and the first poll repeats them.
    transport = Transport(agent, SharedCredentials(warn=lambda _: None), Network())
    with closing(transport):
        session = Session(transport.get, clock.now, TIMEOUT_SECONDS)
        answer = SELF.poll(session)
        if isinstance(answer, Failure):
            return ""
        remaining = session.seconds_left
        return _reported_name(answer) or request_name(answer.node_id, transport.get, remaining) or answer.node_id


def _reported_name(answer: AgentSelf) -> str:
    """Return the node name in an agent's answer, or an empty text if the answer has no name."""
    if answer.node_name:
        return answer.node_name
    # A server has a name in gossip even if its configuration sets no name.
    if answer.member:
        return answer.member.name.removesuffix(f".{answer.region}")
    return ""
