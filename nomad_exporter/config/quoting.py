"""How an error message refers to what the user typed: without secrets, and with a suggestion for a misspelled name."""

from __future__ import annotations

import re
from collections.abc import Mapping
from difflib import get_close_matches

from nomad_exporter.base.text import reveal

MASK = "********"

_WORD = re.compile(r"(--?)?[A-Za-z]{1,20}([._-][A-Za-z]{1,20}){0,5}")
"""A text that looks like the name of a key, a command or a flag."""


def mask_unless_word(text: str) -> str:
    """Return ``text`` if it looks like a name, such as a misspelled key. Mask any other text, as it may be a secret.

    A name with invisible characters is still a name, and shows them.
    """
    visible = "".join(character for character in text if character.isprintable())
    return reveal(text) if _WORD.fullmatch(visible) else MASK


def mask_password(text: str) -> str:
    """Return ``text`` with the ``user:password`` of a URL masked."""
    return re.sub(r"^(\w+://)?.*@", rf"\1{MASK}@", text, flags=re.DOTALL)


def suggest(word: str, suggestions: Mapping[str, str]) -> str:
    """Return the suggestion whose key is most similar to ``word``, or an empty text if no key is similar."""
    similar = get_close_matches(word, suggestions, n=1, cutoff=0.7)
    if not similar:
        return ""
    return suggestions[similar[0]]
