"""A real Nomad cluster with ACLs: servers and clients, each in a process of its own."""

from __future__ import annotations

import contextlib
import json
import os
import re
import socket
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import Any

import requests

from tests.support.exporter import send
from tools.drill_nomad import leftovers
from tools.drill_nomad.agents import HOST, Config, Layout, Ports, Version, client_config, server_config
from tools.drill_nomad.programs import Program

POLICIES = Path(__file__).parents[2] / "deploy/nomad"

START_SECONDS = 90.0
COMMAND_SECONDS = 120.0


class DrillError(Exception):
    """The drill could not do what it had planned. That says nothing about the exporter."""


def version_of(program: Path) -> Version:
    """Return the major and the minor version of a ``nomad`` program."""
    output = subprocess.run([program, "version"], capture_output=True, text=True, check=False).stdout
    found = re.match(r"Nomad v(\d+)\.(\d+)", output)
    if not found:
        raise DrillError(f"`{program} version` must print the version of Nomad (got {output[:80]!r})")
    return int(found[1]), int(found[2])


class Cluster:
    """The agents, and their API with a management token. All their files are in ``folder``."""

    def __init__(self, program: Path, folder: Path, layout: Layout, ports: Ports) -> None:
        self.folder = folder
        self.layout = layout
        self.ports = ports
        self.programs: dict[str, Program] = {}
        """The agents, and what else runs beside them, by name."""
        self._token = ""
        self._program = program

    @property
    def url(self) -> str:
        """The address of the first server that runs."""
        servers = self.layout.servers
        server = next((name for name in servers if self.programs[name].is_started), servers[0])
        return f"http://{self.layout.host(server)}:{self.ports.http}"

    def start(self) -> None:
        """Start the servers and the clients, and wait until all are ready."""
        (self.folder / "bin").mkdir()
        (self.folder / "bin/nomad").symlink_to(self._program)
        version = version_of(self._program)
        for name in self.layout.servers:
            self._start_agent(server_config(name, self.layout, self.ports))
        self.wait_for("Nomad must have a leader", lambda: self.get("/v1/status/leader"))
        self._token = self.put("/v1/acl/bootstrap")["SecretID"]
        for name in self.layout.clients:
            self._start_agent(client_config(name, self.layout, self.ports, version))
        ready = ["ready"] * len(self.layout.clients)
        self.wait_for("the clients must be ready", lambda: [node["Status"] for node in self.get("/v1/nodes")] == ready)

    def run(self, name: str, command: Sequence[str]) -> None:
        """Start a program that ends with the cluster, and whose log is in the cluster's folder."""
        self.programs[name] = Program(command, self._environment(), self.folder / f"{name}.log")
        self.programs[name].start()

    def leader(self) -> str:
        """Return the name of the leader."""
        host, _, _ = self.get("/v1/status/leader").partition(":")
        return {self.layout.host(name): name for name in self.layout.servers}[host]

    def get(self, path: str) -> Any:
        """Return the decoded answer of the server."""
        return self._request("GET", path, None)

    def put(self, path: str, body: object = None) -> Any:
        """Send a change to the server, and return its decoded answer."""
        return self._request("PUT", path, body)

    def shell(self, command: str) -> str:
        """Run a command as an operator would, with ``nomad`` pointed at this cluster, and return all its output."""
        environment = self._environment() | {"NOMAD_ADDR": self.url, "NOMAD_TOKEN": self._token}
        done = subprocess.run(
            ["/bin/sh", "-c", command],
            cwd=self.folder,
            env=environment,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            timeout=COMMAND_SECONDS,
            check=False,
        )
        if done.returncode:
            raise DrillError(f"`{command}` has failed: {done.stdout.strip()}")
        return done.stdout

    def write_token(self, policy: str) -> Path:
        """Create a token with one of the shipped policies, and return the file that holds it."""
        self.put(f"/v1/acl/policy/{policy}", {"Name": policy, "Rules": (POLICIES / f"{policy}.hcl").read_text()})
        token = self.put("/v1/acl/token", {"Type": "client", "Policies": [policy]})
        file = self.folder / f"{policy}.token"
        file.touch(mode=0o600)
        file.write_text(token["SecretID"])
        return file

    def wait_for(self, demand: str, condition: Callable[[], object]) -> None:
        """Wait until the condition is true. Raise ``DrillError`` if a program ends, or if that takes too long."""
        deadline = time.monotonic() + START_SECONDS
        while not is_true(condition):
            self.check_programs()
            if time.monotonic() > deadline:
                raise DrillError(f"{demand} within {START_SECONDS:g} seconds")
            time.sleep(0.5)

    def check_programs(self) -> None:
        """Raise ``DrillError`` if a program has ended that the drill has not stopped."""
        for name, program in self.programs.items():
            if program.has_crashed():
                raise DrillError(f"{name} has ended:\n{program.log.read_text()[-2000:]}")

    def _request(self, method: str, path: str, body: object) -> Any:
        response = send(method, self.url + path, json=body, headers={"X-Nomad-Token": self._token})
        if not response.ok:
            raise DrillError(f"Nomad has answered {method} {path} with {response.status_code}: {response.text}")
        return response.json() if response.content else None

    def _environment(self) -> dict[str, str]:
        # The user's own variables could point at a real cluster, Consul or Vault.
        return {"PATH": f"{self.folder}/bin:{os.environ['PATH']}", "HOME": str(self.folder)}

    def _start_agent(self, config: Config) -> None:
        name = config["name"]
        file = self.folder / f"{name}.json"
        file.write_text(json.dumps(config | {"data_dir": str(self.folder / "agents" / name / "data")}))
        self.run(name, [str(self._program), "agent", "-config", str(file)])


def is_true(condition: Callable[[], object]) -> bool:
    """Return whether a condition holds. If a program cannot answer yet, the condition does not hold."""
    with contextlib.suppress(requests.ConnectionError, DrillError):
        return bool(condition())
    return False


@contextlib.contextmanager
def running_cluster(program: Path, layout: Layout) -> Iterator[Cluster]:
    """Run a cluster within the block. At its end, kill every process that descends from this process."""
    leftovers.adopt_orphans()
    folder = Path(tempfile.mkdtemp(prefix="drill-nomad-")).resolve()
    try:
        with reserved_ports() as ports:
            cluster = Cluster(program, folder, layout, ports)
            cluster.start()
            yield cluster
    finally:
        with leftovers.uninterrupted():
            leftovers.kill_descendants()
            leftovers.remove_cgroups(path.name for path in folder.glob("agents/*/data/alloc/*"))
            leftovers.remove_folder(folder)


@contextlib.contextmanager
def reserved_ports() -> Iterator[Ports]:
    """Provide ports that no other cluster of the drill takes within the block, even while their programs restart."""
    count = len(Ports._fields)
    # These are below Nomad's dynamic ports and the kernel's ephemeral ports, so nothing takes them by chance.
    for first in range(16000, 20000 - count, count):
        ports = Ports(*range(first, first + count))
        with socket.socket() as lock:
            if _bind(lock, ports.closed) and all(map(_is_free, ports[1:])):
                yield ports
                return
    raise DrillError(f"{count} ports in a row must be free between 16000 and 20000")


def _is_free(port: int) -> bool:
    with socket.socket() as probe:
        return _bind(probe, port)


def _bind(unbound: socket.socket, port: int) -> bool:
    try:
        unbound.bind((HOST, port))
    except OSError:
        return False
    return True
