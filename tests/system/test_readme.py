"""The README's commands for one agent, as they stand, in a network namespace with a simulated cluster."""

from __future__ import annotations

import contextlib
import os
import re
import shutil
import subprocess
import sys
import sysconfig
from pathlib import Path

import pytest

from tests.support.exporter import command
from tests.support.namespaces import require_unshare
from tests.support.real_tools import require_module, require_tool
from tests.support.waiting import LONG_INTERVAL, PATIENCE, PROCESS_PATIENCE, eventually, eventually_equal

pytestmark = pytest.mark.slow

ROOT = Path(__file__).parents[2]
README = (ROOT / "README.md").read_text()
ONE_AGENT, _, THE_CLUSTER = README.partition("\n## Monitor one agent\n")[2].partition("\n## Monitor the cluster\n")
SETUP, SESSION, SCRAPE_JOB = re.findall(r"```\w+\n(.+?)```", ONE_AGENT, re.DOTALL)
*INSTALLATION, START = SETUP.splitlines()

WITHOUT_AN_INDEX = {
    "PYTHONPATH": sysconfig.get_path("purelib"),
    "PIP_NO_INDEX": "true",
    "PIP_NO_BUILD_ISOLATION": "false",  # pip reads this variable inverted.
}
"""Variables with which the libraries of the tests take the place of a package index."""


class Machine:
    """Runs commands in the network of the process ``agent``, and in a copy of the checkout below ``home``."""

    def __init__(self, agent, home):
        self.home = home
        self._shell = [require_tool("nsenter"), f"--target={agent.pid}", "--net", require_tool("bash"), "-ec"]
        path = f"{Path(sys.executable).parent}:{os.environ['PATH']}"
        self._options = {"cwd": home / "checkout", "env": {"HOME": str(home), "PATH": path, **WITHOUT_AN_INDEX}}

    def run(self, script):
        return subprocess.run([*self._shell, script], capture_output=True, text=True, **self._options)

    @contextlib.contextmanager
    def running(self, script):
        # bash replaces itself with its only command, which therefore gets the signal.
        with subprocess.Popen([*self._shell, script], **self._options) as process:
            try:
                yield
            finally:
                process.terminate()

    def wait_for(self, script):
        """Repeat a command until it succeeds."""
        eventually(lambda: self.run(script).returncode == 0, PROCESS_PATIENCE, LONG_INTERVAL)


@pytest.fixture(scope="module")
def machine(tmp_path_factory):
    """Yield a machine on which the exporter is installed, and a cluster of three servers and two clients runs."""
    require_tool("curl")
    require_module("build")  # It comes together with the setuptools that pip needs.
    home = tmp_path_factory.mktemp("home")
    ignored = shutil.ignore_patterns(".*", "build", "dist", "tests", "*.egg-info", "__pycache__")
    shutil.copytree(ROOT, home / "checkout", symlinks=True, ignore=ignored)
    in_new_network = [require_unshare(), "--net", "sh", "-ec", f'{require_tool("ip")} link set lo up; exec "$@"', "sh"]
    demo = command("demo", "--port=4646", "--exporter=false")
    with subprocess.Popen([*in_new_network, *demo], stdout=subprocess.PIPE) as agent:
        try:
            assert agent.stdout.readline(), "the demo has exited"
            machine = Machine(agent, home)
            installed = machine.run("\n".join(INSTALLATION))
            assert installed.returncode == 0, installed.stderr
            yield machine
        finally:
            agent.terminate()


@pytest.fixture
def exporter(machine):
    with machine.running(START):
        machine.wait_for("curl --fail localhost:9441/health/ready")
        yield


def without_names_and_values(output):
    """Leave out what depends on the machine and on the elections."""
    return re.sub(r'(?<=agent=)"[^"]+"|(?<=} )\d+', "", output).strip()


@pytest.mark.parametrize("example", SESSION.split("$ ")[1:], ids=["metrics", "health"])
@pytest.mark.usefixtures("exporter")
def test_request_prints_what_the_readme_shows(machine, example):
    request, _, output = example.partition("\n")

    eventually_equal(lambda: without_names_and_values(machine.run(request).stdout), without_names_and_values(output))


@pytest.mark.usefixtures("exporter")
def test_probes_succeed(machine):
    paths = re.findall(r"\| `(/.+?)` \|", ONE_AGENT)

    assert [machine.run(f"curl --fail localhost:9441{path}").returncode for path in paths] == [0, 0, 0]


@pytest.mark.usefixtures("exporter")
def test_prometheus_scrapes_the_agent(machine):
    (machine.home / "prometheus.yml").write_text(f"global: {{scrape_interval: 1s}}\n{SCRAPE_JOB}")
    prometheus = f"{require_tool('prometheus')} --config.file ~/prometheus.yml --storage.tsdb.path ~/data"
    query = f"{require_tool('promtool')} query instant http://localhost:9090 nomad_agent_up"

    with machine.running(prometheus):
        eventually(lambda: "} => 1 " in machine.run(query).stdout, PROCESS_PATIENCE, LONG_INTERVAL)


def test_one_more_flag_monitors_the_cluster(machine):
    [flag] = re.findall(r"^Add `(--.+?)`", THE_CLUSTER, re.MULTILINE)
    count = "curl localhost:9441/metrics | grep --count '^nomad_agent_up{.*} 1.0$'"

    with machine.running(f"{START} {flag}"):
        machine.wait_for("curl --fail localhost:9441/-/ready")
        eventually_equal(lambda: machine.run(count).stdout, "5\n", PATIENCE, LONG_INTERVAL)
