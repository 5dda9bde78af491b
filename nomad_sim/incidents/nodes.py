"""Incidents with clients whose state only the servers' list of nodes tells."""

from __future__ import annotations

from dataclasses import replace

from nomad_sim.incidents.expectations import (
    HEARTBEAT,
    OVERDUE,
    client_ready,
    down,
    equals,
    healthy,
    kill,
    servers_unreachable,
)
from nomad_sim.incidents.scenario import SERVERS, Action, Expectation, Incident, Requirements, Role, Step

EXPIRY = OVERDUE + 10.0
"""The time until the leader has noted that a heartbeat is overdue."""

_CLIENT = (Role.CLIENT,)
_READY = client_ready(Role.CLIENT)


def _condition(condition: str, after: float = 0.0) -> Expectation:
    return Expectation(_CLIENT, samples=(equals("nomad_node_condition", condition=condition),), after=after)


def _docker(*, is_healthy: bool) -> Expectation:
    sample = equals("nomad_node_driver_healthy", float(is_healthy), driver="docker")
    return Expectation(_CLIENT, samples=(sample,), after=HEARTBEAT)


CLIENT_DISCONNECTED = Incident(
    "client-disconnected",
    "A client is partitioned, and Nomad waits for it because a job has a disconnect block.",
    (
        Step(
            "The client is partitioned. The servers list it as disconnected for an hour, and only then as down.",
            (Action("disconnect", _CLIENT),),
            (servers_unreachable(Role.CLIENT, after=OVERDUE), _condition("disconnected", EXPIRY), healthy(SERVERS)),
        ),
        Step(
            "The partition ends.",
            (Action("heal", _CLIENT),),
            (replace(_READY, after=HEARTBEAT), _condition("ready", HEARTBEAT)),
        ),
    ),
    Requirements(acl=False, versions=("2.0", "1.10", "1.6")),
    alerts=("NomadNodeDisconnected",),
)

CLIENT_REPLACED = Incident(
    "client-replaced",
    "A client dies without a drain, and is lost until a new client takes its place.",
    (
        Step(
            "The client is made ineligible and killed. It was not drained, so it is lost.",
            (Action("make-ineligible", _CLIENT), kill(Role.CLIENT)),
            (down(Role.CLIENT), _condition("lost", EXPIRY), healthy(SERVERS)),
        ),
        Step(
            "A client with a new name and a new ID registers in the same node pool.",
            (Action("add-client", _CLIENT),),
            (_condition("replaced"),),
        ),
        Step("The dead client is no longer monitored.", (Action("remove", _CLIENT),), (healthy(SERVERS),)),
    ),
)

CLIENT_INELIGIBLE = Incident(
    "client-ineligible",
    "A client stays ineligible after maintenance. The alert needs half of the clients to be ineligible, so it fires "
    "only with one or two clients.",
    (
        Step(
            "The client is made ineligible. It stays ready, but gets no new allocations.",
            (Action("make-ineligible", _CLIENT),),
            (_READY, _condition("ineligible")),
        ),
        Step("The client is made eligible again.", (Action("make-eligible", _CLIENT),), (_READY, _condition("ready"))),
    ),
    alerts=("NomadClientsIneligible",),
)

CLIENT_UNREACHABLE = Incident(
    "client-unreachable",
    "A client sends heartbeats, but the exporter cannot connect to it, as behind NAT.",
    (
        Step(
            "A firewall refuses connections to the client. The servers still list it as ready.",
            (Action("block-http", _CLIENT),),
            (down(Role.CLIENT), _condition("ready", EXPIRY), healthy(SERVERS)),
        ),
        Step("The firewall lets connections pass again.", (Action("unblock-http", _CLIENT),), (_READY,)),
    ),
    alerts=("NomadClientsUnreachable",),
)

DRIVER_UNHEALTHY = Incident(
    "driver-unhealthy",
    "The Docker daemon of a client stops. The client stays ready, but cannot start containers.",
    (
        Step("The Docker daemon is stopped.", (Action("stop-docker", _CLIENT),), (_READY, _docker(is_healthy=False))),
        Step("The Docker daemon is started.", (Action("start-docker", _CLIENT),), (_READY, _docker(is_healthy=True))),
    ),
    alerts=("NomadDriverUnhealthy",),
)
