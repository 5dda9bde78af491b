"""What all parts of the status page share in a browser: the links, the menu, the search, the refresh and the foot."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from itertools import islice
from typing import Any, NamedTuple
from urllib.parse import quote, urlencode

from nomad_exporter.base.clock import Instant
from nomad_exporter.http_server.http import HTTPError, Request, Response
from nomad_exporter.jobs.read.model import JobKey
from nomad_exporter.jobs.report.selection import select_jobs
from nomad_exporter.nodes.read.node import Node
from nomad_exporter.nomad.agent import UNKNOWN_REGION, RegionKey
from nomad_exporter.nomad.sources import SELF
from nomad_exporter.problems.problem import Problem
from nomad_exporter.problems.situation.region_jobs import all_regions
from nomad_exporter.web.app_state import AppState
from nomad_exporter.web.health_jobs import single_value
from nomad_exporter.web.route import Route
from nomad_exporter.web.selection import first_value, is_number_in
from nomad_exporter.web.status.machines import Machine
from nomad_exporter.web.status.words import time_text
from nomad_exporter.web.templates import render_html

MAX_CHOICES = 20
"""The maximum number of clusters, and of namespaces, that a page offers as a filter."""

DEFAULT_REFRESH = "15"
"""The default of ``?refresh``, in seconds."""

BRIEF_SECONDS = 2
"""How soon a page is refreshed if it shows a fault that the list of problems does not have yet."""

_REFRESH_CHOICES = {"off": "off", "5": "5 s", "15": "15 s", "60": "60 s"}
"""The values of ``?refresh`` that the page offers, each with the text of its link."""


class Link(NamedTuple):
    """The text and the URL of a link. ``is_current`` marks the link whose value of a parameter is now selected."""

    text: str
    url: str
    is_current: bool = False


class SearchForm(NamedTuple):
    """Where a search leads, what it says that it searches, and the values that it keeps."""

    action: str
    label: str
    fields: Mapping[str, Sequence[str]]


@dataclass(frozen=True, slots=True)
class Links:
    """Makes the URLs on the page that answers ``request``. They are relative, so they work behind any proxy."""

    app_state: AppState
    request: Request
    regions: Sequence[RegionKey]
    """All monitored regions."""
    namespace: str = ""
    """The namespace to which the reader has narrowed the pages. Empty for all namespaces."""

    @property
    def has_several_regions(self) -> bool:
        """Whether several regions are monitored, so that links and rows must name the region."""
        return len(self.regions) > 1

    def to(self, path: str, **parameters: str | None) -> str:
        """Return the URL of a part of the status page, which keeps the chosen namespace and refresh interval.

        Empty values are left out.
        """
        return _url(path, self._with_kept(parameters, "refresh"))

    def to_list(self, path: str, **parameters: str | None) -> str:
        """Return the URL of a list of jobs or machines, which also keeps the chosen clusters."""
        return _url(path, self._with_kept(parameters, "cluster", "refresh"))

    def with_value(self, name: str, value: str) -> str:
        """Return the URL of the same page with another value of a parameter. An empty value removes it."""
        # A new filter changes the list, so the link leads back to the first page of the list.
        dropped = (name,) if name == "refresh" else (name, "page")
        parameters = {key: values for key, values in self.request.query_params.items() if key not in dropped}
        if value:
            parameters[name] = [value]
        return _url(self.request.path, parameters)

    def choices(self, name: str, texts: Mapping[str, str], default: str = "") -> list[Link]:
        """Return a link for each value of the parameter ``name``. ``texts`` has the text of each value's link.

        What the request has chosen is always among the links, because a hidden filter would mislead the reader.
        """
        current = self.request.query_params.get(name, [default])
        links = [Link(text, self.with_value(name, value), current == [value]) for value, text in texts.items()]
        if not any(link.is_current for link in links):
            links.append(Link(", ".join(texts.get(value, value) for value in current), "", is_current=True))
        return links

    def cluster_choices(self) -> list[Link]:
        """Return the links that choose a cluster. There are none if only one cluster is monitored."""
        names = dict.fromkeys(region.cluster for region in self.regions)
        if len(names) < 2:
            return []
        return self.choices("cluster", {"": "all", **{name: name for name in islice(names, MAX_CHOICES)}})

    def namespace_choices(self, names: Collection[str] = ()) -> list[Link]:
        """Return the links that choose among some namespaces. There are none if there is nothing to choose or undo."""
        if len(names) < 2 and not self.namespace:
            return []
        return self.choices("namespace", {"": "all", **{name: name for name in sorted(names)[:MAX_CHOICES]}})

    def search_form(self) -> SearchForm:
        """Return the search, which keeps all filters. So it stays in a list that is filtered by state or role."""
        parameters = self.request.query_params
        if self.request.path != "/" and parameters.keys() & {"state", "role"}:
            fields = self._with_kept({}, "state", "role", "cluster", "refresh")
            return SearchForm(_url(self.request.path, {}), "Search this list", fields)
        # On the page of a job or a machine, ?cluster is a part of its name, and no filter.
        names = ("refresh",) if parameters.keys() & {"job", "agent"} else ("cluster", "refresh")
        return SearchForm("search", "Search jobs and machines", self._with_kept({}, *names))

    def to_machine(self, machine: Machine) -> str:
        """Return the URL of the page of a machine."""
        if machine.node and not machine.agent:
            return self._to_node(machine.region, machine.node.judged.node)
        return self._to_name(machine.region, machine.name)

    def to_job(self, region: RegionKey, key: JobKey) -> str:
        """Return the URL of the page of a job."""
        keep = "namespace" if key.namespace == self.namespace else ""
        return self.to("/", job=key.id, namespace=key.namespace, **self._place(region), keep=keep)

    def to_subject(self, problem: Problem) -> str:
        """Return the URL of the machine or the job that a problem is about. Return an empty text if there is none."""
        if problem.about.job:
            return self.to_job(problem.region, problem.about.job.job.key)
        if problem.about.node:
            return self._to_node(problem.region, problem.about.node)
        if problem.name and not problem.about.job_key:
            return self._to_name(problem.region, problem.name)
        return ""

    def for_programs(self, routes: Sequence[Route], machine: Machine | None = None) -> list[Link]:
        """Return the links at the foot of a page. On the page of a ``machine``, they select that machine's agent."""
        is_agent_implied = bool(self.app_state.own_agent) or not self.app_state.may_have_several_agents
        links = []
        for route in routes:
            if route.is_per_agent and machine and machine.agent:
                links.append(Link(route.title, _url(route.path, self._selecting(machine))))
            elif is_agent_implied or not route.needs_selection:
                namespace = self.namespace if route.takes_namespace else ""
                links.append(Link(route.title, _url(route.path, _given({"namespace": namespace}))))
        return links

    def to_scrape_and_probe(self, routes: Sequence[Route], machine: Machine) -> list[Link]:
        """Return the links to the metrics and the probes of a machine. There are none if its agent is not polled."""
        if machine.agent is None:
            return []
        return [self._to_agent_route(route, machine) for route in routes if route.is_per_agent]

    def spell_out(self, link: Link) -> str:
        """Return the address of a relative link for a reader to copy, with the external URL or the route prefix."""
        return f"{self.app_state.base_url}/{link.url.removeprefix('./')}"

    def to_verdict(self, region: RegionKey, key: JobKey) -> str:
        """Return the URL of the verdict about a job."""
        parameters = {"job": key.id, "namespace": key.namespace, **self._place(region)}
        return _url("/health/jobs", _given(parameters))

    def to_job_in_nomad(self, region: RegionKey, key: JobKey) -> str:
        """Return the URL of a job in Nomad's web interface. Return an empty text if that interface is not known."""
        return self._in_nomad(region, f"jobs/{_segment(key.id)}@{_segment(key.namespace)}")

    def to_machine_in_nomad(self, machine: Machine) -> str:
        """Return the URL of a machine in Nomad's web interface. Return an empty text if it is not known."""
        if machine.node:
            return self._in_nomad(machine.region, f"clients/{_segment(machine.node.judged.node.id)}")
        if machine.agent is None:
            return ""
        answer = machine.agent.snapshot[SELF].answer
        if answer and answer.member:
            return self._in_nomad(machine.region, f"servers/{_segment(answer.member.name)}")
        if answer and answer.node_id:
            return self._in_nomad(machine.region, f"clients/{_segment(answer.node_id)}")
        return ""

    def _to_agent_route(self, route: Route, machine: Machine) -> Link:
        must_select = self.app_state.store.size > 1 or (
            route.needs_selection and self.app_state.may_have_several_agents
        )
        # With ?agent, a scrape would lack the series of the cluster, of the problems and of the exporter.
        parameters = self._selecting(machine) if must_select else {}
        return Link(route.title, _url(route.path, parameters))

    def _selecting(self, machine: Machine) -> Mapping[str, Sequence[str]]:
        clusters = [machine.region.cluster] if self.has_several_regions else []
        return {"agent": [machine.name], "cluster": clusters}

    def _to_node(self, region: RegionKey, node: Node) -> str:
        """Return the URL of a node's machine. Use the node ID if the agent of another machine has the same name."""
        entry = self.app_state.store.get(node.name, region.cluster)
        is_name_taken = entry is not None and entry.snapshot.node_id != node.id
        return self._to_name(region, node.id if is_name_taken else node.name)

    def _to_name(self, region: RegionKey, name: str) -> str:
        return self.to("/", agent=name, **self._place(region))

    def _in_nomad(self, region: RegionKey, path: str) -> str:
        of_cluster = (url for key, url in self.app_state.ui_urls.items() if key.cluster == region.cluster)
        base = self.app_state.ui_urls.get(region) or next(of_cluster, "")
        if not base:
            return ""
        query = "" if region.name == UNKNOWN_REGION else f"?region={_segment(region.name)}"
        return f"{base}/ui/{path}{query}"

    def _place(self, region: RegionKey) -> Mapping[str, str]:
        if not self.has_several_regions:
            return {}
        return {"cluster": region.cluster, "region": "" if region.name == UNKNOWN_REGION else region.name}

    def _with_kept(self, parameters: Mapping[str, str | None], *names: str) -> dict[str, list[str]]:
        """Return the ``parameters`` with the chosen namespace, and with the request's values for these ``names``."""
        namespace = parameters.get("namespace") or self.namespace
        kept = {name: self.request.query_params[name] for name in names if name in self.request.query_params}
        return _given({**parameters, "namespace": namespace}) | kept


