"""Puts ended problems together again, as the status page showed them while they lasted: causes with their effects."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Hashable, Iterable, Mapping, Sequence
from operator import attrgetter
from typing import NamedTuple

from nomad_exporter.base.clock import Instant
from nomad_exporter.problems.kinds import Kind
from nomad_exporter.problems.problem import SymptomGroupKey
from nomad_exporter.problems.record.confirmation import TOGETHER
from nomad_exporter.problems.record.ended import EndedProblem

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


def find_incidents(ended: Iterable[EndedProblem]) -> list[EndedIncident]:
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
