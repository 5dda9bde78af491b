"""The states that dashboards show, each with one text and one color on all of them.

Grafana draws numbers, so a query returns the position of the state in its table. The tables go from the best state to
the worst: the maximum is the worst state in a step, and the minimum the best evidence of any exporter, as in the rules.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from enum import StrEnum

from nomad_exporter.agents.judge.cluster import ClusterStatus
from nomad_exporter.nodes.judge.conditions import NodeCondition
from nomad_exporter.nomad.models import MEMBER_STATUSES, RAFT_STATES
from tools.dashboards.queries import AHEAD, JOINED, WHOLE_RANGE, with_label


class Color(StrEnum):
    """The colors of all dashboards by their meaning, as Grafana names them."""

    GOOD = "green"
    LEADER = "blue"
    USED = "light-blue"
    NOTICE = "yellow"
    WARNING = "orange"
    BAD = "red"
    WORST = "dark-red"
    CONFLICT = "purple"
    UNKNOWN = "#808080"
    PLAIN = "text"
    NONE = "transparent"


@dataclass(frozen=True, slots=True)
class State:
    """What is shown for a state."""

    text: str
    color: Color


States = Mapping[str, State]
"""States by the value of the label, or by a name; from the best to the worst."""

NOT_MONITORED = State("Not monitored", Color.NONE)
"""What a panel shows if the user has not set up its data. That is neither good news nor a fault."""

NOT_MEASURED = State(f"{NOT_MONITORED.text}, or unknown", Color.UNKNOWN)
"""What a timeline shows without data. It cannot tell a fault from data that is switched off."""

CLUSTER_STATES: States = {
    ClusterStatus.OK: State("OK", Color.GOOD),
    ClusterStatus.DEGRADED: State("Degraded", Color.NOTICE),
    ClusterStatus.NO_TOLERANCE: State("No tolerance", Color.WARNING),
    ClusterStatus.NO_LEADER: State("No known leader", Color.BAD),
    ClusterStatus.QUORUM_LOST: State("Quorum lost", Color.WORST),
    ClusterStatus.CONFLICTING: State("Conflicting", Color.CONFLICT),
    ClusterStatus.UNKNOWN: State("Unknown", Color.UNKNOWN),
}

_FOLLOWER, _CANDIDATE, _LEADER, _SHUTDOWN, _ = RAFT_STATES

SERVER_STATES: States = {
    _LEADER: State("Leader", Color.LEADER),
    _FOLLOWER: State("Follower", Color.GOOD),
    _CANDIDATE: State("Candidate", Color.WARNING),
    _SHUTDOWN: State("Shutdown", Color.BAD),
}

_ALIVE, _LEAVING, _LEFT, _FAILED = MEMBER_STATUSES

MEMBER_STATES: States = {
    _ALIVE: State("Alive", Color.GOOD),
    _LEAVING: State("Leaving", Color.NOTICE),
    _LEFT: State("Left", Color.UNKNOWN),
    _FAILED: State("Failed", Color.BAD),
}

AGENT_STATES: States = {
    "leader": State("Leader", Color.LEADER),
    "ready": State("Ready", Color.GOOD),
    "not_ready": State("Not ready", Color.WARNING),
    "not_live": State("Not responding", Color.BAD),
}

NODE_CONDITIONS: States = {
    NodeCondition.READY: State("Ready", Color.GOOD),
    NodeCondition.REPLACED: State("Replaced", Color.NONE),
    NodeCondition.DRAINED: State("Drained", Color.NONE),
    NodeCondition.VANISHED: State("Vanished", Color.NONE),
    NodeCondition.INITIALIZING: State("Initializing", Color.NOTICE),
    NodeCondition.DRAINING: State("Draining", Color.NOTICE),
    NodeCondition.INELIGIBLE: State("Ineligible", Color.NOTICE),
    NodeCondition.UNKNOWN: State("Unknown", Color.UNKNOWN),
    NodeCondition.DISCONNECTED: State("Disconnected", Color.WARNING),
    NodeCondition.LOST: State("Lost", Color.BAD),
}

YES_NO: States = {"yes": State("Yes", Color.GOOD), "no": State("No", Color.WARNING)}

STEP = "$__rate_interval"
"""At least four scrapes, so that no short state is missed and one failed scrape leaves no gap."""

BAR = f"[{STEP}] {AHEAD}"
"""Follows a selector to read the time over which a timeline draws the step."""

ALL_BARS = f"{WHOLE_RANGE} {AHEAD}"
"""Follows a selector to read the selected time up to the end of a timeline's last step."""


def numbered(series: str, label: str, states: States, only: Iterable[str] = ()) -> str:
    """Return ``series``, whose value is 1, with the number of the state in ``label``.

    With ``only``, the series of other states are left out.
    """
    return _with_numbers(series, label, {state: list(states).index(state) for state in only or states})


def _with_numbers(series: str, label: str, numbers: Mapping[str, int]) -> str:
    vectors = [with_label(f"vector({number})", label, state) for state, number in numbers.items()]
    return f"{series} * on ({label}) group_left () ({' or '.join(vectors)})"


def current_state(series: str, states: States, by: str, label: str = "state", only: Iterable[str] = ()) -> str:
    """Return the best state that any exporter reports. ``series`` are those of the current states."""
    return f"min by ({by}) ({numbered(series, label, states, only)})"


def worst_state(metric: str, states: States, by: str) -> str:
    """Return the worst state of ``metric`` in each step of a timeline."""
    # Among exporters, an unknown state counts least. Within a step, it must not hide a fault either, so each fault has
    # 10 added to its number until the exporters are compared.
    numbers = {
        name: number + 10 if number and state.color is not Color.UNKNOWN else number
        for number, (name, state) in enumerate(states.items())
    }
    seen = _with_numbers(f"(max_over_time({metric}{BAR}) == 1)", "state", numbers)
    return f"min by ({by}) (max by (job, instance, {by}) ({seen}) % 10)"


def current_agent_state(by: str) -> str:
    """Return the current one of ``AGENT_STATES``."""
    return _agent_state(by, "nomad_agent_live", "nomad_agent_ready")


def worst_agent_state(by: str) -> str:
    """Return the worst of ``AGENT_STATES`` in each step of a timeline. The caller must select the agents."""
    live = f"min_over_time(nomad_agent_live{{{JOINED}}}{BAR})"
    ready = f"min_over_time(nomad_agent_ready{{{JOINED}}}{BAR})"
    return _agent_state(by, live, ready)


def _agent_state(by: str, live: str, ready: str) -> str:
    number = f"3 - max by ({by}) ({live} + {ready})"
    # A server that does not answer claims nothing: it has no sample of nomad_agent_leader.
    leader = f"1 - max by ({by}) (nomad_agent_leader{{{JOINED}}} * {ready}) == 0"
    return f"{leader} or {number}"
