"""The drill against real Nomad is safe to start, and notices a miss. These tests need no Nomad."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pytest

from nomad_exporter.jobs.judge.states import JobState
from nomad_exporter.jobs.read.troubles import Cause
from tests.support.waiting import PATIENCE
from tools.drill_nomad.__main__ import find_nomad
from tools.drill_nomad.agents import Ports, client_config, server_config
from tools.drill_nomad.cluster import DrillError
from tools.drill_nomad.incidents import INCIDENTS
from tools.drill_nomad.reports import Expected, Report, Sample, find_miss

PORTS = Ports(16000, 16001, 16002)
CLIENT = client_config("shared", PORTS, 1, PORTS, (2, 0))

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


@pytest.mark.parametrize("config", [server_config(PORTS, 1), CLIENT], ids=["server", "client"])
def test_agents_stay_on_loopback_and_demand_a_token(config) -> None:
    assert {config["bind_addr"], *config["advertise"].values()} == {"127.0.0.1"}
    assert config["disable_update_check"]
    assert not any(config["consul"][key] for key in ("auto_advertise", "server_auto_join", "client_auto_join"))
    assert config["acl"]["enabled"]


def test_clients_look_for_no_cloud() -> None:
    denied = CLIENT["client"]["options"]["fingerprint.denylist"].split(",")

    assert {"env_aws", "env_gce", "env_azure", "env_digitalocean"} <= set(denied)


@pytest.mark.slow
@pytest.mark.skipif(sys.platform != "linux", reason="the drill needs Linux")
def test_process_that_outlives_its_parent_is_killed() -> None:
    root = Path(__file__).parents[2]

    orphan = subprocess.check_output([sys.executable, "-c", LEAVE_AN_ORPHAN], cwd=root, text=True, timeout=PATIENCE)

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
