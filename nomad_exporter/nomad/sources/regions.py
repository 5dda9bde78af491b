"""The source ``regions``: the federated regions that an agent knows. It needs neither a token nor a leader."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field

from msgspec.json import Decoder

from nomad_exporter.base.text import is_printable
from nomad_exporter.nomad.bounded import BoundedDecoder
from nomad_exporter.nomad.reply import Reply
from nomad_exporter.nomad.sizes import KIB
from nomad_exporter.nomad.sources.members import REGIONS_LIMIT
from nomad_exporter.nomad.sources.source import AgentSource

_BODY = BoundedDecoder(Decoder(set[str]), REGIONS_LIMIT, "regions")


@dataclass(frozen=True, slots=True)
class Regions:
    """The regions of a federation."""

    names: tuple[str, ...]
    """The sorted names. There is at least one."""
    invalid_fields: tuple[str, ...] = ()
    omitted: Mapping[str, int] = field(default_factory=dict)


def decode(reply: Reply) -> Regions:
    """Decode a reply. Raises ValueError or a msgspec error if the body is no list of names, or TooMany."""
    names = _BODY.decode(reply.body)
    if not names:
        raise ValueError("the agent knows no region")
    if not all(name and is_printable(name) for name in names):
        raise ValueError("the name of a region is empty or has a control character")
    return Regions(tuple(sorted(names)))


REGIONS = AgentSource(name="regions", path="/v1/regions", decode=decode, body_limit=32 * KIB)
