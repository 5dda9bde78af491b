"""The pace of polls in a fleet. Twelve simulated clients get the intervals of a fleet of any size."""

from __future__ import annotations

import asyncio
import json
import re
from collections import defaultdict
from collections.abc import Callable, Iterator
from dataclasses import replace
from itertools import pairwise
from pathlib import Path
from unittest.mock import MagicMock

import pytest

from nomad_exporter.agents.poller import Poller
from nomad_exporter.app.exporter import Exporter
from nomad_exporter.config import intervals
from nomad_exporter.config.intervals import LARGE_FLEET, LONG_INTERVALS
from nomad_exporter.http_server.http import Response
from nomad_exporter.nodes import pace
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.problems.finders.nodes import REBOOT_SECONDS
from nomad_exporter.problems.kinds import REBOOT
from nomad_exporter.problems.watch import TICK_SECONDS
from nomad_exporter.web import resting_clients
from nomad_exporter.web.responder import responder
from nomad_sim.model.cluster import Cluster
from nomad_sim.model.timing import Timing
from nomad_sim.setup import Setup
from tests.simulation.configuration import load_file
from tests.simulation.datacenter import Datacenter
from tests.simulation.exporter import respond, simulated_runtime
from tests.simulation.fleet.play import TIMING
from tests.simulation.history import History
from tests.simulation.loop import Loop
from tests.simulation.machines import OWN_NETWORK, address_of, client_setup, introduced, server_setup
from tests.simulation.schedule import SimulatedWorkers
from tests.simulation.transport import SimulatedTransport
from tests.support.pages import get
from tests.support.scraping import lines_of, parse_page

pytestmark = pytest.mark.no_cover  # Coverage does not follow greenlets.

CLIENTS = [f"c{number}" for number in range(12)]
SERVER = server_setup("s1", f"{OWN_NETWORK}.1", 1, False)
HEALTH = "/v1/agent/health?stale"
SELF = "/v1/agent/self"

SLOW_HEARTBEATS = replace(TIMING, heartbeat_ttl=(400.0, 800.0), failover_heartbeat_ttl=900.0)
"""The heartbeats of 20,000 clients."""


def client(name: str, number: int) -> Setup:
    return introduced(client_setup(name, f"{OWN_NETWORK}.{100 + number}", False), [SERVER])


def listed(setup: Setup) -> dict[str, str]:
    role = "server" if setup.server else "client"
    return {"name": setup.name, "address": f"http://{address_of(setup)}", "role": role}


