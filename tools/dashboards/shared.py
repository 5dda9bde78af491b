"""Panels, queries and links that several dashboards have."""

from __future__ import annotations

from grafana_foundation_sdk.cog.builder import Builder
from grafana_foundation_sdk.models import units
from grafana_foundation_sdk.models.dashboard import Panel

from nomad_exporter.agents.replication import QUEUE_CAPACITY
from nomad_exporter.verdicts.thresholds import Thresholds
from tools.dashboards.board import Annotation, link
from tools.dashboards.panels import BELOW, NONE_IS_GOOD, Column, stat, table, timeline, timeseries
from tools.dashboards.queries import AGENT, CLUSTER, JOB, OF_REGION, single, with_job
from tools.dashboards.states import CLUSTER_STATES, Color, worst_state

LEADER_CHANGES = Annotation("Leader changed", "leader", "nomad_cluster", Color.LEADER)
RESTARTS = Annotation("Agent restarted", "restart", "nomad_cluster, agent", Color.WARNING)
VERSIONS = Annotation("Version changed", "version", "nomad_cluster, agent", Color.CONFLICT)

TOLERANCE = {BELOW: Color.BAD, 0: Color.WARNING, 1: Color.GOOD}
"""The colors of the failure tolerance."""

DEFAULTS = Thresholds()
"""The limits of a ready server, unless the exporter is configured otherwise."""

AGENT_LINKS = {
    "Agent": {
        "Show the server": link("server", nomad_cluster="Cluster", agent="Agent"),
        "Show the client": link("client", nomad_cluster="Cluster", agent="Agent"),
    }
}

JOB_LINKS = {
    "Cluster": {"Show the cluster": link("cluster", nomad_cluster="Cluster", nomad_region="Region")},
    "Job": {"Show the job": link("jobs", nomad_cluster="Cluster", nomad_namespace="Namespace", nomad_job="Job")},
}

NODE_LINKS = {
    "Node": {
        "Show its workload": link("node", nomad_cluster="Cluster", agent="Node"),
        "Show the client": link("client", nomad_cluster="Cluster", agent="Node"),
    }
}

LEADER = single(f"max by ({CLUSTER}, agent) (nomad_cluster_leader_info)", by=CLUSTER)
"""The leader of each cluster, in the label ``agent``."""

NO_SERVER = "No server is monitored, or none responds"
NO_CLIENT = "No client is monitored, or none responds"
NO_VOTERS = "Not known: no server has reported its Raft configuration"
NO_RULES = "No data: Prometheus needs nomad-workloads.rules.yml and the telemetry of the agents (docs/prometheus.md)"


def agents_not_ready(role: str) -> str:
    """Return the number of ``servers`` or ``clients`` of each cluster that no exporter sees ready."""
    seen = f'sum by (job, instance, {CLUSTER}) (nomad_cluster_{role}{{state!="ready"}})'
    return f"min by ({CLUSTER}) ({seen})"


def leader_changes(time: str) -> str:
    """Return how often each cluster changed or lost its leader in ``time``, by the server that saw most."""
    changes, losses = (f"increase(nomad_agent_leader_{kind}_total[{time}])" for kind in ("changes", "losses"))
    return f"max by (nomad_cluster) (round({changes} + {losses})\n  {OF_REGION})"


def leader_contact(where: str = "") -> Builder[Panel]:
    """Return a graph of the last contact of servers with their leader; ``where`` limits the servers."""
    limit = DEFAULTS.max_leader_contact
    return timeseries(
        "Last contact with the leader",
        f"Time since each server heard from its leader; 0 on the leader. Above {limit:g} s, a server is not ready.",
        {"{{agent}}": f"max by ({AGENT}) (nomad_agent_raft_last_contact_seconds {where})"},
        unit=units.Seconds,
        limit=limit,
        no_data="No server has heard from a leader",
    )


def apply_lag(where: str = "") -> Builder[Panel]:
    """Return a graph of how far servers are behind; ``where`` limits the servers."""
    limit = DEFAULTS.max_apply_lag
    return timeseries(
        "Apply lag",
        f"Committed Raft entries left to apply, as after a restart. Above {limit:,}, a server is not ready.",
        {"{{agent}}": f"max by ({AGENT}) (nomad_agent_raft_commit_index - nomad_agent_raft_applied_index {where})"},
        limit=limit,
        no_data=NO_SERVER,
    )


def stored_entries(where: str = "") -> Builder[Panel]:
    """Return a graph of what servers have stored; ``where`` limits the servers."""
    return timeseries(
        "Newest entry in the log",
        "A server whose line is flat while others rise stores nothing: look at its disk.",
        {"{{agent}}": f"max by ({AGENT}) (nomad_agent_raft_last_log_index {where})"},
        no_data=NO_SERVER,
    )


