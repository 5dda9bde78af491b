"""``/sd``: Prometheus' HTTP service discovery of the agents' own telemetry.

Prometheus replaces its targets with each list that it gets, and keeps its targets after an error. So an empty list
must mean that there is nothing to scrape, and never that the exporter does not know.
"""

from __future__ import annotations

import json
from collections.abc import Collection, Iterator, Sequence

from nomad_exporter.agents.judge.reasons import Question
from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.base.clock import Instant
from nomad_exporter.base.text import format_list
from nomad_exporter.discovery.cluster import Discovery
from nomad_exporter.discovery.gaps import find_gap
from nomad_exporter.discovery.targets import select_scraped, target_address, target_group, target_role
from nomad_exporter.http_server.http import JSON, HTTPError, Request, Response
from nomad_exporter.nomad.agent import unique_name
from nomad_exporter.nomad.models import Role
from nomad_exporter.web.app_state import AppState
from nomad_exporter.web.selection import enum_parameter, require_clusters


def service_discovery(app_state: AppState, request: Request, _: Instant) -> Response:
    """Return a target for each agent of the regions with telemetry. ``?cluster`` and ``?role`` select agents.

    Raises HTTPError with 503 while the agents are not known, or if the list is empty for lack of knowledge.
    """
    clusters = request.query_params.get("cluster", ())
    roles = enum_parameter(Role, "role", request.query_params)
    require_clusters(app_state, clusters)
    discoveries = app_state.discoveries_of(clusters)
    _require_complete(app_state, discoveries, roles)

    snapshots = [entry.snapshot for entry in app_state.store.entries()]
    monitored = [snapshot for snapshot in snapshots if not clusters or snapshot.agent.cluster in clusters]
    agents = select_scraped(monitored)
    groups = []
    for snapshot in agents:
        address = target_address(snapshot)
        if address and _is_selected(target_role(snapshot), roles):
            groups.append(target_group(snapshot, address))
    if groups:
        lines = ",\n".join(json.dumps(group) for group in groups)
        return Response(200, f"[\n{lines}\n]\n".encode(), JSON)

    doubts = [*_doubts_about_agents(agents, roles, app_state.store.shared_names)]
    if not monitored:
        doubts.append("no agent is monitored")
    for discovery in discoveries:
        doubts += _doubts_about_discovery(discovery, roles)
    if doubts:
        raise HTTPError(503, f"no target is known, but there may be some: {'; '.join(doubts)}")
    return Response(200, b"[]\n", JSON)


def _is_selected(role: str, roles: Collection[Role]) -> bool:
    return not roles or role in roles


def _selects_clients_of(discovery: Discovery, roles: Collection[Role]) -> bool:
    """Return whether the request is about clients that this discovery has to find."""
    return _is_selected(Role.CLIENT, roles) and not discovery.seeds[0].servers_only


def _require_complete(app_state: AppState, discoveries: Sequence[Discovery], roles: Collection[Role]) -> None:
    """Raise HTTPError with 503 if the list may lack all agents of a region, or all clients of a region."""
    gap = find_gap(Question.READY, discoveries)
    if gap:
        raise HTTPError(503, f"{gap.reason}: {gap.message}")
    for discovery in discoveries:
        may_lack_clients = any(region.may_lack_clients for region in discovery.regions.values())
        if may_lack_clients and _selects_clients_of(discovery, roles):
            raise HTTPError(503, f"no client of {discovery.cluster} is known, and there is no leader")
    if app_state.store.pending:
        raise HTTPError(503, f"agents not polled yet: {app_state.store.pending}")


def _doubts_about_agents(agents: Sequence[Snapshot], roles: Collection[Role], shared: Collection[str]) -> Iterator[str]:
    """Yield why monitored agents may belong in a list that is empty. ``shared`` are the names of several agents."""
    without_role = []
    without_address = []
    for snapshot in agents:
        # The target that Prometheus has for such an agent is known to be wrong, so Prometheus must not keep it.
        if snapshot.is_address_taken:
            continue
        name = unique_name(snapshot.agent.key, shared)
        role = target_role(snapshot)
        if _is_selected(role, roles):
            without_address.append(name)
        elif not role:
            without_role.append(name)
    if without_role:
        yield f"no role is known for {format_list(without_role)} (set role in --config.file)"
    if without_address:
        yield f"no address that Prometheus can reach is known for {format_list(without_address)}"


def _doubts_about_discovery(discovery: Discovery, roles: Collection[Role]) -> Iterator[str]:
    """Yield why agents that are not monitored may belong in a list that is empty."""
    refused = [agent.name for agent, _ in discovery.refused_agents if _is_selected(agent.role, roles)]
    if refused:
        yield f"discovery of {discovery.cluster} refuses {format_list(refused)}"
    if _selects_clients_of(discovery, roles) and not discovery.is_current:
        yield f"discovery of {discovery.cluster} is not up to date"
