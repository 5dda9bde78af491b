"""A real Nomad cluster: servers, clients and perhaps Consul agents, each in a process of its own."""

from __future__ import annotations

import contextlib
import json
import os
import re
import shutil
import socket
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from pathlib import Path
from typing import Any

import requests

from tests.support.exporter import send
from tests.support.waiting import PATIENCE
from tools.drill_nomad import leftovers
from tools.drill_nomad.agents import (
    CONSUL_SERVER,
    FIRST_DYNAMIC_PORT,
    FIRST_PORT,
    HOST,
    Config,
    Layout,
    Ports,
    Version,
    client_config,
    server_config,
)
from tools.drill_nomad.consul import READ_POLICY, agent_of, consul_config
from tools.drill_nomad.programs import Program

POLICIES = Path(__file__).parents[2] / "deploy/nomad"

START_SECONDS = 90.0
COMMAND_SECONDS = 120.0


class DrillError(Exception):
    """The drill could not do what it had planned. That says nothing about the exporter."""


def find_program(*names: str) -> str:
    """Return the path of the first of these programs that is on the PATH."""
    for program in filter(None, map(shutil.which, names)):
        return str(Path(program).absolute())
    raise DrillError(f"the selected scenarios need the program {' or '.join(names)}")


def version_of(program: Path) -> Version:
    """Return the major and the minor version of a ``nomad`` program."""
    major, minor, _ = release_of(program)
    return major, minor


def release_of(program: Path) -> tuple[int, int, int]:
    """Return the major, the minor and the patch version of a ``nomad`` program."""
    output = subprocess.run([program, "version"], capture_output=True, text=True, check=False).stdout
    found = re.match(r"Nomad v(\d+)\.(\d+)\.(\d+)", output)
    if not found:
        raise DrillError(f"`{program} version` must print the version of Nomad (got {output[:80]!r})")
    return int(found[1]), int(found[2]), int(found[3])


