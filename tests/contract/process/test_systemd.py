"""As a service of systemd: the exporter reports that it is ready, reloads, is alive and stops."""

from __future__ import annotations

import fcntl
import os
import re
import select
import signal
import socket
import subprocess
import sys
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

import pytest

from tests.support.agents import RecordedAgent, free_port
from tests.support.exporter import command, environment, running, send
from tests.support.real_tools import require_tool
from tests.support.scraping import parse_page
from tests.support.waiting import PATIENCE, PROCESS_PATIENCE, eventually

pytestmark = [pytest.mark.ci, pytest.mark.slow]

UNIT = Path(__file__).parents[3] / "deploy/systemd/nomad-exporter.service"

MAX_EXPOSURE = 20
"""The maximum exposure of the unit, in tenths, as systemd rates it."""


class Systemd:
    """The notification socket of systemd, and the messages that arrive."""

    def __init__(self, path: Path) -> None:
        self.environment = {"NOTIFY_SOCKET": str(path), "WATCHDOG_USEC": "3000000"}
        self.socket = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self.socket.settimeout(PATIENCE)
        self.socket.bind(str(path))

    def next_state(self) -> str:
        """Return the next message that is no sign of life, without its time."""
        while (message := self.socket.recv(1000).decode()) == "WATCHDOG=1":
            pass
        return re.sub(r"\d{4,}", "…", message)


@pytest.fixture
def systemd(tmp_path: Path) -> Iterator[Systemd]:
    systemd = Systemd(tmp_path / "notify")
    with systemd.socket:
        yield systemd


def test_service_reports_its_states(systemd: Systemd, tmp_path: Path) -> None:
    config = tmp_path / "fleet.yml"
    with RecordedAgent("2.0.5/healthy/c1-client") as agent:
        config.write_text(f"agents: [{{name: c1, address: '{agent.url}'}}]")
        with running("--config.file", str(config), env=systemd.environment) as exporter:
            assert systemd.next_state() == "READY=1"
            assert exporter.get("/-/ready").status_code == 200

            config.write_text("agents: wrong")
            exporter.process.send_signal(signal.SIGHUP)
            # Also after a failed reload: until READY=1, systemd would wait.
            assert [systemd.next_state(), systemd.next_state()] == ["RELOADING=1\nMONOTONIC_USEC=…", "READY=1"]
            exporter.wait_for_line("reload failed")

            exporter.stop()
            assert systemd.next_state() == "STOPPING=1"


def test_token_file_that_hangs_delays_no_start(systemd: Systemd, tmp_path: Path) -> None:
    os.mkfifo(tmp_path / "token")  # Nobody writes to it, as on a dead mount.
    config = tmp_path / "fleet.yml"
    with RecordedAgent("2.0.5/healthy/c1-client") as agent:
        config.write_text(f"""
            agents: [{{name: c1, address: '{agent.url}'}}, {{name: c2, address: '{agent.url}', token_file: token}}]
            poll: {{timeout: 200ms}}
        """)
        with running("--config.file", str(config), env=systemd.environment) as exporter:
            assert systemd.next_state() == "READY=1"
            assert "token_file must be" in exporter.get("/health?agent=c2").text


def test_service_reports_that_it_is_alive(systemd: Systemd) -> None:
    with running(env=systemd.environment):
        messages = {systemd.socket.recv(1000) for _ in range(3)}

    assert b"WATCHDOG=1" in messages


def assert_all_goes_on(systemd, url):
    """Wait for further polls on the page of metrics, and then for further signs of life."""

    def polls():
        return parse_page(send("GET", f"{url}/metrics").text).values("nomad_exporter_polls_total", source="health")[0]

    before = polls()
    eventually(lambda: polls() > before + 3)
    while select.select([systemd.socket], [], [], 0)[0]:
        systemd.socket.recv(1000)
    assert b"WATCHDOG=1" in {systemd.socket.recv(1000) for _ in range(2)}


def test_dead_mount_delays_no_poll_page_message_or_log_line(systemd, tmp_path):
    config, web = tmp_path / "fleet.yml", tmp_path / "web.yml"
    web.write_text("http_server_config: {http2: false}")
    with ExitStack() as stack, ExitStack() as agents:
        agent = agents.enter_context(RecordedAgent("2.0.5/healthy/c1-client"))
        config.write_text(f"agents: [{{name: c1, address: '{agent.url}'}}]")
        flags = f"--config.file={config}", "--config.auto-reload", f"--web.config.file={web}"
        exporter = stack.enter_context(running(*flags, "--poll.health-interval=200ms", env=systemd.environment))
        for file in (config, web):
            os.mkfifo(tmp_path / "pipe")
            (tmp_path / "pipe").rename(file)
        for file in (config, web):
            stack.enter_context(file.open("w"))  # Returns once the watch reads, which then never ends.

        assert_all_goes_on(systemd, exporter.url)
        agents.close()
        exporter.wait_for_line("agent not live")
        assert exporter.stop() == 0


def test_log_that_nobody_reads_delays_no_poll_page_or_message(systemd):
    reading, writing = os.pipe()
    os.write(writing, bytes(fcntl.fcntl(writing, fcntl.F_GETPIPE_SZ)))
    address = f"127.0.0.1:{free_port()}"
    flags = f"--web.listen-address={address}", "--poll.health-interval=200ms", "--log.level=debug"
    with RecordedAgent("2.0.5/healthy/c1-client") as agent, ExitStack() as stack:
        stack.callback(os.close, reading)
        stack.callback(os.close, writing)
        variables = environment({**systemd.environment, "NOMAD_ADDR": agent.url})
        process = stack.enter_context(subprocess.Popen(command(*flags), env=variables, stderr=writing))
        stack.callback(process.kill)

        assert systemd.next_state() == "READY=1"
        assert_all_goes_on(systemd, f"http://{address}")
        process.terminate()
        assert process.wait(PATIENCE) == 0


def analyze(*arguments: str | Path) -> tuple[int, str]:
    """Run systemd-analyze; return its exit code and its errors."""
    command = [require_tool("systemd-analyze"), *map(str, arguments)]
    ended = subprocess.run(command, capture_output=True, text=True, timeout=PROCESS_PATIENCE, check=False)
    return ended.returncode, ended.stderr


def test_unit_is_valid(tmp_path: Path) -> None:
    unit = tmp_path / UNIT.name
    unit.write_text(UNIT.read_text().replace("/usr/bin/nomad-exporter", sys.executable))

    assert analyze("verify", "--man=no", unit) == (0, "")


def test_unit_is_hardened() -> None:
    assert analyze("security", "--offline=true", f"--threshold={MAX_EXPOSURE}", UNIT) == (0, "")
