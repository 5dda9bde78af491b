"""The source ``leader``: the leader that an agent knows. It needs no token, and a client asks one of its servers."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field

from msgspec.json import Decoder

from nomad_exporter.base.text import printable
from nomad_exporter.nomad.reply import Reply
from nomad_exporter.nomad.sizes import KIB
from nomad_exporter.nomad.sources.source import AgentSource

_BODY = Decoder(str)


@dataclass(frozen=True, slots=True)
class Leader:
    """The leader of an agent's region."""

    address: str
    """The leader's RPC address, or an empty text if no leader is known."""
    invalid_fields: tuple[str, ...] = ()
    omitted: Mapping[str, int] = field(default_factory=dict)


def decode(reply: Reply) -> Leader:
    """Decode a reply. Raises a msgspec error if the body is no JSON string."""
    return Leader(printable(_BODY.decode(reply.body)))


# Without ?stale, Nomad holds the request for five seconds if there is no leader.
LEADER = AgentSource(name="leader", path="/v1/status/leader?stale", decode=decode, body_limit=4 * KIB)
