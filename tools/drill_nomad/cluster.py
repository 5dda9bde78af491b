"""A real Nomad cluster with ACLs: one server and some clients, each in a process of its own."""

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
from tools.drill_nomad.agents import HOST, Config, Ports, Version, client_config, server_config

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

    def __init__(self, program: Path, folder: Path, closed_port: int) -> None:
        self.folder = folder
        self.closed_port = closed_port
        """A port that is taken, and that refuses connections."""
        self.url = ""
        self.agents: dict[str, subprocess.Popen[bytes]] = {}
        self._token = ""
        self._program = program

    def start(self, clients: Sequence[str]) -> None:
        """Start the server and these clients, and wait until all are ready."""
        (self.folder / "bin").mkdir()
        (self.folder / "bin/nomad").symlink_to(self._program)
        version = version_of(self._program)
        server, *others = _free_ports(1 + len(clients))
        self.url = f"http://{HOST}:{server.http}"
        self._start_agent(server_config(server, self.closed_port))
        self._wait_for("a leader", lambda: self.get("/v1/status/leader"))
        self._token = self.put("/v1/acl/bootstrap")["SecretID"]
        for name, ports in zip(clients, others, strict=True):
            self._start_agent(client_config(name, ports, self.closed_port, server, version))
        ready = ["ready"] * len(clients)
        self._wait_for("ready clients", lambda: [node["Status"] for node in self.get("/v1/nodes")] == ready)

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
        with (self.folder / f"{name}.log").open("wb") as log:
            self.agents[name] = subprocess.Popen(
                [self._program, "agent", "-config", file],
                env=self._environment(),
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=subprocess.STDOUT,
                start_new_session=True,  # Ctrl-C is for the drill, which then ends everything in order.
            )

    def _wait_for(self, what: str, condition: Callable[[], object]) -> None:
        deadline = time.monotonic() + START_SECONDS
        while time.monotonic() < deadline:
            for name, agent in self.agents.items():
                if agent.poll() is not None:
                    log = (self.folder / f"{name}.log").read_text()
                    raise DrillError(f"the agent {name} has ended:\n{log[-2000:]}")
            with contextlib.suppress(requests.ConnectionError, DrillError):
                if condition():
                    return
            time.sleep(0.5)
        raise DrillError(f"Nomad must have {what} within {START_SECONDS:g} seconds")


@contextlib.contextmanager
def running_cluster(program: Path, clients: Sequence[str]) -> Iterator[Cluster]:
    """Run a cluster within the block. At its end, kill every process that descends from this process."""
    leftovers.adopt_orphans()
    folder = Path(tempfile.mkdtemp(prefix="drill-nomad-")).resolve()
    try:
        with socket.socket() as closed:
            closed.bind((HOST, 0))
            cluster = Cluster(program, folder, closed.getsockname()[1])
            cluster.start(clients)
            yield cluster
    finally:
        with leftovers.uninterrupted():
            leftovers.kill_descendants()
            leftovers.remove_cgroups(path.name for path in folder.glob("agents/*/data/alloc/*"))
            leftovers.remove_folder(folder)


def _free_ports(agents: int) -> list[Ports]:
    """Return different ports for so many agents."""
    # These are below Nomad's dynamic ports and the kernel's ephemeral ports, so nothing takes them by chance.
    free = filter(_is_free, range(16000, 20000))
    return [Ports(next(free), next(free), next(free)) for _ in range(agents)]


def _is_free(port: int) -> bool:
    with socket.socket() as probe:
        try:
            probe.bind((HOST, port))
        except OSError:
            return False
    return True
