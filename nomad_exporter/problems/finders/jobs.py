"""The problems of jobs: those that need attention or are being deployed, and what is not known about them.

A job that ``--verdict.critical-jobs`` names without a wildcard is meant to run, so its absence is a problem.
A failing service check is a problem of its job, and checks that cannot be read are a problem of their region.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import replace
from typing import NamedTuple

from nomad_exporter.agents.judge.verdict import in_brackets
from nomad_exporter.base.text import MAX_LISTED, format_list
from nomad_exporter.jobs.conditions import Condition
from nomad_exporter.jobs.judge.brief import remedy_with_stable_command, tell_briefly
from nomad_exporter.jobs.judge.confirmation import is_confirmed
from nomad_exporter.jobs.judge.patterns import is_selected, named_jobs
from nomad_exporter.jobs.judge.region import OMISSIONS, GapReason, JobsGap, RegionJobs, find_unknown_checks
from nomad_exporter.jobs.judge.texts import name_namespaces
from nomad_exporter.jobs.judge.verdict import JudgedJob, JudgedJobs
from nomad_exporter.jobs.read.model import Capability, Deployment, DeploymentStatus, JobKey, JobKind, Jobs
from nomad_exporter.jobs.states import Concern, JobState
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.nomad.failures import FAILURE_REASONS, FailureReason, failure_remedy
from nomad_exporter.output.reports.remedy import Remedy, nomad_command
from nomad_exporter.problems.kinds import Kind
from nomad_exporter.problems.problem import About, Problem, Since, as_last_seen, as_read
from nomad_exporter.problems.situation.region_nodes import last_known_nodes
from nomad_exporter.problems.situation.situation import Situation
from nomad_exporter.problems.traits import NEVER, ProblemState

PROMOTION_SECONDS = 3600.0
"""How long healthy canaries may wait for their promotion until they count as forgotten."""

ALL_POOLS = "all"
"""The built-in node pool that has every client."""

_BY_CONDITION: Mapping[Condition, Kind] = {
    Condition.DOWN: Kind.JOB_DOWN,
    Condition.STARTING: Kind.JOB_STARTING,
    Condition.DEGRADED: Kind.JOB_DEGRADED,
    Condition.UNKNOWN: Kind.JOB_UNREAD,
}

_BY_CONCERN: Mapping[Concern, Kind] = {concern: Kind[concern.name] for concern in Concern}

_UNDER_WAY = (DeploymentStatus.RUNNING, DeploymentStatus.AWAITING_PROMOTION)

_RESTORE_READ_JOB = Remedy(
    "The exporter has lost read-job, so it cannot see a repair. Check that the jobs token is valid and has read-job. "
    "If the loss is intended, check the job yourself, and restart the exporter."
)

_CRITICAL_JOB_MISSING = "no monitored region has this job, or the token cannot see it."

_CRITICAL_JOB_ADVICE = (
    "Run the job again. If it is no longer meant to run, remove its name from --verdict.critical-jobs."
)


class _Loss(NamedTuple):
    """What the lack of a capability hides, and how to grant the capability."""

    state: ProblemState
    undetected: str
    advice: str


_LOSSES: Mapping[Capability, _Loss] = {
    Capability.READ_JOB_SCALING: _Loss(
        ProblemState.UNKNOWN,
        "whether services and system jobs run",
        "To detect that, the token in --nomad.jobs-token-file must have read-job, which includes this capability.",
    ),
    Capability.READ_JOB: _Loss(
        ProblemState.NOTICE,
        "the causes of faults, crash loops, failing service checks, interrupted runs, deployments, overdue and "
        "disabled periodic jobs, and system jobs that are missing on a node",
        "To detect them, the token in --nomad.jobs-token-file must have read-job.",
    ),
}


class _Read(NamedTuple):
    """A read of the jobs of a region."""

    region: RegionKey
    time: float
    """When the read took place, as a Unix time by Nomad's clock."""

    skew: int
    """By how many seconds Nomad's clock is ahead of the exporter's clock."""

    autoscaled_pools: frozenset[str]
    """The node pools in which a new client has replaced another client."""

    unreadable_namespaces: frozenset[str]
    """The namespaces in which the token can only list the jobs."""


