"""The alerts about clients, from real exporters: fleets that change, hide behind NAT, or share names."""

from dataclasses import replace

import pytest

from tests.simulation.machines import OWN_NETWORK, client_setup
from tests.simulation.stories import (
    EXPORTER_DOWN,
    NO_LEADER,
    OF_BLIND_EXPORTER,
    SERVER,
    Once,
    Story,
    alert_minutes,
    deviations,
    move,
    pair,
    restart,
)
from tests.simulation.watched import discovering, machines
from tests.support.scraping import parse_page
from tests.support.sim_requests import MONITOR

pytestmark = [
    pytest.mark.ci,
    pytest.mark.slow,
    pytest.mark.no_cover,  # Coverage does not follow greenlets.
]


WITH_EPHEMERAL = {"verdict": {"ephemeral_pools": ["spot"], "ephemeral_classes": ["preemptible"]}}


class Fleet(Story):
    """Clients whose class is their name without its digits, so that only a client with such a name replaces them."""

    def __init__(self, *clients, servers=1, **changes):
        self._changes = changes
        self._hosts = iter(range(20, 250))
        setups = [*machines(servers, clients=0, **changes), *map(self._setup, clients)]
        super().__init__(setups, discovering(has_jobs=False) | WITH_EPHEMERAL)

    def _setup(self, name):
        setup = client_setup(name, f"{OWN_NETWORK}.{next(self._hosts)}", False)
        kind = name.rstrip("0123456789")
        return replace(setup, node_class=kind, node_pool="spot" if kind == "spot" else "default", **self._changes)

    def launch(self, name, **changes):
        """Start a new machine. A machine with the same name is gone."""
        self.cluster.add(self.datacenter.with_servers(replace(self._setup(name), **changes)))


def each(action, *names):
    for name in names:
        action(name)


FAULT = 3
RESTART = 17
RETURN = 23
REPAIR = 35
END = 39


@pytest.fixture(scope="module")
def mixed():
    """Return the scrapes of several exporters, while clients have faults from ``FAULT`` until ``REPAIR``."""
    faulty = ("lost", "away", "nat1", "nat2", "docker1", "docker2")
    with Fleet(*faulty, "drained", "old1", "spot", "preemptible") as fleet:
        cluster = fleet.cluster
        each(fleet.start, "steady", "blinded")
        fleet.start("by_default", discovering(has_jobs=False))
        cluster.drain("drained")
        fleet.watch_until(FAULT)
        each(cluster.kill, "lost", "drained", "old1", "spot")
        each(cluster.disconnect, "away", "preemptible")
        each(cluster.block_http, "nat1", "nat2")
        each(cluster.stop_docker, "docker1", "docker2")
        fleet.watch(2)
        fleet.launch("old2")

        fleet.watch_until(RESTART)
        fleet.exporters["by_default"].stop()
        fleet.start("restarted")
        fleet.blind("blinded")
        fleet.watch_until(RETURN)
        fleet.start("returned")

        fleet.watch_until(REPAIR)
        cluster.start("lost")
        cluster.heal("away")
        each(cluster.unblock_http, "nat1", "nat2")
        each(cluster.start_docker, "docker1", "docker2")
        fleet.watch_until(END)
    return fleet.scrapes()


MIXED = {
    "NomadNodeDown lost": Once(FAULT + 4, REPAIR),
    "NomadNodeDisconnected away": Once(FAULT + 4, REPAIR),
    "NomadDriverUnhealthy docker": Once(FAULT + 5, REPAIR),
    "NomadClientsUnreachable": Once(FAULT + 11, REPAIR, ends_within=1),
}

WATCHERS = {
    "one exporter": lambda of: of.steady,
    "restart": lambda of: restart(of.steady, of.restarted),
    "restart at a new address": lambda of: move(of.steady, of.restarted, outage=2),
    "pair with a restart": lambda of: pair(of.steady, restart(of.steady, of.restarted)),
    "pair in which one exporter is removed": lambda of: pair(of.steady, of.steady.until(RESTART)),
}


@pytest.mark.parametrize("name", WATCHERS)
def test_each_fault_is_one_alert_and_drained_replaced_or_ephemeral_clients_raise_none(mixed, name):
    assert deviations(alert_minutes(WATCHERS[name](mixed)), MIXED) == {}


