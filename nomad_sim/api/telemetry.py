"""Nomad's own telemetry, ``/v1/metrics?format=prometheus``: the families that the rules and dashboards read."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from uuid import UUID, uuid5

from nomad_sim.api.http import ApiRequest, ApiResponse, error_response
from nomad_sim.model.agents import Agent, Server
from nomad_sim.model.jobs.specs import LARGE_MEMORY, NODE_CPU, NODE_MEMORY, TASK_CPU, TASK_MEMORY, TaskKind
from nomad_sim.model.jobs.state import COMPLETE, DEAD, FAILED, PENDING, RUNNING, Job
from nomad_sim.model.nodes import DISCONNECTED, DOWN, READY
from nomad_sim.model.world import World

LOAD = "load"
"""The job of the allocations that the leader starts and stops by itself. Only the telemetry has this job."""

STATUSES = ("queued", "starting", "running", "complete", "failed", "lost", "unknown")

_STATUS_OF_LOAD = {READY: "running", DISCONNECTED: "unknown", DOWN: "lost"}
"""The status of the allocations of ``LOAD``, by the status of their node."""

MIB = 2**20

# In MHz and MiB.
AGENT_MEMORY = 110

# In milliseconds.
STORE_TIME, COMMIT_TIME = 2, 5

THROTTLED_SHARE = 0.05
"""The share of the time in which the hard CPU limit of ``LOAD`` holds its tasks back."""


def metrics(world: World, agent: Agent, request: ApiRequest) -> ApiResponse:
    """Return the telemetry of an agent, in the text format of Prometheus."""
    if not (agent.setup.prometheus_metrics and request.first("format") == "prometheus"):
        return error_response(agent.setup.version, 415, "Prometheus is not enabled")
    lines = list(_server(world, agent)) if agent.server else []
    if agent.client:
        lines += (*_machine(world, agent, agent.client.allocations), *_tasks(world, agent, agent.client.allocations))
    lines.append(f"process_resident_memory_bytes {AGENT_MEMORY * MIB}\n")
    blocked = tuple(prefix.replace(".", "_") for prefix in agent.setup.blocked_metrics)
    allowed = (line for line in lines if not line.startswith(blocked))
    return ApiResponse(200, "".join(sorted(allowed)).encode(), "text/plain; version=0.0.4")


def _lines(prefix: str, values: Mapping[str, float], **labels: str) -> list[str]:
    text = ",".join(f'{name}="{value}"' for name, value in labels.items())
    return [f"nomad_{prefix}_{name}{{{text}}} {value}\n" for name, value in values.items()]


# Servers.


def _server(world: World, agent: Agent) -> Iterator[str]:
    """Yield the lines of a server; only the leader knows jobs and nodes."""
    region, is_leader = agent.setup.region, world.server(agent.name).is_leader
    jobs = _jobs(world, region) if is_leader else []
    nodes = world.nodes[region].values() if is_leader else ()
    queues = {
        "heartbeat_active": sum(node.status == READY for node in nodes),
        "blocked_evals_total_blocked": sum(bool(job.queued) for job in jobs),
        "broker_total_ready": 0,
        "broker_total_waiting": 0,
    }
    yield from _lines("nomad", queues)
    yield from _raft_timers(world.server(agent.name))
    if is_leader:
        load = {
            status: sum(node.allocations for node in nodes if node.status == of_node)
            for of_node, status in _STATUS_OF_LOAD.items()
        }
        yield from _lines("nomad_job_status", {"running": 1 + sum(job.status == RUNNING for job in jobs)})
        yield from _summary(LOAD, "default", "main", **load)
    for job in jobs:
        yield from _job(job)


def _raft_timers(server: Server) -> Iterator[str]:
    """Yield the timers of a server's role, as if each entry of its log had taken the same time."""
    of_leader = {"leader_dispatchLog": STORE_TIME, "commitTime": COMMIT_TIME}
    timers = of_leader if server.is_leader else {"rpc_appendEntries_storeLogs": STORE_TIME}
    writes = server.raft.last_log_index
    for name, milliseconds in timers.items():
        yield from _lines(f"raft_{name}", {"sum": writes * milliseconds, "count": writes})


def _jobs(world: World, region: str) -> list[Job]:
    """Return the jobs that have allocations of their own, without runs."""
    jobs = world.jobs[region].store.by_key.values()
    return [job for job in jobs if not job.spec.is_template and not job.spec.parent_id]


def _job(job: Job) -> Iterator[str]:
    namespace, name = job.spec.key
    summary = job.summary
    for group in job.spec.groups:
        counts = {status: summary[group.name, PENDING if status == "starting" else status] for status in STATUSES}
        yield from _summary(name, namespace, group.name, **counts)
    if job.queued:
        is_too_big = any(group.is_too_big for group in job.spec.groups)
        is_large = any(group.is_large for group in job.spec.groups)
        lacking = {"cpu": 2 * NODE_CPU if is_too_big else 0, "memory": LARGE_MEMORY if is_large else 0}
        yield from _lines("nomad_blocked_evals_job", lacking, job=name, namespace=namespace)


def _summary(job: str, namespace: str, group: str, **counts: int) -> list[str]:
    values = dict.fromkeys(STATUSES, 0) | counts
    return _lines("nomad_job_summary", values, job=job, namespace=namespace, task_group=group)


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
    allocations = [allocation for job in _jobs(world, setup.region) for allocation in job.live]
    cpu, memory = running * TASK_CPU, running * TASK_MEMORY
    values = {
        "uptime": round(world.now - agent.started),
        "allocations_running": running,
        "allocations_pending": sum(each.status == PENDING and each.node_id == setup.id for each in allocations),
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
    # Each task uses half of what it has asked for.
    throttled = round(1e9 * THROTTLED_SHARE * (world.now - agent.started))
    cpu = {"cpu_allocated": TASK_CPU, "cpu_total_ticks": TASK_CPU // 2, "cpu_throttled_time": throttled}
    memory = {
        "memory_allocated": TASK_MEMORY * MIB,
        "memory_max_allocated": 2 * TASK_MEMORY * MIB,
        "memory_rss": TASK_MEMORY * MIB // 2,
    }
    for number in range(running):
        id_ = str(uuid5(UUID(int=0), f"{agent.setup.id} {number}"))
        yield from _task(LOAD, "default", "main", TaskKind.MAIN, id_, **cpu, **memory)
    for job in (*_jobs(world, agent.setup.region), *world.jobs[agent.setup.region].purged):
        yield from _counters(world, agent, job)


def _counters(world: World, agent: Agent, job: Job) -> Iterator[str]:
    """Yield the counters of a job's allocations on a client, until they expire; a failure ends the restarts."""
    namespace, name = job.spec.key
    for each in job.allocations:
        is_expired = not each.is_live and world.now >= each.changed + world.timing.metric_expiry
        if each.node_id != agent.setup.id or is_expired:
            continue
        for task in each.tasks:
            counters = {
                COMPLETE: int(task.state == DEAD and not task.has_failed),
                FAILED: int(task.has_failed),
                "restart": 0 if task.has_failed else task.restarts,
                "oom_killed": task.memory_kills,
            }
            yield from _task(name, namespace, each.group, task.kind, each.id, **counters)


def _task(job: str, namespace: str, group: str, task: TaskKind, allocation_id: str, **values: int) -> list[str]:
    labels = {"job": job, "namespace": namespace, "task_group": group, "task": task.value}
    # A counter exists only after its first increase.
    present = {name: value for name, value in values.items() if value}
    return _lines("client_allocs", present, alloc_id=allocation_id, **labels)