def problems_of_jobs(situation: Situation, earlier: Iterable[Problem] = ()) -> Iterator[Problem]:
    """Yield the problems of the jobs of all regions. The jobs of ``--verdict.critical-jobs`` come first.

    A job that has not changed keeps its confirmed problem among the ``earlier`` ones.
    """
    jobs: list[tuple[_Read, JudgedJob]] = []
    for entry in situation.jobs:
        read = _describe_read(entry, situation)
        known = entry.known
        if isinstance(known, JudgedJobs):
            yield from _what_is_unread(entry.region, known.jobs)
            jobs += [(read, judged) for judged in known.not_ok]
            yield from _deployments(read, known)
        else:
            yield _gap_problem(entry, known)
        if entry.outdated:
            read_at = entry.read_at(situation.now)
            for judged in entry.outdated.not_ok:
                yield from as_last_seen(_faults(read, judged), read_at)
            yield from as_last_seen(_deployments(read, entry.outdated), read_at)

    jobs.sort(key=lambda placed: not placed[1].is_critical)
    reusable = {problem.about.job: problem for problem in earlier if _is_reusable(problem)}
    for read, judged in jobs:
        known_fault = reusable.get(judged)
        if known_fault and known_fault.since and known_fault.since.time == judged.since - read.skew:
            yield known_fault
        else:
            yield from _faults(read, judged)


def _is_reusable(problem: Problem) -> bool:
    """Return whether a problem follows from the verdict about its job alone, so that time cannot change it."""
    has_hidden_fault = problem.about.job is not None and problem.about.job.last_seen is not None
    return bool(problem.is_confirmed) and problem.cause is None and problem.last_seen is None and not has_hidden_fault


def _describe_read(entry: RegionJobs, situation: Situation) -> _Read:
    read_at = entry.read_at(situation.now)
    last_nodes = last_known_nodes(situation.nodes.get(entry.region))
    groups = last_nodes.autoscaled_groups if last_nodes else ()
    pools = frozenset(pool for _datacenter, pool, _class in groups)
    namespaces = entry.last_known.jobs.namespaces if entry.last_known else {}
    unreadable = frozenset(name for name, denied in namespaces.items() if Capability.READ_JOB_SCALING in denied)
    return _Read(entry.region, read_at + entry.skew, entry.skew, pools, unreadable)


def _faults(read: _Read, judged: JudgedJob) -> list[Problem]:
    """Return the present problem of a job, and the problem that it had when the token lost ``read-job``."""
    present = _fault(read, judged)
    if judged.last_seen is None:
        return [present]
    # No read confirms a hidden fault. If it was confirmed before, the record keeps it confirmed.
    earlier = replace(_fault(read, judged.last_seen), is_confirmed=False)
    if not judged.job.has_details:
        earlier = replace(earlier, remedy=_RESTORE_READ_JOB)
    hidden = list(as_last_seen([earlier], judged.last_seen_at - read.skew))
    if present.kind is Kind.JOB_UNREAD:
        return hidden or [replace(present, remedy=earlier.remedy)]
    return [present] if present.kind is earlier.kind else [present, *hidden]


def _fault(read: _Read, judged: JudgedJob) -> Problem:
    kind = _find_kind(judged)
    since = Since(judged.since - read.skew, is_exact=not judged.is_since_first_read)
    if kind is not Kind.JOB_UNREAD:
        return _job_problem(kind, read.region, judged, since, _is_confirmed(read, judged))
    unknown = _job_problem(kind, read.region, judged, since, None)
    # If the silent client is dead, the alerts about its loss follow. If it runs, the job has no fault.
    if unknown.awaits_heartbeats or judged.job.key.namespace in read.unreadable_namespaces:
        return replace(unknown, own_wait=NEVER)
    return unknown


def _is_confirmed(read: _Read, judged: JudgedJob) -> bool:
    pool = judged.job.node_pool
    is_autoscaled = bool(read.autoscaled_pools) if pool == ALL_POOLS else pool in read.autoscaled_pools
    return is_confirmed(judged, read.time, is_autoscaled=is_autoscaled)


