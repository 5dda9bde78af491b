"""Text for people: one printable line, counts, and lists of names that stay short."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import chain, islice

MAX_LISTED = 5
"""The maximum number of names in a message."""

MAX_KNOWN = 20
"""The maximum number of known names that an error about an unknown name lists."""

_JOINER = re.compile(r"(?<=[^\x00-\x7f])[\u200c\u200d]")
"""An invisible joiner or non-joiner after a character that is not ASCII.

Persian and Indic words and emoji need these characters. After ASCII, they would only make two names look the same.
"""

_INVISIBLE_NAMES = {
    " ": "a space",
    "\t": "a tab",
    "\n": "a line break",
    "\r": "a carriage return",
    "\xa0": "a no-break space",
    "\u200b": "a zero-width space",
    "\ufeff": "a byte order mark",
}
"""The names of the invisible characters that editors and web pages leave in a value."""


def printable(text: str) -> str:
    """Return ``text`` as one line, with a space for each character that could move the cursor or reorder the line.

    Apply it to a text from an agent when the text is decoded, and to any other foreign text before a person reads it.
    Log lines do not need it, because they escape such characters.
    """
    if text.isprintable():
        return text
    characters = list(text)
    for index in _find_unprintable(text):
        characters[index] = " "
    return "".join(characters)


def reveal(text: str) -> str:
    """Return a text of the user as one line, with a code such as ``<U+000D>`` for each invisible character."""
    characters = list(text)
    for index in _find_unprintable(text):
        characters[index] = f"<{_code_of(text[index])}>"
    return "".join(characters)


def hint_at_invisible(text: str) -> str:
    """Return what an error that cannot quote ``text`` adds, such as `` (got a tab, U+0009, at the end)``.

    The hint is about the first invisible character, or else about a space at either end. Without those, it is empty.
    It shows no other character, so ``text`` may be a secret.
    """
    spaces = (match.start() for match in re.finditer(r"^ | $", text))
    index = next(chain(_find_unprintable(text), spaces), None)
    if index is None:
        return ""
    character = text[index]
    name = _INVISIBLE_NAMES.get(character, "an invisible character")
    place = {0: "at the start", len(text) - 1: "at the end"}.get(index, "inside")
    return f" (got {name}, {_code_of(character)}, {place})"


def _find_unprintable(text: str) -> Iterator[int]:
    """Yield the index of each character that is invisible, or that could move the cursor or reorder the line."""
    for index, character in enumerate(text):
        if not character.isprintable() and not _JOINER.match(text, index):
            yield index


def _code_of(character: str) -> str:
    return f"U+{ord(character):04X}"


def is_printable(text: str) -> bool:
    """Return whether ``printable`` leaves ``text`` as it is."""
    return printable(text) == text


def shorten(items: Sequence[str], limit: int = MAX_LISTED) -> list[str]:
    """Return the first ``limit`` items, followed by "…" if there are more."""
    shown = list(items[:limit])
    if len(items) > limit:
        shown.append("…")
    return shown


def truncate(text: str, limit: int) -> str:
    """Return ``text`` with at most ``limit`` characters. A text that was cut ends with "…"."""
    if len(text) <= limit:
        return text
    return f"{text[: limit - 1]}…"


def format_list(items: Sequence[str], omitted: int = 0, *, limit: int = MAX_LISTED) -> str:
    """Join the first ``limit`` items with commas, and count the remaining items, as in "a, b and 12 more".

    ``omitted`` is the number of further items that the caller has already left out of ``items``.
    """
    shown = items[:limit]
    text = ", ".join(shown)
    remaining = len(items) - len(shown) + omitted
    if remaining:
        return f"{text} and {remaining} more"
    return text


def format_count(number: int, noun: str) -> str:
    """Return a number with a noun whose plural ends with "s", as in ``1 run`` or ``2 runs``."""
    if number == 1:
        return f"{number} {noun}"
    return f"{number} {noun}s"


def list_known(names: Iterable[str]) -> str:
    """Join the first ``MAX_KNOWN`` names with commas, for an error about a name that is not among them."""
    first_names = list(islice(names, MAX_KNOWN + 1))  # One more shows whether the list goes on.
    return ", ".join(shorten(first_names, MAX_KNOWN))


def name_agents(names: Sequence[str]) -> Mapping[str, str]:
    """Return the fields of a log line about several agents: their number, and the first few names."""
    return {"agents": str(len(names)), "names": ",".join(shorten(names))}
