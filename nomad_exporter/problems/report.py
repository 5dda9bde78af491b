"""The report on problems, which answers the question "is anything wrong?" for programs."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping, Sequence
from enum import StrEnum, auto
from typing import Any, NamedTuple

from nomad_exporter.base.text import format_count, printable
from nomad_exporter.output.reports.remedy import NO_REMEDY
from nomad_exporter.output.reports.report import CheckState, Report
from nomad_exporter.problems.kinds import BLIND, NOT_MONITORED
from nomad_exporter.problems.problem import Problem, ProblemKey, fault_of
from nomad_exporter.problems.record.exported import cause_label, remedy_of, title_of
from nomad_exporter.problems.record.record import Record
from nomad_exporter.problems.selection import IsSelected, with_causes_and_effects
from nomad_exporter.problems.traits import ProblemState, Severity

PROBLEMS_QUESTION = "problems"

LEAST_SEVERITIES = (Severity.CRITICAL, Severity.WARNING, Severity.NOTICE)
"""The severities that a question can name, the worst first."""

MAX_LISTED = 100
"""How many problems without a cause are listed."""

MAX_EFFECTS = 20
"""How many effects of each problem are listed."""


class ProblemsReason(StrEnum):
    """The ``reason`` of a report on problems."""

    OK = auto()
    CONFIRMED = auto()
    """A problem is confirmed, and is not muted."""
    UNKNOWN = auto()
    """The exporter cannot tell whether there is such a problem."""


class ProblemsReport(NamedTuple):
    """The answer, and the problems behind it as JSON objects."""

    answer: Report
    listed: Sequence[Mapping[str, Any]]
    omitted: int
    """The number of problems without a cause that are not ``listed``."""


def report_problems(record: Record, is_selected: IsSelected, least: Severity) -> ProblemsReport:
    """Return the report on the selected problems that have at least the severity ``least``.

    What the exporter cannot see counts whatever its severity, because it could hide a critical problem.
    """
    severities = LEAST_SEVERITIES[: LEAST_SEVERITIES.index(least) + 1]

    def is_asked_for(problem: Problem) -> bool:
        is_blindness = problem.state is ProblemState.UNKNOWN or problem.kind in BLIND
        return is_selected(problem) and (problem.severity in severities or is_blindness)

    audible = [problem for problem in record.problems if is_asked_for(problem) and not problem.about.is_muted]
    confirmed = [problem for problem in audible if problem.is_confirmed and problem.state is not ProblemState.UNKNOWN]
    in_doubt = [problem for problem in audible if problem.is_confirmed or record.is_in_doubt(problem)]
    if confirmed:
        answer = _no(CheckState.CRITICAL, ProblemsReason.CONFIRMED, confirmed, "")
    elif in_doubt:
        answer = _no(CheckState.UNKNOWN, ProblemsReason.UNKNOWN, in_doubt, "The exporter cannot tell. ")
    else:
        answer = _yes(audible, list(filter(is_selected, record.problems)), least)

    related = with_causes_and_effects(record.problems, is_asked_for)
    effects: dict[ProblemKey | None, list[Problem]] = defaultdict(list)
    for problem in sorted(related, key=lambda problem: not problem.is_confirmed or problem.about.is_muted):
        effects[problem.cause.key if problem.cause else None].append(problem)
    listed = [_to_dict(problem, effects) for problem in effects[None][:MAX_LISTED]]
    return ProblemsReport(answer, listed, omitted=len(effects[None]) - len(listed))


def _no(state: CheckState, reason: ProblemsReason, problems: Sequence[Problem], lead: str) -> Report:
    """Return a no that names the worst of the ``problems``, and its cause."""
    worst = problems[0]
    sentences = [f"{lead}{title_of(worst)}.", worst.message]
    if worst.cause:
        sentences.append(f"The cause: {title_of(worst.cause, is_first=False)}.")
    named = {each.key for each in worst.with_causes()}
    others = sum(named.isdisjoint(each.key for each in problem.with_causes()) for problem in problems)
    if others:
        sentences.append(f"There {'is' if others == 1 else 'are'} {format_count(others, 'more problem')}.")
    return Report(PROBLEMS_QUESTION, state, reason, printable(" ".join(sentences)), remedy_of(worst) or NO_REMEDY)


def _yes(audible: Sequence[Problem], selected: Sequence[Problem], least: Severity) -> Report:
    """Return a yes that says what it does not cover."""
    sentences = ["No critical problem is confirmed." if least is Severity.CRITICAL else "No problem is confirmed."]
    confirmed = sum(bool(problem.is_confirmed) and not problem.about.is_muted for problem in selected)
    if confirmed:
        sentences.append(f"The filter by severity leaves out {format_count(confirmed, 'confirmed warning')}.")
    waiting = sum(problem.state is not ProblemState.NOTICE for problem in audible)
    if waiting:
        sentences.append(f"Normal work can still explain {format_count(waiting, 'problem')}.")
    muted = sum(problem.about.is_muted and problem.state is not ProblemState.NOTICE for problem in selected)
    if muted:
        sentences.append(f"Muted jobs have {format_count(muted, 'problem')}.")
    gaps = {problem.kind: problem for problem in reversed(selected) if problem.kind in NOT_MONITORED}
    sentences += [f"{title_of(problem)}." for problem in gaps.values()]
    return Report(PROBLEMS_QUESTION, CheckState.OK, ProblemsReason.OK, printable(" ".join(sentences)))


def _to_dict(problem: Problem, effects: Mapping[ProblemKey | None, Sequence[Problem]]) -> Mapping[str, Any]:
    """Return a problem with its effects. The keys that are also labels of the metric have the same values."""
    job_key = problem.about.job_key
    own_effects = effects.get(problem.key, ())
    return {
        "kind": problem.kind.label,
        "severity": problem.severity,
        "confirmed": problem.is_confirmed,
        "muted": problem.about.is_muted,
        "nomad_fault": fault_of(problem),
        "cause": cause_label(problem) or None,
        "nomad_cluster": problem.region.cluster,
        "nomad_region": problem.region.name,
        "agent": None if job_key else problem.name or None,
        "driver": problem.about.driver or None,
        "nomad_namespace": job_key.namespace if job_key else None,
        "nomad_job": job_key.id if job_key else None,
        "since": round(problem.since.time) if problem.since else None,
        "returns": problem.returns,
        "title": printable(title_of(problem)),
        "message": printable(problem.message),
        "remedy": str(remedy_of(problem) or NO_REMEDY),
        "effects": [_to_dict(effect, effects) for effect in own_effects[:MAX_EFFECTS]],
        "omitted_effects": len(own_effects[MAX_EFFECTS:]),
    }
