"""Nomad's own telemetry, ``/v1/metrics?format=prometheus``: the families that the rules and dashboards read."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from uuid import UUID, uuid5

from nomad_sim.api.http import ApiRequest, ApiResponse, error_response
from nomad_sim.model.agents import Agent
from nomad_sim.model.jobs import STARTS, TOO_BIG, Job
from nomad_sim.model.nodes import DOWN, READY
from nomad_sim.model.world import World

SERVICE = "web"
"""The job of the allocations that the leader starts and stops by itself."""

STATUSES = ("queued", "starting", "running", "complete", "failed", "lost", "unknown")

MIB = 2**20

# In MHz and MiB.
NODE_CPU, NODE_MEMORY = 8000, 16384
TASK_CPU, TASK_MEMORY = 500, 512


def metrics(world: World, agent: Agent, request: ApiRequest) -> ApiResponse:
    """Return the telemetry of an agent, in the text format of Prometheus."""
    if not (agent.setup.prometheus_metrics and request.first("format") == "prometheus"):
        return error_response(agent.setup.version, 415, "Prometheus is not enabled")
    lines = list(_server(world, agent)) if agent.server else []
    if agent.client:
        lines += (*_machine(world, agent, agent.client.allocations), *_tasks(world, agent, agent.client.allocations))
    return ApiResponse(200, "".join(sorted(lines)).encode(), "text/plain; version=0.0.4")


def _lines(prefix: str, values: Mapping[str, float], **labels: str) -> list[str]:
    text = ",".join(f'{name}="{value}"' for name, value in labels.items())
    return [f"nomad_{prefix}_{name}{{{text}}} {value}\n" for name, value in values.items()]


# Servers.


def _server(world: World, agent: Agent) -> Iterator[str]:
    """Yield the lines of a server; only the leader knows jobs and nodes."""
    region, is_leader = agent.setup.region, world.server(agent.name).is_leader
    jobs = [job for job in world.jobs if is_leader and job.region == region and job.purged > world.now]
    nodes = world.nodes[region].values() if is_leader else ()
    queues = {
        "heartbeat_active": sum(node.status == READY for node in nodes),
        "blocked_evals_total_blocked": sum(not job.node for job in jobs),
        "broker_total_ready": 0,
        "broker_total_waiting": 0,
    }
    yield from _lines("nomad", queues)
    if is_leader:
        running, lost = (sum(node.allocations for node in nodes if node.status == each) for each in (READY, DOWN))
        yield from _lines("nomad_job_status", {"running": 1 + len(jobs)})
        yield from _summary(SERVICE, "main", running=running, lost=lost)
        yield from _summary("report", "main", complete=1)
    for job in jobs:
        yield from _submitted(world, job)


def _submitted(world: World, job: Job) -> Iterator[str]:
    if job.node:
        failed = job.crashes(world.now, world.timing.restart_delay) // STARTS
        yield from _summary(job.name, "replaced", starting=1, failed=failed)
        yield from _summary(job.name, "restarted", starting=1)
    else:
        lacking = {"cpu": 2 * NODE_CPU if job.name == TOO_BIG else 0, "memory": 0}
        yield from _summary(job.name, "main", queued=1)
        yield from _lines("nomad_blocked_evals_job", lacking, job=job.name, namespace="default")


def _summary(job: str, group: str, **counts: int) -> list[str]:
    values = dict.fromkeys(STATUSES, 0) | counts
    return _lines("nomad_job_summary", values, job=job, namespace="default", task_group=group)


# Clients.


def _machine(world: World, agent: Agent, running: int) -> Iterator[str]:
    setup = agent.setup
    node = world.nodes[setup.region].get(setup.id)
    labels = {
        "datacenter": setup.datacenter,
        "node_id": setup.id,
        "node_status": READY if node else "initializing",
        "node_scheduling_eligibility": "ineligible" if node and not node.eligible else "eligible",
    }
    cpu, memory = running * TASK_CPU, running * TASK_MEMORY
    values = {
        "uptime": round(world.now - agent.started),
        "allocations_running": running,
        "allocations_pending": 2 * sum(job.node == setup.id and job.purged > world.now for job in world.jobs),
        "allocated_cpu": cpu,
        "unallocated_cpu": NODE_CPU - cpu,
        "allocated_memory": memory,
        "unallocated_memory": NODE_MEMORY - memory,
        "host_memory_total": NODE_MEMORY * MIB,
        "host_memory_available": (NODE_MEMORY - memory // 2) * MIB,
    }
    yield from _lines("client", values, **labels)
    yield from _lines("client_host_cpu", {"idle": 100 - 50 * cpu / NODE_CPU}, cpu="cpu0", **labels)
    yield from _lines("client_host_disk", {"used_percent": 20, "inodes_percent": 4}, disk="/dev/vda", **labels)


def _tasks(world: World, agent: Agent, running: int) -> Iterator[str]:
    def task(job: str, group: str, key: object, **values: int) -> list[str]:
        labels = {"job": job, "namespace": "default", "task_group": group, "task": "task"}
        allocation = uuid5(UUID(int=0), f"{agent.setup.id} {job} {group} {key}")
        # A counter exists only after its first increase.
        present = {name: value for name, value in values.items() if value}
        return _lines("client_allocs", present, alloc_id=str(allocation), **labels)

    # Each task uses half of what it has asked for.
    cpu = {"cpu_allocated": TASK_CPU, "cpu_total_ticks": TASK_CPU // 2}
    memory = {"memory_allocated": TASK_MEMORY * MIB, "memory_rss": TASK_MEMORY * MIB // 2}
    for number in range(running):
        yield from task(SERVICE, "main", number, **cpu, **memory)
    for job in world.jobs:
        if job.node == agent.setup.id and world.now < job.purged + world.timing.metric_expiry:
            crashes, complete = job.crashes(world.now, world.timing.restart_delay), int(job.purged <= world.now)
            failed, restarts = divmod(crashes, STARTS)
            yield from task(job.name, "restarted", job.submitted, restart=crashes, complete=complete)
            yield from task(job.name, "replaced", (job.submitted, failed), restart=restarts, complete=complete)
            yield from task(job.name, "replaced", (job.submitted, failed - 1), failed=min(failed, 1))
