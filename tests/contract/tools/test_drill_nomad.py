"""The drill against real Nomad is safe to start, and notices a miss. These tests need no Nomad."""

from __future__ import annotations

import re
import subprocess
import sys
import threading
from ipaddress import ip_address
from pathlib import Path
from types import SimpleNamespace

import pytest
import requests

from nomad_exporter.cli.init import job as init_job
from nomad_exporter.jobs.causes import Cause
from nomad_exporter.jobs.states import JobState
from nomad_exporter.problems.kinds import Kind
from tests.support.waiting import PROCESS_PATIENCE
from tools.drill_nomad.__main__ import find_nomad, parse_arguments
from tools.drill_nomad.agents import CONSUL_SERVER, Layout, Ports, client_config, server_config
from tools.drill_nomad.alerts import expectations
from tools.drill_nomad.alerts.checks import CHECK_SCENARIOS, DEAD_CONSUL, WITHOUT_ACLS
from tools.drill_nomad.alerts.exporter_job import EXPORTER_JOB, on_loopback, patient_clients
from tools.drill_nomad.alerts.long_outage import LONG_OUTAGE
from tools.drill_nomad.alerts.monitoring import alertmanager_config, find_programs, gossip_flags
from tools.drill_nomad.alerts.notifications import (
    Alert,
    ExpectedMessages,
    FaultTimes,
    Notification,
    find_misses,
    share_out,
)
from tools.drill_nomad.alerts.run import playable
from tools.drill_nomad.alerts.scenarios import FAULT_SCENARIOS, JOBS
from tools.drill_nomad.alerts.table import Result, format_results
from tools.drill_nomad.cluster import Cluster, DrillError, reserved_ports
from tools.drill_nomad.consul import consul_config
from tools.drill_nomad.incidents import INCIDENTS
from tools.drill_nomad.reports import Expected, Report, Sample, find_miss
from tools.drill_nomad.steps import Stage

ROOT = Path(__file__).parents[3]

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
subprocess.run("sleep 600 >/dev/null 2>&1 & echo $!", shell=True, start_new_session=True)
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


def test_only_patient_clients_change_the_retries_of_templates() -> None:
    layout = Layout(["monitor", "shared"], patient_clients=["monitor"])

    assert "template" in client_config("monitor", layout, PORTS, (2, 0))["client"]
    assert "template" not in client_config("shared", layout, PORTS, (2, 0))["client"]


@pytest.mark.parametrize(("release", "expected"), [("1.10.1", ["monitor"]), ("1.10.2+ent", []), ("2.0.0", [])])
def test_client_of_the_exporter_is_patient_only_on_a_nomad_without_once(tmp_path, release, expected) -> None:
    nomad = tmp_path / "nomad"
    nomad.write_text(f"#!/bin/sh\necho Nomad v{release}\n")
    nomad.chmod(0o755)

    assert patient_clients("monitor", nomad) == expected


def test_job_of_the_exporter_runs_only_on_loopback() -> None:
    assert on_loopback('listen: [":9441"]', 9441) == 'listen: ["127.0.0.1:9441"]'
    with pytest.raises(DrillError, match="must listen at"):
        on_loopback('listen: ["0.0.0.0:9441"]', 9441)


def test_long_outage_has_acls_and_is_played_only_on_request(monkeypatch) -> None:
    monkeypatch.setattr(sys, "argv", ["drill"])

    assert LONG_OUTAGE.has_acls
    assert LONG_OUTAGE.name not in parse_arguments().scenarios


def test_long_outage_names_a_job_and_kinds_that_exist() -> None:
    forbidden = {kind for incident in LONG_OUTAGE.incidents for kind in incident.never_kinds}

    assert init_job.NAME == EXPORTER_JOB
    assert forbidden <= {kind.name.lower() for kind in Kind}


def test_docker_driver_talks_only_to_the_drill() -> None:
    assert {"docker": [{"config": [{"endpoint": f"tcp://127.0.0.1:{PORTS.docker}"}]}]} in CLIENT["plugin"]


@pytest.mark.slow
def test_clusters_side_by_side_share_no_port() -> None:
    with reserved_ports() as first, reserved_ports() as second:
        assert not set(first) & set(second)


@pytest.mark.ci
@pytest.mark.slow
@pytest.mark.skipif(sys.platform != "linux", reason="the drill needs Linux")
def test_process_that_outlives_its_parent_is_killed() -> None:
    orphan = subprocess.check_output(
        [sys.executable, "-c", LEAVE_AN_ORPHAN], cwd=ROOT, text=True, timeout=PROCESS_PATIENCE
    )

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


