"""The alert about the problems for which no other alert stands."""

# All functions for one column take the same arguments.
# ruff: noqa: ARG001

from __future__ import annotations

from collections.abc import Iterator

from nomad_exporter.problems.alerts.context import Context
from nomad_exporter.problems.alerts.row import WARNING, AlertRow, AlertSubject, Topic
from nomad_exporter.problems.alerts.rows.shared import LOOK_AT_REMEDY, UNDISCOVERED
from nomad_exporter.problems.alerts.texts import Texts
from nomad_exporter.problems.kinds import Kind
from nomad_exporter.problems.problem import Problem
from nomad_exporter.problems.traits import ProblemState

_VAGUE_KINDS = (Kind.CLUSTER_DEGRADED, Kind.CLUSTER_UNKNOWN, Kind.AGENT_UNKNOWN, Kind.NODES_UNREAD, *UNDISCOVERED)

_TEXTS = Texts(description=LOOK_AT_REMEDY)


def _kind_of_problem(problem: Problem, context: Context) -> Iterator[AlertSubject]:
    """Yield the kind of a problem."""
    yield AlertSubject(problem.kind.label, {"kind": problem.kind.label})


def _is_confirmed(problem: Problem, context: Context, seconds: float) -> bool:
    """Return whether a problem is confirmed."""
    return bool(problem.is_confirmed)


def _has_become_critical(problem: Problem, context: Context) -> bool:
    """Return whether a fault has become critical, and waits again. An all-clear would be false meanwhile."""
    symptom = context.symptom_of(problem)
    return symptom is not None and symptom.state is ProblemState.CRITICAL and not symptom.is_confirmed


# fmt: off
OTHER_PROBLEM = AlertRow(
    "NomadOtherProblem", Topic.AGENTS,
    [*_VAGUE_KINDS, Kind.AGENT_NOT_READY, Kind.NODE_UNKNOWN, Kind.NODE_ID_SHARED, Kind.DISCOVERY_IGNORED],
    _kind_of_problem,
    needs="nothing else", severities=WARNING, texts=_TEXTS, wait=600, begins=_is_confirmed,
    has_worsened=_has_become_critical, is_fallback=True, vague_kinds=_VAGUE_KINDS,
)
"""The alert waits, because most of its problems get an alert that says more."""
# fmt: on
