"""Real programs accept the files of ``init``, and a real Prometheus scrapes every agent with them."""

from __future__ import annotations

import json
import re
import subprocess
import sys
from pathlib import Path
from urllib.parse import urlsplit

import pytest
import yaml

from tests.support import prometheus
from tests.support.agents import refusing
from tests.support.alertmanager import running_alertmanager
from tests.support.demo import running_demo
from tests.support.exporter import run
from tests.support.job_files import FIRST_RELEASE_WITH_ONCE, without_marked_lines
from tests.support.real_tools import require_tool
from tests.support.sentences import NOT_ASKED
from tests.support.waiting import eventually, eventually_equal
from tools.drill_nomad.cluster import release_of

pytestmark = pytest.mark.slow

ROOT = Path(__file__).parents[2]
GETTING_STARTED = (ROOT / "docs/guide/getting-started.md").read_text()


def init(directory, *arguments):
    """Run ``init``, assert that promtool and amtool accept its files, and return its output."""
    ended = run("init", str(directory), *arguments)
    assert ended.returncode == 0, ended.stderr
    subprocess.run([require_tool("promtool"), "check", "config", directory / "prometheus/prometheus.yml"], check=True)
    check_alertmanager(directory / "alertmanager/alertmanager.yml")
    return ended


def check_alertmanager(file):
    subprocess.run([require_tool("amtool"), "check-config", file], check=True)


@pytest.mark.parametrize(
    "flags",
    [pytest.param([], marks=pytest.mark.full), ["--acl", "--verify-https-client"]],
    ids=["plain", "ACLs and mutual TLS"],
)
def test_prometheus_scrapes_each_agent_of_two_regions_once(tmp_path, flags):
    require_tool("prometheus")
    with running_demo("--regions=2", "--servers=1", "--clients=1", *flags) as demo:
        eventually_equal(lambda: demo.get(f"{demo.exporter}/sd").text.count("targets"), 4)
        labels = [group["labels"] for group in demo.get(f"{demo.exporter}/sd").json()]
        address = urlsplit(demo.exporter).netloc

        ended = init(tmp_path / "setup", "--config.file", demo.config_file, "--exporter-address", address)

        assert NOT_ASKED not in ended.stderr
        assert ("nomad acl" in ended.stdout) is ("--acl" in flags)
        jobs = yaml.safe_load((tmp_path / "setup/prometheus/prometheus.yml").read_text())["scrape_configs"]
        agents = sorted((each["__meta_nomad_region"], each["__meta_nomad_agent"], 1.0) for each in labels)
        with prometheus.running(jobs, 5, tmp_path, interval="1s") as started:
            eventually_equal(lambda: started.query("up", "nomad_region", "agent"), [("", "", 1.0), *agents])


def test_odd_names_are_accepted_without_a_cluster_or_a_token(tmp_path):
    name = "a: [b] (c | \\d*#'\"é&"
    with refusing() as first, refusing() as second:
        seed = {"address": f"https://{first.host_port}", "cluster": name, "token_file": "missing"}
        agent = {"address": f"https://{second.host_port}", "cluster": name, "name": f"{name} #"}
        other = {"address": str(second), "cluster": "007"}
        (tmp_path / "exporter.yml").write_text(json.dumps({"discover": [seed, other], "agents": [agent]}))

        ended = init(tmp_path / "set up", f"--config.file={tmp_path}/exporter.yml")

    assert ended.stderr.count(f"{NOT_ASKED} (refused") == 2


@pytest.mark.parametrize(("driver", "keys"), [("docker", {"image", "network_mode"}), ("exec", {"command", "args"})])
def test_nomad_reads_the_job(tmp_path, driver, keys):
    nomad = require_tool("nomad")
    has_once = release_of(Path(nomad)) >= FIRST_RELEASE_WITH_ONCE
    with refusing() as address:
        run("init", str(tmp_path), "--nomad.discover", "--nomad.address", str(address))
        file = tmp_path / "nomad/exporter.nomad.hcl"
        if not has_once:
            file.write_text(without_marked_lines(file.read_text()))
        variables = ["-var=client=c1", "-var=source=x", "-var=network=10.0.0.0/16", f"-var=driver={driver}"]
        parse = [nomad, "job", "run", "-output", *variables, file]

        job = json.loads(subprocess.check_output(parse, env={"NOMAD_ADDR": str(address)}))["Job"]

    [task] = job["TaskGroups"][0]["Tasks"]
    assert job["NodePool"] == "all"
    constraints = [("${node.unique.name}", "=", "c1")]
    if has_once:
        constraints.append(("${attr.nomad.version}", "semver", ">= 1.10.2"))
    assert [(each["LTarget"], each["Operand"] or "=", each["RTarget"]) for each in job["Constraints"]] == constraints
    assert [bool(each.get("Once")) for each in task["Templates"]] == [False, has_once, has_once]
    assert set(task["Config"]) == keys
    assert bool(task["Artifacts"]) is (driver == "exec")
    assert 'allow: ["10.0.0.0/16"]' in task["Templates"][0]["EmbeddedTmpl"]


