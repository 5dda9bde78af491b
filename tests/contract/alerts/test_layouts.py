"""Which alerts fire in every incident and every layout of docs/reference/deployment.md."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from contextlib import ExitStack
from dataclasses import dataclass, field, replace
from functools import cache

import pytest

from nomad_sim.model.cluster import Cluster
from tests.simulation import lasting
from tests.simulation.faults import Fault, done, drained_and_removed, isolated, killed
from tests.simulation.lasting import S1, S2, S3, SERVERS, START, alerts_of
from tests.simulation.scrapes import Scrapes, describe
from tests.simulation.watched import WatchedCluster, discovering, listing, machines
from tests.support.rule_tests import Firing
from tests.support.sim_requests import MONITOR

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
DEAD_SERVER: Firing = {**NOT_LIVE, ("NomadServerFailed", "warning"): 1}
NO_EXPORTER: Firing = {("NomadExporterDown", "warning"): 1}
QUORUM_LOST: Firing = {("NomadQuorumLost", "critical"): 1}
LEADERLESS: Firing = {**QUORUM_LOST, ("NomadNoLeader", "critical"): 1}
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
    of_servers = LEADERLESS | times(NOT_LIVE, len(dead))
    others = {
        "on each server": of_servers,
        "on each client": MOST_CLIENTS,
        "pair and each client": of_servers | times(MOST_CLIENTS, 2),
    }
    return Incident(killed, dead, of_servers | MOST_CLIENTS, others)


INCIDENTS = {
    "client killed": Incident(killed, ("c1",), NODE_DOWN, {"on each client": NOT_LIVE}),
    "client without power": Incident(
        killed,
        ("c1",),
        NODE_DOWN,
        {
            "on each node": NODE_DOWN | NO_EXPORTER,
            "on each client": NOT_LIVE | NO_EXPORTER,
            "pair and each client": NODE_DOWN | NO_EXPORTER,
        },
        without_power,
    ),
    "server killed": Incident(killed, (S3,), DEAD_SERVER, {"on each client": NOTHING}),
    "server without power": Incident(
        killed,
        (S3,),
        DEAD_SERVER,
        {
            "on each node": DEAD_SERVER | NO_EXPORTER,
            "on each server": DEAD_SERVER | NO_EXPORTER,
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
            "on each node": QUORUM_LOST | MOST_CLIENTS | times(NOT_LIVE | NO_EXPORTER, 3),
            "on each server": {("NomadExporterDown", "critical"): 1, **times(NO_EXPORTER, 3)},
        },
        own_exporters=without_power,
    ),
    "most clients without servers": Incident(
        isolated, CLIENTS[:2], MOST_CLIENTS | times(NODE_DOWN, 2), {"on each client": MOST_CLIENTS}
    ),
    "most clients without power": Incident(
        killed,
        CLIENTS[:2],
        MOST_CLIENTS | times(NODE_DOWN, 2),
        {
            "on each node": MOST_CLIENTS | times(NODE_DOWN | NO_EXPORTER, 2),
            "on each client": MOST_CLIENTS | times(NOT_LIVE | NO_EXPORTER, 2),
            "pair and each client": MOST_CLIENTS | times(NODE_DOWN | NO_EXPORTER, 2),
        },
        without_power,
    ),
    # Without the servers' view, a client whose target is removed may be dead or drained: warnings, but no page.
    "most clients drained and removed": Incident(
        drained_and_removed, CLIENTS[:2], NOTHING, {"on each client": times(NOT_LIVE, 2)}, removed
    ),
    "one of the machines with one name killed": Incident(
        killed, ("c1",), NODE_DOWN, {"on each client": NOT_LIVE}, hostname="ubuntu"
    ),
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


@pytest.mark.parametrize(
    ("name", "layout"),
    [
        ("client without power", "on each client"),
        pytest.param("server without power", "on each server", marks=pytest.mark.full),
    ],
)
def test_alert_about_a_machine_that_died_with_its_exporter_outlasts_failed_scrapes_of_the_others(name, layout):
    scrapes = scrapes_in(layout, INCIDENTS[name]).failing(range(END - 6, END - 2))

    [span] = [
        span
        for alert, span in alerts_of(scrapes).items()
        if "ExporterDown" not in alert and "ServerFailed" not in alert
    ]

    assert (span.labels["alertname"], span.last) == ("NomadAgentNotLive", END)


COMPARISONS = {
    "ACLs off and certificates on their last day": {"NomadAclOff"},
    "server without the gossip key": {
        "NomadGossipEncryptionOff",
        "NomadLeaderContactLost",
        "NomadServersNotConverging",
    },
    "server that starts its own cluster": {"NomadTwoLeaders"},
}
"""The alerts that no exporter of a single server can judge."""


@pytest.mark.full
@pytest.mark.parametrize("name", COMPARISONS)
def test_rules_compare_the_exporters_on_the_servers_although_a_scrape_fails_and_all_vanish(name):
    incident = lasting.INCIDENTS[name]
    with WatchedCluster(incident.site.setups) as watched, ExitStack() as repairs:
        exporters = [watched.start_exporter(listing([setup], token=MONITOR), setup.name) for setup in watched.setups]
        watched.watch(START)
        for fault in incident.faults:
            repairs.enter_context(fault(watched))
        watched.watch(incident.all_fire + 6 - START)
    scrapes = sum((exporter.scrapes for exporter in exporters), Scrapes())
    much_later = watched.minute + 15

    alerts = alerts_of(scrapes.failing({incident.all_fire + 2}), much_later).values()

    assert {span.labels["alertname"] for span in alerts if span.last == much_later} >= COMPARISONS[name]
    pages = {describe(span.labels) for span in alerts if span.labels["severity"] == "critical"}
    assert pages - set(incident.alerts) == {"NomadExporterDown critical"}


@pytest.mark.full
def test_client_that_does_not_answer_its_own_exporter_but_sends_heartbeats_is_unreachable():
    incident = Incident(lambda name: done(Cluster.block_http, Cluster.unblock_http, name), ("c1",), NOTHING)

    assert set(alerts_of(scrapes_in("on each node", incident))) == {"NomadClientsUnreachable nodes"}


@pytest.mark.full
@pytest.mark.parametrize(("has_successor", "expected"), [(False, ["NomadAgentNotLive"]), (True, [])])
def test_client_that_vanishes_with_its_exporter_is_missed_although_another_has_its_name(has_successor, expected):
    setups = machines(servers=1, clients=1)
    first = lasting.healthy(lasting.Site(setups, listing(setups[1:])), 30)
    scrapes = first + first.until(15).labelled(instance="second:9441")
    if has_successor:
        scrapes += first.since(18).labelled(instance="new:9441")

    assert [span.labels["alertname"] for span in alerts_of(scrapes).values()] == expected


@pytest.mark.full
def test_outage_of_the_exporters_on_all_clients_says_nothing_about_the_clients():
    setups = machines(servers=1, clients=2)
    sites = {setup.name: lasting.Site(setups, listing([setup])) for setup in setups[1:]}
    scrapes = sum((lasting.healthy(site, 28).labelled(instance=name) for name, site in sites.items()), Scrapes())

    alerts = alerts_of(scrapes.failing(range(8, 22))).values()

    assert {span.labels["alertname"] for span in alerts} == {"NomadExporterDown"}
