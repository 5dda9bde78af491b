"""The metrics of agents: one table of families for each source, and for each other topic.

``render.py`` lists all tables, and fills them after each poll. ``page.py`` joins the lines at a scrape.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from nomad_exporter.agents.metrics import agent_self, autopilot, health, members
from nomad_exporter.nomad.sources import AUTOPILOT, HEALTH, MEMBERS, SELF, Source
from nomad_exporter.output.metrics.family import Family

ANSWERS: Mapping[Source[Any], tuple[Family[Any], ...]] = {
    SELF: agent_self.FAMILIES,
    MEMBERS: members.FAMILIES,
    AUTOPILOT: autopilot.FAMILIES,
    HEALTH: health.FAMILIES,
}
"""The families filled by the answers of each source about an agent, in the order of the exposition."""
