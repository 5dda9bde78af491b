"""The demo as users run it: the command in its own process, on free ports of the loopback interface."""

from __future__ import annotations

import contextlib
import re
import signal
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import IO
from urllib.parse import urlsplit

import requests

from nomad_sim.incidents.catalogue import INCIDENTS
from tests.support.exporter import command, environment, send
from tests.support.waiting import PATIENCE, eventually

FREE_PORTS = ("--port", "0", "--control-port", "0", "--exporter-port", "0", "--prometheus-port", "0")

WITH_TLS = [name for name, incident in INCIDENTS.items() if incident.alerts and incident.requirements.tls]
"""The incidents with alerts that need a demo with TLS. tests/system/test_alerts.py plays them."""

RETRIES = 2
"""Restarts of a demo that finds a port in use, because another process may take a port that was free."""

_PORT_IN_USE = re.compile(r"port \d+ is in use|address already in use", re.IGNORECASE)
"""The errors of the demo, the exporter and Prometheus about such a port."""

_END_OF_BANNER = "Ctrl-C"


@dataclass
class Demo:
    """A running demo and its banner."""

    process: subprocess.Popen[str]
    banner: str

    def banner_value(self, name: str) -> str:
        """Return the value of a row of the banner."""
        found = re.search(rf"^  {re.escape(name)} +(.+)$", self.banner, re.MULTILINE)
        assert found, f"no row {name!r} in: {self.banner}"
        return found[1]

    @property
    def exporter(self) -> str:
        return self.banner_value("status page").rstrip("/")

    @property
    def control(self) -> str:
        return self.banner_value("control page").rstrip("/")

    @property
    def prometheus(self) -> str:
        return "{0.scheme}://{0.netloc}".format(urlsplit(self.banner_value("Prometheus")))

    @property
    def config_file(self) -> str:
        """The path of the exporter's configuration."""
        return self.banner_value("check quorum").split()[3]

    def get(self, url: str) -> requests.Response:
        return send("GET", url)

    def agents(self) -> dict[str, list[str]]:
        """Return the fields of each agent on the control page by name: role, state and URL."""
        lines = self.get(self.control).text.partition("\n\n")[0].splitlines()
        return {line.split()[0]: line.split()[1:] for line in lines}

    def do(self, name: str, fault: str) -> requests.Response:
        return send("POST", f"{self.control}/{name}/{fault}")

    def run_incident(self, path: str) -> requests.Response:
        """Run an incident, ``leader-killed``, or one of its steps, ``leader-killed/2``."""
        return self.do("incidents", path)

    def run_step(self, incident: str, number: int) -> requests.Response:
        """Run a step of an incident as soon as the control page no longer waits for the previous step."""
        eventually(lambda: "<button disabled>Next step" not in self._control_page(), 3 * PATIENCE)
        return self.run_incident(f"{incident}/{number}")

    def _control_page(self) -> str:
        return send("GET", self.control, headers={"Accept": "text/html"}).text

    def roles(self) -> dict[str, str]:
        """Return the agent of each role in the incident that began last."""
        page = self.get(f"{self.control}/incidents").text
        roles = re.search(r"^  roles: (.+)$", page, re.MULTILINE)
        assert roles, f"no roles in: {page}"
        pairs = [part.partition(" ") for part in roles[1].split(", ")]
        return {role: name for role, _, name in pairs}

    def stop(self, number: signal.Signals = signal.SIGINT) -> int:
        """Send a signal and return the exit code."""
        self.process.send_signal(number)
        return self.process.wait(PATIENCE)


@contextlib.contextmanager
def running_demo(*arguments: str, env: Mapping[str, str] | None = None) -> Iterator[Demo]:
    """Run a demo until the end of the block; the demo is ready at its start.

    Fail if the demo exits at its start, unless the cause is a port in use.
    """
    for _ in range(1 + RETRIES):
        with tempfile.TemporaryFile("w+") as log:
            demo = _start(arguments, env, log)
            try:
                if _END_OF_BANNER in demo.banner:
                    yield demo
                    return
            finally:
                _stop(demo.process)
                log.seek(0)
                errors = log.read()
                sys.stderr.write(errors)
        if not _PORT_IN_USE.search(errors):
            break
    raise AssertionError(f"the demo exited: {demo.banner}{errors}")


def _start(arguments: Sequence[str], env: Mapping[str, str] | None, log: IO[str]) -> Demo:
    """Start a demo whose standard error is ``log``. Return it when it has printed its banner or has exited."""
    process = subprocess.Popen(
        command("demo", *FREE_PORTS, *arguments), env=environment(env), stdout=subprocess.PIPE, stderr=log, text=True
    )
    assert process.stdout
    lines = []
    for line in process.stdout:
        lines.append(line)
        if line.startswith(_END_OF_BANNER):
            break
    return Demo(process, "".join(lines))


def _stop(process: subprocess.Popen[str]) -> None:
    assert process.stdout
    process.terminate()
    process.wait(PATIENCE)
    process.stdout.close()
