"""The alerts about clients on a real promtool: fleets that change, hide behind NAT, or share names."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from pathlib import Path

import pytest

from nomad_exporter.problems.record.recurrence import AGAIN
from tests.support.node_series import Client, Exporter, Samples, over_time
from tests.support.profiles import share
from tests.support.rule_cases import CRITICAL, WARNING
from tests.support.rule_tests import START, Firing, RuleTest, Series, alert_texts, problem

EXPORTER = Exporter()
SECOND = Exporter("e2:9441")

DOWN = ("NomadNodeDown", WARNING)
DISCONNECTED = ("NomadNodeDisconnected", WARNING)
MOST_CLIENTS = ("NomadClientsNotReady", CRITICAL)
SOME_CLIENTS = ("NomadClientsNotReady", WARNING)
UNREACHABLE = ("NomadClientsUnreachable", WARNING)
INELIGIBLE = ("NomadClientsIneligible", WARNING)
DRIVER = ("NomadDriverUnhealthy", WARNING)
NOT_LIVE = ("NomadAgentNotLive", WARNING)

LATER = START + 13
"""The minute by which every alert has fired, except the one about ineligible clients."""

SPOT = {"pool": "EPHEMERAL_POOLS"}
PREEMPTIBLE = {"node_class": "EPHEMERAL_CLASSES"}
"""The only names that the placeholders in the rules match."""


def clients(prefix: str, number: int, condition: str = "ready", **fields) -> list[Client]:
    return [Client(f"{prefix}{each}", condition, **fields) for each in range(number)]


def as_before(fleet: Iterable[Client]) -> list[Client]:
    """Return the clients before anything has happened to them."""
    return [replace(client, condition="ready", is_behind_nat=False, is_polled=True, drivers={}) for client in fleet]


def unconfirmed(*fleet: Client) -> list[Client]:
    return [replace(client, is_confirmed=False) for client in fleet]


def incident(*fleet: Client, exporter: Exporter = EXPORTER, minutes: float = 15) -> Series:
    """Return the series of clients that all work until the minute ``START``, and whose faults are confirmed later."""
    wait = 4
    return over_time(
        (START, exporter.sees(*as_before(fleet))),
        (wait, exporter.sees(*unconfirmed(*fleet))),
        (minutes - wait, exporter.sees(*fleet)),
    )


def during(first: float, last: float, firing: Firing) -> dict[float, Firing]:
    return dict.fromkeys(range(round(first), round(last) + 1), firing)


WORKING = clients("w", 4)
LOST = Client("c1", "lost")
BEHIND_NAT = Client("c1", is_behind_nat=True)
NO_DOCKER = {"docker": False, "exec": True}

OUTCOMES: Mapping[str, tuple[Sequence[Client], Firing]] = {
    "replaced clients raise nothing": ([*WORKING, *clients("r", 5, "replaced")], {}),
    "drained clients raise nothing": ([*WORKING, *clients("d", 5, "drained")], {}),
    "lost clients of an ephemeral pool raise nothing": ([*WORKING, *clients("e", 5, "lost", **SPOT)], {}),
    "disconnected clients of an ephemeral class raise nothing": (
        [*WORKING, *clients("e", 5, "disconnected", **PREEMPTIBLE)],
        {},
    ),
    "lost client beside ephemeral clients is a warning": (
        [*WORKING, LOST, *clients("e", 5, "lost", **SPOT)],
        {DOWN: 1},
    ),
    "replaced and drained clients do not dilute a loss": (
        [Client("w"), *clients("c", 2, "lost"), *clients("r", 3, "replaced"), *clients("d", 3, "drained")],
        {MOST_CLIENTS: 1, DOWN: 2},
    ),
    "ineligible clients that run count as working": (
        [*clients("i", 3, "ineligible"), *clients("c", 2, "lost")],
        {SOME_CLIENTS: 1, DOWN: 2},
    ),
    "client that dies while it is ineligible is lost": ([*WORKING, replace(LOST, was_made_ineligible=True)], {DOWN: 1}),
    "most clients die while they are ineligible": (
        [*clients("w", 2), *clients("c", 3, "lost", was_made_ineligible=True)],
        {MOST_CLIENTS: 1, DOWN: 3},
    ),
    "disconnected client is not called down": ([*WORKING, Client("c1", "disconnected")], {DISCONNECTED: 1}),
    "lost and disconnected clients add up": (
        [Client("w"), LOST, Client("c2", "disconnected")],
        {MOST_CLIENTS: 1, DOWN: 1, DISCONNECTED: 1},
    ),
    "one client with a closed port is a warning": ([*WORKING, BEHIND_NAT], {UNREACHABLE: 1}),
    "most clients behind NAT are one warning": ([Client("w"), *clients("n", 5, is_behind_nat=True)], {UNREACHABLE: 1}),
    "broken driver on many clients is one warning": (clients("c", 6, drivers=NO_DOCKER), {DRIVER: 1}),
    "each broken driver is a warning": ([Client("c1", drivers={"docker": False, "exec": False})], {DRIVER: 2}),
    "lost client does not make its namesake unreachable": (
        [*WORKING, Client("ubuntu"), Client("ubuntu-1a2b", "lost", own_name="ubuntu")],
        {DOWN: 1},
    ),
    "drained client does not hide its unreachable namesake": (
        [*WORKING, Client("ubuntu", "drained"), Client("ubuntu-1a2b", own_name="ubuntu", is_behind_nat=True)],
        {UNREACHABLE: 1},
    ),
    "lost clients with one name are two warnings": (
        [*WORKING, Client("ubuntu", "lost"), Client("ubuntu-1a2b", "lost", own_name="ubuntu")],
        {SOME_CLIENTS: 1, DOWN: 2},
    ),
}
"""What has become of the clients, and the alerts that fire ``LATER``."""


def lost_until_replaced() -> RuleTest:
    """Return a test in which most clients die, leave the polls after 15 minutes, and are replaced after 25."""
    lost = clients("c", 5, "lost")
    series = over_time(
        (START, EXPORTER.sees(*WORKING, *as_before(lost))),
        (15, EXPORTER.sees(*WORKING, *lost)),
        (10, EXPORTER.sees(*WORKING, *clients("c", 5, "lost", is_polled=False))),
        (11, EXPORTER.sees(*WORKING, *clients("c", 5, "replaced", is_polled=False), *clients("new", 5))),
    )
    firing = {**during(START + 11, START + 24, {MOST_CLIENTS: 1, DOWN: 5}), START + 32: {}}
    return RuleTest("critical alert lasts until the capacity is back", series, firing)


def always_somebody_else(name: str, **fault) -> RuleTest:
    """Return a test in which each client has a fault for two minutes, and then the next client has it."""
    fleet = clients("c", 10, drivers={"docker": True})

    def scrape(faulty: Client) -> Samples:
        return EXPORTER.sees(
            *(replace(client, is_confirmed=False, **fault) if client is faulty else client for client in fleet)
        )

    return RuleTest(name, over_time(*((2, scrape(client)) for client in fleet)), during(1, 19, {}))


def without_a_leader(name: str, fleet: Sequence[Client], firing: Firing) -> RuleTest:
    """Return a test in which the region loses its leader, after the alerts about ``fleet`` have fired."""
    series = over_time((12, EXPORTER.sees(*fleet)), (20, EXPORTER.sees(*fleet, has_leader=False)))
    return RuleTest(name, series, during(12, 31, firing))


def in_two_places(name: str, other: Exporter) -> RuleTest:
    """Return a test in which the namesakes of a lost and of an unreachable client are harmless elsewhere."""
    here = incident(*WORKING, LOST, Client("c2", is_behind_nat=True), Client("c3", "lost"))
    there = [Client("c1", "replaced"), Client("c2", "drained"), Client("c3", "lost", **SPOT)]
    series = here | incident(*WORKING, *there, exporter=other)
    return RuleTest(name, series, {LATER: {DOWN: 2, SOME_CLIENTS: 1, UNREACHABLE: 1}})


def on_its_node(instance: str, member: str | None, *, is_live: bool) -> Samples:
    """Return a scrape of the exporter on a node, which calls its client ``ubuntu``, and may know no ``member``."""
    target = f'job="nodes",instance="{instance}"'
    agent = f'{target},nomad_cluster="prod",agent="ubuntu"'
    samples = {f"nomad_exporter_build_info{{{target}}}": 1, f"nomad_agent_live{{{agent}}}": int(is_live)}
    if not is_live:
        samples[problem(agent, "client_silent" if member else "agent_silent")] = 1
    if member:
        samples[f'nomad_agent_info{{{agent},member="{member}",nomad_region="global",role="client"}}'] = 1
    return samples


def restarted_beside_a_namesake() -> RuleTest:
    """Return a test in which an exporter on a node restarts while its client is dead."""
    working = over_time((21, on_its_node("w0:9441", "w0", is_live=True)))
    working |= over_time((21, on_its_node("w1:9441", "w1", is_live=True)))
    dead = over_time(
        (START, on_its_node("x:9441", "x", is_live=True)), (15, on_its_node("x:9441", None, is_live=False))
    )
    series = working | dead | incident(*WORKING, Client("x", "lost"))
    return RuleTest("restarted exporter on a node remembers its own client", series, {LATER + 1: {DOWN: 1}})


def never_answered_beside_a_namesake() -> RuleTest:
    working = over_time((20, on_its_node("w0:9441", "w0", is_live=True)))
    dead = over_time((START, {}), (15, on_its_node("x:9441", None, is_live=False)))
    series = working | dead | incident(*WORKING)
    return RuleTest("agent that never answered is not taken for its namesake", series, {LATER: {NOT_LIVE: 1}})


def purged_with_its_exporter() -> RuleTest:
    """Return a test in which an autoscaler drains a client, removes its machine, and purges the node at once."""
    stays = over_time((35, on_its_node("w0:9441", "w0", is_live=True)))
    vanishes = over_time((START, on_its_node("x:9441", "x", is_live=True)), (30, {}))
    central = over_time((START, EXPORTER.sees(*WORKING, Client("x"))), (30, EXPORTER.sees(*WORKING)))
    return RuleTest("purged client with its own exporter raises nothing", stays | vanishes | central, during(5, 34, {}))


def ineligible(name: str, fleet: Sequence[Client], firing: Firing) -> RuleTest:
    return RuleTest(name, over_time((125, EXPORTER.sees(*fleet))), {119: {}, 121: firing})


def restarted(name: str, *phases: tuple[float, Samples]) -> RuleTest:
    """Return a test in which the exporter restarts, and has these ``phases`` until it confirms a lost client again."""
    confirmed = (10, EXPORTER.sees(*WORKING, LOST))
    return RuleTest(name, over_time(confirmed, (2, {}), *phases, confirmed), during(1, 28, {DOWN: 1}))


def problem_of(agent: str, kind: str, **more: str) -> Samples:
    labels = f'job="nomad",instance="{EXPORTER.instance}",nomad_cluster="prod",nomad_region="global",agent="{agent}"'
    return {problem(labels, kind, **more): 1}


def ended_problem(agent: str, kind: str) -> Samples:
    return problem_of(agent, kind, cause="ended")


def recurring_before_a_restart() -> RuleTest:
    pausing = EXPORTER.sees(*WORKING, Client("c1"))
    recurring = pausing | problem_of("c1", "node_lost", summary=f"Client c1 is lost{AGAIN}.")
    series = over_time((12, recurring), (3, {}), (15, pausing))
    return RuleTest("new exporter gets ten minutes to see a client flap", series, {**during(1, 23, {DOWN: 1}), 26: {}})


def rejecting_the_token(name: str, cause: str, firing: Firing) -> RuleTest:
    """Return a test in which the polls of ``self`` fail at a client whose loss has this ``cause``."""
    labels = f'job="nomad",instance="{EXPORTER.instance}",nomad_cluster="prod",agent="c1",source="self",reason="status"'
    fault = {f"nomad_exporter_poll_failing{{{labels}}}": 1} | problem_of("c1", "node_lost", cause=cause)
    return RuleTest(name, over_time((15, EXPORTER.sees(*WORKING, Client("c1")) | fault)), {14: firing})


REPAIRED = EXPORTER.sees(*WORKING, Client("c1", "replaced"), Client("c2"), Client("new"))

STORIES = [
    lost_until_replaced(),
    RuleTest(
        "warning about several clients ends before the warnings that inhibit it",
        over_time(
            (15, EXPORTER.sees(*WORKING, LOST, Client("c2", "disconnected"))),
            (2, REPAIRED | ended_problem("c1", "node_lost") | ended_problem("c2", "node_disconnected")),
            (8, REPAIRED),
        ),
        {14: {SOME_CLIENTS: 1, DOWN: 1, DISCONNECTED: 1}, **during(15, 16, {DOWN: 1, DISCONNECTED: 1}), 17: {}},
    ),
    always_somebody_else("clients that die one after the other are not unreachable", is_behind_nat=True),
    RuleTest(
        "driver that recovers before its fault is confirmed raises nothing",
        over_time(
            (START, EXPORTER.sees(Client("c1"))),
            (9, EXPORTER.sees(Client("c1", drivers=NO_DOCKER, is_confirmed=False))),
            (10, EXPORTER.sees(Client("c1", drivers={"docker": True}))),
        ),
        during(START, 22, {}),
    ),
    always_somebody_else("drivers that start late on one client after the other raise nothing", drivers=NO_DOCKER),
    RuleTest(
        "client that is replaced before its loss is confirmed raises nothing",
        over_time(
            (START, EXPORTER.sees(*WORKING, Client("c1"))),
            (9, EXPORTER.sees(*WORKING, *unconfirmed(LOST))),
            (15, EXPORTER.sees(*WORKING, Client("c1", "replaced"), Client("new"))),
        ),
        during(START, 28, {}),
    ),
    RuleTest(
        "most clients that reboot together raise nothing",
        over_time(
            (START, EXPORTER.sees(Client("w"), *clients("c", 3))),
            (3, EXPORTER.sees(Client("w"), *unconfirmed(*clients("c", 3, "lost")))),
            (10, EXPORTER.sees(Client("w"), *clients("c", 3))),
        ),
        during(1, 17, {}),
    ),
    RuleTest(
        "exporter that can no longer read does not keep a loss that another exporter sees repaired",
        over_time((5, EXPORTER.sees(*WORKING, LOST)), (15, EXPORTER.sees(*WORKING, LOST, has_leader=False)))
        | over_time((5, SECOND.sees(*WORKING, LOST)), (15, SECOND.sees(*WORKING, Client("c1")))),
        {4: {DOWN: 1}, 12: {}},
    ),
    restarted("restart of the exporter resolves no lost client", (8, EXPORTER.sees(*WORKING, *unconfirmed(LOST)))),
    restarted(
        "restart of the exporter without a leader resolves no lost client",
        (8, EXPORTER.sees(has_leader=False, has_seen_nodes=False)),
    ),
    RuleTest(
        "client behind NAT that dies has one warning",
        over_time((15, EXPORTER.sees(*WORKING, BEHIND_NAT)), (20, EXPORTER.sees(*WORKING, LOST))),
        {14: {UNREACHABLE: 1}, **during(27, 34, {DOWN: 1})},
    ),
    RuleTest(
        "disconnected client that goes down is never without a warning",
        over_time(
            (15, EXPORTER.sees(*WORKING, Client("c1", "disconnected"))),
            (10, EXPORTER.sees(*WORKING, *unconfirmed(LOST))),
            (10, EXPORTER.sees(*WORKING, LOST)),
        ),
        {
            **during(12, 24, {DISCONNECTED: 1}),
            **during(25, 34, {DOWN: 1}),
        },
    ),
    RuleTest(
        "exporter that remembers a replacement is right",
        incident(*WORKING, LOST) | incident(*WORKING, Client("c1", "replaced"), exporter=SECOND),
        during(START, LATER, {}),
    ),
    without_a_leader(
        "loss of the leader resolves no lost client",
        [*clients("c", 2, "lost", is_polled=False), Client("d", "disconnected", is_polled=False)],
        {MOST_CLIENTS: 1, DOWN: 2, DISCONNECTED: 1},
    ),
    without_a_leader(
        "loss of the leader revives no replaced or ephemeral client",
        [Client("r", "replaced"), Client("e", "lost", **SPOT)],
        {},
    ),
    without_a_leader("loss of the leader does not split the warning about NAT", [BEHIND_NAT], {UNREACHABLE: 1}),
    RuleTest(
        "client that dies together with the leader is not called unreachable",
        over_time(
            (START, EXPORTER.sees(Client("c1"))), (20, EXPORTER.sees(LOST, has_leader=False, has_seen_nodes=False))
        ),
        {START + 11: {NOT_LIVE: 1}},
    ),
    in_two_places("clients of another cluster have the same names", Exporter(cluster="dev")),
    in_two_places("clients of another region have the same names", Exporter("e2:9441", region="us")),
    recurring_before_a_restart(),
    restarted_beside_a_namesake(),
    never_answered_beside_a_namesake(),
    purged_with_its_exporter(),
    rejecting_the_token("cut-off client with ACLs is one warning", "servers_unreachable", {DOWN: 1}),
    rejecting_the_token("other loss hides no failed poll", "", {DOWN: 1, ("NomadPollFailing", WARNING): 1}),
    ineligible(
        "half of the running clients are ineligible or draining",
        [*clients("w", 2), Client("i", "ineligible"), Client("d", "draining"), Client("r", "replaced")],
        {INELIGIBLE: 1},
    ),
    ineligible(
        "few ineligible clients raise nothing",
        [*clients("w", 2), Client("i", "ineligible"), *clients("d", 2, "drained")],
        {},
    ),
]

INCIDENTS = [
    RuleTest(name, incident(*fleet), {START + 3: {}, LATER: firing}) for name, (fleet, firing) in OUTCOMES.items()
]

TESTS = {test.name: test for test in (*INCIDENTS, *STORIES)}

pytestmark = pytest.mark.timeout(600)


@pytest.mark.parametrize("name", share(TESTS))
def test_alerts(complaints: Mapping[str, Sequence[str]], name: str) -> None:
    assert complaints[name] == []


TEXTS = {
    "NomadNodeDown": ([*WORKING, LOST, Client("c2", "lost")], "Summary of c1.", "Remedy for c1."),
    "NomadNodeDisconnected": ([*WORKING, Client("it's", "disconnected")], "Summary of it's.", "Remedy for it's."),
    "NomadClientsNotReady": (
        [*clients("i", 2, "ineligible"), *clients("c", 3, "lost"), Client("r", "replaced")],
        "3 of 5 clients of prod/global are down or do not reach the servers.",
        "Among them: c0, c1, c2. Before you restart",
    ),
    "NomadClientsUnreachable": (
        [*WORKING, BEHIND_NAT],
        "1 client of prod/global cannot be polled, although the servers receive heartbeats.",
        "Among them: c1. Do not restart",
    ),
    "NomadDriverUnhealthy": (
        [Client("w", drivers={"docker": True}), *clients("c", 2, drivers=NO_DOCKER)],
        "The task driver docker is unhealthy on c0, c1 in prod/global.",
        "Repair what the driver depends on",
    ),
}
"""The clients of an incident, the summary of its alert, and a part of the description."""


@pytest.mark.parametrize("alert", TEXTS)
def test_alert_names_the_clients(tmp_path: Path, alert: str) -> None:
    fleet, summary, description = TEXTS[alert]

    texts = alert_texts(incident(*fleet), alert, LATER, tmp_path)

    assert texts["summary"] == summary
    assert description in texts["description"]


def test_alert_names_the_ineligible_clients(tmp_path: Path) -> None:
    series = over_time((125, EXPORTER.sees(Client("w"), *clients("i", 2, "ineligible"), Client("d", "draining"))))

    texts = alert_texts(series, "NomadClientsIneligible", 121, tmp_path)

    assert texts["summary"].startswith("75% of the running clients of prod/global are ineligible or draining")
    assert texts["description"].startswith("Among them: d, i0, i1. ")
