"""Lenient decoding of JSON: field by field, so that an invalid field loses only its own value."""

from __future__ import annotations

import re
import sys
from functools import lru_cache
from hashlib import sha256
from typing import TypeVar, cast

import msgspec
from msgspec.json import Decoder

from nomad_exporter.base.text import printable
from nomad_exporter.nomad.bounded import SMALL_BODY_ENTRIES, BoundedDecoder

T = TypeVar("T")

# Build every decoder at import. msgspec builds the type information of a Struct at its first use, and crashes the
# process if two threads do so at the same time.
TEXT = Decoder(str)
INTEGER = Decoder(int)
BOOLEAN = Decoder(bool)
OBJECT = BoundedDecoder(Decoder(dict[str, msgspec.Raw]), SMALL_BODY_ENTRIES)

UUID = re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}")
"""The form of the IDs that Nomad generates, such as a node ID."""

TEXT_LIMIT = 300
"""Maximum length of a text, in bytes of UTF-8. The longest host name with a port has 259 bytes."""

NAME_PREFIX_LENGTH = 64
"""How many characters are kept of a name that has more than ``TEXT_LIMIT`` characters."""

INTEGER_LIMIT = 2**31
"""Maximum absolute value of an integer. Every count and version that Nomad reports is smaller."""

INVALID_FIELDS_LIMIT = 1000
"""Maximum number of invalid fields that are recorded for one body."""

ERRORS = (msgspec.MsgspecError, ValueError, RecursionError)
"""Every exception that msgspec raises for a body. It does not wrap UnicodeDecodeError and RecursionError."""


class LenientDecoder:
    """Decodes the fields of one body. ``invalid_fields`` names the fields that could not be decoded."""

    def __init__(self) -> None:
        self.invalid_fields: list[str] = []

    def mark_invalid(self, field: str) -> None:
        """Record ``field`` as invalid, unless ``INVALID_FIELDS_LIMIT`` fields are recorded already."""
        if len(self.invalid_fields) < INVALID_FIELDS_LIMIT:
            self.invalid_fields.append(field)

    def read(
        self, raw: msgspec.Raw, decoder: Decoder[T] | BoundedDecoder[T], field: str, limit: int = TEXT_LIMIT
    ) -> T | None:
        """Return ``raw`` decoded by ``decoder``, or None if the value is missing, null or invalid.

        An invalid value is recorded under the name ``field``. A text is invalid if it has more than ``limit`` bytes.
        A valid text is made printable.
        """
        content = bytes(raw)
        if content in (b"", b"null"):
            return None
        try:
            value = decoder.decode(content)
        except ERRORS:
            self.mark_invalid(field)
            return None
        if _is_too_large(value, limit):
            self.mark_invalid(field)
            return None
        if isinstance(value, str):
            # A text can end up in a terminal, as part of a label, a message or the status page.
            return cast(T, shared(printable(value)))
        return value

    def text(self, raw: msgspec.Raw, field: str) -> str:
        """Return ``raw`` decoded as a text, or an empty text if the value is missing, null or invalid."""
        return self.read(raw, TEXT, field) or ""

    def name(self, raw: msgspec.Raw, field: str, suffix: str = "") -> str:
        """Return ``raw`` decoded as a text, but shorten a long text, and record it as invalid.

        Nomad accepts names of any length, and an agent without its name could not be monitored. A hash keeps shortened
        names apart. If the name ends with ``suffix``, that suffix is kept and does not count.
        """
        name = self.read(raw, TEXT, field, limit=sys.maxsize) or ""
        stem = name.removesuffix(suffix)
        if len(stem) <= TEXT_LIMIT:
            return name
        self.mark_invalid(field)
        digest = sha256(stem.encode()).hexdigest()
        return f"{stem[:NAME_PREFIX_LENGTH]}-{digest[:8]}{name[len(stem) :]}"


@lru_cache(256)
def shared(text: str) -> str:
    """Return an equal text that was seen lately, if there is one. Most texts are the same for thousands of agents."""
    # Unlike sys.intern in Python 3.12, this does not keep every text for ever.
    return text


def _is_too_large(value: object, text_limit: int) -> bool:
    if isinstance(value, str):
        size = len(value) if value.isascii() else len(value.encode())
        return size > text_limit
    return isinstance(value, int) and abs(value) > INTEGER_LIMIT