class Fleet:
    """A server, the ``CLIENTS``, and an exporter that discovers or lists them. ``poll`` are its settings."""

    def __init__(self, folder: Path, layout: str, timing: Timing, poll: dict[str, str]) -> None:
        setups = [SERVER, *(client(name, number) for number, name in enumerate(CLIENTS))]
        self.cluster = Cluster(setups, timing, 0, 0.0)
        self.cluster.advance(60.0)
        self.datacenter = Datacenter(History(), self.cluster)
        self.loop = Loop(60.0, self.datacenter.advance)
        self.requests: dict[tuple[str, str], list[float]] = defaultdict(list)
        self.failures: dict[tuple[str, str] | str, Failure] = {}
        """How the requests to an agent for a path fail, or all requests for a path with any query."""
        layouts = {
            "discovered": {"discover": [{"address": f"http://{address_of(SERVER)}"}]},
            "listed": {"agents": list(map(listed, setups))},
            "without server": {"agents": list(map(listed, setups[1:]))},
        }
        file = folder / "nomad-exporter.yml"
        file.write_text(json.dumps({**layouts[layout], "poll": {"jobs": False, **poll}}))
        config = load_file(file)
        runtime = simulated_runtime(self.loop, self.datacenter)
        self.exporter = Exporter(config, lambda: config, runtime=runtime)
        self.exporter.start()

    def run(self, seconds: float) -> None:
        self.loop.run_until(self.loop.now + seconds)

    def run_to_poll(self, name: str, path: str = HEALTH) -> None:
        """Let time pass until just after the next poll of a client, so that a whole rest follows."""
        polls = len(self.requests[name, path])
        while len(self.requests[name, path]) == polls:
            self.run(0.5)
        self.run(0.1)

    def seconds_until(self, holds: Callable[[], object], step: float = 1.0) -> float:
        began = self.loop.now
        while not holds():
            assert self.loop.now - began < 1000
            self.run(step)
        return self.loop.now - began

    def gaps(self, name: str, path: str, seconds: float) -> set[int]:
        """Let ``seconds`` pass, and return the times between the requests to an agent."""
        self.requests.clear()
        self.run(seconds)
        return {round(later - earlier) for earlier, later in pairwise(self.requests[name, path])}

    def text(self, target: str) -> str:
        return respond(self.exporter, self.loop.clock, target).body.decode()

    def problems(self, name: str) -> list[tuple[str, str]]:
        """Return the kind of each present problem of an agent, and whether it is confirmed."""
        samples = parse_page(self.text("/metrics")).samples.get("nomad_problem_start_timestamp_seconds", ())
        present = [labels for labels, _ in samples if labels.get("agent") == name and labels.get("cause") != "ended"]
        return [(labels["kind"], labels["confirmed"]) for labels in present]

    def alerts(self, name: str) -> set[str]:
        """Return the alerts about an agent that are due."""
        due = map(dict, self.exporter.app_state.record_with_alerts(self.loop.clock()).alerts.due)
        return {labels["alert"] for labels in due if labels.get("agent") == name}

    def probe(self, target: str) -> Response:
        """Return the response to a probe. Simulated time passes while the probe waits."""

        async def ask() -> Response:
            answer = asyncio.ensure_future(responder(lambda: self.exporter.app_state, self.loop.clock)(get(target)))
            await asyncio.sleep(0)
            self.run(0.1)
            return await answer

        return asyncio.run(ask())


Start = Callable[..., Fleet]


@pytest.fixture
def start(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Start]:
    fleets = []
    send = SimulatedTransport.get

    def record_and_send(transport, path, *arguments, **options):
        fleet = fleets[-1]
        fleet.requests[transport.agent.name, path].append(fleet.loop.now)
        failure = fleet.failures.get((transport.agent.name, path)) or fleet.failures.get(path.partition("?")[0])
        return failure or send(transport, path, *arguments, **options)

    def start_fleet(size=20_000, *, layout="discovered", timing=SLOW_HEARTBEATS, seconds=30, **poll: str) -> Fleet:
        absent = size - len(CLIENTS)
        rows = [row._replace(clients=row.clients - absent) for row in LONG_INTERVALS]
        monkeypatch.setattr(intervals, "LONG_INTERVALS", rows)
        monkeypatch.setattr(intervals, "LARGE_FLEET", LARGE_FLEET - absent)
        fleets.append(Fleet(tmp_path, layout, timing, poll))
        fleets[-1].run(seconds)
        return fleets[-1]

    monkeypatch.setattr(SimulatedTransport, "get", record_and_send)
    yield start_fleet
    for fleet in fleets:
        fleet.loop.close()


@pytest.mark.parametrize(
    ("size", "layout", "health", "agent_self"),
    [
        (11, "discovered", 15, 15),
        (101, "listed", 15, 60),
        pytest.param(10, "listed", 5, 15, marks=pytest.mark.ci),
        pytest.param(100, "listed", 15, 15, marks=pytest.mark.ci),
        pytest.param(2_000, "discovered", 15, 60, marks=pytest.mark.ci),
        pytest.param(2_001, "listed", 30, 120, marks=pytest.mark.ci),
        pytest.param(5_000, "discovered", 45, 180, marks=pytest.mark.ci),
    ],
)
def test_healthy_client_is_polled_rarely_and_a_server_as_usual(start: Start, size, layout, health, agent_self) -> None:
    fleet = start(size, layout=layout)

    assert fleet.gaps("c0", HEALTH, 2.5 * health) == {health}
    assert fleet.gaps("c0", SELF, 2 * agent_self) == {agent_self}
    assert fleet.gaps("s1", HEALTH, 30) == {5}


