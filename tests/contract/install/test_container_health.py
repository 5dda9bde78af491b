"""The image's health check is about the exporter, whatever its settings are, and whatever state Nomad is in."""

from __future__ import annotations

import json
import os
import re
import signal
import socket
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

import pytest
import trustme

from nomad_exporter.app import container_health
from nomad_exporter.app.container_health import find_fault
from tests.support.agents import refusing
from tests.support.exporter import Exporter, command, environment
from tests.support.waiting import PATIENCE
from tests.support.web_files import HASH, SERVER, write_credentials

pytestmark = pytest.mark.slow

ROOT = Path(__file__).parents[3]
LOOPBACK = "--web.listen-address=127.0.0.1:0"
MUTUAL_TLS = f"tls_server_config: {{{SERVER}, client_auth_type: RequireAndVerifyClientCert, client_ca_file: ca.pem}}"


@pytest.fixture
def proc(tmp_path):
    """Return a ``/proc`` with only the processes that the test adds, as in a container."""
    proc = tmp_path / "proc"
    proc.mkdir()
    (proc / "net").symlink_to("/proc/net")
    return proc


@contextmanager
def exporter_in(proc, *flags):
    """Run an exporter whose only agent is down."""
    options = {"env": environment(), "cwd": proc.parent, "stderr": subprocess.PIPE, "text": True}
    with (
        refusing() as nomad,
        subprocess.Popen(command(f"--nomad.address={nomad}", *flags), **options) as process,
        ThreadPoolExecutor() as threads,
    ):
        exporter = Exporter(process)
        threads.submit(exporter.read_log)
        try:
            exporter.wait_for_start()
            (proc / "7").symlink_to(f"/proc/{process.pid}")
            yield process
        finally:
            process.kill()


def add_listener(proc, number, program, listener):
    """Add a process that has only this socket."""
    (proc / number / "fd").mkdir(parents=True)
    (proc / number / "cmdline").write_text(f"{program}\0")
    (proc / number / "fd/3").symlink_to(f"socket:[{os.fstat(listener.fileno()).st_ino}]")


@pytest.mark.ci
@pytest.mark.parametrize(
    ("flags", "web"),
    [
        pytest.param([LOOPBACK], "", id="plain"),
        pytest.param([LOOPBACK, "--web.route-prefix=/x"], f"basic_auth_users: {{u: {HASH}}}", id="prefix and password"),
        pytest.param([LOOPBACK], MUTUAL_TLS, id="client certificates"),
        pytest.param(["--web.listen-address=unix:web.sock"], "", id="Unix socket"),
    ],
)
def test_exporter_is_healthy_until_it_is_dead(proc, tmp_path, flags, web):
    write_credentials(tmp_path, trustme.CA())
    if web:
        (tmp_path / "web.yml").write_text(web)
        flags = [*flags, "--web.config.file=web.yml"]

    with exporter_in(proc, *flags):
        assert find_fault(proc, PATIENCE) == ""

    assert find_fault(proc, PATIENCE) == "no exporter listens"


def test_exporter_that_hangs_is_unhealthy(proc):
    with exporter_in(proc, LOOPBACK) as process:
        process.send_signal(signal.SIGSTOP)
        os.waitpid(process.pid, os.WUNTRACED)

        assert find_fault(proc, 0.1).endswith("no response (timed out)")


def test_newest_exporter_is_unhealthy_if_it_has_stopped_polling(proc):
    with (
        socket.create_server(("127.0.0.1", 0)) as silent,
        socket.create_server(("127.0.0.1", 0)) as stalled,
        ThreadPoolExecutor() as threads,
    ):
        add_listener(proc, "9", "/bin/nomad-exporter\0demo", silent)
        add_listener(proc, "10", "python3\0-m\0nomad_exporter", stalled)
        add_listener(proc, "11", "nginx", silent)
        stalled.settimeout(PATIENCE)

        fault = threads.submit(find_fault, proc, PATIENCE)
        with stalled.accept()[0] as connection:
            assert connection.recv(4096).startswith(b"GET /-/healthy ")
            connection.sendall(b"HTTP/1.1 503 Service Unavailable\r\n\r\n")

        assert fault.result().endswith("the exporter has stopped polling")


@pytest.mark.parametrize("host", ["0.0.0.0", "127.0.0.2", "::", "::1", "::ffff:127.0.0.1"])
def test_exporter_is_asked_at_the_address_to_which_it_is_bound(proc, host):
    is_ipv6 = ":" in host
    family = socket.AF_INET6 if is_ipv6 else socket.AF_INET
    try:
        silent = socket.create_server((host, 0), family=family, dualstack_ipv6=is_ipv6)
    except (OSError, ValueError):
        pytest.skip(f"this machine cannot listen on {host}")
    with silent:
        add_listener(proc, "7", "nomad-exporter", silent)

        assert find_fault(proc, 0.01) == f"port {silent.getsockname()[1]}: no response (timed out)"


def test_other_programs_cost_no_table_of_sockets(proc, monkeypatch):
    tables = []
    monkeypatch.setattr(container_health, "_read_table", lambda path: tables.append(path) or [])
    with socket.create_server(("127.0.0.1", 0)) as listener:
        add_listener(proc, "7", "nginx", listener)

        assert find_fault(proc) == "no exporter listens"
    assert tables == []


def test_check_imports_no_more_than_it_needs_for_a_socket(proc):
    script = f"""
import __future__, os, socket, sys
needed = set(sys.modules)
from {find_fault.__module__} import find_fault
assert find_fault({str(proc)!r}, 0.01).endswith("(timed out)")
print(*set(sys.modules) - needed)
"""
    with socket.create_server(("127.0.0.1", 0)) as silent:
        add_listener(proc, "7", "nomad-exporter", silent)
        # Without -S, the hook of an editable installation would import pathlib and more beforehand.
        imported = subprocess.check_output([sys.executable, "-S", "-c", script], cwd=ROOT, text=True).split()

    assert sorted(imported) == ["nomad_exporter", "nomad_exporter.app", find_fault.__module__]


def test_image_runs_the_check():
    dockerfile = (ROOT / "Dockerfile").read_text()
    [arguments] = re.findall(r"^HEALTHCHECK .* CMD (.*)", dockerfile, re.MULTILINE)

    assert json.loads(arguments) == ["python3", "-P", "-m", find_fault.__module__]