def queue(where: str = "") -> Builder[Panel]:
    """Return a graph of the queues of state machines; ``where`` limits the servers."""
    return timeseries(
        "Queue of the state machine",
        f"Batches of entries that wait to be applied. A server whose queue stays at {QUEUE_CAPACITY} hangs.",
        {"{{agent}}": f"max by ({AGENT}) (nomad_agent_raft_fsm_pending {where})"},
        limit=QUEUE_CAPACITY,
        no_data=NO_SERVER,
    )


def cluster_timeline(height: int = 8) -> Builder[Panel]:
    """Return the state of each cluster over time."""
    return timeline(
        "State of each cluster",
        "The worst state in each step, so that a short one is visible on a long range too.",
        {"{{nomad_cluster}} / {{nomad_region}}": worst_state("nomad_cluster_state", CLUSTER_STATES, CLUSTER)},
        CLUSTER_STATES,
        height=height,
    )


def not_ready_table(width: int) -> Builder[Panel]:
    """Return a table of the agents that are not ready, with the reason."""
    reasons = 'nomad_agent_verdict_reason{verdict="ready", reason!="ok"}'
    reason = single(f"max by ({AGENT}, reason) ({reasons} {OF_REGION})")
    return table(
        "Agents that are not ready",
        "docs/troubleshooting.md has the meaning and the remedy of each reason.",
        {"nomad_cluster": "Cluster", "agent": "Agent", "reason": "Reason"},
        [Column("", f"{reason}\nunless on ({AGENT}) nomad_agent_ready == 1")],
        links=AGENT_LINKS,
        no_data="No agent is reported as not ready",
        width=width,
    )


# Tasks, by Nomad's own telemetry.

JOB_LABELS = {"nomad_cluster": "Cluster", "nomad_region": "Region", "nomad_namespace": "Namespace", "nomad_job": "Job"}

_TASK = f"{JOB}, task, agent, alloc_id"
_TASK_LABELS = {**JOB_LABELS, "task": "Task", "agent": "Node", "alloc_id": "Allocation"}
_TASK_LINKS = {**NODE_LINKS, **JOB_LINKS}
_TASK_ROWS = 200


def tasks_table(matchers: str = "") -> Builder[Panel]:
    """Return a table of what running tasks use; ``matchers`` select among Nomad's series."""

    def of_tasks(name: str) -> str:
        return f"max by ({_TASK}) ({with_job(f'nomad_client_allocs_{name}{{{matchers}}}')})"

    # Docker with cgroups v2 reports no RSS, and raw_exec may report nothing else.
    largest = f"topk({_TASK_ROWS}, {of_tasks('memory_rss')} > 0\nor {of_tasks('memory_usage')} > 0)"
    return table(
        "Tasks, the largest first",
        f"The {_TASK_ROWS} tasks that use most memory. A task stays here for a minute after it has ended.",
        _TASK_LABELS,
        [
            Column("Memory used", largest, units.BytesIEC),
            Column("Memory allocated", f"{of_tasks('memory_allocated')}\nand {largest}", units.BytesIEC),
            Column("CPU used", f"1e6 * {of_tasks('cpu_total_ticks')}\nand {largest}", units.Hertz),
            Column("CPU allocated", f"1e6 * {of_tasks('cpu_allocated')}\nand {largest}", units.Hertz),
        ],
        sort="Memory used",
        links=_TASK_LINKS,
        no_data="No task runs, or publish_allocation_metrics is off (docs/prometheus.md)",
        height=10,
    )


def restarts_table(matchers: str = "") -> Builder[Panel]:
    """Return a table of the tasks that restarted; ``matchers`` select among the series of the rules."""
    restarts = f"sum by ({_TASK}) (sum_over_time(nomad:task_restarts:increase{{{matchers}}}[$__range]))"
    return table(
        "Restarts of tasks",
        f"The {_TASK_ROWS} tasks with the most restarts in the selected time. `nomad alloc status` has the cause.",
        _TASK_LABELS,
        [Column("Restarts", f"topk({_TASK_ROWS}, {restarts})")],
        sort="Restarts",
        links=_TASK_LINKS,
        no_data="No task has restarted, or Prometheus does not have nomad-workloads.rules.yml",
    )


def restarting_tasks(matchers: str = "") -> Builder[Panel]:
    """Return the number of tasks that keep restarting; ``matchers`` select among the series of the rules."""
    return stat(
        "Restarting tasks",
        "Tasks that restart again and again without failing their allocation.",
        f"count(nomad:task_restarting:count{{{matchers}}})\nor 0 * group(nomad:telemetry_client:info)",
        steps=NONE_IS_GOOD,
        no_data=NO_RULES,
    )