@pytest.mark.ci
@pytest.mark.parametrize(
    "options",
    [
        {"size": 10},
        {"layout": "listed", "health_interval": "5s"},
        {"interval": "15s"},
        {"health_interval": "5s"},
        {"client_health_interval": "5s"},
        {"max_age": "45s"},
        {"max_requests_per_second": "1000"},
    ],
    ids=str,
)
def test_no_client_rests_in_a_small_fleet_or_at_a_pace_that_the_user_has_set(start: Start, options) -> None:
    fleet = start(**options)

    assert fleet.gaps("c0", HEALTH, 20) == {5}
    assert fleet.gaps("c0", SELF, 35) == {15}


@pytest.mark.ci
@pytest.mark.parametrize(("size", "layout"), [(11, "listed"), (101, "discovered"), (20_000, "discovered")])
def test_no_series_comes_or_goes_between_two_polls(start: Start, size, layout) -> None:
    fleet = start(size, layout=layout)
    pages = set()
    for _ in range(25):
        lines = lines_of(fleet.text("/metrics?agent=c0"))
        pages.add(frozenset(line.rpartition(" ")[0] for line in lines))
        assert 'nomad_agent_up{agent="c0",nomad_cluster="default"} 1' in lines
        assert 'nomad_agent_ready{agent="c0",nomad_cluster="default"} 1' in lines
        fleet.run(23)

    assert len(pages) == 1


@pytest.mark.ci
def test_page_does_not_say_that_a_resting_client_is_ready_now(start: Start) -> None:
    fleet = start()
    fleet.run_to_poll("c0")
    fleet.run(60)

    assert "The client was ready at its last poll." in fleet.text("/?agent=c0")


@pytest.mark.ci
@pytest.mark.parametrize(("size", "limit"), [(5_000, 60), (20_000, 130)])
@pytest.mark.parametrize("fault", [Cluster.kill, Cluster.pause])
def test_failed_client_is_a_problem_in_time_and_is_then_polled_as_usual(start: Start, fault, size, limit) -> None:
    fleet = start(size)
    fleet.run_to_poll("c0")
    fault(fleet.cluster, "c0")

    assert fleet.seconds_until(lambda: "does not respond" in fleet.text("/?agent=c0")) < limit
    # A poll that hangs backs off for 10 and then 20 seconds, as in any fleet.
    assert fleet.seconds_until(lambda: re.search(r"agent_live{.*} 0", fleet.text("/metrics?agent=c0"))) < 45


@pytest.mark.ci
def test_reboot_at_the_end_of_a_rest_is_not_confirmed_and_the_client_rests_again(start: Start) -> None:
    fleet = start()
    fleet.run_to_poll("c0")
    fleet.run(115)
    fleet.cluster.kill("c0")
    fleet.run(180)
    assert fleet.problems("c0") == [("client_silent", "false")]

    fleet.cluster.start("c0")

    assert fleet.seconds_until(lambda: not fleet.problems("c0"), step=5) <= 30
    fleet.run(120)
    assert fleet.gaps("c0", HEALTH, 250) == {120}


@pytest.mark.ci
def test_dead_client_is_not_said_to_send_heartbeats_while_its_last_one_is_valid(start: Start) -> None:
    fleet = start()
    fleet.cluster.kill("c0")
    kinds: set[str] = set()
    while "node_lost" not in kinds:
        fleet.run(30)
        kinds.update(kind for kind, _ in fleet.problems("c0"))

    assert kinds == {"client_silent", "node_lost"}


@pytest.mark.ci
@pytest.mark.parametrize("layout", ["discovered", "listed"])
def test_client_is_polled_when_the_servers_report_a_change(start: Start, layout) -> None:
    fleet = start(layout=layout)
    fleet.run_to_poll("c0")
    fleet.requests.clear()
    fleet.cluster.set_eligibility("c0", False)
    fleet.run(16)

    assert [len(fleet.requests["c0", path]) for path in (HEALTH, SELF)] == [1, 1]