def test_settings_of_getting_started_need_no_change_without_acls_and_tls():
    [block] = re.findall(r"```ini\n(.+?)```", GETTING_STARTED, re.DOTALL)
    settings = dict(re.findall(r"^(\w+)=(.*)", block, re.MULTILINE))

    ended = run("--config.check", env=settings)

    assert (ended.returncode, ended.stderr) == (0, "")


def install_as_in_getting_started(folder, kind):
    """Do steps 4 and 5 below ``folder`` with the receivers of one kind, and return the stand-in for /etc/prometheus."""
    target = folder / "prometheus"
    target.mkdir()
    with refusing() as address:
        init(folder / "nomad-exporter/setup", "--nomad.address", str(address))
    [script] = re.findall(r"```sh\n(sudo ln .+?)echo ", GETTING_STARTED, re.DOTALL)
    script = script.replace("sudo ", "").replace("--group=prometheus", "").replace("/etc/", f"{folder}/")
    subprocess.run([require_tool("sh"), "-ec", script], check=True)
    [receivers] = [block for block in re.findall(r"```yaml\n(.+?)```", GETTING_STARTED, re.DOTALL) if kind in block]
    file = target / "alertmanager.yml"
    edited, count = re.subn(r"^receivers:\n(?: .*\n){3}", lambda _: receivers, file.read_text(), flags=re.MULTILINE)
    assert count == 1
    file.write_text(edited)
    return target


@pytest.mark.parametrize("kind", ["slack_configs", "webhook_configs"])
def test_files_of_getting_started_pass_its_checks(tmp_path, kind):
    target = install_as_in_getting_started(tmp_path, kind)

    file = target / "alertmanager.yml"
    update = run("init", str(tmp_path / "nomad-exporter/setup"), "--update", f"--alertmanager-file={file}")
    checked = subprocess.check_output([require_tool("promtool"), "check", "config", target / "prometheus.yml"])

    assert (update.returncode, update.stderr) == (0, "")
    assert b"3 rule files found" in checked
    check_alertmanager(file)
    named = set(re.findall(r"/etc/(nomad-exporter/setup/[\w./-]+)", GETTING_STARTED))
    assert {path for path in named if not (tmp_path / path).exists()} == set()


def test_example_webhook_prints_a_notification_of_alertmanager(tmp_path):
    command = [sys.executable, ROOT / "examples/print-notifications.py", "0"]
    output = tmp_path / "output"
    alert = {"labels": {"alertname": "Test"}, "annotations": {"summary": "two\nlines \x1b[2J"}}

    with output.open("wb") as stdout, subprocess.Popen(command, stdout=stdout) as webhook:
        try:
            eventually(lambda: output.read_text().endswith("/\n"))
            receiver = {"name": "pager", "webhook_configs": [{"url": output.read_text().split()[-1]}]}
            config = tmp_path / "alertmanager.yml"
            config.write_text(
                json.dumps({"route": {"receiver": "pager", "group_wait": "1ms"}, "receivers": [receiver]})
            )
            with running_alertmanager(tmp_path, config) as alertmanager:
                alertmanager.post([alert])
                eventually(lambda: output.read_text().endswith("}\n"))
        finally:
            webhook.terminate()

    printed = json.loads(output.read_text().partition("\n")[2])
    assert printed == {"receiver": "pager", "status": "firing", "alertname": "Test", **alert["annotations"]}


@pytest.mark.parametrize(
    ("program", "installed_as"),
    [("prometheus", "prometheus"), ("alertmanager", "prometheus-alertmanager"), ("amtool", "amtool")],
)
def test_documented_and_printed_flags_of_other_programs_exist(tmp_path, program, installed_as):
    with refusing() as address:
        printed = run("init", str(tmp_path), "--nomad.address", str(address)).stdout
    text = printed + "".join(page.read_text() for page in ROOT.glob("docs/**/*.md"))
    lines = re.findall(rf"^{program} --.*|^echo 'ARGS=.*{installed_as}$", text, re.MULTILINE)
    flags = set(re.findall(r'[ "](--[\w.-]+)', " ".join(lines)))

    ended = subprocess.run([require_tool(installed_as), "--help-long"], capture_output=True, text=True, check=True)

    assert flags
    assert flags <= set(re.findall(r"--[\w.-]+", ended.stdout + ended.stderr))
