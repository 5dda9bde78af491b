"""Which alerts fire in every incident and every layout of docs/reference/deployment.md."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cache

import pytest

from tests.simulation import lasting
from tests.simulation.faults import Fault, drained_and_removed, isolated, killed
from tests.simulation.lasting import S1, S2, S3, SERVERS, START, alerts_of
from tests.simulation.scrapes import Scrapes
from tests.simulation.watched import WatchedCluster, discovering, listing, machines
from tests.support.rule_tests import Firing

pytestmark = [
    pytest.mark.ci,
    pytest.mark.slow,
    pytest.mark.no_cover,  # Coverage does not follow greenlets.
]

END = START + 14
"""By this minute, all warnings about single machines have fired."""

CLIENTS = ("c1", "c2", "c3")
PAIR = ("central", "twin")

LAYOUTS = {
    "one for all": PAIR[:1],
    "pair": PAIR,
    "on each node": SERVERS + CLIENTS,
    "on each server": SERVERS,
    "on each client": CLIENTS,
    "pair and each client": PAIR + CLIENTS,
}
"""The exporters of each layout. An exporter on a node has the name of its agent, and is in a second scrape job."""

NOTHING: Firing = {}
NODE_DOWN: Firing = {("NomadNodeDown", "warning"): 1}
NOT_LIVE: Firing = {("NomadAgentNotLive", "warning"): 1}
SERVER_FAILED: Firing = {("NomadServerFailed", "warning"): 1}
NOT_READY: Firing = {("NomadOtherProblem", "warning"): 1}
"""What the exporters on clients raise together if their agents reach no server."""

NO_EXPORTER: Firing = {("NomadExporterDown", "warning"): 1}
QUORUM_LOST: Firing = {("NomadQuorumLost", "critical"): 1}
MOST_CLIENTS: Firing = {("NomadClientsNotReady", "critical"): 1}


def times(firing: Firing, number: int) -> Firing:
    return dict.fromkeys(firing, number)


def without_power(scrapes: Scrapes) -> Scrapes:
    return scrapes.failing(range(START + 1, END + 1))


def removed(scrapes: Scrapes) -> Scrapes:
    return scrapes.until(START + 1)


@dataclass(frozen=True)
class Incident:
    """A fault of some agents, and the alerts that it raises in all layouts but those in ``others``."""

    fault: Callable[..., Fault]
    agents: Sequence[str]
    alerts: Firing
    others: Mapping[str, Firing] = field(default_factory=dict)
    own_exporters: Callable[[Scrapes], Scrapes] = Scrapes
    """What happens to the exporters on the machines of these agents."""
    hostname: str = ""
    """The name that every exporter on a node gives to its agent, if all machines have the same."""


def outage(*dead: str) -> Incident:
    of_servers = QUORUM_LOST | times(NOT_LIVE, len(dead))
    others = {
        "on each node": of_servers | NOT_READY,
        "on each client": NOT_READY,
        "pair and each client": of_servers | NOT_READY,
    }
    return Incident(killed, dead, of_servers, others)


DEAD_CLIENT = {
    "on each node": NODE_DOWN | NOT_LIVE,
    "on each client": NOT_LIVE,
    "pair and each client": NODE_DOWN | NOT_LIVE,
}
MOST_NODES_DOWN = MOST_CLIENTS | times(NODE_DOWN, 2)

INCIDENTS = {
    "client killed": Incident(killed, ("c1",), NODE_DOWN, DEAD_CLIENT),
    "client without power": Incident(
        killed,
        ("c1",),
        NODE_DOWN,
        {
            "on each node": NODE_DOWN | NO_EXPORTER,
            "on each client": NO_EXPORTER,
            "pair and each client": NODE_DOWN | NO_EXPORTER,
        },
        without_power,
    ),
    "server killed": Incident(
        killed,
        (S3,),
        NOT_LIVE,
        {
            "on each node": NOT_LIVE | SERVER_FAILED,
            "on each server": NOT_LIVE | SERVER_FAILED,
            "on each client": NOTHING,
        },
    ),
    "server without power": Incident(
        killed,
        (S3,),
        NOT_LIVE,
        {
            "on each node": SERVER_FAILED | NO_EXPORTER,
            "on each server": SERVER_FAILED | NO_EXPORTER,
            "on each client": NOTHING,
        },
        without_power,
    ),
    "two of three servers killed": outage(S1, S2),
    "all servers killed": outage(*SERVERS),
    "all servers without power": replace(
        outage(*SERVERS),
        others={
            **outage(*SERVERS).others,
            "on each node": {("NomadServerExportersDown", "critical"): 1, **NOT_READY, **times(NO_EXPORTER, 3)},
            "on each server": {("NomadExporterDown", "critical"): 1, **times(NO_EXPORTER, 3)},
        },
        own_exporters=without_power,
    ),
    "most clients without servers": Incident(
        isolated,
        CLIENTS[:2],
        MOST_NODES_DOWN,
        {
            "on each node": MOST_NODES_DOWN | NOT_READY,
            "on each client": NOT_READY,
            "pair and each client": MOST_NODES_DOWN | NOT_READY,
        },
    ),
    "most clients without power": Incident(
        killed,
        CLIENTS[:2],
        MOST_NODES_DOWN,
        {
            "on each node": MOST_NODES_DOWN | times(NO_EXPORTER, 2),
            "on each client": times(NO_EXPORTER, 2),
            "pair and each client": MOST_NODES_DOWN | times(NO_EXPORTER, 2),
        },
        without_power,
    ),
    "most clients drained and removed": Incident(drained_and_removed, CLIENTS[:2], NOTHING, {}, removed),
    "one of the machines with one name killed": Incident(killed, ("c1",), NODE_DOWN, DEAD_CLIENT, hostname="ubuntu"),
}

FOR_EVERY_CHANGE = ("client killed", "client without power", "all servers killed", "all servers without power")


@cache
def play(fault: Callable[..., Fault], agents: Sequence[str], hostname: str) -> Mapping[str, Scrapes]:
    """Return the scrapes of the exporters of all layouts."""
    with WatchedCluster(machines()) as watched:
        # Only discovery drops a removed client without a change of the configuration.
        config = discovering(has_jobs=False) if fault is drained_and_removed else listing(watched.setups)
        central = watched.start_exporter(config)
        on_nodes = [
            watched.start_exporter(listing([setup], name=hostname or setup.name), setup.full_name)
            for setup in watched.setups
        ]
        watched.watch(START)
        with fault(*agents)(watched):
            watched.watch(END - watched.minute)
    return {
        **{name: central.scrapes.labelled(instance=name) for name in PAIR},
        **{exporter.instance: exporter.scrapes.labelled(job="nodes") for exporter in on_nodes},
    }


def scrapes_in(layout: str, incident: Incident) -> Scrapes:
    played = play(incident.fault, incident.agents, incident.hostname)
    affected = {name: incident.own_exporters(played[name]) for name in incident.agents}
    return sum((affected.get(name, played[name]) for name in LAYOUTS[layout]), Scrapes())


@pytest.mark.parametrize("layout", LAYOUTS)
@pytest.mark.parametrize(
    "name", [pytest.param(name, marks=() if name in FOR_EVERY_CHANGE else pytest.mark.full) for name in INCIDENTS]
)
def test_incident_raises_its_alerts_and_they_last(name, layout):
    incident = INCIDENTS[name]

    alerts = alerts_of(scrapes_in(layout, incident), END).values()

    counts = Counter((span.labels["alertname"], span.labels["severity"]) for span in alerts)
    assert dict(counts) == incident.others.get(layout, incident.alerts)
    assert [span for span in alerts if span.first <= START or span.last < END] == []


@pytest.mark.parametrize("layout", [layout for layout in LAYOUTS if layout != "on each client"])
@pytest.mark.parametrize(
    "name", ["all servers killed", pytest.param("two of three servers killed", marks=pytest.mark.full)]
)
def test_lost_quorum_pages_by_the_second_scrape(name, layout):
    alerts = alerts_of(scrapes_in(layout, INCIDENTS[name]), START + 2)

    assert "NomadQuorumLost" in {span.labels["alertname"] for span in alerts.values()}


@pytest.mark.full
def test_outage_of_the_exporters_on_all_clients_says_nothing_about_the_clients():
    setups = machines(servers=1, clients=2)
    sites = {setup.name: lasting.Site(setups, listing([setup])) for setup in setups[1:]}
    scrapes = sum((lasting.healthy(site, 28).labelled(instance=name) for name, site in sites.items()), Scrapes())

    alerts = alerts_of(scrapes.failing(range(8, 22))).values()

    assert {span.labels["alertname"] for span in alerts} == {"NomadExporterDown"}
