"""The recorder: the one scheduled step that finds the problems, records and logs them, and decides about alerts."""

from __future__ import annotations

import logging
from collections.abc import Callable, Sequence
from dataclasses import replace
from typing import NamedTuple

from nomad_exporter.base.clock import Clock, Instant
from nomad_exporter.nomad.agent import UNKNOWN_REGION, RegionKey
from nomad_exporter.output.events.event import Category, Entity, Event, EventKind
from nomad_exporter.output.reports.remedy import Remedy
from nomad_exporter.problems.alerts.context import Context, speed_up, usual_curl
from nomad_exporter.problems.alerts.lifecycle import Alerts, as_stalled, next_alerts
from nomad_exporter.problems.finders.all_problems import find_problems, worst_first
from nomad_exporter.problems.kinds import Kind
from nomad_exporter.problems.problem import Problem, as_last_seen, since_instant, with_causes_from
from nomad_exporter.problems.record.exported import title_of
from nomad_exporter.problems.record.record import Record, Step, all_exported, first_record, next_step
from nomad_exporter.problems.record.steady_state import SteadyState, find_steady_state
from nomad_exporter.problems.situation.situation import Situation, reduced_situation
from nomad_exporter.problems.situation.stores import Stores
from nomad_exporter.problems.traits import ProblemState

PROBLEMS_PER_SECOND = 50
"""After a step, the next step waits one second for so many problems. So a mass failure does not keep a core busy."""

MAX_PAUSE = 20.0
"""The longest pause between two steps.

During a mass failure, a longer pause delays new problems, and a shorter pause takes CPU time from polls and scrapes.
"""

MAX_DELAY = 25.0
"""By how many seconds a step may be late, in addition to twice its pause, until the record no longer counts."""

START_SECONDS = 10.0
"""For how long the exporter may say "starting". After this time, it names each answer that it still lacks."""

_NOT_YET = "Not all of Nomad's first answers have arrived."
_LATE = "The exporter's search for problems is late."
_FAILED = "The exporter's search for problems has failed."

_REMEDY = Remedy(
    "If this lasts, check that the exporter gets enough CPU time, and look for an internal error in its log. "
    "Restart the exporter, not Nomad."
)

_WAIT = Remedy("Wait a few seconds.")

_PROBLEMS = Category("problem")


class RecordWithAlerts(NamedTuple):
    """A record, and the alerts that follow from that very record."""

    record: Record
    alerts: Alerts | None = None
    """None until the first step has ended."""


