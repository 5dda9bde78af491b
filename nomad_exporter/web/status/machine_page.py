"""The content of the page of one machine: its problems, those of the jobs on it, its facts and its past."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import dataclass

from nomad_exporter.agents.judge.tone import Tone
from nomad_exporter.problems.finders.room import room_of_clients
from nomad_exporter.problems.kinds import Kind
from nomad_exporter.problems.problem import Problem
from nomad_exporter.problems.selection import with_causes_and_effects
from nomad_exporter.problems.situation.situation import Situation
from nomad_exporter.web.app_state import AppState
from nomad_exporter.web.status.ended_problems import EndedList, list_ended
from nomad_exporter.web.status.facts import MachineFacts, machine_facts
from nomad_exporter.web.status.machines import Machine
from nomad_exporter.web.status.matching import fold
from nomad_exporter.web.status.pauses import shown_problems
from nomad_exporter.web.status.problem_groups import ProblemList, faults_and_notices, tone_with_problems
from nomad_exporter.web.status.recent_changes import ChangeRow, recent_changes
from nomad_exporter.web.status.rows import MachineRow, machine_row
from nomad_exporter.web.status.words import Names


@dataclass(frozen=True, slots=True, kw_only=True)
class MachinePage:
    """The content of the page of a machine."""

    row: MachineRow
    tone: Tone | None
    problems: ProblemList
    notices: ProblemList
    ended: EndedList
    facts: MachineFacts
    changes: Sequence[ChangeRow]


def machines_named(machines: Sequence[Machine], name: str, clusters: Collection[str], region: str) -> list[Machine]:
    """Return the machines that a link or a reader may mean by a name or a node ID.

    Another letter case counts only if the name itself is not found.
    ``region`` decides between machines with the same name.
    """
    candidates = [machine for machine in machines if not clusters or machine.region.cluster in clusters]
    folded = fold(name)
    found = (
        [machine for machine in candidates if machine.name == name]
        or [machine for machine in candidates if name in machine.names]
        or [machine for machine in candidates if machine.node and machine.node.judged.node.id == name]
        or [machine for machine in candidates if folded in map(fold, machine.names)]
    )
    found = [machine for machine in found if machine.region.name == region] or found
    # Within a region, only a listed agent can have the name of another machine's node.
    if len({(machine.region, machine.name) for machine in found}) == 1:
        return [max(found, key=lambda machine: machine.agent is not None)]
    return found


def build_machine_page(
    app_state: AppState, machine: Machine, situation: Situation, *, has_all_rows: bool
) -> MachinePage:
    """Build the page of a machine of this situation. ``has_all_rows`` lists more of the effects of its problems."""
    now = situation.now

    def is_about_machine(problem: Problem) -> bool:
        if problem.kind is Kind.PROBLEMS_UNKNOWN:
            return problem.region.cluster == machine.region.cluster
        if problem.about.node:
            return machine.node is not None and problem.about.node.id == machine.node.judged.node.id
        is_about_agent = machine.agent is not None and problem.about.job_key is None
        return is_about_agent and (problem.region.cluster, problem.name) == (machine.region.cluster, machine.name)

    def is_shown(problem: Problem) -> bool:
        arose_here = machine.node is not None and problem.arose_on == machine.node.judged.node.id
        return arose_here or is_about_machine(problem)

    record, alerts = app_state.record_with_alerts(now)
    problems = with_causes_and_effects(shown_problems(record, situation.jobs), is_shown)
    if machine.node:
        problems += room_of_clients(record.problems, {machine.node.judged.node.id}, now)
    ended = [each for each in record.ended if any(map(is_shown, each.problem.with_causes()))]
    options = {"has_several_regions": situation.has_several_regions, "has_all_rows": has_all_rows}
    faults, notices = faults_and_notices(problems, alerts, now, **options)
    names = Names(entry.snapshot for entry in app_state.store.entries())
    keys = [(machine.region.cluster, name) for name in machine.names]
    return MachinePage(
        row=machine_row(machine, situation),
        tone=tone_with_problems(machine.tone, list(filter(is_about_machine, problems))),
        problems=faults,
        notices=notices,
        ended=list_ended(ended, now, **options),
        facts=machine_facts(app_state, machine, now),
        changes=recent_changes(app_state.recent_events(), keys, names, now),
    )