def test_no_client_is_ephemeral_by_default(mixed):
    more = {"NomadNodeDown spot": Once(FAULT + 4, 10), "NomadNodeDisconnected preemptible": Once(FAULT + 4, 10)}

    assert deviations(alert_minutes(mixed.by_default.until(10)), more, MIXED) == {}


def test_outage_of_the_exporter_neither_ends_nor_repeats_an_alert(mixed):
    scrapes = restart(mixed.steady, mixed.returned, outage=RETURN - RESTART)

    assert deviations(alert_minutes(scrapes), MIXED | {EXPORTER_DOWN: Once(RESTART + 6, RETURN)}) == {}


def test_blind_exporter_does_not_keep_what_its_partner_sees_repaired(mixed):
    assert deviations(alert_minutes(pair(mixed.steady, mixed.blinded)), MIXED, OF_BLIND_EXPORTER) == {}


TEXTS = {
    "NomadNodeDown": ("Client lost is lost in default/global", "nomad node"),
    "NomadNodeDisconnected": ("Client away is disconnected in default/global", "Check the network"),
    "NomadClientsUnreachable": (
        "The exporter cannot poll 2 clients of default/global that the servers list as ready.",
        "Among them: nat1, nat2. Check that their agents run",
    ),
    "NomadDriverUnhealthy": (
        "The task driver docker is unhealthy on docker1, docker2 in default/global.",
        "Check the service behind the driver",
    ),
}
"""How the summary of each alert begins, and a part of its description."""


@pytest.fixture(scope="module")
def texts(mixed):
    found = pair(mixed.steady, mixed.steady).texts(TEXTS, RESTART)
    return {labels["alertname"]: annotations for labels, annotations in found}


@pytest.mark.parametrize("alert", TEXTS)
def test_alert_names_the_clients(texts, alert):
    summary, description = TEXTS[alert]

    assert texts[alert]["summary"].startswith(summary)
    assert description in texts[alert]["description"]


@pytest.mark.full
@pytest.mark.parametrize(("cluster_name", "region"), [("dev", "global"), ("default", "west")])
def test_harmless_namesakes_elsewhere_hide_nothing(mixed, cluster_name, region):
    with Fleet("w", "lost", "nat1", region=region) as fleet:
        fleet.start("elsewhere", discovering(has_jobs=False, cluster=cluster_name) | WITH_EPHEMERAL)
        fleet.launch("away", node_pool="spot")
        fleet.cluster.drain("nat1")
        fleet.watch_until(FAULT)
        each(fleet.cluster.kill, "lost", "nat1", "away")
        fleet.launch("lost2")
        fleet.watch_until(END)

    assert deviations(alert_minutes(pair(mixed.steady, fleet.scrapes().elsewhere)), MIXED) == {}


@pytest.fixture(scope="module")
def most():
    """Return the scrapes while three of five clients are missing, beside others that are gone for a good reason."""
    with Fleet("lost", "ineligible", "away", "nat", "old1", "drained1", "drained2", "spot", servers=3) as fleet:
        cluster = fleet.cluster
        fleet.start("steady")
        each(cluster.drain, "drained1", "drained2")
        cluster.set_eligibility("ineligible", False)
        cluster.block_http("nat")
        fleet.watch_until(FAULT)
        each(cluster.kill, "lost", "ineligible", "old1", "drained1", "drained2", "spot")
        cluster.disconnect("away")
        fleet.watch(1)
        fleet.launch("old2")

        fleet.watch_until(12)
        fleet.separate_servers()
        fleet.watch_until(RESTART)
        fleet.start("restarted")
        fleet.watch_until(27)
        fleet.reunite_servers()

        fleet.watch_until(REPAIR)
        each(cluster.start, "lost", "ineligible")
        cluster.heal("away")
        cluster.unblock_http("nat")
        fleet.watch_until(END)
    return fleet.scrapes()


MOST = {
    "critical NomadClientsNotReady": Once(FAULT + 4, REPAIR),
    "NomadNodeDown lost": Once(FAULT + 4, REPAIR),
    "NomadNodeDown ineligible": Once(FAULT + 4, REPAIR),
    "NomadNodeDisconnected away": Once(FAULT + 4, REPAIR),
    "NomadClientsUnreachable": Once(11, REPAIR),
}


