"""Lasting faults of servers, clients and the access to them, and the alerts that each must raise.

For a new alert, add a case to ``INCIDENTS``. Write its delays as literal numbers, so that they check the table of
alerts independently. Only the daily run plays all cases, so play yours with a word of its name:
``.venv/bin/pytest tests/contract/alerts/test_server_rules.py -k WORD``.

If the simulation cannot cause the fault, or the alert is about jobs, write a test in ``tests/contract/alerts/``
instead. An alert needs no incident in the demo.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import ExitStack
from dataclasses import dataclass
from functools import cache
from typing import NamedTuple

from nomad_exporter.nomad.failures import FailureReason
from nomad_sim.model.cluster import Cluster
from nomad_sim.setup import Setup
from tests.simulation import faults
from tests.simulation.faults import Fault, done, failing, isolated, killed, reconfigured
from tests.simulation.machines import OTHER_NETWORK, OUTSIDE_NETWORK, client_setup, server_setup
from tests.simulation.scrapes import Scrapes, Span, told
from tests.simulation.watched import Document, WatchedCluster, discovering, listing, machines
from tests.support.rule_tests import shipped_rules
from tests.support.sim_requests import MONITOR
from tests.support.staleness import Markers
from tools.rules import RULES

START = 3
"""A fault begins just after the scrape of this minute."""

SERVERS = S1, S2, S3 = ("s1.global", "s2.global", "s3.global")


@dataclass(frozen=True, eq=False)
class Site:
    """The agents of a cluster, and the configuration of its exporters."""

    setups: Sequence[Setup]
    config: Document


_WEST = server_setup("w1", f"{OTHER_NETWORK}.1", 1, False, "west")

LISTED = Site(machines(clients=0), listing(machines(clients=0)))
DISCOVERED = Site(machines(clients=0), discovering(has_jobs=False))
WITH_CLIENTS = Site(machines(servers=1, clients=4), discovering(has_jobs=False))
SECURED = Site(machines(clients=0, acl=True, encrypted=True), listing(LISTED.setups, token=MONITOR))
FEDERATED = Site([*LISTED.setups, _WEST], LISTED.config)


class Delays(NamedTuple):
    """The minutes from a fault until its alert fires, and from the repair until the alert no longer fires."""

    start: int
    end: int


@dataclass(frozen=True, eq=False)
class Incident:
    """Faults that begin together, and all their alerts, as ``describe`` calls them."""

    site: Site
    faults: Sequence[Fault]
    alerts: Mapping[str, Delays]
    least_minutes: int = 0
    """For how long the faults last at least, so that the waits of the symptoms that must not fire are over."""

    @property
    def all_fire(self) -> int:
        """The minute by which all alerts fire."""
        return START + max(self.least_minutes, *(delays.start for delays in self.alerts.values()))

    @property
    def restart(self) -> int:
        """The first minute in which a second exporter is scraped."""
        return self.all_fire + 2

    @property
    def repair(self) -> int:
        """The last minute of the fault. By then, the second exporter has waited for each alert, too."""
        return self.restart + self.all_fire - START + 2

    @property
    def end(self) -> int:
        return self.repair + max(delays.end for delays in self.alerts.values()) + 1


INCIDENTS: Mapping[str, Incident] = {
    "two dead servers": Incident(
        LISTED,
        [killed(S2, S3)],
        {
            "NomadQuorumLost servers critical": Delays(2, 2),
            "NomadAgentNotLive s2 s2.global servers": Delays(4, 2),
            "NomadAgentNotLive s3 s3.global servers": Delays(4, 2),
        },
    ),
    "all discovered servers dead": Incident(
        DISCOVERED,
        [killed(*SERVERS)],
        {
            "NomadQuorumLost servers critical": Delays(2, 2),
            "NomadAgentNotLive s1 s1.global servers": Delays(4, 2),
            "NomadAgentNotLive s2 s2.global servers": Delays(4, 2),
            "NomadAgentNotLive s3 s3.global servers": Delays(4, 2),
            "NomadDiscoveryFailing": Delays(11, 1),
        },
    ),
    "dead seed": Incident(
        DISCOVERED,
        [killed(S1)],
        {
            "NomadAgentNotLive s1 s1.global servers": Delays(4, 2),
            "NomadSeedsDown": Delays(21, 1),
        },
    ),
    "dead server": Incident(
        LISTED,
        [killed(S3)],
        {"NomadAgentNotLive s3 s3.global servers": Delays(4, 3)},
        least_minutes=21,
    ),
    "dead server that is not listed": Incident(
        Site(LISTED.setups, listing(LISTED.setups[:2])),
        [killed(S3)],
        {"NomadServerFailed s3.global servers": Delays(11, 1)},
        least_minutes=21,
    ),
    "server that is not listed and has left": Incident(
        Site(LISTED.setups, listing(LISTED.setups[:2])),
        [done(Cluster.leave, Cluster.start, S3)],
        {"NomadNoFailureTolerance servers": Delays(21, 1), "NomadVotersMissing servers": Delays(21, 1)},
    ),
    "servers that reach no other": Incident(
        LISTED, [isolated(*SERVERS)], {"NomadNoLeader servers critical": Delays(3, 2)}
    ),
    "isolated server": Incident(
        DISCOVERED,
        [isolated(S3)],
        {"NomadLeaderContactLost s3 s3.global servers": Delays(2, 3)},
        least_minutes=21,
    ),
    "overloaded server": Incident(
        LISTED,
        [done(Cluster.overload, faults.restart, S3)],
        {"NomadApplyLag s3 s3.global servers": Delays(3, 2)},
        least_minutes=21,
    ),
    "server without the gossip key": Incident(
        SECURED,
        [reconfigured(S3, encrypted=False)],
        {
            "NomadLeaderContactLost s3 s3.global servers": Delays(2, 3),
            "NomadGossipEncryptionOff s3 s3.global servers": Delays(3, 1),
        },
    ),
    "server that starts its own cluster": Incident(
        SECURED,
        [faults.rebuilt(S3, bootstrap_expect=1)],
        {
            "NomadGossipEncryptionOff s3 s3.global servers": Delays(3, 1),
            "NomadTwoLeaders critical": Delays(3, 3),
            "NomadServerFailed s3.global servers": Delays(11, 1),
        },
    ),
    "hanging leader": Incident(LISTED, [faults.hanging_leader()], {"NomadLeaderHangs servers critical": Delays(3, 2)}),
    "blocked leader": Incident(LISTED, [faults.blocked_leader()], {"NomadLeaderHangs servers critical": Delays(3, 2)}),
    "unstable network": Incident(
        LISTED, [done(Cluster.destabilize, Cluster.heal, *SERVERS)], {"NomadLeaderFlapping": Delays(4, 40)}
    ),
    "lost region": Incident(FEDERATED, [killed(_WEST.member)], {"NomadRegionLost west": Delays(6, 1)}),
    "most clients dead": Incident(
        WITH_CLIENTS,
        [killed("c1", "c2", "c3")],
        {
            "NomadNodeDown c1 clients": Delays(4, 2),
            "NomadNodeDown c2 clients": Delays(4, 2),
            "NomadNodeDown c3 clients": Delays(4, 2),
            "NomadClientsNotReady clients critical": Delays(4, 2),
        },
    ),
    "two dead clients and a firewall": Incident(
        WITH_CLIENTS,
        [killed("c1", "c2"), done(Cluster.block_http, Cluster.unblock_http, "c3")],
        {
            "NomadNodeDown c1 clients": Delays(4, 2),
            "NomadNodeDown c2 clients": Delays(4, 2),
            "NomadClientsUnreachable": Delays(11, 1),
        },
    ),
    "client outside the allowed networks": Incident(
        WITH_CLIENTS,
        [faults.added(client_setup("c5", f"{OUTSIDE_NETWORK}.5", False))],
        {"NomadAgentsRefused not_allowed": Delays(11, 2)},
    ),
    "ACLs off and certificates on their last day": Incident(
        SECURED,
        [reconfigured(S3, acl=False), faults.expiring(S2, days=0.5)],
        {
            "NomadCertificateExpiring s2 s2.global critical": Delays(3, 1),
            "NomadCertificateExpiring s2 s2.global": Delays(3, 1),
            "NomadAclOff s3 s3.global": Delays(3, 1),
            "NomadExporterCertificateExpiring critical": Delays(3, 1),
            "NomadExporterCertificateExpiring": Delays(3, 1),
        },
    ),
    "certificates in their last week": Incident(
        LISTED,
        [faults.expiring(S2, days=6)],
        {"NomadCertificateExpiring s2 s2.global": Delays(3, 1), "NomadExporterCertificateExpiring": Delays(3, 1)},
    ),
    "revoked token": Incident(SECURED, [faults.revoked(MONITOR)], {"NomadPollFailing unauthorized": Delays(6, 1)}),
    "wrong certificate of one server": Incident(
        LISTED, [failing(FailureReason.TLS, S2)], {"NomadPollFailing tls": Delays(6, 1)}
    ),
    "broken proxy": Incident(
        LISTED,
        [failing(FailureReason.PROXY, *SERVERS)],
        {"NomadAllPollsFailing critical": Delays(1, 3), "NomadPollFailing proxy": Delays(6, 1)},
    ),
    "connection limit": Incident(
        DISCOVERED,
        [failing(FailureReason.CONNECTION_LIMIT, *SERVERS)],
        {"NomadAllPollsFailing critical": Delays(4, 3), "NomadPollFailing connection_limit": Delays(6, 3)},
    ),
}


class Played(NamedTuple):
    """The scrapes of an exporter that has seen all of an incident, and of one that has started in its middle."""

    steady: Scrapes
    late: Scrapes


@cache
def play(name: str) -> Played:
    """Play one of the ``INCIDENTS`` with its repair. The first scrape of the late exporter finds it without results."""
    incident = INCIDENTS[name]
    with WatchedCluster(incident.site.setups) as watched:
        steady = watched.start_exporter(incident.site.config)
        watched.watch(START)
        with ExitStack() as repairs:
            for fault in incident.faults:
                repairs.enter_context(fault(watched))
            watched.watch(incident.restart - START)
            late = watched.start_exporter(incident.site.config, "e2:9441")
            late.scrape(watched.minute)
            watched.watch(incident.repair - watched.minute)
        watched.watch(incident.end - watched.minute)
    return Played(steady.scrapes, late.scrapes)


def alerts_of(scrapes: Scrapes, until: int = 0, markers: Markers = Markers.LATE) -> dict[str, Span]:
    """Return the alerts of a Prometheus that loads only the main rule file. No alert may repeat."""
    return told(scrapes.alerts(until, shipped_rules(RULES), markers=markers))


@cache
def healthy(site: Site, until: int) -> Scrapes:
    """Return the scrapes of a further exporter, which sees no fault."""
    return observe(site, until, start=0).labelled(instance="healthy:9441")


def observe(site: Site, minutes: int, *lasting: Fault, start: int = START) -> Scrapes:
    """Return the scrapes of one exporter until some minutes after the start of faults that nobody repairs."""
    with WatchedCluster(site.setups) as watched, ExitStack() as repairs:
        exporter = watched.start_exporter(site.config)
        watched.watch(start)
        for fault in lasting:
            repairs.enter_context(fault(watched))
        watched.watch(minutes)
        return exporter.scrapes
