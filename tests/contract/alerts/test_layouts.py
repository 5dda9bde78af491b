"""Which alerts fire in every incident and every layout of docs/reference/deployment.md, on a model of the exporters."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path

import pytest

from tests.support.layouts import LAYOUTS, Condition, Fleet, after, fleet, watch
from tests.support.profiles import share
from tests.support.rule_cases import CRITICAL, WARNING
from tests.support.rule_tests import START, Firing, RuleTest, alert_texts

SOON, LATER = START + 2, START + 18
"""Minutes: a lost quorum pages at once, and all tickets about single machines have fired later."""

SERVERS = ("s1", "s2", "s3")
SIX = [f"c{number}" for number in range(1, 7)]
TWENTY = [f"c{number}" for number in range(1, 21)]

NOTHING: Firing = {}
NODE_DOWN: Firing = {("NomadNodeDown", WARNING): 1}
NOT_LIVE: Firing = {("NomadAgentNotLive", WARNING): 1}
NO_EXPORTER: Firing = {("NomadExporterDown", WARNING): 1}
QUORUM_LOST: Firing = {("NomadQuorumLost", CRITICAL): 1}
LEADERLESS: Firing = {**QUORUM_LOST, ("NomadNoLeader", CRITICAL): 1}
CLIENTS: Firing = {("NomadClientsNotReady", CRITICAL): 1}


def times(firing: Firing, number: int) -> Firing:
    return dict.fromkeys(firing, number)


@dataclass(frozen=True)
class Incident:
    """What happens to machines, and the alerts that fire ``LATER``: in all layouts but those in ``others``."""

    condition: Condition
    names: Sequence[str]
    alerts: Firing
    others: Mapping[str, Firing] = field(default_factory=dict)
    machines: Fleet = field(default_factory=fleet)


INCIDENTS = {
    "client killed": Incident(Condition.DEAD, ["c1"], NODE_DOWN, {"on each client": NOT_LIVE}),
    "client without power": Incident(
        Condition.OFF,
        ["c1"],
        NODE_DOWN,
        {
            "on each node": NODE_DOWN | NO_EXPORTER,
            "on each client": NOT_LIVE | NO_EXPORTER,
            "pair and each client": NODE_DOWN | NO_EXPORTER,
        },
    ),
    "server killed": Incident(Condition.DEAD, ["s1"], NOT_LIVE, {"on each client": NOTHING}),
    "server without power": Incident(
        Condition.OFF,
        ["s1"],
        NOT_LIVE,
        {
            "on each node": NOT_LIVE | NO_EXPORTER,
            "on each server": NOT_LIVE | NO_EXPORTER,
            "on each client": NOTHING,
        },
    ),
    "two of three servers killed": Incident(
        Condition.DEAD,
        ["s1", "s2"],
        LEADERLESS | CLIENTS | times(NOT_LIVE, 2),
        {
            "on each server": LEADERLESS | times(NOT_LIVE, 2),
            "on each client": CLIENTS,
            "pair and each client": LEADERLESS | times(CLIENTS, 2) | times(NOT_LIVE, 2),
        },
    ),
    "all servers killed": Incident(
        Condition.DEAD,
        SERVERS,
        LEADERLESS | CLIENTS | times(NOT_LIVE, 3),
        {
            "on each server": LEADERLESS | times(NOT_LIVE, 3),
            "on each client": CLIENTS,
            "pair and each client": LEADERLESS | times(CLIENTS, 2) | times(NOT_LIVE, 3),
        },
    ),
    "all servers without power": Incident(
        Condition.OFF,
        SERVERS,
        LEADERLESS | CLIENTS | times(NOT_LIVE, 3),
        {
            "on each node": QUORUM_LOST | CLIENTS | times(NOT_LIVE | NO_EXPORTER, 3),
            "on each server": {("NomadExporterDown", CRITICAL): 1, **times(NO_EXPORTER, 3)},
            "on each client": CLIENTS,
            "pair and each client": LEADERLESS | times(CLIENTS, 2) | times(NOT_LIVE, 3),
        },
    ),
    "six of ten clients without servers": Incident(
        Condition.CUT, SIX, CLIENTS | times(NODE_DOWN, 6), {"on each client": CLIENTS}, fleet(clients=10)
    ),
    "six of ten clients without power": Incident(
        Condition.OFF,
        SIX,
        CLIENTS | times(NODE_DOWN, 6),
        {
            "on each node": CLIENTS | times(NODE_DOWN | NO_EXPORTER, 6),
            "on each client": CLIENTS | times(NOT_LIVE | NO_EXPORTER, 6),
            "pair and each client": CLIENTS | times(NODE_DOWN | NO_EXPORTER, 6),
        },
        fleet(clients=10),
    ),
    # Without the servers' view, a client that discovery has removed may be dead or drained: tickets for a day, no page.
    "twenty clients drained and removed": Incident(
        Condition.DRAINED, TWENTY, NOTHING, {"on each client": times(NOT_LIVE, 20)}, fleet(clients=25)
    ),
    "one of two nodes with one name killed": Incident(
        Condition.DEAD,
        ["c1"],
        NODE_DOWN,
        {"on each client": NOT_LIVE},
        [replace(machine, hostname="ubuntu") for machine in fleet(clients=2)],
    ),
}

PAGES_AT_ONCE = {"two of three servers killed", "all servers killed", "all servers without power"}

KNOWS_NO_SERVER = {
    ("all servers without power", "on each node"),
    ("all servers without power", "on each server"),
}
"""The exporters beside the servers die with them, and a scrape may fail once without a meaning."""


def to_test(name: str, layout: str) -> RuleTest:
    incident = INCIDENTS[name]
    series = watch(layout, incident.machines, after(incident.machines, incident.condition, incident.names), LATER + 1)
    is_known = layout != "on each client" and (name, layout) not in KNOWS_NO_SERVER
    soon = QUORUM_LOST if name in PAGES_AT_ONCE and is_known else NOTHING
    return RuleTest(f"{name}, {layout}", series, {SOON - 1: soon, LATER: incident.others.get(layout, incident.alerts)})


def same_cluster_name() -> RuleTest:
    """Return a test in which two jobs monitor different clusters of one name, and one of them loses its servers."""
    machines = fleet()
    lost = watch("one for all", machines, after(machines, Condition.DEAD, SERVERS), LATER + 1)
    other = watch("one for all", machines, machines, LATER + 1)
    others = {key.replace('job="nomad"', 'job="other"'): values for key, values in other.items()}
    return RuleTest("two clusters with one name", lost | others, {SOON - 1: QUORUM_LOST})


TESTS = {
    test.name: test
    for test in (*(to_test(name, layout) for name in INCIDENTS for layout in LAYOUTS), same_cluster_name())
}

FURTHER = {f"{name}, {layout}" for name in INCIDENTS for layout in ("on each node", "pair and each client")}
"""These layouts combine the exporters of two other layouts."""


pytestmark = [pytest.mark.slow, pytest.mark.timeout(600)]


@pytest.mark.parametrize("name", share(TESTS, full=FURTHER))
def test_incident(complaints: Mapping[str, Sequence[str]], name: str) -> None:
    assert complaints[name] == []


# What people read.

SUMMARIES = {
    ("all servers killed", "NomadQuorumLost"): (
        "Cluster prod/global has no quorum that an exporter can see. "
        "Voters that do not respond or do not keep up: at least 3 of 3. "
        "Without a quorum, Nomad cannot place or replace allocations.",
        "Not responding: s1.global, s2.global, s3.global. Dead servers and a split network look the same, so ask",
    ),
    ("server killed", "NomadAgentNotLive"): ("Server s1 is silent.", "The agent, its machine or the network"),
    ("six of ten clients without power", "NomadClientsNotReady"): (
        "6 of 10 clients of prod/global are down or do not reach the servers.",
        "Among them: c",
    ),
}


@pytest.mark.parametrize(("name", "alert"), SUMMARIES)
def test_alert_names_what_is_wrong(tmp_path: Path, name: str, alert: str) -> None:
    texts = alert_texts(to_test(name, "one for all").series, alert, LATER, tmp_path)
    summary, description = SUMMARIES[name, alert]

    assert texts["summary"] == summary
    assert texts["description"].startswith(description)
    assert texts["runbook_url"] == f"http://e1:9441/runbooks#{alert}"