def sent(at: float, text: str = "c1 is down", receiver: str = "tickets", **labels: str) -> Notification:
    return Notification(
        at, receiver, f"[WARNING] {text}", text, [Alert({"alertname": "NomadNodeDown", **labels}, text)]
    )


def ended(at: float, receiver: str = "tickets") -> Notification:
    return Notification(at, receiver, "[ENDED] c1", "c1", [Alert({"alertname": "NomadNodeDown"}, "", is_firing=False)])


EXPECTED = ExpectedMessages({"tickets": ["c1"]}, cause="down")
TIMES = FaultTimes(began=0, repaired=600, seen_repaired=630)


@pytest.mark.parametrize(
    ("notifications", "story"),
    [
        ([], "nothing"),
        ([sent(60)], "warning"),
        ([sent(60), sent(90), ended(700)], "warning, warning, all-clear"),
        ([sent(60), ended(700), sent(800)], "warning, all-clear, warning"),
        ([sent(60), ended(700), ended(710)], "warning, all-clear, all-clear"),
    ],
)
def test_anything_but_one_warning_and_one_all_clear_is_a_miss(notifications, story: str) -> None:
    assert find_misses(EXPECTED, notifications, TIMES) == [f"tickets must get warning, all-clear (got {story})"]


@pytest.mark.parametrize(
    ("stray", "story"), [(sent(60, receiver="pager"), "warning"), (ended(700, "pager"), "all-clear")]
)
def test_any_message_to_another_receiver_is_a_miss(stray: Notification, story: str) -> None:
    assert find_misses(EXPECTED, [sent(60), stray, ended(700)], TIMES) == [f"pager must get nothing (got {story})"]


def test_messages_at_their_deadlines_are_in_time() -> None:
    assert find_misses(EXPECTED, [sent(180), ended(870)], TIMES) == []


@pytest.mark.parametrize(
    ("warning", "miss"),
    [
        (sent(181), "must be notified within 180s (got 181s)"),
        (sent(-5), "must be notified within 180s (got -5s)"),
        (sent(60, "a job is down")._replace(text="Perhaps c1 is the cause."), "was not told: c1"),
        (sent(60)._replace(title="[WARNING] down", text="1 more"), "was not told: c1"),
        (sent(60)._replace(title="[WARNING] c1"), "must get a title with down (got [WARNING] c1)"),
        (sent(60, severity="critical"), "must get a title that begins with [CRITICAL] (got [WARNING] c1 is down)"),
        (sent(60, "c1 is down".ljust(111)), "must get a title of at most 120 characters (got 121)"),
        (sent(60)._replace(text="c1".ljust(3501)), "must get a text of 1 to 3500 characters (got 3501)"),
        (
            sent(60)._replace(alerts=[*sent(60).alerts, *ended(60).alerts]),
            "was told that the lasting fault is resolved (NomadNodeDown)",
        ),
    ],
)
def test_late_vague_and_long_warnings_are_misses(warning: Notification, miss: str) -> None:
    assert find_misses(EXPECTED, [warning, ended(700)], TIMES) == [f"tickets {miss}"]


@pytest.mark.parametrize(
    ("at", "times", "miss"),
    [
        (599, TIMES, "tickets got an all-clear before the repair"),
        (620, TIMES, "tickets must get the all-clear within 240s (got -10s)"),
        (871, TIMES, "tickets must get the all-clear within 240s (got 241s)"),
        (700, TIMES._replace(seen_repaired=None), "the exporter has not seen the repair"),
    ],
)
def test_early_and_late_all_clears_are_misses(at: float, times: FaultTimes, miss: str) -> None:
    assert find_misses(EXPECTED, [sent(60), ended(at)], times) == [miss]


@pytest.mark.parametrize(("jobs", "is_missed"), [(["db"], False), ([], True), (["web"], True), (["db", "db"], True)])
def test_partial_repair_is_one_warning_about_the_rest(jobs: list[str], is_missed: bool) -> None:
    expected_messages = ExpectedMessages({"tickets": ["c1"]}, still_broken=["db"])
    updates = [sent(400, f"{job} is down", nomad_job=job) for job in jobs]

    assert (
        bool(find_misses(expected_messages, [sent(60), *updates, ended(700)._replace(title="[ENDED] db")], TIMES))
        == is_missed
    )


