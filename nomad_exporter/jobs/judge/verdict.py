"""The verdict about one job, the step from a diagnosis to that verdict, and the verdicts about all jobs of a region."""

from __future__ import annotations

import math
from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field
from typing import NamedTuple

from nomad_exporter.base.text import printable
from nomad_exporter.jobs.causes import Cause
from nomad_exporter.jobs.conditions import BROKEN, Condition
from nomad_exporter.jobs.judge.remedy import JobRemedy, advice_for, retry_for, with_retry
from nomad_exporter.jobs.judge.texts import join_fragments
from nomad_exporter.jobs.read.check_results import NO_CHECKS, JobChecks
from nomad_exporter.jobs.read.model import Job, JobKey, JobKind, Jobs, Meta
from nomad_exporter.jobs.read.troubles import Trouble
from nomad_exporter.jobs.states import JobState
from nomad_exporter.output.reports.remedy import Remedy

LASTING_KINDS = (JobKind.SERVICE, JobKind.SYSTEM)
"""The kinds of jobs that should run all the time."""

_UNKNOWN_TROUBLE = Trouble(cause=Cause.UNKNOWN, group="")

_GRANT_READ_JOB = "If this lasts, check that the jobs token has the capability read-job in the job's namespace."


@dataclass(frozen=True, slots=True, kw_only=True)
class JobVerdict:
    """The state of a job, with texts for people. The texts contain no age, so they stay true as time passes."""

    state: JobState
    condition: Condition
    finding: str
    """What was measured, as a fragment without the job's name: ``0 of 2 running``."""
    explanation: str = ""
    """Why that is so, as a fragment: ``Nomad has given up``. Empty if there is nothing to add."""
    failing_check: str = ""
    """The names of a failing check and of its service, as a fragment. They must not become part of a label."""
    is_proven_by_checks: bool = False
    """Whether service checks alone have shown the ``condition``, and for long enough to notify somebody."""
    trouble: Trouble | None = None
    """The cause of a broken job, with the task that it concerns. None if the job is not broken."""
    next_step: JobRemedy | None = None
    """What to do. None if there is nothing to do."""
    due: float | None = None
    """When the next launch of a periodic job is due, as a Unix timestamp. It is in the past if it was missed."""
    valid_until: float = math.inf
    """The Unix timestamp at which the same facts may lead to another verdict."""

    @property
    def ok(self) -> bool:
        """Whether the job needs no attention. That includes a job that was stopped on purpose."""
        return self.condition is Condition.OK

    @property
    def cause(self) -> Cause | None:
        """Why the job is broken, or None if it is not broken."""
        return self.trouble.cause if self.trouble else None

    @property
    def summary(self) -> str:
        """The finding and its explanation, as a fragment: ``0 of 2 running; Nomad has given up``."""
        summary = join_fragments(self.finding, self.explanation)
        return f"{summary} ({self.failing_check})" if self.failing_check else summary

    def remedy_in(self, region: str) -> Remedy | None:
        """Return what to do about the job in this ``region``, or None if there is nothing to do."""
        if self.next_step is None:
            return None
        return self.next_step.in_region(region)


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class JudgedJob:
    """A job and its verdict. It stays the same object while neither changes, and equals only itself."""

    job: Job
    verdict: JobVerdict
    checks: JobChecks = NO_CHECKS
    is_critical: bool = False
    """Whether ``--verdict.critical-jobs`` selects the job."""
    is_required: bool = False
    """Whether ``--verdict.critical-jobs`` names the job without a wildcard, so that the job is meant to run."""
    is_muted: bool = False
    """Whether ``--verdict.muted-jobs`` selects the job."""
    since: float
    """The Unix timestamp of the first read that showed the job in its present condition.

    The conditions ``DOWN`` and ``STARTING`` count as one, so that a failed start does not reset the age of an outage.
    """
    is_since_first_read: bool = False
    """Whether the job was in this condition when the exporter first read it, so the condition may be older."""
    state_since: float = 0.0
    """The Unix timestamp of the first read that showed the job in its present state and condition."""
    first_failure: float = 0.0
    """The earliest known beginning of the trouble behind the present state. Nomad soon forgets a task's failures.

    If the state was first seen after an outage, this is not before the end of that outage.
    """
    was_down: bool = False
    """Whether the job was down just before it got its present condition."""
    has_stayed_down: bool = False
    """Whether the job runs nowhere, and has been down for long enough that a start does not end the outage."""
    checked_groups: frozenset[str] = frozenset()
    """The task groups that have had monitored checks before. A group that runs nowhere has no results."""
    awaits_checks_until: float = math.inf
    """If an outage lasts only because results of checks are missing, the Unix timestamp at which that wait ends."""
    last_seen: JudgedJob | None = None
    """If the token has lost ``read-job`` while the job had a fault, or may have, the job as it was then."""
    last_seen_at: float = 0.0
    """The Unix timestamp until which ``last_seen`` was the newest verdict."""

    @property
    def trouble(self) -> Trouble | None:
        """Why the job is broken, or why the version from which it was rolled back has failed."""
        if self.verdict.state is JobState.ROLLED_BACK and self.job.deployment:
            return self.job.deployment.trouble
        return self.verdict.trouble

    @property
    def needs_access_check(self) -> bool:
        """Whether a loss of ``read-job`` could look like a repair of the job."""
        was_never_read = self.verdict.condition is Condition.UNKNOWN and self.is_since_first_read
        may_have_fault = self.job.has_details and not self.verdict.ok and not was_never_read
        return may_have_fault or self.last_seen is not None

    @property
    def mistaken_stop(self) -> str:
        """What has happened to a job that is meant to run, but is stopped or scaled to 0. Empty for any other job."""
        if not self.is_required:
            return ""
        return self.verdict.state.row.if_critical or ""

    @property
    def message(self) -> str:
        """The verdict as a sentence, such as "shop/payments: 0 of 2 running; Nomad has given up"."""
        return f"{printable(str(self.job.key))}: {self.verdict.summary}."


