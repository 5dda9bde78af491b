"""The report on jobs: the answer to the question whether the selected jobs run as they should.

``/health/jobs`` serves the report, and ``check jobs`` prints it. The first of these rules that applies decides:

1. The selection is ambiguous: there is no answer.
2. A selected job is known to be broken: no.
3. A selected job, its monitored checks, or a region that may have such a job, was not read: there is no answer.
4. The selection names something that does not exist: there is no answer.
5. Otherwise: yes.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace

from nomad_exporter.base.text import format_list, list_known
from nomad_exporter.jobs.causes import Cause
from nomad_exporter.jobs.conditions import Condition
from nomad_exporter.jobs.judge.region import OMISSIONS, GapReason, RegionJobs
from nomad_exporter.jobs.judge.verdict import JobVerdict
from nomad_exporter.jobs.read.model import DeploymentStatus
from nomad_exporter.jobs.report.entries import MAX_ENTRIES, SelectionReason, gap_report, job_name, job_report
from nomad_exporter.jobs.report.selection import JobSelection, PlacedJob, find_job
from nomad_exporter.jobs.report.survey import Aspect, Survey, survey_jobs
from nomad_exporter.output.reports.remedy import Remedy
from nomad_exporter.output.reports.report import OK_REASON, CheckState, Report, downgrade, worst_first

_NARROW_ADVICE = "To ask only about the monitored jobs, select their cluster or region."
_NOT_FOUND_ADVICE = (
    "Check the spelling, and whether the job was purged (nomad job status -namespace '*'). Nomad hides the namespaces "
    "in which the token lacks the capability list-jobs."
)

_ASPECTS: Mapping[Aspect, str] = {
    Aspect.ALLOCATIONS: "crash loops and interrupted runs",
    Aspect.DEPLOYMENTS: "deployments",
    Aspect.SCHEDULES: "whether periodic jobs launch on time",
    Aspect.SERVICE_CHECKS: "service checks",
    Aspect.SYSTEM_JOB_NODES: "whether system jobs are missing on a node",
}

_DEPLOYMENTS: Mapping[DeploymentStatus, str] = {
    DeploymentStatus.RUNNING: "in progress",
    DeploymentStatus.AWAITING_PROMOTION: "waits for promotion",
    DeploymentStatus.PAUSED: "paused",
    DeploymentStatus.WAITING_FOR_REGION: "waits for another region",
    DeploymentStatus.FAILED: "failed",
    DeploymentStatus.ROLLED_BACK: "rolled back",
}


@dataclass(frozen=True, slots=True, kw_only=True)
class JobsReport:
    """The answer about a selection of jobs, with the values behind it."""

    answer: Report
    survey: Survey
    failing: Sequence[Report] = ()
    """The first jobs and regions that stand in the way of a yes, the worst first."""
    omitted: int = 0
    """The number of further jobs that are not ok."""
    is_answer_enough: bool = True
    """Whether the message of the answer says all that the messages in ``failing`` say."""
    age: float | None = None
    """The seconds since the oldest of the reads that the report rests on; None if there was no read."""
    checks_age: float | None = None
    """The seconds since the oldest known result of a service check in the selected regions was read."""

    @property
    def state(self) -> CheckState:
        """The state of the answer."""
        return self.answer.state

    def downgraded(self) -> JobsReport:
        """Return the report with WARNING instead of CRITICAL."""
        failing = [downgrade(report) for report in self.failing]
        return replace(self, answer=downgrade(self.answer), failing=failing)


def report_jobs(regions: Sequence[RegionJobs], selection: JobSelection) -> JobsReport:
    """Return the report on the selected jobs of these regions. Its cost does not depend on the number of jobs."""
    selected = [region for region in regions if selection.includes(region.region)]
    survey = survey_jobs(selected, selection)
    if not selected:
        return JobsReport(answer=_without_region(regions, selection), survey=survey)
    age = max((region.age for region in selected if region.age is not None), default=None)
    named: list[PlacedJob] = []
    if selection.job:
        read = [region for region in selected if region.region in survey.read]
        named = find_job(read, selection.job, selection.namespace)
    ambiguity = _find_ambiguity(named, selection)
    if ambiguity:
        return JobsReport(answer=ambiguity, survey=survey, age=age)
    listed = named or _without_explained(survey)
    jobs = worst_first(job_report(placed, with_region=survey.has_several_regions) for placed in listed)
    failing_jobs = [job for job in jobs if not job.ok]
    gaps = list(_gap_reports(survey))
    # A gap comes before the unread jobs, because it may be their cause.
    failing = worst_first([*gaps, *failing_jobs])[:MAX_ENTRIES]
    if not failing and not survey.total and (selection.job or selection.namespace):
        return JobsReport(answer=_not_found(selected, survey, selection), survey=survey, age=age)
    if selection.job:
        answer = _answer_about_job(jobs, survey, selection)
    else:
        answer = _answer_about_many(survey, selection)
    if failing:
        worst = failing[0]
        answer = answer._replace(state=worst.state, reason=worst.reason, remedy=worst.remedy)
    # The answer quotes the messages of a named job and of the first gap. It only names the other jobs and gaps.
    has_unquoted_jobs = bool(failing_jobs) and not selection.job
    return JobsReport(
        answer=answer,
        survey=survey,
        failing=failing,
        omitted=_count_omitted(survey, failing, gaps),
        is_answer_enough=not has_unquoted_jobs and len(gaps) <= 1,
        age=age,
        checks_age=max((region.checks_age for region in selected if region.checks_age is not None), default=None),
    )


def _without_explained(survey: Survey) -> list[PlacedJob]:
    """Return the jobs that are not ok, except the unread jobs of a region whose gap says why they are unread."""
    with_gap = {region for region, gap in survey.gaps if gap.reason is not GapReason.CHECKS_UNKNOWN}
    return [
        placed
        for placed in survey.not_ok
        if placed.judged.verdict.condition is not Condition.UNKNOWN or placed.region not in with_gap
    ]


def _count_omitted(survey: Survey, failing: Sequence[Report], gaps: Sequence[Report]) -> int:
    """Return the number of jobs that are not ok, and for which the list ``failing`` has no room."""
    if len(failing) < MAX_ENTRIES:
        return 0
    not_ok = survey.total - survey.counts[Condition.OK]
    listed = sum(report not in gaps for report in failing)
    return max(0, not_ok - listed)


def _answer_about_job(jobs: Sequence[Report], survey: Survey, selection: JobSelection) -> Report:
    """Return the answer about a named job, as if it were yes. ``jobs`` has a report for each region of the job."""
    limits = _describe_limits(survey, selection)
    if len(jobs) == 1:
        return jobs[0]._replace(message=" ".join([jobs[0].message, *limits]))
    sentences = [job.full_message for job in jobs[:MAX_ENTRIES]]
    return Report(str(selection), CheckState.OK, OK_REASON, " ".join([*sentences, *limits]))


def _answer_about_many(survey: Survey, selection: JobSelection) -> Report:
    """Return the answer about all jobs or about a namespace, as if it were yes."""
    sentences = [*_describe_counts(survey, selection), *_describe_limits(survey, selection)]
    # A token for some namespaces gets a shorter list without any error, so only the user can notice that.
    if survey.read and not selection.namespace:
        sentences.append(_describe_namespaces(survey))
    return Report(str(selection), CheckState.OK, OK_REASON, " ".join(sentences))


def _gap_reports(survey: Survey) -> Iterator[Report]:
    for region, gap in survey.gaps:
        report = gap_report(region, gap)
        if gap.reason is GapReason.NOT_MONITORED and survey.read:
            report = report._replace(remedy=Remedy(f"{gap.remedy.advice} {_NARROW_ADVICE}"))
        yield report


def _find_ambiguity(named: Sequence[PlacedJob], selection: JobSelection) -> Report | None:
    """Return why the jobs with the selected ID may be unrelated, or None if they are one job in several regions."""
    places = {
        "cluster": sorted({placed.region.cluster for placed in named}),
        "namespace": sorted({placed.judged.job.key.namespace for placed in named}),
    }
    for kind, names in places.items():
        if len(names) > 1:
            message = f"Several {kind}s have a job {selection.job}: {list_known(names)}."
            advice = f"Select one {kind}, with &{kind}=NAME or --{kind} NAME."
            return _no_answer(selection, SelectionReason.AMBIGUOUS_JOB, message, advice)
    return None


def _without_region(regions: Sequence[RegionJobs], selection: JobSelection) -> Report:
    if not regions:
        advice = "Configure an agent or a seed."
        return _no_answer(selection, GapReason.NOT_MONITORED, "No cluster is known.", advice)
    known = sorted({region.region.name for region in regions})
    message = f"No region is called {selection.region} (known: {list_known(known)})."
    advice = "Check the spelling. Otherwise give the address of an agent of that region, or add it to --config.file."
    return _no_answer(selection, SelectionReason.UNKNOWN_REGION, message, advice)


def _not_found(regions: Sequence[RegionJobs], survey: Survey, selection: JobSelection) -> Report:
    place = _describe_regions(survey)
    if selection.namespace:
        place = f"namespace {selection.namespace} of {place}"
    if not selection.job:
        message = f"No job is seen in {place}. {_describe_namespaces(survey)}"
        return _no_answer(selection, SelectionReason.UNKNOWN_NAMESPACE, message, _NOT_FOUND_ADVICE)
    message = f"No job has the ID {selection.job} in {place}. {_describe_namespaces(survey)}"
    advice = _suggest_job(regions, selection.job) or _NOT_FOUND_ADVICE
    return _no_answer(selection, SelectionReason.UNKNOWN_JOB, message, advice)


def _suggest_job(regions: Sequence[RegionJobs], job_id: str) -> str:
    """Return a hint if the job is in another namespace, or if the ID is ``NAMESPACE/ID`` as messages write it."""
    namespace, _, bare_id = job_id.partition("/")
    similar = find_job(regions, job_id) or find_job(regions, bare_id, namespace)
    if not similar:
        return ""
    key = similar[0].judged.job.key
    return f"If you mean {key}, select the job {key.id} and the namespace {key.namespace}."


def _no_answer(selection: JobSelection, reason: SelectionReason | GapReason, message: str, advice: str) -> Report:
    return Report(str(selection), CheckState.UNKNOWN, reason, message, Remedy(advice))


def _describe_counts(survey: Survey, selection: JobSelection) -> Iterator[str]:
    """Yield the sentences about the selected jobs that have a verdict, if a question is about several jobs."""
    if not survey.read:
        return
    place = _describe_regions(survey)
    if selection.namespace:
        place = f"namespace {selection.namespace} of {place}"
    if not survey.total:
        yield f"No job is seen in {place}."
        return
    active = survey.total - survey.idle
    yield f"{survey.counts[Condition.OK] - survey.idle} of {active} jobs ok in {place}."
    yield from _describe_not_ok(survey)
    if survey.idle:
        yield f"Not counted: {survey.idle} stopped, scaled to 0, drained or disabled."
    yield from _describe_deployments(survey)


def _describe_not_ok(survey: Survey) -> Iterator[str]:
    unknown = survey.counts[Condition.UNKNOWN]
    broken = survey.total - survey.counts[Condition.OK] - unknown
    names = [
        f"{job_name(placed, with_region=survey.has_several_regions)} ({_in_brief(placed.judged.verdict)})"
        for placed in survey.not_ok[:broken]
    ]
    if names:
        yield f"Not ok: {format_list(names, omitted=broken - len(names))}."
    if unknown:
        yield f"Unknown: {unknown}."


def _in_brief(verdict: JobVerdict) -> str:
    # A finding alone can sound harmless, such as "2 of 2 running" after a failed deployment.
    if verdict.cause in (None, Cause.UNKNOWN):
        return f"{verdict.state}: {verdict.finding}"
    return f"{verdict.state}: {verdict.finding}; cause: {verdict.cause}"


def _describe_deployments(survey: Survey) -> Iterator[str]:
    names = []
    for placed in survey.with_deployment:
        deployment = placed.judged.job.deployment
        if deployment:
            name = job_name(placed, with_region=survey.has_several_regions)
            names.append(f"{name} ({_DEPLOYMENTS[deployment.status]})")
    if names:
        yield f"Deployments: {format_list(names, omitted=survey.deployments - len(names))}."


def _describe_limits(survey: Survey, selection: JobSelection) -> Iterator[str]:
    """Yield the sentences about what the answer does not cover."""
    if survey.gaps:
        yield gap_report(*survey.gaps[0]).message
    if len(survey.gaps) > 1:
        others = [f"{region.place} ({gap.reason})" for region, gap in survey.gaps[1:]]
        yield f"Also without an answer: {format_list(others)}."
    if survey.without_read_job and selection.job:
        # The verdict of a job that seems to run well already says what is not monitored.
        yield "Facts that need the capability read-job were not read."
    elif survey.without_read_job:
        aspects = ", ".join(_ASPECTS[aspect] for aspect in survey.without_read_job)
        yield f"Not checked, because that needs the capability read-job: {aspects}."
    for omission in survey.omissions:
        yield OMISSIONS[omission].message


def _describe_regions(survey: Survey) -> str:
    """Return the regions that were read, as in ``cluster default``. The name alone would look like a namespace."""
    noun = "cluster" if len(survey.read) == 1 else "clusters"
    return f"{noun} {format_list([region.place for region in survey.read])}"


def _describe_namespaces(survey: Survey) -> str:
    """Return the sentence about the namespaces that the token shows."""
    return f"Namespaces seen: {list_known(survey.namespaces) or 'none'}."
