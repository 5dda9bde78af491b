"""The source ``members``: the servers in gossip. The source ``self`` also uses ``decode_member``."""

from __future__ import annotations

import msgspec
from msgspec.json import Decoder

from nomad_exporter.nomad.agent import join_host_port
from nomad_exporter.nomad.bounded import BoundedDecoder
from nomad_exporter.nomad.decoding import INTEGER, OBJECT, LenientDecoder
from nomad_exporter.nomad.models import MEMBER_STATUSES, Member, Members, Role
from nomad_exporter.nomad.reply import Reply
from nomad_exporter.nomad.sizes import MIB
from nomad_exporter.nomad.sources.source import AgentSource

MEMBERS_LIMIT = 500
"""Maximum number of members that are kept. A large federation has about a hundred servers."""

LISTED_LIMIT = 2000
"""Maximum number of members that an answer lists. A longer answer is rejected."""

REGIONS_LIMIT = 100
"""Maximum number of regions in the metric ``nomad_agent_members``. A region has three servers or more."""


class _Body(msgspec.Struct, rename="pascal"):
    members: list[msgspec.Raw]


class _Member(msgspec.Struct, rename="pascal"):
    name: msgspec.Raw = msgspec.Raw()
    addr: msgspec.Raw = msgspec.Raw()
    status: msgspec.Raw = msgspec.Raw()
    tags: msgspec.Raw = msgspec.Raw()
    protocol_cur: msgspec.Raw = msgspec.Raw()
    delegate_cur: msgspec.Raw = msgspec.Raw()


_BODY = BoundedDecoder(Decoder(_Body), LISTED_LIMIT, "members")
_MEMBER = Decoder(_Member)


def decode(reply: Reply) -> Members:
    """Decode a reply, with the members sorted by name.

    If there are more than ``MEMBERS_LIMIT`` members, the alive members are kept first.
    Raises ValueError or a msgspec error if the body has no list of members, and TooMany for more than ``LISTED_LIMIT``.
    """
    # An agent that is stopping returns null for the list. That is an error, as it says nothing about the members.
    raw_members = _BODY.decode(reply.body).members
    decoder = LenientDecoder()
    members: dict[str, Member] = {}
    for raw in raw_members:
        member = decode_member(raw, decoder, "Members[]")
        if member is None or member.name in members:
            decoder.mark_invalid("Members[]")
        else:
            members[member.name] = member
    alive_first = sorted(members.values(), key=lambda member: (member.status != "alive", member.name))
    kept = sorted(alive_first[:MEMBERS_LIMIT], key=lambda member: member.name)
    regions = {member.region for member in kept}
    omitted = {}
    if len(members) > MEMBERS_LIMIT:
        omitted["members"] = len(members) - MEMBERS_LIMIT
    if len(regions) > REGIONS_LIMIT:
        omitted["regions"] = len(regions) - REGIONS_LIMIT
    return Members(tuple(kept), tuple(decoder.invalid_fields), omitted, is_partial=len(kept) < len(raw_members))


def decode_member(raw: msgspec.Raw, decoder: LenientDecoder, field: str) -> Member | None:
    """Decode one member. Return None if it has no name, as in the answer of a client to ``self``."""
    fields = decoder.read(raw, _MEMBER, field) or _Member()
    tags = decoder.read(fields.tags, OBJECT, f"{field}.Tags") or {}

    def tag(key: str) -> str:
        return decoder.text(tags.get(key, msgspec.Raw()), f"{field}.Tags.{key}")

    region = tag("region")
    name = decoder.name(fields.name, f"{field}.Name", suffix=f".{region}")
    if not name:
        return None
    return Member(
        name=name,
        status=_decode_status(fields.status, decoder, f"{field}.Status"),
        id=tag("id"),
        # The tag "port" is the RPC port. The field "Port" is the port of gossip.
        address=_rpc_address(decoder.text(fields.addr, f"{field}.Addr"), tag("port")),
        region=region,
        datacenter=tag("dc"),
        build=tag("build"),
        raft_version=tag("raft_vsn"),
        protocol=decoder.read(fields.protocol_cur, INTEGER, f"{field}.ProtocolCur"),
        delegate=decoder.read(fields.delegate_cur, INTEGER, f"{field}.DelegateCur"),
        expect=tag("expect"),
        nonvoter=bool(tag("nonvoter") or tag("ap_zone")),
    )


def _decode_status(raw: msgspec.Raw, decoder: LenientDecoder, field: str) -> str:
    status = decoder.text(raw, field)
    if status in MEMBER_STATUSES:
        return status
    decoder.mark_invalid(field)
    return ""


def _rpc_address(host: str, port: str) -> str:
    """Return ``host:port`` in Raft's notation, or an empty text if the host or the port is missing."""
    if not (host and port):
        return ""
    return join_host_port(host, port)


MEMBERS = AgentSource(
    name="members",
    path="/v1/agent/members",
    decode=decode,
    body_limit=2 * MIB,  # An answer with 2000 members has 1.2 MB.
    permission="node:read",
    verdicts=("quorum",),
    # A client forwards the request to a server, and does not respond while it reaches no server.
    role=Role.SERVER,
)
