"""The control page as text, for curl."""

from __future__ import annotations

from textwrap import fill
from typing import NamedTuple

from nomad_sim.faults import FAULTS, client_problems, server_problems
from nomad_sim.incidents.catalogue import INCIDENTS
from nomad_sim.incidents.describe import describe_roles
from nomad_sim.incidents.runner import IncidentRunner
from nomad_sim.job_faults import JOB_FAULTS
from nomad_sim.model.agents import Agent
from nomad_sim.model.cluster import Cluster
from nomad_sim.model.jobs.checks import has_checks, last_run
from nomad_sim.model.jobs.specs import Key
from nomad_sim.model.jobs.state import RUNNING, Job
from nomad_sim.model.world import World

_FAULT_NAMES = fill(f"Faults: {', '.join(FAULTS)}", 100, subsequent_indent=" " * 8, break_on_hyphens=False)

_NO_JOBS = "no jobs: they are registered when the first client is ready\n"

_USAGE = f"""
POST /AGENT/FAULT           inject a fault
GET  /jobs                  list the jobs and their faults
POST /jobs/FAULT            break or repair a job
GET  /incidents             list the incidents, and the progress of the last one
POST /incidents/NAME        run an incident
POST /incidents/NAME/STEP   run one step of an incident, from 1
POST /repair                end the incident and every fault

{_FAULT_NAMES}
"""


class JobRow(NamedTuple):
    """A job, its kind and what Nomad knows of its state, for people."""

    key: Key
    kind: str
    state: str
    running: int
    """The number of running allocations."""


def list_agents(runner: IncidentRunner) -> str:
    """Return a line for each agent, and the requests that change the cluster."""
    world = runner.server.cluster.world
    return "".join(agent_line(world, agent) for agent in runner.agents.values()) + _USAGE


def agent_line(world: World, agent: Agent) -> str:
    """Return the name, role, state and URL of an agent, as a line."""
    partitioned = ["partitioned"] if is_partitioned(world, agent) else []
    state = ", ".join((agent.state.value, *partitioned, *problems(agent)))
    return f"{agent.name:12} {role(agent):10} {state:10} {agent.setup.url}\n"


def list_jobs(runner: IncidentRunner) -> str:
    """Return a line for each job of the first region, and one for each fault of jobs."""
    jobs = "".join(f"{row.key!s:22} {row.kind:14} {row.state}\n" for row in job_rows(runner.server.cluster))
    faults = "".join(f"POST /jobs/{name:18} {fault.effect}\n" for name, fault in JOB_FAULTS.items())
    return f"{jobs or _NO_JOBS}\n{faults}"


def job_rows(cluster: Cluster) -> list[JobRow]:
    """Return the jobs of the first region, sorted, without the runs of other jobs."""
    jobs = sorted(cluster.jobs_of_first_region().store.by_key.items())
    return [
        JobRow(key, _kind(job), _job_state(cluster.world, job), _running(job))
        for key, job in jobs
        if not job.spec.parent_id
    ]


def _running(job: Job) -> int:
    return sum(each.status == RUNNING for each in job.allocations)


def _kind(job: Job) -> str:
    if job.spec.schedule:
        return "periodic"
    return "parameterized" if job.spec.is_parameterized else job.spec.type


def _job_state(world: World, job: Job) -> str:
    """Return Nomad's status of a job, with its active runs or allocations, their checks and its deployment."""
    parts = ["stopped" if job.spec.is_stopped else job.status]
    if job.spec.is_template:
        parts.append(f"active runs: {job.runs.get(RUNNING, 0)}")
    else:
        parts.append(f"running allocations: {_running(job)}")
    checked = (each for each in job.allocations if has_checks(job, each))
    failing = sum(last_run(each, world.now, world.timing).has_failed for each in checked)
    if failing:
        parts.append(f"with failing checks: {failing}")
    if job.queued:
        parts.append(f"queued: {len(job.queued)}")
    if job.deployment:
        parts.append(f"deployment: {job.deployment.status}")
    return ", ".join(parts)


def list_incidents(runner: IncidentRunner) -> str:
    """Return a line for each incident, and the progress of the last one."""
    lines = "".join(f"{name:22} {incident.summary}\n" for name, incident in INCIDENTS.items())
    return f"{lines}\n{format_progress(runner)}"


def format_progress(runner: IncidentRunner) -> str:
    """Return the last step that ran, with its actions, what the exporter shows since when, and the roles."""
    progress = runner.progress
    if progress is None:
        return "no incident has run yet\n"
    lines = [
        f"{progress.title(runner.outcome)}:",
        *progress.describe(),
        *(f"  {observation}" for observation in runner.observer.observations),
    ]
    if progress.role_map:
        lines.append(f"  roles: {describe_roles(progress.role_map)}")
    if progress.stop_reason:
        lines.append(progress.stop_notice)
    return "".join(f"{line}\n" for line in lines)


def role(agent: Agent) -> str:
    """Return ``client``, or a server's Raft state: ``leader``, ``follower``, …; ``server`` if it is not running."""
    if agent.server is None:
        return "client"
    return agent.server.raft.state.lower() if agent.is_running else "server"


def problems(agent: Agent) -> list[str]:
    """Return the faults inside a running agent, and ``writes wait`` for a leader that does not answer its writes."""
    if not agent.is_running:
        return []
    if agent.server is None:
        return client_problems(agent)
    waiting = ["writes wait"] if agent.server.is_leader and not agent.server.raft.has_answered_writes else []
    return [*server_problems(agent), *waiting]


def is_partitioned(world: World, agent: Agent) -> bool:
    """Return whether an agent is partitioned from all others."""
    return sum(agent.name in pair for pair in world.partitions) == len(world.agents) - 1 > 0
