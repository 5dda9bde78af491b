"""Text for people: one printable line, and lists of names that stay short."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping, Sequence
from itertools import islice

_JOINER = re.compile(r"(?<=[^\x00-\x7f])[\u200c\u200d]")
"""A part of Persian and Indic words, and of emoji. After ASCII, it would only make two names look the same."""


def printable(text: str) -> str:
    """Return ``text`` in one line, with a space for each character that moves the cursor or reorders the line.

    The texts of an agent pass here when they are decoded, other texts before a person reads them. Log lines escape such
    characters instead.
    """
    if text.isprintable():
        return text
    return "".join(char if char.isprintable() or _JOINER.match(text, at) else " " for at, char in enumerate(text))


def is_printable(text: str) -> bool:
    """Return whether ``printable`` leaves ``text`` as it is."""
    return printable(text) == text


MAX_LISTED = 5
"""The maximum number of names in a message."""


MAX_KNOWN = 20
"""The maximum number of known names in an error about an unknown one."""


def format_list(items: Sequence[str], omitted: int = 0) -> str:
    """Join the first ``MAX_LISTED`` items with commas, and append the number of the others as "and 12 more".

    ``omitted`` is the number of items that are not in ``items`` at all.
    """
    shown = items[:MAX_LISTED]
    more = len(items) - len(shown) + omitted
    return ", ".join(shown) + (f" and {more} more" if more else "")


def shorten(items: Sequence[str], limit: int = MAX_LISTED) -> list[str]:
    """Return the first ``limit`` items, and "…" if there are more."""
    return [*items[:limit], *(["…"] if len(items) > limit else [])]


def list_known(names: Iterable[str]) -> str:
    """Return the first ``MAX_KNOWN`` of the known names, for an error about an unknown one."""
    return ", ".join(shorten([*islice(names, MAX_KNOWN + 1)], MAX_KNOWN))


def name_agents(names: Sequence[str]) -> Mapping[str, str]:
    """Return the fields that count agents and name the first of them."""
    return {"agents": str(len(names)), "names": ",".join(shorten(names))}
