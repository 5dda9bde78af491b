"""The events about problems: a problem is confirmed, and a confirmed problem ends."""

from __future__ import annotations

import logging

from nomad_exporter.output.events.event import Category, Entity, Event, EventKind
from nomad_exporter.problems.problem import Problem
from nomad_exporter.problems.record.exported import title_of
from nomad_exporter.problems.record.record import Step

_PROBLEMS = Category("problem")


class ProblemChange:
    """The kinds of events between two records. The status page has sections of its own for problems."""

    CONFIRMED = EventKind("problem_confirmed", "problem confirmed", logging.WARNING, is_listed=False)
    ENDED = EventKind("problem_ended", "problem ended", is_listed=False)


def step_events(step: Step) -> list[Event]:
    """Return the events of a step. A problem that was never confirmed has none."""
    events = []
    for ended in step.ended:
        if ended.problem.is_confirmed:
            events.append(_event(ProblemChange.ENDED, ended.problem, seconds=str(round(ended.seconds))))
    for problem in step.confirmed:
        remedy = {"remedy": str(problem.remedy)} if problem.remedy else {}
        events.append(_event(ProblemChange.CONFIRMED, problem, message=problem.message, **remedy))
    return events


def _event(kind: EventKind, problem: Problem, **details: str) -> Event:
    if problem.returns:
        details["returns"] = str(problem.returns)
    if problem.cause:
        details["cause"] = title_of(problem.cause, is_first=False)
    fields = {"kind": problem.kind.label, "severity": problem.alert_severity}
    return Event(kind, _subject_of(problem), fields, details=details)


def _subject_of(problem: Problem) -> Entity:
    about = problem.about
    names = {"agent": problem.name, "driver": about.driver}
    if about.job_key:
        names = {"nomad_namespace": about.job_key.namespace, "nomad_job": about.job_key.id}
    fields = tuple((label, name) for label, name in names.items() if name)
    return Entity(_PROBLEMS, problem.name or problem.region.place, fields, region=problem.region)
