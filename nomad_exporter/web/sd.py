"""``/sd``: Prometheus' HTTP service discovery of the agents' own telemetry."""

from __future__ import annotations

import json
from collections.abc import Collection

from nomad_exporter.base.clock import Instant
from nomad_exporter.discovery.cluster import Discovery
from nomad_exporter.discovery.gaps import find_gap
from nomad_exporter.discovery.targets import target_address, target_group, target_role
from nomad_exporter.nomad.models import Role
from nomad_exporter.server.http import JSON, HTTPError, Request, Response
from nomad_exporter.verdicts.reasons import Question
from nomad_exporter.web.selection import enum_parameter, require_clusters
from nomad_exporter.web.site import Site


def service_discovery(site: Site, request: Request, _: Instant) -> Response:
    """Return a target for each agent. ``?cluster`` and ``?role`` select agents.

    Raises HTTPError with 503 while the list would be empty or incomplete. Prometheus then keeps its current targets.
    """
    clusters = request.query_params.get("cluster", ())
    roles = enum_parameter(Role, "role", request.query_params)
    require_clusters(site, clusters)
    _require_complete(site, clusters, roles)
    groups = []
    for entry in site.store.entries():
        snapshot = entry.snapshot
        if clusters and snapshot.agent.cluster not in clusters:
            continue
        if roles and target_role(snapshot) not in roles:
            continue
        address = target_address(snapshot)
        if address:
            groups.append(target_group(snapshot, address))
    if not groups:
        raise HTTPError(503, "no agent with an address for Prometheus is known")
    lines = ",\n".join(json.dumps(group) for group in groups)
    return Response(200, f"[\n{lines}\n]\n".encode(), JSON)


def _require_complete(site: Site, clusters: Collection[str], roles: frozenset[Role]) -> None:
    """Raise HTTPError with 503 if the list of these clusters and roles may lack agents."""
    discoveries = site.discoveries_of(clusters)
    gap = find_gap(Question.READY, discoveries)
    if gap:
        raise HTTPError(503, f"{gap.reason}: {gap.message}")
    if roles != {Role.SERVER} and any(_may_lack_clients(discovery) for discovery in discoveries):
        raise HTTPError(503, "no client is known, and there is no leader")
    if site.store.pending:
        raise HTTPError(503, f"agents not polled yet: {site.store.pending}")


def _may_lack_clients(discovery: Discovery) -> bool:
    if discovery.seeds[0].servers_only:
        return False
    return any(region.may_lack_clients for region in discovery.regions.values())
