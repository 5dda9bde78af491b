"""The table "Ended problems": what was wrong within the last day, for how long, and why."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Hashable, Iterable, Mapping, Sequence
from functools import partial
from itertools import groupby
from operator import attrgetter
from typing import NamedTuple

from nomad_exporter.base.clock import Instant
from nomad_exporter.problems.kinds import Kind
from nomad_exporter.problems.problem import Problem, SymptomGroupKey
from nomad_exporter.problems.record.confirmation import TOGETHER, tell_returns
from nomad_exporter.problems.record.record import EndedProblem
from nomad_exporter.web.status.headline import MAX_NAMES, cause_within_job, title
from nomad_exporter.web.status.words import Moment, age_text, moment, span_text

MAX_CONFIRMED = 20
"""How many of the newest confirmed incidents get a row."""

MAX_UNCONFIRMED = 6
"""How many of the newest other incidents get a row. A day of reboots must not push out the fault of last night."""

PRECISE_SECONDS = 3600
"""Durations below this limit are shown with their seconds. Otherwise, 95 seconds would be shown as "1m"."""

_title = partial(title, cuts_names=False)
"""Titles in this table keep long names whole, because the rest of a row does not repeat the name."""

RECOVERY_SECONDS = 300.0
"""An effect that outlasts its cause by more than this is an incident of its own."""


class EndedIncident(NamedTuple):
    """A problem, or the same problem of several machines at the same time, and its direct and indirect effects."""

    causes: list[EndedProblem]
    effects: list[EndedProblem]

    @property
    def is_confirmed(self) -> bool:
        """Whether any of the problems was confirmed."""
        return any(each.problem.is_confirmed for each in (*self.causes, *self.effects))

    @property
    def may_have_notified(self) -> bool:
        """Whether somebody may have been notified of any of the problems."""
        return any(each.may_have_notified for each in (*self.causes, *self.effects))

    @property
    def began(self) -> Instant:
        """When the first cause began."""
        return min((each.began for each in self.causes), key=attrgetter("monotonic"))

    @property
    def ended(self) -> Instant:
        """When the last cause ended."""
        return max((each.ended for each in self.causes), key=attrgetter("monotonic"))


_Placed = tuple[EndedProblem, EndedIncident]


class EndedEffect(NamedTuple):
    """The effects of one kind."""

    title: str
    duration: str


class EndedRow(NamedTuple):
    """The row of an incident. Its times and its duration are those of its causes."""

    began: Moment
    ended: Moment
    title: str
    duration: str
    details: str
    effects: Sequence[EndedEffect]

    @property
    def period(self) -> str:
        """The start and the end, as in ``2026-11-30 12:00:00Z to 12:05:00Z``. The same date is not repeated."""
        date, _ = self.began.time.split()
        return f"{self.began.time} to {self.ended.time.removeprefix(date).lstrip()}"


class EndedList(NamedTuple):
    """The rows, the newest first, and the number of incidents without a row."""

    rows: Sequence[EndedRow]
    omitted: int


def list_ended(
    ended: Iterable[EndedProblem], now: Instant, *, has_several_regions: bool, has_all_rows: bool
) -> EndedList:
    """Return the table of some ``ended`` problems."""

    def age(incident: EndedIncident) -> float:
        return now.since(incident.ended)

    newest_first = sorted(_find_incidents(ended), key=age)
    shown = newest_first
    if not has_all_rows:
        confirmed = [incident for incident in newest_first if incident.is_confirmed]
        others = [incident for incident in newest_first if not incident.is_confirmed]
        shown = sorted([*confirmed[:MAX_CONFIRMED], *others[:MAX_UNCONFIRMED]], key=age)
    rows = [_row(each, now, has_several_regions=has_several_regions, has_all_rows=has_all_rows) for each in shown]
    return EndedList(rows, omitted=len(newest_first) - len(shown))


def _row(incident: EndedIncident, now: Instant, *, has_several_regions: bool, has_all_rows: bool) -> EndedRow:
    causes = sorted(incident.causes, key=lambda each: each.problem.name)
    details = _describe(causes[0].problem)
    if len(causes) > 1:
        described = causes if has_all_rows else causes[:MAX_NAMES]
        details = " ".join(f"{each.problem.name} {_duration([each])}: {_describe(each.problem)}" for each in described)
    if not incident.may_have_notified:
        # The rules for Nomad's telemetry can still have reported a part of it, such as a lack of memory.
        details += " It ended too soon for an alert, so nobody was notified by the exporter."
    return EndedRow(
        began=moment(incident.began, now),
        ended=moment(incident.ended, now),
        title=_title([each.problem for each in causes], has_several_regions=has_several_regions),
        duration=_duration(causes),
        details=details,
        effects=_list_effects(incident.effects, has_all_rows=has_all_rows),
    )


def _describe(problem: Problem) -> str:
    cause = cause_within_job([problem])
    # The problem of a cluster has only the first of its dead servers as its cause, but its message names them all.
    if problem.cause and problem.name:
        cause = _title([problem.cause], has_several_regions=False, is_first=False)
    if not cause:
        return problem.message
    if problem.returns:
        return f"Cause: {cause}. The fault has {tell_returns(problem.returns)}."
    return f"Cause: {cause}."


def _list_effects(effects: Iterable[EndedProblem], *, has_all_rows: bool) -> list[EndedEffect]:
    """Return a line for each kind of effect, the worst first. With ``has_all_rows``, each effect has its own line."""
    worst_first = sorted(effects, key=lambda each: (each.problem.kind.rank, each.problem.name))
    if has_all_rows:
        groups = [[each] for each in worst_first]
    else:
        groups = [list(alike) for _, alike in groupby(worst_first, key=lambda each: each.problem.kind)]
    return [
        EndedEffect(_title([each.problem for each in group], has_several_regions=False), _duration(group))
        for group in groups
    ]


def _duration(problems: Sequence[EndedProblem]) -> str:
    """Return for how long at least one of the problems was present, as in ``for 4m``."""
    first, *later = sorted(problems, key=lambda each: each.began.monotonic)
    seconds = first.seconds
    counted_until = first.ended.monotonic
    for each in later:
        start = max(each.began.monotonic, counted_until)
        counted_until = max(each.ended.monotonic, start)
        seconds += min(counted_until - start, each.seconds)
    span = age_text(seconds) if seconds < PRECISE_SECONDS else span_text(seconds)
    return f"for {span}" if first.is_start_exact else f"for at least {span}"


def _find_incidents(ended: Iterable[EndedProblem]) -> list[EndedIncident]:
    """Group problems into incidents. An effect whose cause is not among the ``ended`` is an incident of its own."""
    incidents = []
    placed: dict[SymptomGroupKey, list[_Placed]] = defaultdict(list)
    newest: dict[Hashable, EndedIncident] = {}
    for each in sorted(ended, key=_causes_first):
        problem = each.problem
        incident = _incident_of_cause(each, placed)
        if incident:
            incident.effects.append(each)
        else:
            is_of_region = not problem.name
            fault = (problem.kind, problem.region, is_of_region, problem.reason, problem.about.driver)
            incident = newest.get(fault)
            if incident is None or not _is_further_machine(each, incident):
                incident = EndedIncident([], [])
                incidents.append(incident)
                newest[fault] = incident
            incident.causes.append(each)
        placed[problem.symptom_group_key].append((each, incident))
    return incidents


def _causes_first(ended: EndedProblem) -> tuple[int, float]:
    return len(list(ended.problem.with_causes())), ended.began.monotonic


def _incident_of_cause(
    effect: EndedProblem, placed: Mapping[SymptomGroupKey, Sequence[_Placed]]
) -> EndedIncident | None:
    _, *causes = effect.problem.with_causes()
    for cause in causes:
        for candidate, incident in placed.get(cause.symptom_group_key, ()):
            # The problem of a dead server ends with its first answer, but the server needs longer to recover.
            with_recovery = candidate._replace(ended=candidate.ended + TOGETHER)
            if _overlap(effect, with_recovery) and effect.ended.since(incident.ended) <= RECOVERY_SECONDS:
                return incident
    return None


def _is_further_machine(ended: EndedProblem, incident: EndedIncident) -> bool:
    """Return whether another machine has had the incident's problem at the same time. Jobs are never joined."""
    problem = ended.problem
    first = incident.causes[0]
    if problem.about.job_key or problem.name == first.problem.name:
        return False
    # Dead servers add up to one outage, however long apart they have died.
    is_related = problem.kind is Kind.AGENT_SILENT or abs(ended.began.since(first.began)) <= TOGETHER
    return is_related and _overlap(ended, first)


def _overlap(one: EndedProblem, other: EndedProblem) -> bool:
    return one.ended.since(other.began) >= 0 and other.ended.since(one.began) >= 0