@pytest.mark.parametrize(
    ("expected_messages", "updates"),
    [
        (ExpectedMessages({"tickets": []}, subject="db"), []),
        (ExpectedMessages({"tickets": []}, still_broken=["db"]), [sent(400, "db", nomad_job="db")]),
    ],
)
def test_all_clear_about_another_subject_is_a_miss(
    expected_messages: ExpectedMessages, updates: list[Notification]
) -> None:
    misses = find_misses(expected_messages, [sent(60, "db"), *updates, ended(700)], TIMES)

    assert misses == ["tickets must get a title with db (got [ENDED] c1)"]


@pytest.mark.parametrize(
    ("answers", "misses"),
    [
        (["200", "200", "200"], []),
        (["200", "503", "200"], ["health must match 200 until 6s (got '503' after 2s)"]),
        (["200", "200", None], ["health must match 200 until 6s (got '(no answer)' after 4s)"]),
    ],
)
def test_break_in_an_output_is_a_miss(monkeypatch, tmp_path, answers: list[str | None], misses: list[str]) -> None:
    stage = Stage("web", [], Cluster(Path("nomad"), tmp_path, LAYOUT, PORTS), str, threading.Event())
    pauses: list[float] = []
    monkeypatch.setattr(stage, "pause", pauses.append)
    monkeypatch.setattr(expectations, "time", SimpleNamespace(monotonic=lambda: sum(pauses)))

    def health(_: Stage) -> str:
        answer = answers[len(pauses)]
        if answer is None:
            raise requests.ConnectionError
        return answer

    expectations.expect_until(health, "200", 6)(stage)

    assert stage.misses == misses


def test_text_may_count_the_alerts_that_do_not_fit() -> None:
    assert sent(60)._replace(text="Alertmanager lists 9 more.").says("c1")


def test_every_incident_that_notifies_is_repaired() -> None:
    incidents = [each for scenario in (*FAULT_SCENARIOS, *CHECK_SCENARIOS, WITHOUT_ACLS) for each in scenario.incidents]
    incidents += LONG_OUTAGE.incidents

    assert [each.name for each in incidents if each.expected_messages.texts and not each.repair] == []


def test_every_notification_belongs_to_an_incident() -> None:
    run = sent(1, nomad_job="backup/periodic-1")
    server = sent(2, member="server-3.global")
    stray = sent(3, nomad_job="backup-2")

    assert share_out([run, server, stray], [{"backup"}, {"server-3"}, set()]) == [[run], [server], [stray]]


def test_name_of_a_job_does_not_pass_for_its_cause() -> None:
    for incident in JOBS.incidents:
        for name, cause in incident.expected_messages.texts.values():
            assert not re.search(cause, f"Job default/{name} is down.")


def test_drill_finds_the_team_route_in_the_shipped_file() -> None:
    config = alertmanager_config((ROOT / "prometheus/alertmanager.yml").read_text(), PORTS)

    assert "'receiver': 'shop'" in repr(config["route"])


def test_alertmanagers_gossip_only_with_their_peers_on_loopback() -> None:
    assert gossip_flags("127.0.0.1", ["127.0.0.1"], PORTS) == ["--cluster.listen-address="]
    assert gossip_flags("127.0.0.1", ["127.0.0.1", "127.0.0.2"], PORTS) == [
        f"--cluster.listen-address=127.0.0.1:{PORTS.alertmanager_gossip}",
        f"--cluster.advertise-address=127.0.0.1:{PORTS.alertmanager_gossip}",
        f"--cluster.peer=127.0.0.2:{PORTS.alertmanager_gossip}",
    ]


def test_alertmanager_on_the_path_is_preferred_to_that_of_debian(monkeypatch, tmp_path) -> None:
    for name in ("prometheus", "prometheus-alertmanager", "alertmanager"):
        (tmp_path / name).touch(mode=0o755)
    monkeypatch.setenv("PATH", str(tmp_path))

    assert find_programs(None).alertmanager == str(tmp_path / "alertmanager")


def test_table_has_each_message_and_the_repair_with_their_times() -> None:
    result = Result("client-dies", TIMES._replace(began=10), [sent(105), ended(760)], misses=[])

    table = format_results("clients", [result], seconds=720, loads=[1.0])

    assert table.strip().splitlines()[-4:] == [
        "| client-dies | ok | 1:35 | tickets | [WARNING] c1 is down |",
        "| client-dies | ok | 9:50 |  | the repair begins |",
        "| client-dies | ok | 10:20 |  | the exporter has seen the repair |",
        "| client-dies | ok | 12:30 | tickets | [ENDED] c1 |",
    ]
