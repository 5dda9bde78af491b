"""The exporter as users run it: the command in a process of its own."""

from __future__ import annotations

import contextlib
import os
import re
import signal
import subprocess
import sys
import threading
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from typing import Any

import requests
from prometheus_client.parser import text_string_to_metric_families

from tests.support.waiting import PATIENCE, PROCESS_PATIENCE

POLL_ONCE = ("--poll.interval", "24h", "--poll.health-interval", "24h", "--poll.timeout", "1h")
"""Flags with which an exporter keeps the answers of its first polls, and no poll times out on a busy machine."""


def send(method: str, url: str, *, timeout: float = PATIENCE, **arguments: Any) -> requests.Response:
    """Send a request and return its response."""
    with requests.Session() as session:
        session.trust_env = False  # pytest changes the environment while other threads would read it.
        return session.request(method, url, timeout=timeout, **arguments)


@dataclass
class Exporter:
    """A running exporter; ``log`` has the lines that it has logged so far."""

    process: subprocess.Popen[str]
    log: list[str] = field(default_factory=list)
    url: str = ""
    _grown: threading.Condition = field(default_factory=threading.Condition)

    def get(self, path: str, **arguments: object) -> requests.Response:
        return send("GET", self.url + path, **arguments)

    def samples(self, name, **query):
        """Scrape, and return the samples of one name."""
        # Parsing a whole page would keep this process from serving its agents.
        lines = re.findall(rf"\n{name}[{{ ].*", self.get("/metrics", params=query).text)
        return [sample for family in text_string_to_metric_families("".join(lines)) for sample in family.samples]

    def wait_for_line(self, pattern: str) -> str:
        """Return the first line of the log that matches ``pattern``; wait until there is one."""
        with self._grown:
            found = self._grown.wait_for(lambda: next(filter(re.compile(pattern).search, self.log), None), PATIENCE)
        assert found, f"no line with {pattern!r} in: {self.log}"
        return found

    def wait_for_start(self) -> str:
        """Return the line that reports the start."""
        with self._grown:
            self._grown.wait_for(lambda: self.log, PROCESS_PATIENCE)
        return self.wait_for_line("started")

    def stop(self, number: signal.Signals = signal.SIGTERM) -> int:
        """Send the signal and return the exit code."""
        self.process.send_signal(number)
        return self.process.wait(PATIENCE)

    def read_log(self) -> None:
        """Append the lines of the process to ``log`` until the process closes its output."""
        assert self.process.stderr
        for line in self.process.stderr:
            with self._grown:
                self.log.append(line.rstrip("\n"))
                self._grown.notify_all()


def environment(extra: Mapping[str, str] | None = None) -> dict[str, str]:
    """Return the environment without variables of Nomad and the exporter, and with ``extra``."""
    inherited = {name: value for name, value in os.environ.items() if not name.startswith(("NOMAD_", "CONSUL_"))}
    return {**inherited, **(extra or {})}


def command(*arguments: str) -> list[str]:
    """Return the command line of the exporter with these arguments."""
    return [sys.executable, "-m", "nomad_exporter", *arguments]


@contextlib.contextmanager
def running(*arguments: str, env: Mapping[str, str] | None = None) -> Iterator[Exporter]:
    """Run an exporter on a free port of loopback within the block."""
    with running_as_configured("--web.listen-address", "127.0.0.1:0", *arguments, env=env) as exporter:
        yield exporter


@contextlib.contextmanager
def running_as_configured(*arguments: str, env: Mapping[str, str] | None = None) -> Iterator[Exporter]:
    """Run an exporter within the block, which must listen on loopback."""
    process = subprocess.Popen(command(*arguments), env=environment(env), stderr=subprocess.PIPE, text=True)
    exporter = Exporter(process)
    reader = threading.Thread(target=exporter.read_log)
    reader.start()
    try:
        serving = re.search(r"serving\W+([\d.]+:\d+).*scheme\W+(\w+)", exporter.wait_for_start())
        assert serving
        exporter.url = f"{serving[2]}://{serving[1]}"
        yield exporter
    finally:
        process.terminate()
        process.wait(PATIENCE)
        reader.join()
        if process.stderr:
            process.stderr.close()


def run(*arguments: str, env: Mapping[str, str] | None = None) -> subprocess.CompletedProcess[str]:
    """Run the command to its end and return its exit code and output."""
    return subprocess.run(
        command(*arguments), env=environment(env), capture_output=True, text=True, timeout=PROCESS_PATIENCE, check=False
    )
