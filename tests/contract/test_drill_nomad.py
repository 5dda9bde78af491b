"""The drill against real Nomad is safe to start, and notices a miss. These tests need no Nomad."""

from __future__ import annotations

import re
import subprocess
import sys
from ipaddress import ip_address
from pathlib import Path

import pytest

from nomad_exporter.jobs.judge.states import JobState
from nomad_exporter.jobs.read.troubles import Cause
from tests.support.waiting import PATIENCE
from tools.drill_nomad.__main__ import find_nomad
from tools.drill_nomad.agents import CONSUL_SERVER, Layout, Ports, client_config, server_config
from tools.drill_nomad.alerts.checks import CHECK_SCENARIOS, DEAD_CONSUL, WITHOUT_ACLS
from tools.drill_nomad.alerts.monitoring import alertmanager_config
from tools.drill_nomad.alerts.notifications import Alert, Notification, Told, find_misses, share_out
from tools.drill_nomad.alerts.run import playable
from tools.drill_nomad.alerts.scenarios import FAULT_SCENARIOS, JOBS
from tools.drill_nomad.alerts.table import Result, format_results
from tools.drill_nomad.cluster import DrillError, reserved_ports
from tools.drill_nomad.consul import consul_config
from tools.drill_nomad.incidents import INCIDENTS
from tools.drill_nomad.reports import Expected, Report, Sample, find_miss

ROOT = Path(__file__).parents[2]

PORTS = Ports(*range(16000, 16000 + len(Ports._fields)))
LAYOUT = Layout(["shared"], ["server-1", "server-2"], docker_clients=["shared"])
SERVER = server_config("server-1", LAYOUT, PORTS)
CLIENT = client_config("shared", LAYOUT, PORTS, (2, 0))

LOOP = Expected("crash_looping", "exited")
NO_FAULT = Expected("running", detours=("starting",))
REPORTS = {
    "r": Report("running"),
    "s": Report("starting"),
    "L": Report("crash_looping", cause="exited"),
    "?": Report("crash_looping", cause="unknown"),
}

LEAVE_AN_ORPHAN = """
import subprocess
from tools.drill_nomad import leftovers
leftovers.adopt_orphans()
subprocess.run("sleep 60 >/dev/null 2>&1 & echo $!", shell=True, start_new_session=True)
leftovers.kill_descendants()
"""


@pytest.mark.parametrize("config", [SERVER, CLIENT], ids=["server", "client"])
def test_agents_stay_on_loopback_and_demand_a_token(config) -> None:
    assert all(ip_address(host).is_loopback for host in (config["bind_addr"], *config["advertise"].values()))
    assert config["disable_update_check"]
    assert not any(config["consul"][key] for key in ("auto_advertise", "server_auto_join", "client_auto_join"))
    assert config["acl"]["enabled"]


def test_usual_scenarios_have_acls() -> None:
    assert all(scenario.has_acls for scenario in (*FAULT_SCENARIOS, *CHECK_SCENARIOS))


@pytest.mark.parametrize("machine", [CONSUL_SERVER, "shared"])
def test_consul_stays_on_loopback_and_demands_a_token(machine: str) -> None:
    config = consul_config(machine, LAYOUT, PORTS, token="")

    assert all(ip_address(config[key]).is_loopback for key in ("bind_addr", "client_addr"))
    assert config["disable_update_check"]
    assert (config["acl"]["enabled"], config["acl"]["default_policy"]) == (True, "deny")


@pytest.mark.parametrize("consul", [None, Path("consul")])
def test_clients_look_for_no_cloud(consul: Path | None) -> None:
    config = client_config("shared", LAYOUT._replace(consul=consul), PORTS, (2, 0))
    denied = config["client"]["options"]["fingerprint.denylist"].split(",")

    assert {"env_aws", "env_gce", "env_azure", "env_digitalocean"} <= set(denied)


def test_docker_driver_talks_only_to_the_drill() -> None:
    assert {"docker": [{"config": [{"endpoint": f"tcp://127.0.0.1:{PORTS.docker}"}]}]} in CLIENT["plugin"]


@pytest.mark.slow
def test_clusters_side_by_side_share_no_port() -> None:
    with reserved_ports() as first, reserved_ports() as second:
        assert not set(first) & set(second)


@pytest.mark.slow
@pytest.mark.skipif(sys.platform != "linux", reason="the drill needs Linux")
def test_process_that_outlives_its_parent_is_killed() -> None:
    orphan = subprocess.check_output([sys.executable, "-c", LEAVE_AN_ORPHAN], cwd=ROOT, text=True, timeout=PATIENCE)

    assert not Path("/proc", str(int(orphan))).exists()


