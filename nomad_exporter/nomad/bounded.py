"""Decoding of JSON within a limit of entries, for every type that has a list or a map.

A decoded entry can take 30 times the memory of its text, and msgspec checks ``max_length`` only when the list is
complete. So a body that may have too many entries is first decoded into its *outline*. That type has the same lists and
maps, but keeps no values. Each of its entries counts itself, and the first entry beyond the limit ends the decoding.
"""

from __future__ import annotations

import threading
from enum import Enum
from types import GenericAlias
from typing import Any, Generic, TypeVar

import msgspec
from msgspec import inspect
from msgspec.json import Decoder

T = TypeVar("T")

LARGE_BODY_ENTRIES = 500_000
"""The default limit, for a body of many megabytes. A real body has far more than 64 bytes for each entry."""

SMALL_BODY_ENTRIES = 20_000
"""The limit for one item of a list, and for a body that describes a single thing, such as a node."""


class TooMany(ValueError):
    """The reply lists more items than any real agent would. The message names the items and the limit."""


class BoundedDecoder(Generic[T]):
    """Adds a ``limit`` to a decoder. The limit is for the entries of all lists and maps that the decoder builds.

    ``entries`` names them in the message of TooMany. Like every decoder, this one must be built at import.
    """

    def __init__(self, decoder: Decoder[T], limit: int = LARGE_BODY_ENTRIES, entries: str = "entries") -> None:
        self._decoder = decoder
        self._limit = limit
        self._entries = entries
        self._outline = Decoder(build_outline(inspect.type_info(decoder.type)))

    def decode(self, body: bytes | msgspec.Raw) -> T:
        """Return the decoded body. Raises TooMany, and what msgspec raises for an invalid body."""
        # Commas separate the entries, so a body with fewer commas needs no second pass. The first entry of a nested
        # list has no comma, so such a body can still have the limit once for each level of nesting.
        if len(body) > self._limit and bytes(body).count(b",") >= self._limit:
            self._count_entries(body)
        return self._decoder.decode(body)

    def _count_entries(self, body: bytes | msgspec.Raw) -> None:
        _allowance.entries = self._limit
        try:
            self._outline.decode(body)
        except (msgspec.ValidationError, TooMany):
            # msgspec replaces the exception of a hook with its own.
            if _allowance.entries < 0:
                raise TooMany(f"more than {self._limit} {self._entries}") from None
            raise


class _Allowance(threading.local):
    """How many more entries the body may have that this thread is counting. msgspec passes no context to a hook."""

    entries = 0


_allowance = _Allowance()


def _count_entry() -> None:
    _allowance.entries -= 1
    if _allowance.entries < 0:
        raise TooMany


class _CountedObject(msgspec.Struct, gc=False):
    def __post_init__(self) -> None:
        _count_entry()


class _CountedValue(Enum):
    """Counts a value and decodes it to the only member. The member's own value is not counted, so it must be long."""

    @classmethod
    def _missing_(cls, _: object) -> Enum:
        _count_entry()
        return cls["ANY"]


class _CountedText(_CountedValue):
    ANY = "any text that is an entry of a list, or a key of a map"


class _CountedInteger(_CountedValue):
    ANY = -(2**63)


_SCALARS = (
    inspect.BoolType,
    inspect.DateTimeType,
    inspect.FloatType,
    inspect.IntType,
    inspect.RawType,
    inspect.StrType,
)


def build_outline(kind: inspect.Type) -> Any:
    """Return the outline of a type, or None if the type has no list or map. Raises TypeError for an unknown type."""
    match kind:
        case inspect.ListType(item_type=item) | inspect.SetType(item_type=item):
            return GenericAlias(list, _outline_of_entry(item))
        case inspect.DictType(value_type=value):
            return GenericAlias(dict, (_CountedText, build_outline(value) or msgspec.Raw))
        case inspect.StructType():
            fields = _outline_fields(kind)
            return msgspec.defstruct("Outline", fields, gc=False) if fields else None
        case inspect.UnionType(types=(only, inspect.NoneType())):
            outline = build_outline(only)
            return outline | None if outline else None
    if isinstance(kind, _SCALARS):
        return None
    raise TypeError(f"the entries of {kind} cannot be counted")


def _outline_of_entry(kind: inspect.Type) -> type:
    match kind:
        case inspect.StructType():
            return msgspec.defstruct("Entry", _outline_fields(kind), bases=(_CountedObject,))
        case inspect.RawType():
            # No type counts every kind of value, so a body that needs counting must have objects here.
            return _CountedObject
        case inspect.StrType():
            return _CountedText
        case inspect.IntType():
            return _CountedInteger
    raise TypeError(f"the entries of a list of {kind} cannot be counted")


def _outline_fields(kind: inspect.StructType) -> list[tuple[str, Any, Any]]:
    """Return the definitions of the fields that have a list or a map. msgspec skips the others, and builds nothing."""
    fields = []
    for field in kind.fields:
        outline = build_outline(field.type)
        if outline:
            fields.append((field.name, outline, msgspec.field(name=field.encode_name, default=None)))
    return fields
