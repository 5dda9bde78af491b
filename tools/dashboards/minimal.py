"""How panels say that ``--web.minimal-client-metrics`` has left out series that they need."""

from __future__ import annotations

from nomad_exporter.config.settings import SETTINGS
from tools.dashboards.queries import AGENT

FLAG = SETTINGS["minimal_client_metrics"].flag

MINIMAL_CLIENTS = f"nomad_agent_live @ end() unless on ({AGENT}) nomad_agent_safe_to_stop @ end()"
"""The clients that have only the essential families. Every other agent has both of these verdicts, or neither.

A graph reads them only at its end, because there is a series for every client.
"""

NOTE = f"clients left out by {FLAG}"
"""What the legend of a graph says while there are such clients."""
