"""The Raft, Serf, client and runtime values on the page of an agent. ``/metrics`` has these and many more."""

from __future__ import annotations

from collections.abc import Mapping

from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.base.clock import Instant
from nomad_exporter.nomad.models import AgentSelf
from nomad_exporter.nomad.sources import SELF

Stats = Mapping[str, Mapping[str, str]]
"""Texts by their label, under the title of their group."""

_PATHS: Stats = {
    "Raft": {
        "State": "raft.state",
        "Term": "raft.term",
        "Last log index": "raft.last_log_index",
        "Commit index": "raft.commit_index",
        "Applied index": "raft.applied_index",
        "Peers": "raft.num_peers",
    },
    "Serf": {
        "Members": "serf.members",
        "Failed": "serf.failed",
        "Left": "serf.left",
        "Health score (0 is best)": "serf.health_score",
    },
    "Client": {"Allocations": "client.num_allocations", "Known servers": "client.known_servers"},
    "Runtime": {"Goroutines": "runtime.goroutines", "CPUs": "runtime.cpu_count", "Go version": "runtime.version"},
}


def agent_stats(snapshot: Snapshot, now: Instant, max_age: float) -> Stats:
    """Return the values that an agent reports. Return none if its newest poll has failed, or is too old."""
    state = snapshot[SELF]
    if state.answer is None or state.failure or state.age_without_rest(now) > max_age:
        return {}
    groups = {title: _read_group(state.answer, paths) for title, paths in _PATHS.items()}
    return {title: values for title, values in groups.items() if values}


def _read_group(answer: AgentSelf, paths: Mapping[str, str]) -> Mapping[str, str]:
    values = {}
    for label, path in paths.items():
        if path in answer.numbers:
            values[label] = f"{answer.numbers[path]:,}"
        elif answer.texts.get(path):
            values[label] = answer.texts[path].replace(",", ", ")  # A list can then wrap.
    return values
