"""The facts that take one request for each job, and the jobs that need them."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass

from nomad_exporter.jobs.read.details import Details
from nomad_exporter.jobs.read.endpoints.allocations import Ending, ending_request, missing_nodes_request
from nomad_exporter.jobs.read.endpoints.job_list import JobList, ListedJob
from nomad_exporter.jobs.read.endpoints.scale import Scale, scale_request
from nomad_exporter.jobs.read.endpoints.specification import schedule_request
from nomad_exporter.jobs.read.facts import NO_FACTS, Facts, Topic, read_missing_facts, refresh_facts
from nomad_exporter.jobs.read.model import JobKind, Schedule
from nomad_exporter.jobs.read.outcomes import has_mixed_results, launch_time
from nomad_exporter.jobs.read.session import JobSession

SCALE_REFRESHES = 20
"""How many unchanged jobs each read counts again."""

HEALTH_SECONDS = 600.0
"""How long after a change each read asks whether a new allocation has become healthy. That moves no index.

The time is twice Nomad's default ``healthy_deadline``. In a job without deployments, health is never decided.
"""


def _any_change(job: ListedJob) -> int:
    return max(job.spec_index, job.summary_index)


_SCALES: Topic[Scale] = Topic(
    request=scale_request,
    revision=_any_change,
    is_unsettled=lambda scale, seconds: scale.is_purged or (seconds < HEALTH_SECONDS and scale.is_health_undecided),
    refreshes=SCALE_REFRESHES,
)
_SCHEDULES: Topic[Schedule] = Topic(request=schedule_request, revision=lambda job: job.spec_index)
_ENDINGS: Topic[Ending] = Topic(request=ending_request, revision=_any_change)
_MISSING_NODES: Topic[Mapping[str, str]] = Topic(request=missing_nodes_request, revision=_any_change)


@dataclass(frozen=True, slots=True, kw_only=True)
class JobFacts:
    """The facts of all topics."""

    scales: Facts[Scale] = NO_FACTS
    schedules: Facts[Schedule] = NO_FACTS
    endings: Facts[Ending] = NO_FACTS
    missing_nodes: Facts[Mapping[str, str]] = NO_FACTS

    @property
    def has_changed(self) -> bool:
        """Whether a fact differs from the previous read."""
        return any(facts.has_changed for facts in (self.scales, self.schedules, self.endings, self.missing_nodes))


def read_job_facts(
    session: JobSession, jobs: Sequence[ListedJob], job_list: JobList, details: Details, previous: JobFacts
) -> JobFacts:
    """Return the facts that these ``jobs`` of the list need, as far as the session and the token allow."""
    detailed = [job for job in jobs if details.covers(job.key.namespace) and not job.is_stopped]
    periodic = [job for job in detailed if job.kind is JobKind.PERIODIC]
    counted = [job for job in jobs if needs_scale(job)]
    system_with_failures = [job for job in detailed if may_miss_nodes(job)]
    scales = read_missing_facts(session, _SCALES, counted, previous.scales)
    missing_nodes = read_missing_facts(session, _MISSING_NODES, system_with_failures, previous.missing_nodes)
    schedules = read_missing_facts(session, _SCHEDULES, periodic, previous.schedules)
    ended = [job for job in detailed if job.kind is JobKind.BATCH and has_mixed_results(job)]
    for job in periodic:
        ended += runs_that_need_ending(job_list.runs.get(job.key, ()), schedules.of(job))
    endings = read_missing_facts(session, _ENDINGS, ended, previous.endings)
    # Refreshes come last, so that no job stays unread in a busy region.
    return JobFacts(
        scales=refresh_facts(session, _SCALES, counted, scales),
        missing_nodes=refresh_facts(session, _MISSING_NODES, system_with_failures, missing_nodes),
        schedules=refresh_facts(session, _SCHEDULES, periodic, schedules),
        endings=refresh_facts(session, _ENDINGS, ended, endings),
    )


def needs_scale(job: ListedJob) -> bool:
    """Return whether a job should run all the time, so that its live allocations must be counted."""
    return job.kind is JobKind.SERVICE or job.kind is JobKind.SYSTEM


def may_miss_nodes(job: ListedJob) -> bool:
    """Return whether an allocation of a system job has ever failed. Only its allocations show if that is still so."""
    return job.kind is JobKind.SYSTEM and any(summary.failed > 0 for summary in job.summaries.values())


def runs_that_need_ending(runs: Sequence[ListedJob], schedule: Schedule | None) -> Iterator[ListedJob]:
    """Yield the runs of a periodic job about which the summary says too little."""
    yield from filter(has_mixed_results, runs)
    if not runs or schedule is None or not schedule.prohibits_overlap:
        return
    # Nomad has skipped the launches until the end of this run, and the list does not say when that was.
    newest = max(runs, key=launch_time)
    if newest.has_ended:
        yield newest