def _find_kind(judged: JudgedJob) -> Kind:
    """Return a kind that stays the same while the states of one fault follow each other."""
    verdict = judged.verdict
    if judged.has_stayed_down:
        return Kind.JOB_DOWN
    row = verdict.state.row
    if row.concern is None:
        return _BY_CONDITION[verdict.condition]
    kind = _BY_CONCERN[row.concern]
    has_failing_task = verdict.trouble is not None and bool(verdict.trouble.task)
    # A job with a failing task was already reported as degraded, and keeps that kind when its deployment fails later.
    if verdict.condition is Condition.DEGRADED and row.is_broken_deployment and not has_failing_task:
        return kind
    if verdict.condition is not Condition.FAULTY:
        return _BY_CONDITION[verdict.condition]
    if judged.job.deployment and verdict.state in (JobState.CRASH_LOOPING, JobState.NOT_STARTING):
        return Kind.DEPLOYMENT_FAILING
    if kind is Kind.BATCH_JOB_FAILED and judged.job.kind is JobKind.PERIODIC:
        return Kind.PERIODIC_JOB_FAILED
    return kind


def _deployments(read: _Read, known: JudgedJobs) -> Iterator[Problem]:
    for judged in known.tally.with_deployment:
        concern = judged.verdict.state.row.concern
        deployment = judged.job.deployment
        if judged.verdict.ok and concern and deployment:
            # The job may have been ok for months, so only the deployment has an age that tells something.
            since = Since(deployment.last_change - read.skew, is_exact=False)
            is_certain = _is_confirmed(read, judged) or _is_forgotten(read, judged, deployment)
            yield _job_problem(_BY_CONCERN[concern], read.region, judged, since, is_certain)


def _is_forgotten(read: _Read, judged: JudgedJob, deployment: Deployment) -> bool:
    is_waiting = judged.verdict.state is JobState.AWAITING_PROMOTION
    return is_waiting and read.time - deployment.last_change >= PROMOTION_SECONDS


def _job_problem(kind: Kind, region: RegionKey, judged: JudgedJob, since: Since, is_certain: bool | None) -> Problem:
    message = f"{judged.verdict.summary}."
    return Problem(
        kind=kind,
        region=region,
        name=str(judged.job.key),
        about=About(job_key=judged.job.key, job=judged, is_muted=judged.is_muted),
        since=since,
        message=f"{message} This is a critical job." if judged.is_critical else message,
        details=tell_briefly(judged),
        remedy=remedy_with_stable_command(judged, region.name),
        is_confirmed=is_certain,
        is_excused=_may_be_normal_work(judged),
    )


def _may_be_normal_work(judged: JudgedJob) -> bool:
    """Return whether a job may only lack allocations because it is started, deployed, scaled or moved."""
    verdict = judged.verdict
    if verdict.state.row.is_normal_work or verdict.cause is None or verdict.cause.row.is_normal_work:
        return True
    return judged.job.deployment is not None and judged.job.deployment.status in _UNDER_WAY


def _gap_problem(entry: RegionJobs, gap: JobsGap) -> Problem:
    is_monitored = gap.reason is not GapReason.NOT_MONITORED or entry.is_expected
    kind = Kind.JOBS_UNREAD if is_monitored else Kind.JOBS_NOT_MONITORED
    message = f"The jobs have no verdicts, because {gap.cause}."
    return Problem(kind=kind, region=entry.region, message=message, remedy=gap.remedy)


def _what_is_unread(region: RegionKey, jobs: Jobs) -> Iterator[Problem]:
    """Yield the failure that has left a gap in the read, and a problem for each capability that the token lacks."""
    failure = jobs.failure
    if failure:
        yield Problem(
            kind=Kind.JOBS_INCOMPLETE,
            region=region,
            message=f"A part of the read has failed{in_brackets(failure)}.",
            remedy=Remedy(failure_remedy(failure)),
            reason=failure.reason,
        )
    elif undecodable := sum(jobs.omitted.values()):
        yield Problem(
            kind=Kind.JOBS_INCOMPLETE,
            region=region,
            message=f"Jobs in Nomad's list that cannot be decoded: {undecodable}.",
            remedy=Remedy(FAILURE_REASONS[FailureReason.DECODE].remedy),
        )
    # If a token was rejected, a new capability would not help. The problem of that failure has the right remedy.
    is_rejected = failure is not None and failure.reason is FailureReason.UNAUTHORIZED
    for capability, loss in _LOSSES.items():
        namespaces = sorted(name for name, denied in jobs.namespaces.items() if capability in denied)
        if not namespaces:
            continue
        is_everywhere = len(namespaces) == len(jobs.namespaces)
        where = "" if is_everywhere else f" in {name_namespaces(namespaces)}"
        yield Problem(
            kind=Kind.JOBS_INCOMPLETE,
            own_state=loss.state,
            region=region,
            message=f"The capability {capability} is missing{where}. Not detected: {loss.undetected}.",
            remedy=None if is_rejected else Remedy(loss.advice),
            own_wait=NEVER,  # A token with fewer capabilities may be a choice.
        )


