"""The survey of a selection: the selected jobs of all regions, added up. Its lists are short, and its counts exact."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from enum import StrEnum

from nomad_exporter.jobs.conditions import Condition
from nomad_exporter.jobs.judge.region import GapReason, JobsGap, RegionJobs, find_unknown_checks
from nomad_exporter.jobs.judge.verdict import LASTING_KINDS, JudgedJobs, Tally, severity_rank
from nomad_exporter.jobs.read.check_results import Omission
from nomad_exporter.jobs.read.model import JobKind
from nomad_exporter.jobs.report.entries import MAX_ENTRIES
from nomad_exporter.jobs.report.selection import JobSelection, PlacedJob, seen_namespaces, tally_selected
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.nomad.failures import FAILURE_REASONS, FailureReason, failure_remedy
from nomad_exporter.output.reports.remedy import Remedy


class Aspect(StrEnum):
    """What can be checked only with the capability ``read-job``. The value occurs in ``details.not_checked``.

    Service checks can also be left out because of a setting.
    """

    ALLOCATIONS = "allocations"
    DEPLOYMENTS = "deployments"
    SCHEDULES = "schedules"
    SERVICE_CHECKS = "service_checks"
    SYSTEM_JOB_NODES = "system_job_nodes"


_KINDS: Mapping[Aspect, frozenset[JobKind]] = {
    Aspect.ALLOCATIONS: frozenset(JobKind),
    Aspect.DEPLOYMENTS: frozenset(LASTING_KINDS),
    Aspect.SCHEDULES: frozenset({JobKind.PERIODIC}),
    Aspect.SERVICE_CHECKS: frozenset(LASTING_KINDS),
    Aspect.SYSTEM_JOB_NODES: frozenset({JobKind.SYSTEM}),
}
"""The kinds of jobs that have each aspect."""

_NAMELESS_REGION = JobsGap(
    GapReason.UNREAD,
    "the name of the region is not known, so it may not be the selected region",
    Remedy("Give the token the policy agent:read, or set the key region of the agents in --config.file."),
)


@dataclass(frozen=True, slots=True, kw_only=True)
class Survey:
    """What is known about the selected jobs."""

    read: Sequence[RegionKey]
    """The regions whose jobs have verdicts."""
    gaps: Sequence[tuple[RegionKey, JobsGap]]
    """The regions in which some or all selected jobs may lack a verdict."""
    counts: Mapping[Condition, int]
    idle: int
    """The number of jobs that were stopped, scaled to 0, drained or disabled."""
    not_ok: Sequence[PlacedJob]
    """The first jobs whose condition is not ``OK``, the worst first."""
    with_deployment: Sequence[PlacedJob]
    """The first jobs with a deployment that has not succeeded."""
    deployments: int
    """The number of all such jobs."""
    without_read_job: Sequence[Aspect]
    """What was not checked, because the token lacks ``read-job``."""
    omissions: Sequence[Omission]
    """Why service checks that the selected jobs may have are not monitored."""
    namespaces: Sequence[str]
    """The first namespaces in which any job was seen."""

    @property
    def total(self) -> int:
        """The number of selected jobs."""
        return sum(self.counts.values())

    @property
    def not_checked(self) -> Sequence[Aspect]:
        """What the answer does not cover, for any reason."""
        omitted = [Aspect.SERVICE_CHECKS] if self.omissions else []
        return [aspect for aspect in Aspect if aspect in self.without_read_job or aspect in omitted]

    @property
    def has_several_regions(self) -> bool:
        """Whether the name of a job needs its region."""
        return len({*self.read, *(region for region, _ in self.gaps)}) > 1


def survey_jobs(regions: Sequence[RegionJobs], selection: JobSelection) -> Survey:
    """Return the survey of the selected jobs in these regions."""
    tallies: list[tuple[RegionKey, Tally]] = []
    gaps: list[tuple[RegionKey, JobsGap]] = []
    omissions: list[Omission] = []
    for region in regions:
        if isinstance(region.known, JobsGap):
            gaps.append((region.region, region.known))
            continue
        if selection.region and region.region.name != selection.region:
            gaps.append((region.region, _NAMELESS_REGION))
            continue
        tally = tally_selected(region.known, selection)
        tallies.append((region.region, tally))
        if tally.can_have_checks:
            omissions += region.known.jobs.checks.omissions.values()
        gap = _find_partial_gap(region.known, tally, selection) or _find_gap_in_checks(region.known, tally)
        if gap:
            gaps.append((region.region, gap))
    not_ok = [PlacedJob(key, job) for key, tally in tallies for job in tally.not_ok[:MAX_ENTRIES]]
    not_ok.sort(key=lambda placed: severity_rank(placed.judged))
    with_deployment = [PlacedJob(key, job) for key, tally in tallies for job in tally.with_deployment[:MAX_ENTRIES]]
    return Survey(
        read=[key for key, _ in tallies],
        gaps=gaps,
        counts={condition: sum(tally.counts[condition] for _, tally in tallies) for condition in Condition},
        idle=sum(tally.idle for _, tally in tallies),
        not_ok=not_ok[:MAX_ENTRIES],
        with_deployment=with_deployment[:MAX_ENTRIES],
        deployments=sum(len(tally.with_deployment) for _, tally in tallies),
        omissions=list(dict.fromkeys(omissions)),
        without_read_job=[aspect for aspect in Aspect if any(_lacks(tally, aspect) for _, tally in tallies)],
        namespaces=seen_namespaces(regions),
    )


def _lacks(tally: Tally, aspect: Aspect) -> bool:
    return not tally.kinds_without_details.isdisjoint(_KINDS[aspect])


def _find_partial_gap(known: JudgedJobs, tally: Tally, selection: JobSelection) -> JobsGap | None:
    """Return why the verdicts of a region that was read are not enough for a yes, or None if they are enough."""
    jobs = known.jobs
    is_named_job_found = bool(selection.job) and any(tally.counts.values())
    omitted = sum(jobs.omitted.values())
    if omitted and not is_named_job_found:
        remedy = Remedy(FAILURE_REASONS[FailureReason.DECODE].remedy)
        return JobsGap(GapReason.UNREAD, f"{omitted} in Nomad's list cannot be decoded", remedy)
    failure = jobs.failure
    if failure is None:
        return None
    # Whoever has configured a jobs token relies on a no for a failed deployment, so a token that fails is no yes.
    has_lost_details = failure.is_own and any(_lacks(tally, aspect) for aspect in Aspect)
    if has_lost_details or tally.counts[Condition.UNKNOWN]:
        return JobsGap(GapReason.UNREAD, str(failure), Remedy(failure_remedy(failure)))
    return None


def _find_gap_in_checks(known: JudgedJobs, tally: Tally) -> JobsGap | None:
    """Return why it is unknown whether selected services answer, or None if that is known or not monitored."""
    # An unknown result may hide a failing check, so the answer must not be yes.
    unknown = find_unknown_checks(known.jobs.checks, tally)
    return JobsGap(GapReason.CHECKS_UNKNOWN, unknown.cause, unknown.remedy) if unknown else None
