"""The site: the data and the routes of its pages, and the agents that a request selects with ``?agent=NAME``."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Collection, Hashable, Iterable, Mapping, Sequence
from concurrent.futures import Future
from dataclasses import KW_ONLY, dataclass
from enum import StrEnum
from typing import TypeVar

from nomad_exporter.agents.store import Entry, Store
from nomad_exporter.base.clock import Instant
from nomad_exporter.base.text import list_known
from nomad_exporter.changes.events import DatedEvent
from nomad_exporter.changes.fleet_state import FleetState
from nomad_exporter.discovery.cluster import Discovery
from nomad_exporter.discovery.gaps import find_undiscovered
from nomad_exporter.metrics.render import Rendered
from nomad_exporter.metrics.self_metrics import SelfMetrics
from nomad_exporter.server.http import HTTPError, Request, Response
from nomad_exporter.verdicts.cluster import ClusterState, cluster_states
from nomad_exporter.verdicts.evaluate import Evaluation, evaluate
from nomad_exporter.verdicts.reasons import Question
from nomad_exporter.verdicts.thresholds import Thresholds
from nomad_exporter.verdicts.verdict import Verdict

Entries = tuple[Entry[Rendered], ...]


class ReloadError(Exception):
    """A failed reload; the message is one line, and the configuration is unchanged."""


@dataclass(frozen=True, slots=True)
class Site:
    """The data that the pages are built from."""

    store: Store[Rendered]
    self_metrics: SelfMetrics
    thresholds: Thresholds
    _: KW_ONLY
    reload: Callable[[], Future[None]] | None = None
    """Requests a reload, which may end with ReloadError; None if reloading over HTTP is disabled."""
    recent_events: Callable[[], Sequence[DatedEvent]] = tuple
    """Returns the newest events of the change log, the oldest first."""
    fleet_state: Callable[[], FleetState] = FleetState
    """Returns what the log of changes knows of all agents and clusters, with their timelines."""
    discoveries: Sequence[Discovery] = ()
    own_agent: str = ""
    """The agent that probes are about unless they select an agent or a cluster; empty for all agents."""

    def discoveries_of(self, clusters: Collection[str]) -> list[Discovery]:
        """Return the discoveries of these clusters, or of all."""
        return [each for each in self.discoveries if not clusters or each.cluster in clusters]

    def is_polling(self, now: Instant) -> bool:
        """Return whether polls start or end as often as they are due; their outcome does not matter."""
        return not self.store.size or now.since(self.store.last_activity) <= self.thresholds.stall_timeout


Made = Response | Awaitable[Response]
"""A response, or one that is made later."""

Handler = Callable[[Site, Request, Instant], Made]
"""Returns the response to a request. Raises HTTPError if the request is refused."""


def page_key(request: Request) -> Hashable:
    """Return what a page depends on, beside the site."""
    return request.path, request.query, request.headers.get("accept")


@dataclass(frozen=True, slots=True, kw_only=True)
class Route:
    """A path and its handler."""

    path: str
    handler: Handler
    summary: str
    """A phrase for the table of paths in the documents."""
    methods: tuple[str, ...] = ("GET", "HEAD")
    strict: bool = False
    """Whether to refuse a query that tries to select an agent by another parameter than ``agent``."""
    title: str = ""
    """The text of a link on the status page."""
    per_agent: bool = False
    """Whether the status page links the route for each agent."""
    is_probe: bool = False
    """Whether the addresses for probes serve the route."""
    lane: str = ""
    """The lane in which responses are made, if they take long with many agents."""
    takes_long: Callable[[Site, Request], bool] = lambda *_: True
    """Returns False for a request that needs no lane."""
    key: Callable[[Request], Hashable] = page_key
    """Requests with equal keys can share a response."""


def has_several(site: Site, _: Request) -> bool:
    """Return whether several agents are monitored."""
    return site.store.size > 1


def selects_several(site: Site, request: Request) -> bool:
    """Return whether a request selects several agents."""
    return site.store.size > 1 and len(request.query_params.get("agent", ())) != 1


def select_agents(site: Site, request: Request) -> Entries:
    """Return the agents that the request names, each once, or else all.

    Raises HTTPError for an unknown agent, and for a name that several clusters have unless ``?cluster`` decides.
    """
    names, clusters = request.query_params.get("agent"), request.query_params.get("cluster", ())
    if not names:
        return site.store.entries()
    return tuple([_find_agent(site, name, clusters) for name in dict.fromkeys(names)])


def find_agents(site: Site, name: str, clusters: Collection[str]) -> list[Entry[Rendered]]:
    """Return the agents with this name in these clusters, or in any."""
    return [entry for entry in site.store.find(name) if not clusters or entry.snapshot.agent.cluster in clusters]


def _find_agent(site: Site, name: str, clusters: Collection[str]) -> Entry[Rendered]:
    found = find_agents(site, name, clusters)
    if len(found) == 1:
        return found[0]
    if known := [entry.snapshot.agent.cluster for entry in site.store.find(name)]:
        message = f"select the cluster of agent {name!r} with &cluster=NAME (known: {list_known(known)})"
        raise HTTPError(400 if found else 404, message)
    raise HTTPError(404, f"unknown agent {name!r} (known: {_names(site)})")


def select_agent(site: Site, request: Request) -> Entry[Rendered]:
    """Return the only agent that the request selects. Raises HTTPError for several agents, or an unknown one."""
    is_chosen = site.store.size == 1 or request.query_params.get("agent")
    entries = select_agents(site, request) if is_chosen else ()
    if len(entries) != 1:
        raise HTTPError(400, f"select one agent with ?agent=NAME (known: {_names(site)})")
    return entries[0]


def require_clusters(site: Site, names: Iterable[str]) -> None:
    """Raise HTTPError unless each name is that of a monitored cluster."""
    known = dict.fromkeys(entry.snapshot.agent.cluster for entry in site.store.entries())
    known |= dict.fromkeys(each.cluster for each in site.discoveries)
    unknown = next((name for name in names if name not in known), None)
    if unknown is not None:
        raise HTTPError(404, f"unknown cluster {unknown!r} (known: {list_known(known)})")


def evaluate_agents(
    site: Site, entries: Entries, now: Instant, questions: Collection[Question] = tuple(Question)
) -> list[Evaluation]:
    """Return the verdicts about the agents of ``entries``, in their order; all monitored servers provide evidence."""
    selected = [entry.snapshot for entry in entries]
    if Question.QUORUM not in questions:
        return evaluate((), selected, now, site.thresholds, questions)
    fleet = [entry.snapshot for entry in site.store.entries()]
    evaluations = evaluate(fleet, selected, now, site.thresholds, questions)
    gaps = {each.cluster: gap for each in site.discoveries if (gap := find_undiscovered(Question.QUORUM, each))}
    if not gaps:
        return evaluations
    return [_without_yes(each, gaps.get(each.snapshot.agent.cluster)) for each in evaluations]


def _without_yes(evaluation: Evaluation, gap: Verdict | None) -> Evaluation:
    """Return the evaluation with a "safe to stop" replaced by ``gap``, if there is a gap.

    A server that discovery has not found yet may have the same name as the agent.
    """
    if gap is None or not evaluation.verdicts[Question.QUORUM].ok:
        return evaluation
    return evaluation._replace(verdicts={**evaluation.verdicts, Question.QUORUM: gap})


def evaluate_clusters(site: Site, evaluations: Sequence[Evaluation], now: Instant) -> list[ClusterState]:
    """Return the state of each cluster, given the evaluations of all its agents."""
    return cluster_states(evaluations, site.store.polled_clusters, now, site.thresholds)


def _names(site: Site) -> str:
    return list_known(dict.fromkeys(entry.snapshot.agent.name for entry in site.store.entries()))


_E = TypeVar("_E", bound=StrEnum)


def chosen_values(kind: type[_E], name: str, parameters: Mapping[str, Sequence[str]]) -> frozenset[_E]:
    """Return the values of a parameter. Raises HTTPError for any other value than those of ``kind``."""
    for value in parameters.get(name, []):
        if value not in set(kind):
            raise HTTPError(400, f"{name} must be {' or '.join(kind)} (got {value!r})")
    return frozenset(map(kind, parameters.get(name, [])))