def problems_of_critical_jobs(situation: Situation) -> Iterator[Problem]:
    """Yield a problem for each named job that is stopped, scaled to 0 or missing.

    A name does not say in which region its job belongs. So a job is missing only if all regions were read and none has
    the job, and the problem is then reported for the first region.
    """
    read = [(entry, entry.last_known) for entry in situation.jobs if entry.last_known]
    if not read:
        return
    gaps = [entry.known for entry in situation.jobs if isinstance(entry.known, JobsGap) and not entry.outdated]
    is_all_read = all(gap.reason is GapReason.NOT_MONITORED for gap in gaps)
    first_entry, first_jobs = read[0]

    for key in named_jobs(first_jobs.critical):
        about = About(job_key=key, is_muted=is_selected(key, first_jobs.muted))
        found = [(entry, jobs.by_key[key]) for entry, jobs in read if key in jobs.by_key]
        if not found and is_all_read:
            last_meta = next((jobs.last_meta[key] for _, jobs in read if key in jobs.last_meta), ())
            missing = _critical_job_problem(
                first_entry.region, about._replace(last_meta=last_meta), key, _CRITICAL_JOB_MISSING, since=None
            )
            yield from as_read(missing, [entry for entry, _ in read], situation.now)
        for entry, judged in found:
            details = judged.mistaken_stop
            if details:
                since = _stopped_since(judged, entry.skew)
                stopped = _critical_job_problem(entry.region, about._replace(job=judged), key, details, since)
                yield from as_read(stopped, [entry], situation.now)


def _stopped_since(judged: JudgedJob, skew: int) -> Since:
    is_exact = judged.state_since > judged.since or not judged.is_since_first_read
    return Since(judged.state_since - skew, is_exact)


def _critical_job_problem(region: RegionKey, about: About, key: JobKey, details: str, since: Since | None) -> Problem:
    command = nomad_command("job status", key.id, region=region.name, options={"namespace": key.namespace})
    return Problem(
        kind=Kind.CRITICAL_JOB_STOPPED,
        region=region,
        name=str(key),
        about=about,
        since=since,
        message=details[0].upper() + details[1:],
        details=details,
        remedy=Remedy(_CRITICAL_JOB_ADVICE, command),
    )


def problems_of_checks(situation: Situation) -> Iterator[Problem]:
    """Yield what is unknown or not monitored about the checks of each region that runs a service or a system job."""
    for entry in situation.jobs:
        if isinstance(entry.known, JudgedJobs) and entry.known.tally.can_have_checks:
            yield from _problems_of_checks_in(entry.region, entry.known)


def _problems_of_checks_in(region: RegionKey, known: JudgedJobs) -> Iterator[Problem]:
    checks = known.jobs.checks
    jobs = known.tally.with_unknown_checks
    unknown = find_unknown_checks(checks, known.tally)
    if unknown:
        names = [str(judged.job.key) for judged in jobs[:MAX_LISTED]]
        affected = f" Affected: {format_list(names, omitted=len(jobs) - len(names))}." if jobs else ""
        yield Problem(
            kind=Kind.CHECKS_UNKNOWN,
            region=region,
            message=f"It is unknown whether services answer, because {unknown.cause}.{affected}",
            details=f"{unknown.failure.detail}." if unknown.failure else "",
            remedy=unknown.remedy,
            reason=unknown.failure.reason if unknown.failure else None,
        )
    rows = [OMISSIONS[omission] for omission in checks.omissions.values()]
    if rows:
        yield Problem(
            kind=Kind.CHECKS_NOT_MONITORED,
            region=region,
            message=" ".join(row.message for row in rows),
            remedy=Remedy(" ".join(row.advice for row in rows)),
        )