@dataclass(frozen=True, slots=True)
class PageFrame:
    """The frame of the page that answers one request. Its foot links to the ``routes``."""

    routes: Sequence[Route]
    links: Links
    refresh: str
    """The seconds after which the page is refreshed, or ``off``."""
    now: Instant

    def render(self, template: str, *, is_brief: bool = False, **values: Any) -> Response:
        """Render a template that extends ``frame.html``. A page that ``is_brief`` is refreshed sooner than chosen."""
        next_refresh = self.refresh
        if is_brief and self.refresh != "off":
            next_refresh = str(min(int(self.refresh), BRIEF_SECONDS))
        page = render_html(
            template,
            links=self.links,
            routes=[route for route in self.routes if route.title],
            refresh=self.refresh,
            next_refresh=next_refresh,
            refresh_links=self.links.choices("refresh", _REFRESH_CHOICES, DEFAULT_REFRESH),
            time=time_text(self.now.wall),
            **values,
        )
        return page if self.refresh == "off" else page.with_header("Refresh", next_refresh)


def _given(parameters: Mapping[str, str | None]) -> dict[str, list[str]]:
    return {name: [value] for name, value in parameters.items() if value}


def _url(path: str, parameters: Mapping[str, Sequence[str]]) -> str:
    relative_path = path.lstrip("/") or "./"
    query = urlencode(parameters, doseq=True, errors="replace")
    return f"{relative_path}?{query}" if query else relative_path


def _segment(text: str) -> str:
    return quote(text, safe="", errors="replace")


def build_frame(routes: Sequence[Route], app_state: AppState, request: Request, now: Instant) -> PageFrame:
    """Return the frame for a request. Raises HTTPError for an invalid ``?refresh``, and for several namespaces."""
    links = Links(app_state, request, all_regions(app_state.store, app_state.discoveries), _chosen_namespace(request))
    return PageFrame(routes, links, _refresh(request), now)


def _chosen_namespace(request: Request) -> str:
    parameters = request.query_params
    if not any(parameters.get("namespace", ())):
        return ""
    # Every link to a job names its namespace. That alone must not narrow the pages to which the reader goes on.
    if first_value(request, "job") and first_value(request, "keep") != "namespace":
        return ""
    return select_jobs(namespace=single_value(request, "namespace")).namespace


def _refresh(request: Request) -> str:
    value = request.query_params.get("refresh", [DEFAULT_REFRESH])[0]
    if value == "off" or is_number_in(value, range(1, 3601)):
        return value
    raise HTTPError(400, f"refresh must be off or 1 to 3600 seconds (got {value!r})")