@dataclass(frozen=True, slots=True, kw_only=True)
class Tally:
    """A summary of some jobs of one region. It is made once after a read, so that no probe has to count."""

    counts: Mapping[Condition, int]
    """The number of jobs in each condition, zeros included."""
    idle: int
    """The number of jobs in an idle state. Their condition is ``OK``."""
    not_ok: tuple[JudgedJob, ...]
    """The jobs whose condition is not ``OK``, in the order of ``Condition`` and then of their keys."""
    with_deployment: tuple[JudgedJob, ...]
    """The jobs that should run, and have a deployment that has not succeeded."""
    with_client_symptoms: tuple[Job, ...] = ()
    """The jobs whose allocations have shown symptoms of a faulty client."""
    kinds_without_details: frozenset[JobKind]
    """The kinds of the jobs that should run, and in whose namespaces the token lacks ``read-job``."""
    can_have_checks: bool = False
    """Whether a service or a system job should run. The checks of other jobs are not judged."""
    with_unknown_checks: tuple[JudgedJob, ...] = ()
    """The jobs that should run, and have allocations whose checks are unknown. Those with a failed read come first."""
    unknown_checks: int = 0
    """The number of these allocations."""


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class JudgedJobs:
    """The verdicts about all jobs of a region, as of one read. It stays the same object while nothing changes."""

    jobs: Jobs
    by_key: Mapping[JobKey, JudgedJob]
    tally: Tally
    tally_by_namespace: Mapping[str, Tally]
    """The tally of each namespace that has a job, in the order of the names."""
    critical: tuple[str, ...] = ()
    """The patterns that have selected the critical jobs."""
    muted: tuple[str, ...] = ()
    """The patterns that have selected the muted jobs."""
    last_meta: Mapping[JobKey, Meta] = field(default_factory=dict)
    """The newest ``meta`` of each job that ``critical`` names. After a purge, its team must still be known."""
    judged_at: float = -math.inf
    """The Unix timestamp at which the verdicts were last examined one by one."""
    valid_until: float = math.inf
    """The Unix timestamp at which the first verdict expires."""

    @property
    def not_ok(self) -> tuple[JudgedJob, ...]:
        """The jobs whose condition is not ``OK``, in the order of ``Condition`` and then of their keys."""
        return self.tally.not_ok

    @property
    def counts(self) -> Mapping[Condition, int]:
        """The number of jobs in each condition, zeros included."""
        return self.tally.counts


