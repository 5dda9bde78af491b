"""The whole list of problems."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence

from nomad_exporter.problems.finders.access import problems_of_access, problems_of_certificates
from nomad_exporter.problems.finders.agents import problems_of_agents, with_failed_polls
from nomad_exporter.problems.finders.causes import connect_causes, with_dependencies
from nomad_exporter.problems.finders.exporter import problems_of_coverage, problems_of_exporter
from nomad_exporter.problems.finders.jobs import problems_of_checks, problems_of_critical_jobs, problems_of_jobs
from nomad_exporter.problems.finders.nodes import problems_of_failing_clients, problems_of_nodes
from nomad_exporter.problems.finders.room import problems_of_room
from nomad_exporter.problems.finders.scheduler import problems_of_scheduler
from nomad_exporter.problems.finders.servers import problems_of_clusters, problems_of_servers
from nomad_exporter.problems.problem import Problem
from nomad_exporter.problems.situation.situation import Situation
from nomad_exporter.problems.traits import ProblemState

_STATE_RANKS = {state: rank for rank, state in enumerate(ProblemState)}


def find_problems(situation: Situation, earlier: Sequence[Problem] = ()) -> list[Problem]:
    """Return all problems, the worst first. Problems of one state and kind keep the order of their finder.

    The result includes the implied problems, which the record does not list.
    ``earlier`` is the result of a previous call. The finders reuse parts of it to save work, and take from it
    the jobs that Nomad has since moved off a silent client.
    """
    problems = list(_ask_finders(situation, earlier))
    return worst_first(connect_causes(with_dependencies(with_failed_polls(problems, situation)), situation))


def _ask_finders(situation: Situation, earlier: Sequence[Problem]) -> Iterator[Problem]:
    yield from problems_of_clusters(situation)
    yield from problems_of_servers(situation)
    yield from problems_of_agents(situation, earlier)
    yield from problems_of_certificates(situation)
    yield from problems_of_access(situation)
    yield from problems_of_nodes(situation)
    yield from problems_of_failing_clients(situation)
    yield from problems_of_scheduler(situation)
    yield from problems_of_critical_jobs(situation)
    yield from problems_of_jobs(situation, earlier)
    yield from problems_of_checks(situation)
    yield from problems_of_room(situation)
    yield from problems_of_exporter(situation)
    yield from problems_of_coverage(situation)


def worst_first(problems: Iterable[Problem]) -> list[Problem]:
    """Return the problems by state, and then by kind. Equal problems keep their order."""
    return sorted(problems, key=_rank)


def _rank(problem: Problem) -> tuple[int, int]:
    return _STATE_RANKS[problem.state], problem.kind.rank