@pytest.mark.parametrize("name", ["one exporter", "restart", "restart at a new address"])
def test_loss_of_most_clients_is_critical_and_a_loss_of_the_leader_changes_no_alert(most, name):
    assert deviations(alert_minutes(WATCHERS[name](most)), MOST, [NO_LEADER]) == {}


def test_lost_client_gets_no_other_alert_between_the_return_of_the_leader_and_the_first_list_of_nodes():
    with Fleet("w", "lost", servers=3) as fleet:
        fleet.cluster.kill("lost")
        fleet.watch(1)
        fleet.separate_servers()
        fleet.watch(1)
        fleet.start("late")
        fleet.watch(6)
        fleet.reunite_servers()
        fleet.watch(3)

    # The page also has the alerts that were due only between two scrapes.
    samples = parse_page(fleet.scrapes().late[-1].body).samples["nomad_alert_due_timestamp_seconds"]
    due = [labels["alert"] for labels, _ in samples if labels.get("agent") == "lost"]

    assert due == ["NomadNodeDown"]


def test_reboot_of_most_clients_and_short_faults_of_one_after_the_other_raise_nothing():
    names = [f"c{number}" for number in range(1, 7)]
    with Fleet(*names) as fleet:
        cluster = fleet.cluster
        fleet.start("steady")
        fleet.watch_until(FAULT)
        each(cluster.kill, *names[:4])
        fleet.watch(2.5)
        each(cluster.start, *names[:4])
        fleet.watch(1.5)
        for name in names:
            cluster.block_http(name)
            cluster.stop_docker(name)
            fleet.watch(1)
            each(cluster.unblock_http, *names[: names.index(name)])
            each(cluster.start_docker, *names[: names.index(name)])
            fleet.watch(1)

    assert alert_minutes(fleet.scrapes().steady) == {}


def test_loss_and_replacement_of_many_ephemeral_clients_do_not_make_another_loss_worse():
    ephemeral = ("spot1", "spot2", "preemptible1")
    with Fleet("w", "lost", *ephemeral) as fleet:
        fleet.start("steady")
        fleet.watch_until(FAULT)
        each(fleet.cluster.kill, "lost", *ephemeral)
        fleet.watch_until(16)
        each(fleet.launch, "spot3", "spot4", "preemptible2")
        fleet.watch_until(21)

    assert deviations(alert_minutes(fleet.scrapes().steady), {"NomadNodeDown lost": Once(FAULT + 4, 21)}) == {}


@pytest.mark.full
def test_page_about_most_clients_ends_with_their_alerts_although_an_ephemeral_client_stays_lost():
    lasting = ("lost1", "lost2", "lost3")
    with Fleet("w", "spot", *lasting) as fleet:
        fleet.start("steady")
        fleet.watch_until(FAULT)
        each(fleet.cluster.kill, "spot", *lasting)
        fleet.watch_until(9)
        each(fleet.cluster.start, *lasting)
        fleet.watch_until(14)

    minutes = alert_minutes(fleet.scrapes().steady)

    assert minutes["critical NomadClientsNotReady"] == minutes["NomadNodeDown lost1"]


@pytest.mark.full
def test_client_that_dies_together_with_the_leader_is_not_called_unreachable():
    with Fleet("c1", servers=3) as fleet:
        fleet.start("steady")
        fleet.watch_until(FAULT)
        fleet.separate_servers()
        fleet.cluster.kill("c1")
        fleet.watch_until(16)

    expected = {"NomadAgentNotLive c1": Once(FAULT + 5, 16)}
    assert deviations(alert_minutes(fleet.scrapes().steady), expected, [NO_LEADER]) == {}


@pytest.mark.full
def test_cut_off_client_that_cannot_validate_the_token_is_one_warning():
    with Fleet("c1", "w", acl=True) as fleet:
        fleet.start("steady", {**discovering(has_jobs=False), "defaults": {"token": MONITOR}})
        fleet.watch_until(FAULT)
        fleet.cluster.partition("c1", [SERVER])
        fleet.cluster.kill("c1")
        fleet.cluster.start("c1")
        fleet.watch_until(16)

    assert deviations(alert_minutes(fleet.scrapes().steady), {"NomadNodeDown c1": Once(FAULT + 4, 16)}) == {}


