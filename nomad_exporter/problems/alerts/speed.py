"""Faster alerts for the demo, whose incidents take minutes. The record of problems keeps its real waits."""

from __future__ import annotations

from dataclasses import replace

from nomad_exporter.problems.alerts.context import Context
from nomad_exporter.problems.finders.nodes import MAINTENANCE_SECONDS, REBOOT_SECONDS
from nomad_exporter.problems.kinds import MISSING_NODES, Kind
from nomad_exporter.problems.problem import Problem

SPEED_VARIABLE = "NOMAD_SIM_ALERT_SPEED"
"""The variable in which the demo passes the speed to its exporter. It is not a public name."""

_USUAL_WAITS = {
    **dict.fromkeys(MISSING_NODES, REBOOT_SECONDS),
    **dict.fromkeys((Kind.NODE_INELIGIBLE, Kind.NODE_DRAINING), MAINTENANCE_SECONDS),
}
"""The waits of kinds that are confirmed by evidence. Most problems of jobs have none, and stay in real time."""


def speed_up(context: Context, speed: float) -> Context:
    """Return a context in which alerts begin ``speed`` times as fast, and end without waiting for an all-clear."""
    if speed <= 1:
        return context
    problems = [_confirm_early(problem, context.situation.now.wall, speed) for problem in context.problems]
    return replace(context, problems=problems, all_clears={}, speed=speed)


def _confirm_early(problem: Problem, now: float, speed: float) -> Problem:
    wait = _USUAL_WAITS.get(problem.kind, problem.wait)
    if wait is None or problem.since is None or (now - problem.since.time) * speed < wait:
        return problem
    return replace(problem, is_confirmed=True)
