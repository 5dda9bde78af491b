"""``/sd``: Prometheus' HTTP service discovery of the agents' own telemetry."""

from __future__ import annotations

import json

from nomad_exporter.base.clock import Instant
from nomad_exporter.discovery.gaps import find_gap
from nomad_exporter.discovery.targets import target_address, target_group, target_role
from nomad_exporter.nomad.models import Role
from nomad_exporter.server.http import JSON, HTTPError, Request, Response
from nomad_exporter.verdicts.reasons import Question
from nomad_exporter.web.site import Site, chosen_values, require_clusters


def service_discovery(site: Site, request: Request, _: Instant) -> Response:
    """Return a target for each agent, or for those of ``?cluster`` and ``?role``.

    Raises HTTPError 503 while the list is empty or lacks a cluster: Prometheus then keeps the targets that it has.
    """
    clusters, roles = request.query_params.get("cluster", ()), chosen_values(Role, "role", request.query_params)
    require_clusters(site, clusters)
    if gap := find_gap(Question.READY, site.discoveries_of(clusters)):
        raise HTTPError(503, f"{gap.reason}: {gap.message}")
    with_clients = [each for each in site.discoveries_of(clusters) if not each.seeds[0].servers_only]
    if roles != {Role.SERVER} and any(
        region.may_lack_clients for each in with_clients for region in each.regions.values()
    ):
        raise HTTPError(503, "no client is known, and there is no leader")
    if site.store.pending:
        raise HTTPError(503, f"agents not polled yet: {site.store.pending}")
    groups = [
        target_group(snapshot, address)
        for snapshot in (entry.snapshot for entry in site.store.entries())
        if (not clusters or snapshot.agent.cluster in clusters) and (not roles or target_role(snapshot) in roles)
        if (address := target_address(snapshot))
    ]
    if not groups:
        raise HTTPError(503, "no agent with an address for Prometheus is known")
    return Response(200, ("[\n" + ",\n".join(map(json.dumps, groups)) + "\n]\n").encode(), JSON)
