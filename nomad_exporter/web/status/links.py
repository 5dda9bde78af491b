"""The links of the status page. The page has no script, so each filter and each refresh interval is a link."""

from __future__ import annotations

from collections.abc import Container, Mapping, Sequence
from dataclasses import dataclass
from itertools import islice
from urllib.parse import quote, urlencode

from nomad_exporter.nomad.agent import AgentKey
from nomad_exporter.nomad.models import Role
from nomad_exporter.server.http import Request
from nomad_exporter.verdicts.evaluate import AgentState
from nomad_exporter.web.site import Site
from nomad_exporter.web.status.overview import Overview

DEFAULT_REFRESH = "15"
"""The default of ``?refresh``, in seconds."""

_REFRESH_CHOICES = {"off": "off", "5": "5 s", "15": "15 s", "60": "60 s"}
"""The values of ``?refresh`` that the page offers, each with the text of its link."""

MAX_CLUSTER_LINKS = 20
"""The maximum number of clusters that the page offers as a filter."""


@dataclass(frozen=True, slots=True)
class Link:
    """A link that chooses one value of a parameter."""

    text: str
    url: str
    is_current: bool = False


def refresh_links(request: Request) -> list[Link]:
    """Return the links that choose how often the page reloads itself."""
    return _choice_links(request, "refresh", _REFRESH_CHOICES, DEFAULT_REFRESH)


def filter_links(site: Site, request: Request, overview: Overview) -> Mapping[str, Sequence[Link]]:
    """Return the links of each filter, by the label of the filter. The page of named agents has no filters."""
    if request.query_params.get("agent"):
        return {}
    states = {str(state): f"{overview.counts[state]} {state.text}" for state in AgentState}
    roles = {str(role): f"{role}s" for role in Role}
    filters = {
        "State": _choice_links(request, "state", {"": f"all {overview.total}", **states}),
        "Role": _choice_links(request, "role", {"": "all", **roles}),
    }
    cluster_names = dict.fromkeys(entry.snapshot.agent.cluster for entry in site.store.entries())
    if len(cluster_names) > 1:
        clusters = {name: name for name in islice(cluster_names, MAX_CLUSTER_LINKS)}
        filters["Cluster"] = _choice_links(request, "cluster", {"": "all", **clusters})
    return filters


def _choice_links(request: Request, name: str, choices: Mapping[str, str], default: str = "") -> list[Link]:
    """Return a link for each value of the parameter ``name``. ``choices`` maps the values to the texts of the links."""
    current = list(request.query_params.get(name, [default]))
    return [Link(text, url_with(request, name, value), current == [value]) for value, text in choices.items()]


def url_with(request: Request, name: str, value: str) -> str:
    """Return the relative URL of the same page with another value of a parameter. An empty value removes it."""
    parameters = {key: values for key, values in request.query_params.items() if key != name}
    if value:
        parameters[name] = [value]
    query = urlencode(parameters, doseq=True)
    return f"?{query}" if query else "./"


def agent_query(shared_names: Container[str], agent: AgentKey) -> str:
    """Return the query that selects an agent. It names the cluster only if another agent has the same name."""
    cluster, name = agent
    query = f"agent={quote(name)}"
    if name in shared_names:
        query += f"&cluster={quote(cluster)}"
    return query
