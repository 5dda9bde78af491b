"""What the results of service checks mean for a service or a system job, and the texts about them."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from typing import NamedTuple

from nomad_exporter.base.text import format_count, printable, truncate
from nomad_exporter.jobs.causes import Cause
from nomad_exporter.jobs.conditions import RUNS_NOWHERE, Condition
from nomad_exporter.jobs.judge.texts import join_fragments, name_groups
from nomad_exporter.jobs.judge.verdict import Diagnosis, JobVerdict, build_verdict
from nomad_exporter.jobs.read.check_results import FailingCheck, GroupChecks, JobChecks, Provider
from nomad_exporter.jobs.read.model import Group, Job
from nomad_exporter.jobs.read.troubles import Phase, Trouble
from nomad_exporter.jobs.states import JobState

MAX_NAME_LENGTH = 100
"""The maximum length of the name of a service or a check in a message."""

_CAUSES: Mapping[Provider, Cause] = {Provider.NOMAD: Cause.NOMAD_CHECK, Provider.CONSUL: Cause.CONSUL_CHECK}

_START_ADVICE = "If this lasts, read the output of the checks, and then the log of the task."

_DEFAULT_NAME = 'service: "'
"""If a check has no name, Nomad gives it a name that begins with this text."""


class _GroupFault(NamedTuple):
    """A task group in which checks fail."""

    group: Group
    checks: GroupChecks
    oldest: FailingCheck

    @property
    def running(self) -> int:
        return _count_running(self.group, self.checks)

    @property
    def condition(self) -> Condition:
        """How much of the group is affected."""
        is_down = self.checks.failing - self.checks.warning + self.checks.starting >= self.running
        return Condition.DOWN if is_down else Condition.DEGRADED

    @property
    def is_proven(self) -> bool:
        """Whether the condition has lasted long enough. An allocation that starts may end an outage at any moment."""
        return self.checks.is_confirmed and not (self.condition is Condition.DOWN and self.checks.starting)


def with_checks(verdict: JobVerdict, job: Job, checks: JobChecks) -> JobVerdict:
    """Return the verdict about a job, given the verdict that follows from its allocations alone.

    Checks decide the state only if they make the condition worse. Unknown results change only the message.
    """
    if not checks.groups or verdict.state.row.is_idle:
        return verdict
    verdict = _with_starts(verdict, job, checks)
    unknown = _mention_unknown(checks)
    fault = min(_find_faults(job, checks), key=_how_bad, default=None)
    if fault is None:
        passing = _mention_passing(checks) if verdict.ok else ""
        return replace(verdict, explanation=join_fragments(verdict.explanation, unknown or passing))

    explanation = join_fragments(verdict.explanation, unknown, _describe_fault(job, fault))
    # If the failing allocations never became healthy, their deployment will fail, and that has an alert of its own.
    is_deploying = job.deployment is not None and not job.deployment.has_caught_up
    is_of_deployment = is_deploying and not fault.checks.was_healthy and fault.condition is Condition.DEGRADED
    if fault.condition.rank < verdict.condition.rank and not is_of_deployment:
        verdict = _worsened(verdict, job, fault)
    return replace(
        verdict,
        explanation=explanation,
        failing_check=_name_check(fault.oldest),
        is_proven_by_checks=fault.is_proven and fault.condition is verdict.condition and not is_of_deployment,
    )


def _with_starts(verdict: JobVerdict, job: Job, checks: JobChecks) -> JobVerdict:
    """Return a verdict that is at best ``starting`` if no allocation of some group passes its checks yet."""
    silent = [group for group, each in _pair_groups(job, checks) if _are_all_starting(job, group, each)]
    if not silent or verdict.condition in RUNS_NOWHERE:
        return verdict
    symptom = f"no allocation{name_groups(job, silent)} passes its checks yet"
    explanation = join_fragments(symptom, verdict.explanation)
    if Condition.STARTING in verdict.state.row.conditions:
        return replace(verdict, condition=Condition.STARTING, explanation=explanation)
    diagnosis = Diagnosis(
        JobState.STARTING, explanation, Trouble(cause=Cause.UNKNOWN, group=silent[0].name), _START_ADVICE
    )
    return build_verdict(job, diagnosis, verdict.finding, valid_until=verdict.valid_until)


def _are_all_starting(job: Job, group: Group, checks: GroupChecks) -> bool:
    # In a deployment, an allocation without a result may be of a version without checks. Otherwise it starts or stops.
    return checks.starting >= (_count_running(group, checks) if job.deployment else checks.allocations)


def _count_running(group: Group, checks: GroupChecks) -> int:
    """Return the number of running allocations, including those of an older version of the job that has no checks."""
    return max(checks.allocations, group.running or 0)


def _how_bad(fault: _GroupFault) -> tuple[int, bool, bool]:
    """Return the key that sorts the fault that matters most to the front."""
    return fault.condition.rank, not fault.checks.was_healthy, not fault.checks.is_confirmed


def _find_faults(job: Job, checks: JobChecks) -> list[_GroupFault]:
    pairs = _pair_groups(job, checks)
    return [_GroupFault(group, each, each.oldest_failure) for group, each in pairs if each.oldest_failure]


def _pair_groups(job: Job, checks: JobChecks) -> list[tuple[Group, GroupChecks]]:
    # The checks can be a few seconds older than the counts, and so be about a group that has stopped since.
    groups = {group.name: group for group in job.groups if group.wanted != 0 and group.running != 0}
    return [(groups[each.name], each) for each in checks.groups if each.name in groups]


def _worsened(verdict: JobVerdict, job: Job, fault: _GroupFault) -> JobVerdict:
    if verdict.state.row.is_broken_deployment:  # That says why the checks fail, so it says more than CHECKS_FAILING.
        return replace(verdict, condition=fault.condition)
    trouble = Trouble(
        cause=_CAUSES[fault.oldest.provider],
        group=fault.group.name,
        origin=fault.oldest.origin,
        phase=Phase.RUNNING,
        began=fault.oldest.began,
    )
    diagnosis = Diagnosis(JobState.CHECKS_FAILING, trouble=trouble)
    return build_verdict(job, diagnosis, verdict.finding, condition=fault.condition, valid_until=verdict.valid_until)


def _describe_fault(job: Job, fault: _GroupFault) -> str:
    failing = fault.checks.failing
    allocations = f"{failing} of {format_count(fault.running, 'allocation')}{name_groups(job, [fault.group])}"
    if fault.checks.warning == failing:
        return f"a service check warns in {allocations}"
    return f"a service check fails in {allocations}"


def _name_check(check: FailingCheck) -> str:
    service = truncate(check.service, MAX_NAME_LENGTH)
    if check.name.startswith(_DEFAULT_NAME):
        return printable(f"unnamed check of service {service}")
    return printable(f"check {truncate(check.name, MAX_NAME_LENGTH)} of service {service}")


def _mention_unknown(checks: JobChecks) -> str:
    return f"the checks of {format_count(checks.unknown, 'allocation')} are unknown" if checks.unknown else ""


def _mention_passing(checks: JobChecks) -> str:
    passing = sum(group.passing for group in checks.groups)
    return f"the checks of {format_count(passing, 'allocation')} pass" if passing else ""