@pytest.mark.parametrize(
    ("variable", "message"),
    [("", "no nomad program is on the PATH"), ("/no/nomad", r"NOMAD must be the path .* \(got /no/nomad\)")],
)
def test_missing_nomad_is_named(monkeypatch, tmp_path, variable: str, message: str) -> None:
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setenv("NOMAD", variable)

    with pytest.raises(DrillError, match=message):
        find_nomad()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("consul", "reason"),
    [
        ("", "no consul program is on the PATH"),
        ("Consul v1.7.3", "Consul must be 1.8 or later for Nomad 2.0 (got 1.7)"),
    ],
)
def test_incidents_with_consul_are_left_out_with_the_reason(monkeypatch, capsys, tmp_path, consul, reason) -> None:
    for name, version in (("nomad", "Nomad v2.0.5"), ("consul", consul)):
        (tmp_path / name).write_text(f"#!/bin/sh\necho {version}\n")
        (tmp_path / name).chmod(0o755 if version else 0o644)
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.delenv("CONSUL", raising=False)

    [kept] = playable([DEAD_CONSUL, WITHOUT_ACLS], tmp_path / "nomad")

    assert [incident.name for incident in kept.incidents] == ["nomad-all-fail", "nomad-one-fails"]
    assert f"Left out: the incidents with Consul in dead-consul, because {reason}" in capsys.readouterr().out


def test_incidents_expect_states_and_causes_that_exist() -> None:
    assert {incident.expected.state for incident in INCIDENTS} <= set(JobState)
    assert {incident.expected.cause for incident in INCIDENTS} <= {"", *Cause}


@pytest.mark.parametrize(
    ("expected", "history", "miss"),
    [
        (LOOP, "rsLLL", ""),
        (LOOP, "rsssL", "says it only after 4s, instead of 3s"),
        (LOOP, "rLsLL", "says [starting] after 2s"),
        (LOOP, "r????", "says [crash_looping, unknown] in the end"),
        (LOOP, "", "was never read"),
        (NO_FAULT, "rsrrr", ""),
        (NO_FAULT, "rLrrr", "says [crash_looping, exited] after 1s"),
        (NO_FAULT, "rssss", "says [starting] in the end"),
    ],
)
def test_late_broken_and_false_reports_are_misses(expected: Expected, history: str, miss: str) -> None:
    samples = [Sample(second, REPORTS[letter]) for second, letter in enumerate(history)]

    assert find_miss(expected, samples, last_step=0, deadline=3) == miss


def sent(at: float, text: str = "c1 is down", receiver: str = "tickets", *, is_firing: bool = True, **labels: str):
    return Notification(at, receiver, [Alert({"alertname": "NomadNodeDown", **labels}, text, is_firing)])


@pytest.mark.parametrize(
    ("notifications", "misses"),
    [
        ([sent(180)], []),
        ([], ["tickets must get one notification (got 0)"]),
        ([sent(60), sent(90)], ["tickets must get one notification (got 2)"]),
        ([sent(181)], ["tickets must be notified within 180s (got 181s)"]),
        ([sent(-5)], ["tickets must be notified within 180s (got -5s)"]),
        ([sent(60, "a job is down")], ["tickets was not told: c1"]),
        ([sent(60), sent(60, receiver="pager")], ["pager must get no notification (got 1)"]),
        (
            [sent(60), sent(90, is_firing=False)],
            ["tickets was told that the lasting fault is resolved (NomadNodeDown)"],
        ),
    ],
)
def test_late_repeated_and_vague_notifications_are_misses(notifications, misses: list[str]) -> None:
    assert find_misses(Told({"tickets": ["c1"]}), notifications, began=0) == misses


@pytest.mark.parametrize(("ends", "is_missed"), [([500], False), ([], True), ([200], True)])
def test_missing_or_early_end_of_a_repaired_fault_is_a_miss(ends: list[float], is_missed: bool) -> None:
    told = Told({"tickets": ["c1"]}, is_mended=True, mended_after=240)
    notifications = [sent(60), *(sent(at, is_firing=False) for at in ends)]

    assert bool(find_misses(told, notifications, began=0)) == is_missed


def test_every_notification_belongs_to_an_incident() -> None:
    run = sent(1, nomad_job="backup/periodic-1")
    server = sent(2, member="server-3.global")
    stray = sent(3, nomad_job="backup-2")

    assert share_out([run, server, stray], [{"backup"}, {"server-3"}, set()]) == [[run], [server], [stray]]


def test_name_of_a_job_does_not_pass_for_its_cause() -> None:
    for incident in JOBS.incidents:
        for name, cause in incident.told.texts.values():
            assert not re.search(cause, f"Job default/{name} is down.")


def test_drill_finds_the_team_route_in_the_shipped_file() -> None:
    config = alertmanager_config((ROOT / "prometheus/alertmanager.yml").read_text(), PORTS)

    assert "'receiver': 'shop'" in repr(config["route"])


def test_table_has_delay_count_and_text() -> None:
    result = Result("client-dies", 10, [sent(105), sent(400, is_firing=False)], misses=[])

    table = format_results("clients", [result], seconds=720, loads=[1.0])

    assert "| client-dies | ok | tickets | 1:35, 6:30 (resolved) | 1 | NomadNodeDown: c1 is down |" in table
