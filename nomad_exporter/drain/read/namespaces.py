"""``/v1/namespaces``: which namespaces have a quota of Nomad Enterprise. Neither token may read the quota itself."""

from __future__ import annotations

from msgspec import Struct
from msgspec.json import Decoder

from nomad_exporter.jobs.read.endpoints.fields import Name, shown
from nomad_exporter.jobs.read.session import JobRequest
from nomad_exporter.nomad.bounded import BoundedDecoder


class _Namespace(Struct, gc=False, rename="pascal"):
    name: Name
    quota: str = ""


_BODY = BoundedDecoder(Decoder(list[_Namespace]))

NAMESPACES_WITH_QUOTA = JobRequest(
    "/v1/namespaces?prefix=",
    lambda reply: frozenset(shown(each.name) for each in _BODY.decode(reply.body) if each.quota),
)
"""The names of these namespaces. Nomad lists every namespace in which the token has any capability."""
