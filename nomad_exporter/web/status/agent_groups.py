"""The agents on the status page, in groups that have the same state."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import NamedTuple

from nomad_exporter.conclusions.silent_clients import Silence
from nomad_exporter.conclusions.situation import Situation
from nomad_exporter.nomad.models import Role
from nomad_exporter.verdicts.evaluate import AgentState, Evaluation
from nomad_exporter.verdicts.tone import Tone
from nomad_exporter.web.status.rows import AgentRow, agent_row


class Heading(NamedTuple):
    """The state of some agents in words, and its tone. Clients that nobody expects back have no tone."""

    text: str
    tone: Tone | None


_SILENCES: Mapping[Silence | None, Heading] = {
    Silence.UNREACHABLE: Heading("unreachable", Tone.WARN),
    Silence.REPLACED: Heading("replaced", None),
    Silence.DRAINED: Heading("drained", None),
}
"""What the page calls a client instead of "not live" or "not ready"."""

_STATES: Mapping[AgentState, Heading] = {state: Heading(state.text, state.tone) for state in AgentState}


@dataclass(frozen=True, slots=True)
class Group:
    """Agents with the same heading."""

    heading: Heading
    total: int
    rows: tuple[AgentRow, ...]
    """The rows of the first agents. There may be fewer rows than ``total``."""


def heading_of(evaluation: Evaluation, situation: Situation) -> Heading:
    """Return what the page calls the state of an agent."""
    return _SILENCES.get(situation.silence_of(evaluation)) or _STATES[evaluation.state]


def build_groups(agents: Iterable[Evaluation], situation: Situation, max_rows: int | None) -> list[Group]:
    """Return the groups of the ``agents``, the worst first. Each has at most ``max_rows`` rows, the servers first."""
    members: dict[Heading, list[Evaluation]] = defaultdict(list)
    for evaluation in sorted(agents, key=lambda evaluation: Role.SERVER not in evaluation.snapshot.known_roles):
        members[heading_of(evaluation, situation)].append(evaluation)

    groups = []
    for heading in sorted(members, key=lambda heading: [*Tone, None].index(heading.tone)):
        rows = tuple(agent_row(evaluation, situation) for evaluation in members[heading][:max_rows])
        groups.append(Group(heading, len(members[heading]), rows))
    return groups
