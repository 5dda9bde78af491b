"""One read of a region's jobs, which asks only for what has changed since the previous read.

No single endpoint of Nomad says whether a job runs as it should, so a read joins these requests:

- ``/v1/jobs`` gives all jobs and periodic runs, with their summaries. It is read if its index has moved, and every ten
  minutes.
- ``/v1/jobs`` with a prefix gives a few dispatched runs. It is read for each parameterized job whose runs have changed.
- ``/v1/job/ID/scale`` gives the wanted and the running allocations. It is read for each service or system job that has
  changed, or has canaries, restarting allocations or new allocations of undecided health. Each read also refreshes a
  few of the oldest answers.
- ``/v1/deployments`` gives the deployments that have neither succeeded nor been cancelled. It is read if its index has
  moved. Every five minutes, a request for each namespace shows where the token has ``read-job``. While a job has a
  fault, each read sends that request for the job's namespace, as far as a third of its time allows. A namespace that
  was never checked may also use the time that the jobs leave.
- ``/v1/evaluations`` says why placements fail. It is read while an allocation is queued.
- ``/v1/evaluations`` also gives the work that waits for the scheduler. That list is read if its index has moved. While
  work is overdue, the newest completed evaluations show whether the queue moves. While the queue does not move,
  ``/v1/operator/scheduler/configuration`` says whether the scheduler is paused. While a retry is pending or an
  allocation is queued, the newest failed evaluations are read, too. After a recent failure, the newest completed
  evaluations show which jobs have recovered.
- ``/v1/allocations`` gives the allocations whose tasks wait or have failed. It is read if its index has moved.
- ``/v1/job/ID/allocations`` gives the evidence for states and causes. It is read once for a batch job or a run that has
  ended, and after each change of a job in which any of the answers above shows a sign of trouble.
- ``/v1/allocations`` also gives the last starts on the clients on which several jobs have failed. It is read while
  there is such a client, if its index has moved.
- ``/v1/allocations`` also gives the nodes on which services and system jobs run. While clients may have died
  unnoticed, each read begins with that list for their nodes. A small region reads it for all nodes if its index has
  moved.
- ``/v1/job/ID`` gives the schedule of a periodic job, the lifecycles of tasks if a running allocation has a pending
  task, and the drivers of tasks if no client has them. It also says whether a task group has checks, if that group runs
  nowhere or has just begun to run, and what a silent allocation can wait for. For a job with old records, it gives the
  present version, task groups and constraints. It is read once for each version.
- ``/v1/node/ID`` shows whether a system job still wants a client on which its allocation has ended. It is read once
  after each change of that node.
- ``/v1/namespace/NAME`` shows whether a namespace still exists. It is read every five minutes if all jobs there have
  ended.

Nomad's ``/v1/jobs/statuses`` is not used, because it needs ``read-job`` and has no index that shows every change.
"""

from __future__ import annotations

import math
from dataclasses import replace

from nomad_exporter.jobs.read.answers import Answers
from nomad_exporter.jobs.read.assembly import Memory, assemble
from nomad_exporter.jobs.read.changed_nodes import read_changed_nodes
from nomad_exporter.jobs.read.client_symptoms import clients_with_failures
from nomad_exporter.jobs.read.details import RegionDetails, read_details, with_remaining_checks
from nomad_exporter.jobs.read.endpoints.job_list import JobList, read_job_list
from nomad_exporter.jobs.read.endpoints.starts import read_starts
from nomad_exporter.jobs.read.fact_kinds import JobFacts, read_job_facts
from nomad_exporter.jobs.read.model import Capability, JobKey, Jobs, Obstacle
from nomad_exporter.jobs.read.options import JobOptions
from nomad_exporter.jobs.read.run_lists import REVERSE_VERSION, RunLists, read_run_lists
from nomad_exporter.jobs.read.session import OBSTACLES, POLICY_REMEDY, JobSession
from nomad_exporter.jobs.read.silent_nodes import (
    find_silent_jobs,
    jobs_by_node,
    read_all_placements,
    read_silent_placements,
)
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.session import Session
from nomad_exporter.nomad.versions import major_and_minor

__all__ = ["JobOptions", "is_too_old", "list_indexes", "read_jobs", "specification_indexes"]

OLDEST_VERSION = (1, 4)
"""The oldest Nomad whose jobs are read."""

_SCALING_DENIED = Failure(
    FailureReason.UNAUTHORIZED, "no token has the capability read-job or read-job-scaling", remedy=POLICY_REMEDY
)


