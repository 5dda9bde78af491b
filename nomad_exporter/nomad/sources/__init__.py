"""The endpoints of an agent that are polled. Each endpoint has a module that describes it as an ``AgentSource``.

``SOURCES`` lists the sources that are polled on a schedule for each agent. Only ``check jobs`` uses the source
``leader``, and only ``init`` uses the source ``regions``. ``node.py`` has the request for a single node.
"""

from __future__ import annotations

from typing import Any

from nomad_exporter.nomad.reply import Reply
from nomad_exporter.nomad.sizes import KIB, MIB, format_size
from nomad_exporter.nomad.sources.agent_self import SELF
from nomad_exporter.nomad.sources.autopilot import AUTOPILOT
from nomad_exporter.nomad.sources.health import HEALTH
from nomad_exporter.nomad.sources.members import MEMBERS
from nomad_exporter.nomad.sources.source import A, AgentSource, Answer, Source

__all__ = [
    "AUTOPILOT",
    "HEALTH",
    "KIB",
    "MEMBERS",
    "MIB",
    "SELF",
    "SOURCES",
    "A",
    "AgentSource",
    "Answer",
    "Reply",
    "Source",
    "enabled_sources",
    "format_size",
]

SOURCES: tuple[AgentSource[Any], ...] = (HEALTH, SELF, MEMBERS, AUTOPILOT)
"""All sources about a single agent, in the order in which they are polled and listed."""


def enabled_sources(*, autopilot: bool) -> tuple[AgentSource[Any], ...]:
    """Return the sources to poll: the optional source ``autopilot`` only if a setting enables it."""
    return tuple(source for source in SOURCES if autopilot or not source.optional)
