"""The headers with which a server describes the state that it has answered from."""

from __future__ import annotations

from nomad_exporter.nomad.reply import Reply

_INDEX_DIGITS = 20  # A Raft index has 64 bits.


def decode_index(reply: Reply) -> int | None:
    """Return the Raft index in the headers, if there is one. Raises a ValueError that does not quote the header."""
    header = reply.headers.get(b"x-nomad-index", b"").strip()
    if not header:
        return None
    if not header.isdigit() or len(header) > _INDEX_DIGITS:
        raise ValueError("header X-Nomad-Index is not a number")
    return int(header)


def has_leader(reply: Reply) -> bool:
    """Return False if the server says that it knows no leader."""
    return reply.headers.get(b"x-nomad-knownleader") != b"false"