@pytest.mark.full
def test_problem_without_an_alert_of_its_own_is_told():
    with Fleet("original") as fleet:
        fleet.start("steady")
        fleet.watch_until(FAULT)
        fleet.launch("clone", id=fleet.setups[-1].id)
        fleet.watch_until(16)

    expected = {"NomadOtherProblem node_id_shared": Once(FAULT + 12, 16)}
    assert deviations(alert_minutes(fleet.scrapes().steady), expected) == {}


@pytest.mark.full
def test_maintenance_of_half_the_running_clients_is_a_warning_after_two_hours():
    with Fleet("w1", "w2", "ineligible", "draining", "drained") as fleet:
        cluster = fleet.cluster
        cluster.drain("drained")
        fleet.watch(1)
        cluster.kill("drained")
        fleet.start("steady", discovering(has_jobs=False, servers_only=True))
        fleet.watch_until(FAULT)
        cluster.world.timing = replace(cluster.world.timing, drain_duration=86400.0)
        cluster.drain("draining")
        cluster.set_eligibility("ineligible", False)
        fleet.watch_until(126)
        cluster.set_eligibility("ineligible", True)
        fleet.watch(5)
    scrapes = fleet.scrapes().steady

    [(_, annotations)] = scrapes.texts(["NomadClientsIneligible"], 126)
    assert alert_minutes(scrapes) == {"NomadClientsIneligible": [range(FAULT + 121, 127)]}
    assert annotations["summary"].startswith("50% of the running clients of default/global are ineligible")
    assert annotations["description"].startswith("Among them: draining, ineligible. ")


@pytest.mark.full
def test_client_whose_fault_gets_worse_changes_its_alert_and_ineligible_clients_count_as_working():
    with Fleet("nat", "away", "ineligible1", "ineligible2", "ineligible3") as fleet:
        cluster = fleet.cluster
        cluster.world.timing = replace(cluster.world.timing, lost_after=600.0)
        fleet.start("steady")
        for number in "123":
            cluster.set_eligibility(f"ineligible{number}", False)
        fleet.watch_until(FAULT)
        cluster.block_http("nat")
        cluster.disconnect("away")
        fleet.watch_until(15)
        cluster.kill("nat")
        fleet.watch_until(28)

    expected = {
        "NomadNodeDisconnected away": Once(FAULT + 4, 16, ends_within=1),
        "NomadNodeDown away": Once(17, 28),
        "NomadClientsUnreachable": Once(FAULT + 11, 15),
        "NomadNodeDown nat": Once(19, 28),
    }
    assert deviations(alert_minutes(fleet.scrapes().steady), expected) == {}


@pytest.mark.full
def test_clients_with_the_same_name_are_told_apart():
    with Fleet("w1", "w2", "ubuntu", "debian", "alpine") as fleet:
        cluster = fleet.cluster
        fleet.start("steady")
        cluster.drain("debian")
        fleet.watch_until(FAULT)
        for name in ("ubuntu", "debian", "alpine"):
            fleet.launch(name, node_class=f"new-{name}")
        fleet.watch(2)
        cluster.block_http("debian")
        cluster.kill("alpine")
        fleet.watch_until(18)
    scrapes = fleet.scrapes().steady
    suffixes = {setup.name: setup.id[:8] for setup in fleet.setups}

    expected = {
        f"NomadNodeDown ubuntu-{suffixes['ubuntu']}": Once(FAULT + 4, 18),
        f"NomadNodeDown alpine-{suffixes['alpine']}": Once(FAULT + 4, 18),
        "NomadNodeDown alpine": Once(FAULT + 6, 18),
        "NomadClientsUnreachable": Once(FAULT + 13, 18),
    }
    [(_, annotations)] = scrapes.texts(["NomadClientsUnreachable"], 18)
    assert deviations(alert_minutes(scrapes), expected) == {}
    assert annotations["description"].startswith("Among them: debian. ")
