"""The graphs about Raft that the dashboards Cluster and Server both have."""

from __future__ import annotations

from grafana_foundation_sdk.cog.builder import Builder
from grafana_foundation_sdk.models import units
from grafana_foundation_sdk.models.dashboard import Panel

from nomad_exporter.agents.judge.thresholds import Thresholds
from nomad_exporter.agents.replication import QUEUE_CAPACITY
from tools.dashboards.panels.graphs import graph
from tools.dashboards.queries import AGENT
from tools.dashboards.shared import needs
from tools.dashboards.shared.agents import of_servers

DEFAULTS = Thresholds()
"""The limits of a ready agent, unless the exporter is configured otherwise."""


def each_server(expr: str) -> dict[str, str]:
    """Return a query with a line for each selected server."""
    return {"{{agent}}": of_servers(f"max by ({AGENT}) ({expr})")}


def replication_graphs() -> list[Builder[Panel]]:
    """Return the graphs that show whether each server keeps up with its leader."""
    return [
        graph(
            "Last contact with the leader",
            "Time since each server heard from its leader, which is 0 on the leader. "
            f"Above {DEFAULTS.max_leader_contact:g} s, a server is not ready.",
            each_server("nomad_agent_raft_last_contact_seconds"),
            unit=units.Seconds,
            limit=DEFAULTS.max_leader_contact,
            needs="a server that has heard from a leader",
        ),
        graph(
            "Apply lag",
            "Committed Raft entries left to apply, as after a restart. "
            f"Above {DEFAULTS.max_apply_lag:,}, a server is not ready.",
            each_server("nomad_agent_raft_commit_index - nomad_agent_raft_applied_index"),
            limit=DEFAULTS.max_apply_lag,
            needs=needs.SERVER,
        ),
        # In a graph of the index itself, which is in the millions, a server that falls behind moves by no pixel.
        graph(
            "Stored entries",
            "Raft entries that each server stores in a second. If only one server stays at 0, look at its disk.",
            each_server("deriv(nomad_agent_raft_last_log_index[$__rate_interval])"),
            unit=units.OpsPerSecond,
            needs=needs.SERVER,
        ),
        graph(
            "Queue of the state machine",
            f"Batches of entries that wait to be applied. A server whose queue stays at {QUEUE_CAPACITY} hangs.",
            each_server("nomad_agent_raft_fsm_pending"),
            limit=QUEUE_CAPACITY,
            needs=needs.SERVER,
        ),
    ]