@pytest.mark.ci
def test_client_is_not_ready_once_a_new_node_has_its_address(start: Start) -> None:
    fleet = start()
    fleet.run_to_poll("c0")
    fleet.cluster.kill("c0")
    fleet.datacenter.retired.add("c0")
    fleet.cluster.add(client("successor", 0))

    assert fleet.seconds_until(lambda: not re.search(r'agent_ready{agent="c0".*} 1', fleet.text("/metrics"))) <= 20


@pytest.mark.ci
def test_many_changes_are_polled_in_turn(start: Start, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(pace, "CHANGES_PER_SECOND", 0.5)
    fleet = start()
    fleet.requests.clear()
    for name in CLIENTS:
        fleet.cluster.set_eligibility(name, False)
    fleet.run(40)

    last_polls = sorted(fleet.requests[name, SELF][-1] for name in CLIENTS)
    assert last_polls[-1] - last_polls[0] > 15


@pytest.mark.ci
def test_mass_failure_stays_within_the_budget_and_every_client_stays_dead(start: Start, monkeypatch) -> None:
    monkeypatch.setattr(pace, "MAX_TROUBLED", 0.5)  # As if 6,000 clients failed.
    fleet = start()
    for name in CLIENTS:
        fleet.cluster.kill(name)
    fleet.run(380)
    fleet.requests.clear()
    fleet.run(240)
    # Two regular polls, and one more if the servers have noticed the death meanwhile.
    assert {len(fleet.requests[name, HEALTH]) for name in CLIENTS} <= {2, 3}
    for _ in range(5):
        assert re.search(r"agent_live{.*} 0", fleet.text("/metrics?agent=c0"))
        fleet.run(25)


@pytest.mark.ci
def test_only_a_whole_scrape_during_a_mass_failure_pauses_the_polls(start: Start, monkeypatch) -> None:
    pause = MagicMock()
    monkeypatch.setattr(SimulatedWorkers, "pausing", lambda _: pause)
    monkeypatch.setattr(pace, "MAX_TROUBLED", 1)
    fleet = start()
    fleet.cluster.kill("c0")
    fleet.run_to_poll("c0")
    fleet.text("/metrics")
    fleet.cluster.kill("c1")
    fleet.run_to_poll("c1")
    fleet.text("/metrics?agent=c0")
    pause.__enter__.assert_not_called()

    fleet.text("/metrics")
    pause.__enter__.assert_called_once()


@pytest.mark.ci
def test_dead_client_beyond_the_budget_is_not_up(start: Start, monkeypatch) -> None:
    monkeypatch.setattr(pace, "MAX_TROUBLED", 0.01)
    fleet = start()
    fleet.cluster.kill("c0")
    fleet.seconds_until(lambda: fleet.problems("c0"), step=10)
    fleet.run(45)

    assert re.search(r"agent_up{.*} 0", fleet.text("/metrics?agent=c0"))


@pytest.mark.ci
def test_clients_recover_within_one_interval_of_health_after_a_fault_of_all(start: Start, monkeypatch) -> None:
    monkeypatch.setattr(pace, "MAX_TROUBLED", 0.1)
    fleet = start()
    fleet.failures = {(name, SELF): Failure(FailureReason.TIMEOUT, "no response") for name in CLIENTS}
    fleet.run(540)
    assert all(map(fleet.problems, CLIENTS))

    fleet.failures.clear()
    fleet.run(125)

    assert not any(map(fleet.problems, CLIENTS))


@pytest.mark.ci
def test_fault_of_the_exporter_ends_a_rest_and_then_the_readiness(start: Start) -> None:
    fleet = start()
    fleet.probe("/health/ready?agent=c0")
    fleet.run_to_poll("c0")
    fleet.failures["c0", HEALTH] = Failure(FailureReason.DNS, "no such host")

    seconds = fleet.seconds_until(lambda: re.search(r"agent_ready{.*} 0", fleet.text("/metrics?agent=c0")))

    assert 45 <= seconds <= 51


@pytest.mark.ci
def test_probed_client_is_not_ready_if_its_polls_stall(start: Start, monkeypatch) -> None:
    monkeypatch.setattr(resting_clients, "WAIT_SECONDS", 0.0)
    fleet = start()
    fleet.probe("/health/ready?agent=c0")
    fleet.run_to_poll("c0")
    monkeypatch.setattr(Poller, "wants", lambda *_: False)

    assert fleet.seconds_until(lambda: fleet.probe("/health/ready?agent=c0").status_code == 503, step=5) < 55


@pytest.mark.ci
@pytest.mark.parametrize("path", ["/health/ready", "/health/live", "/health"])
def test_probe_gets_a_new_poll_and_the_usual_pace_for_a_while(start: Start, path: str) -> None:
    fleet = start()
    fleet.run_to_poll("c0")
    fleet.run(100)

    response = fleet.probe(f"{path}?agent=c0")

    assert (response.status_code, response.headers["Age"]) == (200, "0")
    fleet.run(5)
    assert fleet.gaps("c0", HEALTH, 100) == {5}
    fleet.run(30)
    assert fleet.gaps("c0", HEALTH, 250) == {120}


def test_first_probe_does_not_call_a_client_ready_that_died_during_its_rest(start: Start) -> None:
    fleet = start()
    fleet.run_to_poll("c0")
    fleet.cluster.kill("c0")
    fleet.run(6)

    response = fleet.probe("/health/ready?agent=c0")

    assert (response.status_code, json.loads(response.body)["reason"]) == (503, "unresponsive")


@pytest.mark.ci
@pytest.mark.parametrize(("path", "status"), [("/health/ready", 503), ("/health/live", 200)])
def test_probe_whose_poll_hangs_says_that_nothing_is_known_yet(start: Start, monkeypatch, path, status) -> None:
    monkeypatch.setattr(resting_clients, "WAIT_SECONDS", 0.0)
    fleet = start()
    fleet.run_to_poll("c0")
    fleet.cluster.pause("c0")
    fleet.run(6)

    response = fleet.probe(f"{path}?agent=c0")

    assert (response.status_code, json.loads(response.body)["reason"]) == (status, "starting")


def test_cluster_is_exported_before_all_clients_have_been_polled(start: Start, monkeypatch) -> None:
    monkeypatch.setattr("nomad_exporter.schedule.timetable.RAMP_PER_SECOND", 1)

    fleet = start(seconds=10)

    assert re.search(r"^nomad_cluster_has_leader{.*} 1", fleet.text("/metrics"), re.MULTILINE)
    assert "nomad_cluster_clients{" not in fleet.text("/metrics")
    assert fleet.text("/-/ready").startswith("agents not polled yet")


def cut_off(cluster: Cluster, name: str) -> None:
    cluster.partition(name, [SERVER.full_name])


@pytest.mark.ci
@pytest.mark.parametrize("fault", [Cluster.kill, Cluster.pause, cut_off])
@pytest.mark.parametrize(("size", "layout"), [(11, "listed"), (101, "discovered"), (2_001, "listed")])
def test_rest_does_not_delay_the_alert_about_a_lost_client(start: Start, size, layout, fault) -> None:
    fleet = start(size, layout=layout, timing=TIMING)
    fleet.run_to_poll("c0")
    fault(fleet.cluster, "c0")
    fleet.seconds_until(lambda: any(node.status == "down" for node in fleet.cluster.world.nodes["global"].values()))
    assert fleet.seconds_until(lambda: 'condition="lost"' in fleet.text("/metrics?name[]=nomad_node_condition")) <= 15

    fleet.run(REBOOT_SECONDS + TICK_SECONDS)

    assert fleet.alerts("c0") == {"NomadNodeDown"}


@pytest.mark.ci
@pytest.mark.parametrize("fault", [Cluster.kill, Cluster.pause])
def test_rest_does_not_delay_the_alert_about_a_client_whose_node_cannot_be_read(start: Start, fault) -> None:
    fleet = start(101, layout="listed")
    fleet.failures["/v1/nodes"] = Failure(FailureReason.TIMEOUT, "no response")
    fleet.run(60)
    fleet.run_to_poll("c0")
    fault(fleet.cluster, "c0")

    assert fleet.seconds_until(lambda: fleet.alerts("c0") == {"NomadAgentNotLive"}) <= REBOOT + TICK_SECONDS


@pytest.mark.ci
def test_rest_does_not_delay_the_alert_about_a_cut_off_client_that_the_servers_still_wait_for(start: Start) -> None:
    fleet = start(101, layout="listed", timing=replace(TIMING, heartbeat_grace=3600.0), seconds=120)
    fleet.run_to_poll("c0", SELF)
    cut_off(fleet.cluster, "c0")

    fleet.run(10 + 10 + 600 + TICK_SECONDS)  # The shortest TTL, the grace of the verdict, and the wait of the alert.
    due = fleet.exporter.app_state.record_with_alerts(fleet.loop.clock()).alerts.due

    assert [dict(labels)["alert"] for labels in due] == ["NomadOtherProblem"]


@pytest.mark.ci
def test_one_lost_poll_of_health_does_not_end_up(start: Start) -> None:
    fleet = start(101)
    fleet.run_to_poll("c0", SELF)
    fleet.run(44)
    fleet.failures["c0", HEALTH] = Failure(FailureReason.TIMEOUT, "no response")
    fleet.run_to_poll("c0")

    assert re.search(r"agent_up{.*} 1", fleet.text("/metrics?agent=c0"))


@pytest.mark.ci
def test_without_a_server_a_reboot_at_the_end_of_a_rest_raises_no_alert(start: Start) -> None:
    fleet = start(101, layout="without server")
    fleet.run_to_poll("c0")
    fleet.run(14)
    fleet.cluster.kill("c0")
    fleet.run(REBOOT - 6)
    assert not fleet.alerts("c0")

    fleet.run(10)

    assert fleet.alerts("c0") == {"NomadAgentNotLive"}


@pytest.mark.ci
def test_up_to_a_large_fleet_all_clients_with_trouble_keep_the_usual_intervals(start: Start, monkeypatch) -> None:
    monkeypatch.setattr(pace, "MAX_TROUBLED", 1)
    fleet = start(LARGE_FLEET)
    for name in CLIENTS:
        fleet.cluster.kill(name)
    fleet.run(20)

    assert fleet.gaps("c0", HEALTH, 30) == {5}


@pytest.mark.ci
@pytest.mark.parametrize("path", ["/health/ready", "/health/live", "/health"])
def test_up_to_a_large_fleet_a_probe_ends_the_rest_and_waits_for_no_poll(start: Start, path: str) -> None:
    fleet = start(LARGE_FLEET)
    fleet.run_to_poll("c0")
    fleet.run(12)
    respond_now = responder(lambda: fleet.exporter.app_state, fleet.loop.clock)

    response = asyncio.run(respond_now(get(f"{path}?agent=c0")))  # No simulated time passes, so no poll ends.

    assert response.status_code == 200
    assert b"starting" not in response.body
    fleet.run(5)
    assert fleet.gaps("c0", HEALTH, 30) == {5}


@pytest.mark.ci
@pytest.mark.parametrize(("size", "is_asked"), [(LARGE_FLEET, True), (LARGE_FLEET + 1, False)])
def test_only_a_large_fleet_saves_the_question_why_a_client_is_cut_off(start: Start, monkeypatch, size, is_asked):
    ask = MagicMock(side_effect=lambda reading, *_: reading)
    monkeypatch.setattr("nomad_exporter.agents.poller.with_rpc_error", ask)

    start(size, layout="without server")

    assert ask.called is is_asked
