"""Families filled by an answer to ``/v1/agent/health``."""

from __future__ import annotations

from nomad_exporter.nomad.models import Health
from nomad_exporter.output.metrics.family import Family, Lifetime, Samples, one


def _health_by_role(answer: Health) -> Samples:
    return [((role,), int(check.ok)) for role, check in sorted(answer.plain.checks.items())]


def _leader_reachable(answer: Health) -> Samples:
    if answer.leader_reachable is None:
        return ()  # The agent is no server.
    return one(int(answer.leader_reachable))


FAMILIES: tuple[Family[Health], ...] = (
    Family(
        "nomad_agent_healthy",
        "Whether the agent reports this role as healthy.",
        "health: ok",
        _health_by_role,
        ("role",),
        lifetime=Lifetime.MOMENT,
    ),
    Family(
        "nomad_agent_leader_reachable",
        "Whether this server reaches its leader.",
        "health: server.ok, plain and ?stale",
        _leader_reachable,
        lifetime=Lifetime.MOMENT,
    ),
)
