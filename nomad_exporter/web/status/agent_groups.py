"""The agents on the status page, in groups that have the same state, problem and remedy."""

from __future__ import annotations

from collections.abc import Container, Hashable, Iterable, Mapping
from dataclasses import dataclass
from typing import NamedTuple

from nomad_exporter.base.clock import Instant
from nomad_exporter.conclusions.fleet_state import FleetState
from nomad_exporter.nomad.agent import AgentKey
from nomad_exporter.nomad.models import Role
from nomad_exporter.verdicts.evaluate import AgentState, Evaluation
from nomad_exporter.verdicts.tone import Tone
from nomad_exporter.web.status.rows import AgentRow, Explanation, agent_row
from nomad_exporter.web.status.silent_clients import RETIRED, Silence
from nomad_exporter.web.status.strips import agent_strip

_SILENCE_TEXTS: Mapping[Silence | None, str] = {
    Silence.UNREACHABLE: "unreachable",
    Silence.REPLACED: "replaced",
    Silence.DRAINED: "drained",
}
"""What the page calls a client instead of "not live" or "not ready"."""


@dataclass(frozen=True, slots=True)
class Group:
    """Agents with the same state, whose first problems have the same reason and remedy."""

    state: AgentState
    problem: Explanation | None
    """The first problem of the first agent. None if the agents have no problem."""
    total: int
    """The number of agents in the group."""
    rows: tuple[AgentRow, ...]
    """The rows of the first agents. There may be fewer rows than ``total``."""
    silence: Silence | None = None
    """Why the agents do not respond, if they are clients whose nodes explain it."""

    @property
    def text(self) -> str:
        """The state of the agents in words."""
        return _SILENCE_TEXTS.get(self.silence, self.state.text)

    @property
    def tone(self) -> Tone | None:
        """The tone of the group, which selects its colour and its symbol. None if its agents are retired."""
        if self.silence in RETIRED:
            return None
        return Tone.WARN if self.silence is Silence.UNREACHABLE else self.state.tone


class SelectedAgent(NamedTuple):
    """An agent that matches all filters."""

    evaluation: Evaluation
    state: AgentState
    problems: tuple[Explanation, ...]
    silence: Silence | None

    @property
    def is_server(self) -> bool:
        """Whether the agent is a server."""
        return Role.SERVER in self.evaluation.snapshot.known_roles

    @property
    def first_problem(self) -> Explanation | None:
        """The problem by which the agent is grouped."""
        return self.problems[0] if self.problems else None


def build_groups(
    agents: Iterable[SelectedAgent],
    leaders: Container[AgentKey],
    fleet_state: FleetState,
    now: Instant,
    max_rows: int | None,
) -> tuple[Group, ...]:
    """Return the groups of the ``agents``, the worst first. Each group has at most ``max_rows`` rows."""
    groups = []
    for members in _group_agents(agents):
        first = members[0]
        rows = tuple(_agent_row(agent, leaders, fleet_state, now) for agent in members[:max_rows])
        groups.append(Group(first.state, first.first_problem, len(members), rows, first.silence))
    return tuple(sorted(groups, key=_group_rank))


def _group_agents(agents: Iterable[SelectedAgent]) -> Iterable[list[SelectedAgent]]:
    """Return the members of each group, with servers before clients."""
    groups: dict[Hashable, list[SelectedAgent]] = {}
    servers_first = sorted(agents, key=lambda agent: not agent.is_server)
    for agent in servers_first:
        problem = agent.first_problem
        key: Hashable = agent.state
        if agent.silence in _SILENCE_TEXTS:
            key = agent.silence
        elif problem:
            key = (agent.state, problem.reason, problem.remedy)
        groups.setdefault(key, []).append(agent)
    return groups.values()


def _agent_row(agent: SelectedAgent, leaders: Container[AgentKey], fleet_state: FleetState, now: Instant) -> AgentRow:
    snapshot = agent.evaluation.snapshot
    strip = agent_strip(snapshot, agent.state, fleet_state, now)
    return agent_row(agent.evaluation, agent.problems, strip, now, is_leader=snapshot.agent.key in leaders)


def _group_rank(group: Group) -> tuple[int, bool]:
    """Return a sort key that puts the worst tone first, and within a tone the groups that have a problem."""
    return [*Tone, None].index(group.tone), group.problem is None
