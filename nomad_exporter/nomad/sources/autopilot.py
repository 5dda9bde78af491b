"""The source ``autopilot``: the health of a region's servers, as determined by the leader.

The same answer shows when the leader was elected.
"""

from __future__ import annotations

from datetime import datetime

import msgspec
from msgspec.json import Decoder

from nomad_exporter.nomad.bounded import BoundedDecoder
from nomad_exporter.nomad.decoding import BOOLEAN, INTEGER, LenientDecoder
from nomad_exporter.nomad.models import Autopilot, AutopilotServer, Role
from nomad_exporter.nomad.reply import Reply
from nomad_exporter.nomad.session import NomadRequest
from nomad_exporter.nomad.sizes import KIB
from nomad_exporter.nomad.sources.source import AgentSource

SERVERS_LIMIT = 100
"""Maximum number of servers, which is more than any real region has. A longer answer is rejected."""


class _Body(msgspec.Struct, rename="pascal"):
    healthy: bool
    failure_tolerance: msgspec.Raw = msgspec.Raw()
    servers: list[msgspec.Raw] | None = None


class _Server(msgspec.Struct, rename="pascal"):
    id: msgspec.Raw = msgspec.field(name="ID", default=msgspec.Raw())
    name: msgspec.Raw = msgspec.Raw()
    address: msgspec.Raw = msgspec.Raw()
    healthy: msgspec.Raw = msgspec.Raw()
    voter: msgspec.Raw = msgspec.Raw()
    last_contact: msgspec.Raw = msgspec.Raw()
    stable_since: msgspec.Raw = msgspec.Raw()


_BODY = BoundedDecoder(Decoder(_Body), SERVERS_LIMIT, "servers")
_SERVER = Decoder(_Server)
_TIME = Decoder(datetime)


def decode(reply: Reply) -> Autopilot:
    """Decode a reply, with the servers sorted by name.

    Raises ValueError or a msgspec error if the body lacks ``Healthy``, and TooMany for more than ``SERVERS_LIMIT``
    servers.
    """
    content = _BODY.decode(reply.body)
    raw_servers = content.servers or ()  # A leader whose autopilot has not run yet returns null.
    decoder = LenientDecoder()
    tolerance = decoder.read(content.failure_tolerance, INTEGER, "FailureTolerance")
    # Reject duplicates. Raft never lists an ID twice, and two servers with the same labels would be one series.
    servers: list[AutopilotServer] = []
    ids: set[str] = set()
    labels: set[tuple[str, str]] = set()
    for raw in raw_servers:
        server = _decode_server(raw, decoder)
        if server is None or server.id in ids or _name_and_address(server) in labels:
            decoder.mark_invalid("Servers[]")
        else:
            servers.append(server)
            ids.add(server.id)
            labels.add(_name_and_address(server))
    servers.sort(key=_name_and_address)
    return Autopilot(
        content.healthy,
        failure_tolerance=tolerance,
        servers=tuple(servers),
        invalid_fields=tuple(decoder.invalid_fields),
    )


def _decode_server(raw: msgspec.Raw, decoder: LenientDecoder) -> AutopilotServer | None:
    """Decode one server. Return None if its ID or its health is missing."""
    fields = decoder.read(raw, _SERVER, "Servers[]") or _Server()
    server_id = decoder.text(fields.id, "Servers[].ID")
    healthy = decoder.read(fields.healthy, BOOLEAN, "Servers[].Healthy")
    if not server_id or healthy is None:
        return None
    return AutopilotServer(
        id=server_id,
        name=decoder.text(fields.name, "Servers[].Name"),
        address=decoder.text(fields.address, "Servers[].Address"),
        healthy=healthy,
        voter=decoder.read(fields.voter, BOOLEAN, "Servers[].Voter") or False,
        last_contact=decoder.text(fields.last_contact, "Servers[].LastContact"),
    )


def _name_and_address(server: AutopilotServer) -> tuple[str, str]:
    return server.name, server.address


def _decode_election(reply: Reply) -> float:
    """Return the Unix time of the election by the leader's clock. Raises ValueError if the reply does not show it."""
    decoder = LenientDecoder()
    servers = [decoder.read(raw, _SERVER, "Servers[]") for raw in _BODY.decode(reply.body).servers or ()]
    dates = [decoder.read(server.stable_since, _TIME, "Servers[].StableSince") for server in servers if server]
    times = [date.timestamp() for date in dates if date and date.tzinfo]
    # Autopilot begins anew with each election, even if the same server wins it, and after a snapshot was restored. It
    # then dates all servers, and later each server whose health changes. Go writes the year 1 for no date.
    oldest = min((time for time in times if time > 0), default=None)
    if oldest is None:
        raise ValueError("autopilot has not judged any server yet")
    return oldest


AUTOPILOT = AgentSource(
    name="autopilot",
    path="/v1/operator/autopilot/health",
    decode=decode,
    body_limit=256 * KIB,  # An answer with 100 servers has 60 kB.
    statuses=(200, 429),  # The status is 429 if a server is unhealthy.
    permission="operator:read",
    verdicts=("quorum",),
    role=Role.SERVER,
    # A server forwards the request to the leader. Without a leader, it responds only after several seconds.
    needs_leader=True,
    optional=True,
)

ELECTION = NomadRequest(AUTOPILOT.path, _decode_election, statuses=AUTOPILOT.statuses, body_limit=AUTOPILOT.body_limit)
"""The request for the time at or before which the leader was elected."""