def severity_rank(judged: JudgedJob) -> int:
    """Return the position of a job's condition among all conditions. The worst condition has the rank 0."""
    return judged.verdict.condition.rank


def tally_jobs(jobs: Collection[JudgedJob]) -> Tally:
    """Return the tally of these jobs."""
    counts = Counter(judged.verdict.condition for judged in jobs)
    active = [judged for judged in jobs if not judged.verdict.state.row.is_idle]
    not_ok = [judged for judged in active if not judged.verdict.ok]
    not_ok.sort(key=lambda judged: (severity_rank(judged), judged.job.key))
    with_unknown_checks = [judged for judged in active if judged.checks.groups and judged.checks.unknown]
    with_unknown_checks.sort(key=lambda judged: judged.checks.failure is None)
    return Tally(
        counts={condition: counts[condition] for condition in Condition},
        idle=len(jobs) - len(active),
        not_ok=tuple(not_ok),
        with_deployment=tuple(judged for judged in active if judged.job.deployment),
        with_client_symptoms=tuple(judged.job for judged in active if judged.job.client_symptoms),
        kinds_without_details=frozenset(judged.job.kind for judged in active if judged.job.is_read_job_denied),
        can_have_checks=any(judged.job.kind in LASTING_KINDS for judged in active),
        with_unknown_checks=tuple(with_unknown_checks),
        unknown_checks=sum(judged.checks.unknown for judged in with_unknown_checks),
    )


def tally_namespaces(jobs: Iterable[JudgedJob]) -> Mapping[str, Tally]:
    """Return the tally of each namespace that has one of these jobs."""
    by_namespace: dict[str, list[JudgedJob]] = defaultdict(list)
    for judged in jobs:
        by_namespace[judged.job.key.namespace].append(judged)
    return {namespace: tally_jobs(members) for namespace, members in by_namespace.items()}


class Diagnosis(NamedTuple):
    """The state of a job, and why it has this state."""

    state: JobState
    explanation: str = ""
    trouble: Trouble | None = None
    advice: str = ""
    """Replaces the advice of the state and of the cause."""
    old_run: str = ""
    """The ID of a hindered run that keeps an older version of the job, so that no change of the job helps it."""

    def adding(self, *fragments: str) -> Diagnosis:
        """Return the diagnosis with these fragments at the end of its explanation."""
        return self._replace(explanation=join_fragments(self.explanation, *fragments))


def build_verdict(
    job: Job,
    diagnosis: Diagnosis,
    finding: str,
    *,
    run: JobKey | None = None,
    condition: Condition | None = None,
    deployment_id: str = "",
    valid_until: float = math.inf,
) -> JobVerdict:
    """Return a verdict with the remedy of its state and its cause, whose command is about the ``run`` or else the job.

    Without a ``condition``, the verdict has the mildest condition of its state.
    """
    state = diagnosis.state
    condition = condition or state.row.conditions[-1]
    retry = retry_for(job, state)
    advice = with_retry(diagnosis.advice, retry) or advice_for(state, diagnosis.trouble, retry)
    if state is JobState.UNREAD and job.is_read_job_denied:
        advice = _GRANT_READ_JOB
    next_step = JobRemedy(state, run or job.key, advice, deployment_id, diagnosis.trouble, diagnosis.old_run)
    return JobVerdict(
        state=state,
        condition=condition,
        finding=finding,
        explanation=diagnosis.explanation,
        trouble=(diagnosis.trouble or _UNKNOWN_TROUBLE) if condition in BROKEN else None,
        next_step=next_step if advice else None,
        valid_until=valid_until,
    )
