"""The headline of the exporter's status page, which the control page repeats."""

from __future__ import annotations

import asyncio
import re
from typing import NamedTuple

from nomad_sim.incidents.observer import Fetch

TIMEOUT_SECONDS = 2.0
"""How long the control page waits for the exporter. Until then, a browser shows the previous headline."""

_STATUS_LINE = re.compile(r"Status: (ok|warning|critical|unknown): (.+?)(?:[:;] (.*))?\n")


class Headline(NamedTuple):
    """The word after ``Status:``, the first clause after that word, and the rest of the line."""

    status: str
    main: str
    details: str = ""


NO_EXPORTER = Headline("unknown", "The demo runs without an exporter")
NO_ANSWER = Headline("unknown", "The exporter does not answer")


async def read_headline(fetch: Fetch | None) -> Headline:
    """Return what the exporter says now. Without an exporter or a status page, the status is unknown."""
    if fetch is None:
        return NO_EXPORTER
    try:
        async with asyncio.timeout(TIMEOUT_SECONDS):
            page = await fetch("/")
    except OSError:
        return NO_ANSWER
    line = _STATUS_LINE.match(page)
    return Headline(*line.groups(default="")) if line else NO_ANSWER