def read_jobs(session: Session, options: JobOptions, previous: Jobs | None) -> Jobs | Failure:
    """Read the jobs of a region.

    If the time or the number of requests runs out, the remaining jobs count as not read. The next read goes on with
    these jobs.
    """
    before: Memory = previous.memory if previous and previous.memory else Memory()
    if is_too_old(options.version):
        return _blocked_by(Obstacle.VERSION, options, before)
    job_session = JobSession(session, options)
    silent_nodes = options.silent_nodes or {}
    # If the counts came first, an allocation that is lost between the requests would count as running elsewhere.
    silent_placements = read_silent_placements(job_session, silent_nodes)
    job_list = read_job_list(job_session, options.meta_keys, before.answers.job_list if before.answers else None)
    if isinstance(job_list, Failure):
        if job_list.is_denied_by_nomad:
            return _blocked_by(Obstacle.PERMISSION, options, before)
        return job_list
    answers = _read_rest(job_session, options, job_list, before.answers)
    if isinstance(answers, Failure):
        return replace(answers, has_partial_response=True)
    answers = replace(answers, silent_jobs=find_silent_jobs(silent_nodes, silent_placements))

    if job_list.invalid_entries:
        job_session.report(Failure(FailureReason.DECODE, f"jobs that cannot be decoded: {job_list.invalid_entries}"))
    if options.is_required and answers.facts.scales.denied:
        job_session.report(_SCALING_DENIED)
    jobs = assemble(answers, before, job_session.began.wall)
    symptoms = (job.client_symptoms for job in jobs.values() if job.client_symptoms)
    candidates = clients_with_failures(symptoms, job_session.began.wall)
    candidates = [node_id for node_id in candidates if node_id in (answers.eligible_nodes or ())]
    starts = read_starts(job_session, candidates, answers.details.unstable.index, before.starts)
    placements = before.placements
    if options.silent_nodes is not None:
        placements = read_all_placements(job_session, job_list, answers.details, placements)
    resumed_at = previous.resumed_at if previous else 0.0
    if options.follows_outage:
        resumed_at = job_session.began.wall
    return Jobs(
        by_key=jobs,
        namespaces=_denied_capabilities(answers),
        backlog=answers.details.queue.backlog,
        starts=starts.by_node,
        by_node=jobs_by_node(placements, silent_placements),
        resumed_at=resumed_at,
        failure=job_session.failure,
        omitted={"jobs": job_list.invalid_entries},
        memory=Memory(answers, jobs, starts, placements),
    )


def list_indexes(jobs: Jobs) -> tuple[int | None, int | None]:
    """Return the Raft indexes of the newest change of any job and of any allocation, as far as they were read."""
    answers: Answers | None = jobs.memory.answers if jobs.memory else None
    return (answers.job_list.index, answers.details.unstable.index) if answers else (None, None)


def specification_indexes(jobs: Jobs) -> dict[JobKey, int]:
    """Return the Raft index at which the specification of each job last changed."""
    answers: Answers | None = jobs.memory.answers if jobs.memory else None
    return {key: job.spec_index for key, job in answers.job_list.jobs.items()} if answers else {}


def is_too_old(version: str) -> bool:
    """Return whether Nomad is known to be too old. An unknown version is not."""
    numbers = major_and_minor(version)
    return len(numbers) == 2 and numbers < OLDEST_VERSION


def _blocked_by(obstacle: Obstacle, options: JobOptions, before: Memory) -> Jobs | Failure:
    if options.is_required:
        return OBSTACLES[obstacle]
    # The memory stays, so that a failed periodic run is still known when the obstacle is gone.
    return Jobs(obstacle=obstacle, memory=before)


def _read_rest(
    session: JobSession, options: JobOptions, job_list: JobList, before: Answers | None
) -> Answers | Failure:
    """Read what the list does not say about the selected jobs."""
    selected = [job for job in job_list.jobs.values() if options.selects(job.key)]
    can_reverse = major_and_minor(options.version) >= REVERSE_VERSION
    run_lists = read_run_lists(
        session, selected, job_list, before.run_lists if before else None, can_reverse=can_reverse
    )
    details = read_details(session, selected, run_lists, before.details if before else RegionDetails())
    if isinstance(details, Failure):
        return details
    is_at_rest = before is not None and _is_at_rest(run_lists, details, before)
    earlier_facts = before.facts if before else JobFacts()
    previous_list = before.job_list if before else None
    facts = read_job_facts(
        session,
        selected,
        run_lists,
        details,
        earlier_facts,
        previous_list=previous_list,
        eligible_nodes=options.eligible_nodes,
        is_at_rest=is_at_rest,
    )
    nodes_read = session.began.wall - options.nodes_age
    answers = Answers(job_list, run_lists, details, facts, options.eligible_nodes, options.expected_nodes, nodes_read)
    if options.read_eligible_nodes and answers.needs_nodes_now:
        eligible = options.read_eligible_nodes()
        if eligible is not None:
            answers = replace(answers, eligible_nodes=eligible, nodes_read=math.inf)
    known_nodes = before.changed_nodes if before else {}
    changed_nodes = read_changed_nodes(session, facts, answers.eligible_nodes or {}, known_nodes)
    details = with_remaining_checks(session, selected, details)
    return replace(answers, details=details, changed_nodes=changed_nodes)


def _is_at_rest(run_lists: RunLists, details: RegionDetails, before: Answers) -> bool:
    """Return whether the lists that show which jobs need their allocations read are those of the previous read."""
    return (
        run_lists.job_list is before.job_list
        and not run_lists.has_changed
        and details.deployments is before.details.deployments
        and details.unstable.fingerprints == before.details.unstable.fingerprints
    )


def _denied_capabilities(answers: Answers) -> dict[str, frozenset[Capability]]:
    """Return the namespaces that have jobs, each with the capabilities that the token lacks there."""
    denied_by_namespace = {}
    for namespace in dict.fromkeys(key.namespace for key in answers.job_list.jobs):
        if namespace in answers.details.deleted_namespaces:
            continue
        denied = set()
        if namespace in answers.facts.scales.denied:
            denied.add(Capability.READ_JOB_SCALING)
        if answers.details.is_denied(namespace):
            denied.add(Capability.READ_JOB)
        denied_by_namespace[namespace] = frozenset(denied)
    return denied_by_namespace
