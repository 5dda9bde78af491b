"""Versions of Nomad, as agents and gossip report them."""

from __future__ import annotations

import re


def major_and_minor(version: str) -> tuple[int, ...]:
    """Return the first two numbers of a version such as ``1.10.5+ent``, or fewer if the text has fewer."""
    numbers = re.findall(r"[0-9]+", version)
    return tuple(int(number) for number in numbers[:2])
