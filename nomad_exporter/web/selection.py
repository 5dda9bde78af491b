"""What a request selects with ``?agent=NAME``, ``?cluster=NAME`` and similar parameters."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from enum import StrEnum
from typing import TypeVar
from urllib.parse import urlencode

from nomad_exporter.agents.judge.reasons import Question, VerdictReason
from nomad_exporter.agents.judge.verdict import Verdict
from nomad_exporter.agents.metrics.render import Rendered
from nomad_exporter.agents.nomad_names import find_by_nomad_name, nomad_name
from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.agents.store import Entry
from nomad_exporter.base.clock import Instant
from nomad_exporter.base.text import list_known
from nomad_exporter.discovery.gaps import find_gap
from nomad_exporter.http_server.http import HTTPError, Request
from nomad_exporter.nodes.judge.texts import describe_node, node_remedy
from nomad_exporter.nodes.judge.verdict import JudgedNode
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.problems.situation.expected_agents import find_unjudged
from nomad_exporter.web.app_state import AppState, Entries

_E = TypeVar("_E", bound=StrEnum)

SELECTION_REQUIRED = "select one agent with ?agent=NAME, or all agents of a cluster with ?cluster=NAME"
"""The start of the response to a probe that selects nothing. It reveals no name."""


def has_several_agents(app_state: AppState, _: Request) -> bool:
    """Return whether several agents are monitored."""
    return app_state.store.size > 1


def is_about_several_agents(app_state: AppState, request: Request) -> bool:
    """Return whether a request may select several agents: several are monitored, and it does not name exactly one."""
    return app_state.store.size > 1 and len(request.query_params.get("agent", ())) != 1


def with_agent_labels(app_state: AppState, request: Request, now: Instant) -> Request:
    """Return the request with an agent's label in place of each ``?agent`` that is only that agent's name in Nomad."""
    names = request.query_params.get("agent", ())
    clusters = request.query_params.get("cluster", ())
    unknown = {name for name in names if not _find_agents(app_state, name, clusters)}
    if not unknown:
        return request
    fleet = [
        entry.snapshot
        for entry in app_state.store.entries()
        if not clusters or entry.snapshot.agent.cluster in clusters
    ]
    found = find_by_nomad_name(unknown, fleet, is_about_stop=request.path == "/health/quorum")
    if not found:
        return request
    labels = {name: snapshot.agent.name for name, snapshot in found.items()}
    for _, judged in nodes_of(app_state, clusters, now):
        node = judged.node
        if node.name in found and node.id != found[node.name].node_id:
            labels.pop(node.name, None)  # A client that is not polled has this name, too.
    parameters = {**request.query_params, "agent": [labels.get(name, name) for name in names]}
    return replace(request, query=urlencode(parameters, doseq=True, errors="replace"))


def select_agents(app_state: AppState, request: Request, now: Instant, names: Collection[str] = ()) -> Entries:
    """Return the agents that the request names, without duplicates. Return all agents if it names none.

    If ``names`` are given, they take the place of those in the request.
    Raises HTTPError for an unknown agent, and for a name that is ambiguous because ``?cluster`` is missing.
    """
    names = names or request.query_params.get("agent", ())
    clusters = request.query_params.get("cluster", ())
    if not names:
        return app_state.store.entries()
    return tuple([_require_agent(app_state, name, clusters, now) for name in dict.fromkeys(names)])


def select_agent(app_state: AppState, request: Request, now: Instant) -> Entry[Rendered]:
    """Return the single agent that the request selects. Raises HTTPError for several agents or an unknown agent."""
    if app_state.store.size == 1 or request.query_params.get("agent"):
        entries = select_agents(app_state, request, now)
        if len(entries) == 1:
            return entries[0]
    raise HTTPError(400, f"select one agent with ?agent=NAME (known: {_list_agents(app_state)})")


def require_selection(app_state: AppState, request: Request) -> None:
    """Raise HTTPError if a probe names no agent and no cluster, although it could be about several agents.

    Such a probe would pass while all agents are healthy, and fail later because of an agent that it did not mean.
    """
    parameters = request.query_params
    # An empty ?agent, as from an unset variable, also keeps ?cluster from selecting.
    names = parameters.get("agent") or parameters.get("cluster", [])
    if any(names) or not app_state.may_have_several_agents:
        return
    agents = _list_agents(app_state) or "none yet"
    raise HTTPError(400, f"{SELECTION_REQUIRED} (agents: {agents}; clusters: {list_known(_known_clusters(app_state))})")


def named_snapshots(app_state: AppState, request: Request) -> Iterator[Snapshot]:
    """Yield the newest snapshot of each agent that the request names. Skip the names that are unknown."""
    clusters = request.query_params.get("cluster", ())
    for name in request.query_params.get("agent", ()):
        for entry in _find_agents(app_state, name, clusters):
            yield entry.snapshot


def _require_agent(app_state: AppState, name: str, clusters: Collection[str], now: Instant) -> Entry[Rendered]:
    """Return the agent with this name. Raises HTTPError unless there is exactly one in these clusters."""
    found = _find_agents(app_state, name, clusters)
    if len(found) == 1:
        return found[0]
    about_node = "" if found else _describe_unpolled_node(app_state, name, clusters, now)
    if about_node:
        raise HTTPError(404, f"unknown agent {name!r}: it is not polled. {about_node}")
    clusters_with_name = [entry.snapshot.agent.cluster for entry in app_state.store.find(name)]
    if not clusters_with_name:
        raise HTTPError(404, f"unknown agent {name!r} (known: {_list_agents(app_state)})")
    message = f"select the cluster of agent {name!r} with &cluster=NAME (known: {list_known(clusters_with_name)})"
    raise HTTPError(400 if found else 404, message)


def _describe_unpolled_node(app_state: AppState, name: str, clusters: Collection[str], now: Instant) -> str:
    """Return what the servers of these clusters say about the node with this name. Empty if they list no such node."""
    for region, judged in nodes_of(app_state, clusters, now):
        if judged.node.name == name:
            return f"{describe_node(judged)} {node_remedy(judged, region.name)}"
    return ""


def nodes_of(app_state: AppState, clusters: Collection[str], now: Instant) -> Iterator[tuple[RegionKey, JudgedNode]]:
    """Yield the nodes of these clusters with their regions, or all nodes if ``clusters`` is empty."""
    for region, nodes in app_state.nodes(now).items():
        if not clusters or region.cluster in clusters:
            yield from ((region, judged) for judged in nodes.nodes)


def _find_agents(app_state: AppState, name: str, clusters: Collection[str]) -> list[Entry[Rendered]]:
    """Return the agents with this name in these clusters, or in any cluster if ``clusters`` is empty."""
    return [entry for entry in app_state.store.find(name) if not clusters or entry.snapshot.agent.cluster in clusters]


def _list_agents(app_state: AppState) -> str:
    return list_known(dict.fromkeys(entry.snapshot.agent.name for entry in app_state.store.entries()))


def _known_clusters(app_state: AppState) -> Collection[str]:
    known = dict.fromkeys(entry.snapshot.agent.cluster for entry in app_state.store.entries())
    return known | dict.fromkeys(discovery.cluster for discovery in app_state.discoveries)


def require_clusters(app_state: AppState, names: Iterable[str]) -> None:
    """Raise HTTPError if one of the names is not the name of a monitored cluster."""
    known = _known_clusters(app_state)
    for name in names:
        if name not in known:
            raise HTTPError(404, f"unknown cluster {name!r} (known: {list_known(known)})")


def selected_clusters(app_state: AppState, request: Request) -> frozenset[str]:
    """Return the values of ``?cluster``. Raises HTTPError for an unknown cluster."""
    names = request.query_params.get("cluster", ())
    require_clusters(app_state, names)
    return frozenset(names)


def is_number_in(value: str, numbers: range) -> bool:
    """Return whether the value of a parameter is one of these numbers."""
    # Check the length before the conversion, because ``int`` raises an error for thousands of digits.
    return value.isascii() and value.isdigit() and len(value) <= len(str(numbers.stop)) and int(value) in numbers


def first_value(request: Request, name: str) -> str:
    """Return the first value of a parameter, or an empty text if the request has none."""
    return request.query_params.get(name, [""])[0]


def enum_parameter(kind: type[_E], name: str, parameters: Mapping[str, Sequence[str]]) -> frozenset[_E]:
    """Return the values of the parameter ``name``. Raises HTTPError for a value that is not a member of ``kind``."""
    values = parameters.get(name, [])
    for value in values:
        if value not in set(kind):
            raise HTTPError(400, f"{name} must be {' or '.join(kind)} (got {value!r})")
    return frozenset(map(kind, values))


def find_selection_gap(question: Question, app_state: AppState, request: Request) -> Verdict | None:
    """Return the verdict to respond with if discovery may not have found the selected agents yet. Otherwise None."""
    if not app_state.discoveries:
        return None
    names = request.query_params.get("agent", ())
    clusters = request.query_params.get("cluster", ())
    discoveries = app_state.discoveries_of(clusters)
    if question is Question.QUORUM:
        # This applies to a known name too: the caller may mean a server of that name in an undiscovered cluster.
        return find_gap(question, discoveries, names)
    if not names:
        # The known agents decide "live". A failed liveness probe causes a restart, so missing agents must not fail it.
        if question is Question.LIVE and app_state.store.size:
            return None
        return find_gap(question, discoveries) or find_unjudged(discoveries, app_state.last_known_nodes())
    unknown_names = [name for name in names if not _find_agents(app_state, name, clusters)]
    if not unknown_names:
        return None
    gap = find_gap(question, discoveries, unknown_names)
    if gap is None and not all(discovery.is_current for discovery in discoveries):
        message = "No such agent is known, but discovery is not up to date."
        gap = Verdict(question, VerdictReason.NOT_DISCOVERED, message)
    if gap and question is Question.LIVE and len(names) == 1:
        # Nothing proves that this agent is dead, and a failed liveness probe would restart it.
        return replace(gap, reason=VerdictReason.STARTING)
    return gap


def find_name_gap(question: Question, app_state: AppState, request: Request) -> Verdict | None:
    """Return the verdict ``starting`` if a liveness probe may name an agent that has not been asked for its name yet.

    A failed liveness probe would restart that agent, only because the exporter has restarted.
    """
    names = request.query_params.get("agent", ())
    if question is not Question.LIVE or len(names) != 1 or app_state.store.find(names[0]):
        return None
    if all(entry.snapshot.is_polled or nomad_name(entry.snapshot) for entry in app_state.store.entries()):
        return None
    message = "No such agent is known, but not every agent has been asked for its name in Nomad yet."
    return Verdict(question, VerdictReason.STARTING, message)
