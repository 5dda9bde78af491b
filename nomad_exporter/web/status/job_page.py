"""The content of the page of one job: its problems, its task groups, its deployment and its past."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from nomad_exporter.agents.judge.tone import Tone
from nomad_exporter.base.clock import Instant
from nomad_exporter.base.text import format_list
from nomad_exporter.jobs.events import about_job
from nomad_exporter.jobs.judge.deployments import describe_deployment
from nomad_exporter.jobs.judge.texts import describe_queued, describe_trouble, format_time, join_fragments
from nomad_exporter.jobs.judge.verdict import JudgedJob
from nomad_exporter.jobs.read.check_results import GroupChecks
from nomad_exporter.jobs.read.model import Group, Job, JobKind, PeriodicSchedule, Runs
from nomad_exporter.jobs.states import JobState
from nomad_exporter.problems.finders.room import room_of_job
from nomad_exporter.problems.kinds import Kind
from nomad_exporter.problems.problem import Problem
from nomad_exporter.problems.selection import with_causes_and_effects
from nomad_exporter.problems.traits import Area
from nomad_exporter.web.app_state import AppState
from nomad_exporter.web.status.ended_problems import EndedList, list_ended
from nomad_exporter.web.status.jobs import JobRow, ShownJob, count_check_results, job_row, list_numbers
from nomad_exporter.web.status.pauses import shown_problems
from nomad_exporter.web.status.problem_groups import ProblemList, faults_and_notices, tone_with_problems
from nomad_exporter.web.status.recent_changes import ChangeRow, recent_changes
from nomad_exporter.web.status.words import Names, age_text

MAX_GROUPS = 100
"""How many task groups of a job get a row."""


@dataclass(frozen=True, slots=True, kw_only=True)
class GroupRow:
    """The row of a task group."""

    name: str
    running: str
    """The running allocations, as in ``2 of 3 running``."""
    others: str
    """The numbers of its other allocations, as in ``1 starting``."""
    checks: str
    """The numbers of allocations by the result of their service checks. Empty if no check is monitored."""
    cause: str

    @property
    def text(self) -> str:
        """The row as one line."""
        checks = f"service checks: {self.checks}" if self.checks else ""
        return join_fragments(self.running, self.others, checks, self.cause)


@dataclass(frozen=True, slots=True, kw_only=True)
class JobPage:
    """The content of the page of a job."""

    row: JobRow
    tone: Tone | None
    problems: ProblemList
    """The problems of the job with their causes, and those of all jobs of its region."""
    notices: ProblemList
    ended: EndedList
    groups: Sequence[GroupRow]
    omitted_groups: int
    deployment: str
    """The deployment as a sentence. Empty for a kind of job that has no deployments."""
    facts: Mapping[str, str]
    changes: Sequence[ChangeRow]


def build_job_page(
    app_state: AppState, listed: ShownJob, now: Instant, *, has_several_regions: bool, has_all_rows: bool
) -> JobPage:
    """Build the page of a job. ``has_all_rows`` lists more of its ended problems."""
    judged = listed.judged
    job = judged.job
    record, alerts = app_state.record_with_alerts(now)

    def is_about_job(problem: Problem) -> bool:
        if problem.kind is Kind.PROBLEMS_UNKNOWN:
            return problem.region.cluster == listed.region.cluster
        is_about_all_jobs = not problem.name and Area.JOBS in problem.areas
        return problem.region == listed.region and (problem.about.job_key == job.key or is_about_all_jobs)

    problems = with_causes_and_effects(shown_problems(record, [listed.read]), is_about_job)
    own_problems = [problem for problem in problems if problem.about.job_key in (None, job.key)]
    own_problems += room_of_job(record.problems, listed.region, job.key, now)
    ended = [each for each in record.ended if is_about_job(each.problem)]
    options = {"has_several_regions": has_several_regions, "has_all_rows": has_all_rows}
    faults, notices = faults_and_notices(own_problems, alerts, now, **options)
    entity = about_job(listed.region, job.key)
    events = [dated for dated in app_state.recent_events() if entity in dated.event.entities]
    checks = {group.name: group for group in judged.checks.groups}
    return JobPage(
        row=job_row(listed, app_state.fleet_state(), now),
        tone=tone_with_problems(listed.status.tone, [each for each in own_problems if each.about.job_key]),
        problems=faults,
        notices=notices,
        ended=list_ended(ended, now, **options),
        groups=[_group_row(job, group, checks.get(group.name)) for group in job.groups[:MAX_GROUPS]],
        omitted_groups=len(job.groups[MAX_GROUPS:]),
        deployment=_describe_deployment(judged),
        facts=_facts(listed),
        changes=recent_changes(events, (), Names(()), now),
    )


def _group_row(job: Job, group: Group, checks: GroupChecks | None) -> GroupRow:
    others = {
        "starting": group.starting,
        "waiting for a client": group.queued,
        "disconnected": group.disconnected,
        "unhealthy at the start": group.unhealthy,
        "as a canary": group.canaries,
    }
    causes = [describe_trouble(trouble) for trouble in group.troubles]
    if group.queued and (group.placement_reason or not causes):
        causes.append(describe_queued(job, [group]))
    return GroupRow(
        name=group.name,
        running=_describe_running(job, group),
        others=list_numbers(others),
        checks=count_check_results([checks]) if checks else "",
        cause=format_list(list(dict.fromkeys(filter(None, causes)))),
    )


def _describe_running(job: Job, group: Group) -> str:
    if group.running is None:
        return "not read"
    if job.kind is JobKind.SERVICE and group.wanted is not None and not job.is_stopped:
        return f"{group.running} of {group.wanted} running"
    return f"{group.running} running"


def _describe_deployment(judged: JudgedJob) -> str:
    job = judged.job
    if job.deployment:
        text = describe_deployment(job.deployment, is_stuck=judged.verdict.state is JobState.DEPLOYMENT_STUCK)
        return f"{text[0].upper()}{text[1:]}. The deployment last changed at {format_time(job.deployment.last_change)}."
    if job.kind is not JobKind.SERVICE or job.is_stopped:
        return ""
    if job.has_details and job.is_read:
        return "The current version has no deployment that is in progress or has failed."
    if not job.is_read_job_denied:
        return "Deployments were not read completely."
    return "Deployments were not read. They need a jobs token with the capability read-job."


def _facts(listed: ShownJob) -> Mapping[str, str]:
    judged = listed.judged
    job = judged.job
    facts = {
        "Name": job.name,
        "Type": job.type if job.kind not in (JobKind.PERIODIC, JobKind.PARAMETERIZED) else f"{job.kind} {job.type}",
        "Namespace": job.key.namespace,
        "Cluster": listed.region.place,
        "Node pool": job.node_pool,
        "Newest version": f"submitted at {format_time(job.submitted)}" if job.submitted else "",
        "Missing on": format_list(job.missing_nodes or ()),
        "Schedule": _describe_schedule(job.schedule) if job.schedule else "",
        "Launch due": _time_or_empty(judged.verdict.due),
        **(_facts_of_runs(job.runs) if job.runs else {}),
        **{f"Meta {key}": value for key, value in job.meta},
        "Alerts": _describe_alerts(judged),
        "Last read": f"{age_text(listed.read.age or 0.0)} ago",
    }
    return {label: text for label, text in facts.items() if text}


def _describe_schedule(schedule: PeriodicSchedule) -> str:
    return f"{'; '.join(schedule.crons)} ({schedule.time_zone})" if schedule.crons else ""


def _facts_of_runs(runs: Runs) -> Mapping[str, str]:
    return {
        "Active runs": str(runs.active),
        "Last launch": _time_or_empty(runs.last_launch),
        "Last successful run": _time_or_empty(runs.last_success),
        "Last failed run": _time_or_empty(runs.last_failure),
    }


def _time_or_empty(timestamp: float | None) -> str:
    return "" if timestamp is None else format_time(timestamp)


def _describe_alerts(judged: JudgedJob) -> str:
    if judged.is_muted:
        return "muted by --verdict.muted-jobs"
    return "critical, by --verdict.critical-jobs" if judged.is_critical else ""