class Recorder:
    """Keeps the newest record with its alerts.

    Only one thread at a time may call ``step``, but any thread may call ``newest``.

    ``stores`` returns the stores under the current configuration. ``log`` receives the events of each step.
    ``curl`` returns the command that gets a path of the exporter, for the texts of alerts.
    """

    def __init__(
        self,
        stores: Callable[[], Stores],
        clock: Clock,
        log: Callable[[Sequence[Event]], None],
        alert_speed: float = 1.0,
        curl: Callable[[str], str] = usual_curl,
    ) -> None:
        self._stores = stores
        self._clock = clock
        self._log = log
        self._alert_speed = alert_speed
        self._curl = curl
        record = first_record(clock())
        self._newest = RecordWithAlerts(record)
        self._steady_state = SteadyState((), record.at, 0.0)
        self._trouble = _NOT_YET

    def step(self) -> None:
        """Find and record the problems, unless the pause after the previous step still lasts.

        The watch must have ticked just before, because it selects the clients that are worth a look.
        """
        now = self._clock()
        before = self._newest.record
        if now.since(before.at) < _pause_after(before):
            return
        try:
            situation = reduced_situation(self._stores(), now)
            step = self._next_step(situation)
            alerts = self._next_alerts(situation, step.record)
        except Exception:
            self._trouble = _FAILED
            raise
        self._newest = RecordWithAlerts(step.record, alerts)
        self._trouble = ""
        events = step_events(step)
        if events:
            self._log(events)

    def _next_step(self, situation: Situation) -> Step:
        now = situation.now
        before, alerts = self._newest
        found = find_problems(situation, self._steady_state.found)
        if self._steady_state.lasts(found, now):
            return Step(replace(before, at=now), confirmed=(), ended=())
        step = next_step(before, found, now, alerts.reported if alerts else ())
        self._steady_state = find_steady_state(before, found, step.record)
        return step

    def _next_alerts(self, situation: Situation, record: Record) -> Alerts:
        before = self._newest.alerts or Alerts(started=record.at, at=record.at)
        context = Context(
            situation, [*record.problems, *record.implied], record.all_clears, record.exported, self._curl
        )
        return next_alerts(before, speed_up(context, self._alert_speed))

    @property
    def is_calm(self) -> bool:
        """Whether the last step has found no fault, and no all-clear is waiting."""
        return not self._trouble and not self._newest.record.exported

    def newest(self, known: Stores, now: Instant) -> RecordWithAlerts:
        """Return the newest record with its alerts. If it is missing or out of date, return a record that says so."""
        trouble = self._trouble  # Read it first, because ``step`` clears it last.
        record, alerts = self._newest
        if trouble != _FAILED and now.since(record.at) > MAX_DELAY + 2 * _pause_after(record):
            trouble = _LATE
        if trouble:
            stalled = as_stalled(alerts) if alerts else None
            return RecordWithAlerts(_as_unknown(record, trouble, known, now), stalled)
        if _is_starting(record, known, now):
            # The start is no fault, so it gets no series.
            record = replace(_as_unknown(record, _NOT_YET, known, now), exported=record.exported)
        return RecordWithAlerts(record, alerts)


def _is_starting(record: Record, known: Stores, now: Instant) -> bool:
    """Return whether the exporter has just started, still lacks answers, and has met neither a fault nor a failure."""
    if record.first_look_began is None or now.since(record.first_look_began) >= START_SECONDS:
        return False
    if any(problem.state in (ProblemState.CRITICAL, ProblemState.WARNING) for problem in record.problems):
        return False
    if any(discovery.failure for discovery in known.discoveries):
        return False
    inspected = known.fleet_state().to_inspect.snapshots
    return not any(state.failure for snapshot in inspected for state in snapshot.states.values())


def _pause_after(record: Record) -> float:
    return min(len(record.problems) / PROBLEMS_PER_SECOND, MAX_PAUSE)


def _as_unknown(record: Record, message: str, known: Stores, now: Instant) -> Record:
    """Return a record with the faults that were last seen, and with a problem for each cluster that says why."""
    clusters = known.store.clusters | {discovery.cluster for discovery in known.discoveries}
    is_starting = message == _NOT_YET
    unknown = [
        Problem(
            kind=Kind.PROBLEMS_UNKNOWN,
            region=RegionKey(cluster, UNKNOWN_REGION),
            since=since_instant(record.at, now),
            message=message,
            own_title="the exporter is starting" if is_starting else "",
            remedy=_WAIT if is_starting else _REMEDY,
            is_confirmed=now.since(record.at) >= (Kind.PROBLEMS_UNKNOWN.value.wait or 0.0),
        )
        for cluster in sorted(clusters)
    ]
    faults = {problem.key: problem for problem in as_last_seen(record.problems, record.at.wall)}
    problems = worst_first([*unknown, *with_causes_from(faults, faults.values())])
    return replace(record, problems=problems, exported=all_exported(problems, record.all_clears))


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
    fields = {"kind": problem.kind.label, "severity": problem.severity}
    return Event(kind, _subject_of(problem), fields, details=details)


def _subject_of(problem: Problem) -> Entity:
    about = problem.about
    names = {"agent": problem.name, "driver": about.driver}
    if about.job_key:
        names = {"nomad_namespace": about.job_key.namespace, "nomad_job": about.job_key.id}
    fields = tuple((label, name) for label, name in names.items() if name)
    return Entity(_PROBLEMS, problem.name or problem.region.place, fields, region=problem.region)