class Cluster:
    """The agents, and their API with a management token. All their files are in ``folder``."""

    def __init__(self, program: Path, folder: Path, layout: Layout, ports: Ports) -> None:
        self.folder = folder
        self.layout = layout
        self.ports = ports
        self.programs: dict[str, Program] = {}
        """The agents, and what else runs beside them, by name."""
        self.exporter_flags: list[str] = []
        """The flags with which an exporter reads the cluster. Its tokens have only the documented permissions."""
        self._token = ""
        self._consul_token = ""
        self._program = program

    @property
    def url(self) -> str:
        """The address of the first server that runs."""
        servers = self.layout.servers
        server = next((name for name in servers if self.programs[name].is_started), servers[0])
        return self.url_of(server)

    def url_of(self, server: str) -> str:
        """Return the address of a server's HTTP API."""
        return f"http://{self.layout.host(server)}:{self.ports.http}"

    def start(self) -> None:
        """Start the servers and the clients, and wait until all are ready."""
        (self.folder / "bin").mkdir()
        (self.folder / "bin/nomad").symlink_to(self._program)
        version = version_of(self._program)
        for name in self.layout.servers:
            self.start_agent(name, server_config(name, self.layout, self.ports))
        self.wait_for("Nomad must have a leader", lambda: self.get("/v1/status/leader"))
        self.exporter_flags.append(f"--nomad.address={self.url}")
        if self.layout.has_acls:
            self._token = self.put("/v1/acl/bootstrap")["SecretID"]
            self.exporter_flags.append(f"--nomad.token-file={self._write_token('policy')}")
            self.exporter_flags.append(f"--nomad.jobs-token-file={self._write_token('jobs-policy')}")
        # Nomad 1.4.9 rejects these settings in a configuration file in JSON.
        preemption = {"ServiceSchedulerEnabled": True, "BatchSchedulerEnabled": True}
        self.put("/v1/operator/scheduler/configuration", {"PreemptionConfig": preemption})
        if self.layout.consul:
            self._start_consul(self.layout.consul)
        for name in self.layout.clients:
            self.start_agent(name, client_config(name, self.layout, self.ports, version, self._consul_token))
        ready = ["ready"] * len(self.layout.clients)
        self.wait_for("the clients must be ready", lambda: [node["Status"] for node in self.get("/v1/nodes")] == ready)

    def start_agent(self, machine: str, config: Config) -> None:
        """Start Nomad with the data that a machine has. The agent's name in ``config`` may differ from ``machine``."""
        self.run(machine, [str(self._program), "agent", "-config", self._write_config(machine, config)])

    def run(self, name: str, command: Sequence[str]) -> None:
        """Start a program that ends with the cluster, and whose log is in the cluster's folder."""
        launcher = self.layout.launchers.get(name, ())
        self.programs[name] = Program([*launcher, *command], self._environment(), self.folder / f"{name}.log")
        self.programs[name].start()

    def serve(self, name: str, command: Sequence[str], address: str, ready_path: str = "/-/ready") -> None:
        """Run a program that has the flag ``--web.listen-address``, and wait until it is ready at that address."""
        self.run(name, [*command, f"--web.listen-address={address}"])
        self.wait_for(f"{name} must be ready", lambda: send("GET", f"http://{address}{ready_path}").ok)

    def leader(self) -> str:
        """Return the name of the leader."""
        return self.server_at(self.get("/v1/status/leader"))

    def server_at(self, address: str) -> str:
        """Return the name of the server at an address, with or without a port."""
        host, _, _ = address.partition(":")
        return {self.layout.host(name): name for name in self.layout.servers}[host]

    def get(self, path: str) -> Any:
        """Return the decoded answer of the server."""
        return _request("GET", self.url + path, None, {"X-Nomad-Token": self._token})

    def put(self, path: str, body: object = None) -> Any:
        """Send a change to the server, and return its decoded answer."""
        return _request("PUT", self.url + path, body, {"X-Nomad-Token": self._token})

    def delete(self, path: str) -> None:
        """Ask the server to stop or to remove something."""
        _request("DELETE", self.url + path, None, {"X-Nomad-Token": self._token})

    def ask_server(self, server: str, method: str, path: str, body: object, timeout: float) -> Any:
        """Send a request to one particular server, and return its decoded answer."""
        return _request(method, self.url_of(server) + path, body, {"X-Nomad-Token": self._token}, timeout)

    def ask_consul(self, machine: str, method: str, path: str, body: object = None) -> Any:
        """Send a request to the Consul agent of a machine, and return its decoded answer."""
        return _request(method, self._consul_url(machine) + path, body, {"X-Consul-Token": self._consul_token})

    def shell(self, command: str) -> str:
        """Run a command as an operator would, with ``nomad`` and ``consul`` set up, and return all its output."""
        environment = self._environment() | {"NOMAD_ADDR": self.url, "NOMAD_TOKEN": self._token}
        environment |= {"CONSUL_HTTP_ADDR": self._consul_url(CONSUL_SERVER), "CONSUL_HTTP_TOKEN": self._consul_token}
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

    def _write_token(self, policy: str) -> Path:
        """Create a token with one of the shipped policies, and return the file that holds it."""
        self.put(f"/v1/acl/policy/{policy}", {"Name": policy, "Rules": (POLICIES / f"{policy}.hcl").read_text()})
        return self._save_token(policy, self.put("/v1/acl/token", {"Type": "client", "Policies": [policy]}))

    def _save_token(self, name: str, token: dict[str, Any]) -> Path:
        file = self.folder / f"{name}.token"
        file.touch(mode=0o600)
        file.write_text(token["SecretID"])
        return file

    def _consul_url(self, machine: str) -> str:
        return f"http://{self.layout.host(machine)}:{self.ports.consul_http}"

    def _start_consul(self, program: Path) -> None:
        (self.folder / "bin/consul").symlink_to(program)
        self._start_consul_agent(program, CONSUL_SERVER)
        self.exporter_flags.append(f"--consul.address={self._consul_url(CONSUL_SERVER)}")
        if self.layout.has_acls:
            self.wait_for("Consul must create its first token", self._bootstrap_consul)
            self.ask_consul(CONSUL_SERVER, "PUT", "/v1/acl/policy", {"Name": "exporter", "Rules": READ_POLICY})
            token = self.ask_consul(CONSUL_SERVER, "PUT", "/v1/acl/token", {"Policies": [{"Name": "exporter"}]})
            self.exporter_flags.append(f"--consul.token-file={self._save_token('consul', token)}")
        for client in self.layout.clients:
            self._start_consul_agent(program, client)
            self.wait_for(f"the Consul agent of {client} must join", partial(self._has_joined_consul, client))

    def _has_joined_consul(self, client: str) -> bool:
        agent = self.programs[agent_of(client)]
        time.sleep(1.0)
        if agent.has_crashed():
            agent.start()  # With ACLs, a race can crash Consul 1.7 in its first moment.
            return False
        return bool(self.ask_consul(client, "GET", f"/v1/catalog/node/{agent_of(client)}"))

    def _bootstrap_consul(self) -> str:
        self._consul_token = str(self.ask_consul(CONSUL_SERVER, "PUT", "/v1/acl/bootstrap")["SecretID"])
        return self._consul_token

    def _start_consul_agent(self, program: Path, machine: str) -> None:
        config = consul_config(machine, self.layout, self.ports, self._consul_token)
        name = config["node_name"]
        self.run(name, [str(program), "agent", "-config-file", self._write_config(name, config)])

    def _environment(self) -> dict[str, str]:
        # The user's own variables could point at a real cluster, Consul or Vault.
        return {"PATH": f"{self.folder}/bin:{os.environ['PATH']}", "HOME": str(self.folder)}

    def _write_config(self, name: str, config: Config) -> str:
        file = self.folder / f"{name}.json"
        file.write_text(json.dumps(config | {"data_dir": str(self.folder / "agents" / name / "data")}))
        return str(file)


def _request(method: str, url: str, body: object, headers: dict[str, str], timeout: float = PATIENCE) -> Any:
    response = send(method, url, json=body, headers=headers, timeout=timeout)
    if not response.ok:
        raise DrillError(f"{method} {url} was answered with {response.status_code}: {response.text}")
    return response.json() if response.content else None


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
    for first in range(FIRST_PORT, FIRST_DYNAMIC_PORT - count, count):
        ports = Ports(*range(first, first + count))
        with socket.socket() as lock:
            if _bind(lock, ports.closed) and all(map(_is_free, ports[1:])):
                yield ports
                return
    raise DrillError(f"{count} ports in a row must be free between {FIRST_PORT} and {FIRST_DYNAMIC_PORT}")


def _is_free(port: int) -> bool:
    with socket.socket() as probe:
        return _bind(probe, port)


def _bind(unbound: socket.socket, port: int) -> bool:
    try:
        unbound.bind((HOST, port))
    except OSError:
        return False
    return True
