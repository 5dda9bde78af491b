"""Each remedy about connecting and discovery, followed literally: the problem ends, and everything is monitored.

A case has a ``fault``, the words that its remedy ``says``, and what a user then does. The exporter runs in process,
with real sockets and TLS, against one simulated server and one simulated client.
"""

from __future__ import annotations

import json
import socket
import time
from collections.abc import Callable
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from functools import partial
from pathlib import Path
from typing import NamedTuple

import pytest
import trustme

from nomad_exporter.app.exporter import Exporter
from nomad_exporter.base.clock import now
from nomad_exporter.cli.errors import ERRORS
from nomad_exporter.config.settings import SETTINGS
from nomad_exporter.problems.finders.all_problems import find_problems
from nomad_exporter.problems.situation.situation import whole_situation
from nomad_exporter.problems.traits import ProblemState
from nomad_sim.api.acl import JOB_READING, MANAGEMENT, MONITORING, Acl
from nomad_sim.api.routes import NomadApi
from nomad_sim.model.cluster import Cluster
from nomad_sim.model.timing import Timing
from nomad_sim.setup import Tls
from nomad_sim.sockets import Address
from tests.support.clusters import client_setups, server_setups
from tests.support.commands import load_by_command
from tests.support.pages import get, handle
from tests.support.sim_cluster import SimCluster, running_loop
from tests.support.sim_requests import JOB_READER, MANAGER, MONITOR, UNKNOWN_TOKEN
from tests.support.waiting import eventually, eventually_equal

pytestmark = [pytest.mark.ci, pytest.mark.slow]

S1, C1 = "127.0.34.1", "127.0.34.101"
ELSEWHERE = "127.0.35.1"
ROLES = {"s1": "server", "c1": "client"}
NETWORK = "127.0.34.0/24"


@dataclass(frozen=True)
class Machine:
    """An agent. ``names`` are the names in its certificate; without any, it has no TLS."""

    advertises: str
    listens: str
    names: tuple[str, ...] = ()


@dataclass(frozen=True)
class World:
    """The cluster, and the exporter's settings. In a value, ``PORT`` stands for the port of all agents."""

    s1: Machine = Machine(S1, S1)
    c1: Machine = Machine(C1, C1)
    has_acls: bool = False
    requires_certificate: bool = False
    settings: dict = field(
        default_factory=lambda: {"NOMAD_ADDR": f"http://{S1}:PORT", "--nomad.discover": "true", "--nomad.cluster": "a"}
    )
    """The values by flag or by variable."""
    file: dict | None = None

    def set(self, **values):
        """Return the world with more settings. A key in lower case is a flag, and None removes a setting."""
        named = {key if key.isupper() else SETTINGS[key].flag: value for key, value in values.items()}
        return replace(self, settings={key: value for key, value in (self.settings | named).items() if value})

    def change(self, name, **values):
        return replace(self, **{name: replace(getattr(self, name), **values)})


def move_the_settings(world, *agents):
    """Do what ``MOVE_THE_SETTINGS`` says, and list the ``agents``."""
    seed, defaults = {}, {}
    for name, value in world.settings.items():
        [key] = (each.key for each in SETTINGS.values() if name in (each.flag, *each.variables))
        if key in ("address", "allow", "filter", "servers_only"):
            seed[key] = value
        elif key != "discover":
            defaults[key] = value
    listed = [*(world.file or {}).get("agents", ()), *agents]
    return replace(world, settings={}, file={"discover": [seed], "defaults": defaults, "agents": listed})


def list_the_agent(name, address, **keys):
    return lambda world: move_the_settings(world, {"name": name, "address": address, "role": ROLES[name], **keys})


def setting(**values):
    return lambda world: world.set(**values)


def changing(name, **values):
    return lambda world: world.change(name, **values)


PLAIN = World()
TLS = (
    PLAIN.change("s1", names=("server.global.nomad",))
    .change("c1", names=("client.global.nomad",))
    .set(NOMAD_ADDR=f"https://{S1}:PORT", NOMAD_CACERT="ca.pem")
)
MUTUAL_TLS = replace(TLS, requires_certificate=True)
TOKENS = {"token_file": "token", "jobs_token_file": "jobs-token"}
ACLS = replace(PLAIN, has_acls=True).set(**TOKENS, allow=NETWORK)
ACLS_AND_TLS = replace(TLS, has_acls=True)
CLIENT_AS_SEED = ACLS.set(NOMAD_ADDR=f"http://{C1}:PORT")
LISTS = "under agents in --config.file. That file replaces the --nomad flags and their variables, so move them there"
LISTS_ELSEWHERE = f"at another address, list the agent {LISTS}"


class Case(NamedTuple):
    name: str
    fault: World
    says: tuple[str, ...]
    follow: Callable[[World], World]


CASES = [
    Case(
        "client's API is elsewhere, and is listed",
        ACLS.change("c1", listens=ELSEWHERE),
        ("If the client is behind NAT", LISTS_ELSEWHERE),
        list_the_agent("c1", f"http://{ELSEWHERE}:PORT"),
    ),
    Case(
        "client's API is elsewhere, and is advertised",
        PLAIN.change("c1", listens=ELSEWHERE),
        ("Check addresses.http, advertise.http",),
        changing("c1", advertises=ELSEWHERE),
    ),
    Case(
        "client's API with TLS is elsewhere",
        TLS.change("c1", listens=ELSEWHERE),
        ("If the client is behind NAT", LISTS_ELSEWHERE),
        list_the_agent("c1", f"https://{ELSEWHERE}:PORT", server_name="client.global.nomad"),
    ),
    Case(
        "server's API is elsewhere, and is listed",
        CLIENT_AS_SEED.change("s1", listens=ELSEWHERE),
        ("If no server answers", LISTS_ELSEWHERE),
        list_the_agent("s1", f"http://{ELSEWHERE}:PORT"),
    ),
    Case(
        "agents are listed without a seed",
        replace(ACLS, file={"agents": [{"name": "c1", "address": f"http://{C1}:PORT", "role": "client"}]}),
        ("The exporter ignores --nomad.discover", "Add the seed to --config.file", "so move them there"),
        move_the_settings,
    ),
    Case(
        "server's API is elsewhere, and becomes the seed",
        CLIENT_AS_SEED.change("s1", listens=ELSEWHERE),
        ("name a server as the seed",),
        setting(NOMAD_ADDR=f"http://{ELSEWHERE}:PORT"),
    ),
    Case(
        "client advertises a host name, and is listed",
        ACLS.change("c1", advertises="c1.example.org"),
        ("It advertises a host name", LISTS),
        list_the_agent("c1", f"http://{C1}:PORT"),
    ),
    Case(
        "client advertises a host name, and then its IP address",
        ACLS.change("c1", advertises="c1.example.org"),
        ("set its advertise.http to an allowed IP address",),
        changing("c1", advertises=C1),
    ),
    Case(
        "client is outside the networks of a variable",
        ACLS.set(allow=None, NOMAD_EXPORTER_NOMAD_DISCOVER_ALLOW=S1),
        ("add its IP address to NOMAD_EXPORTER_NOMAD_DISCOVER_ALLOW.",),
        setting(NOMAD_EXPORTER_NOMAD_DISCOVER_ALLOW=f"{S1} {C1}"),
    ),
    Case(
        "client is on loopback, and the seed does not look local",
        PLAIN.change("s1", listens="127.0.0.1").set(NOMAD_ADDR="http://0.0.0.0:PORT"),
        ("add the addresses of all agents to --nomad.discover-allow",),
        setting(allow=NETWORK),
    ),
    Case(
        "token without TLS",
        ACLS.set(allow=None),
        ("set NOMAD_EXPORTER_NOMAD_DISCOVER_ALLOW to the network of your agents, such as 127.0.34.0/24",),
        setting(NOMAD_EXPORTER_NOMAD_DISCOVER_ALLOW=NETWORK),
    ),
    Case(
        "token and http:// for agents with TLS",
        ACLS_AND_TLS.set(**TOKENS, NOMAD_ADDR=f"http://{S1}:PORT"),
        ("use https:// if your agents have TLS",),
        setting(NOMAD_ADDR=f"https://{S1}:PORT"),
    ),
    Case(
        "no token",
        ACLS_AND_TLS,
        ("Set --nomad.token-file", "run nomad-exporter init DIR with the same flags"),
        setting(**TOKENS),
    ),
    Case(
        "unknown token",
        ACLS_AND_TLS.set(NOMAD_TOKEN=UNKNOWN_TOKEN, jobs_token_file="jobs-token"),
        ("Check that this cluster knows the token", "NOMAD_TOKEN needs agent:read and node:read"),
        setting(NOMAD_TOKEN=MONITOR),
    ),
    Case(
        "management token",
        ACLS_AND_TLS.set(NOMAD_TOKEN=MANAGER),
        ("is a management token", "into --nomad.token-file", "in --nomad.jobs-token-file"),
        setting(**TOKENS),
    ),
    Case(
        "no token file",
        ACLS.set(token_file=None, NOMAD_EXPORTER_NOMAD_TOKEN_FILE="missing"),
        ("Correct the path in NOMAD_EXPORTER_NOMAD_TOKEN_FILE, or",),
        setting(NOMAD_EXPORTER_NOMAD_TOKEN_FILE="token"),
    ),
    Case(
        "nothing listens",
        PLAIN.set(NOMAD_ADDR=f"http://{ELSEWHERE}:PORT"),
        ("correct the address",),
        setting(NOMAD_ADDR=f"http://{S1}:PORT"),
    ),
    Case(
        "no CA file",
        TLS.set(NOMAD_CACERT="missing.pem"),
        ("NOMAD_CACERT must be the path of a PEM file", "Correct the path in the setting that the message names"),
        setting(NOMAD_CACERT="ca.pem"),
    ),
    Case(
        "port of RPC",
        PLAIN.set(NOMAD_ADDR=f"http://{S1}:4647"),
        ("Use the port of Nomad's HTTP API",),
        setting(NOMAD_ADDR=f"http://{S1}:PORT"),
    ),
    Case(
        "https:// for agents without TLS",
        PLAIN.set(NOMAD_ADDR=f"https://{S1}:PORT"),
        ("Change https:// to http://",),
        setting(NOMAD_ADDR=f"http://{S1}:PORT"),
    ),
    Case(
        "http:// for agents with TLS",
        TLS.set(NOMAD_ADDR=f"http://{S1}:PORT", NOMAD_CACERT=None),
        ("Change http:// to https://", "Also set --nomad.ca-file"),
        setting(NOMAD_ADDR=f"https://{S1}:PORT", ca_file="ca.pem"),
    ),
    Case(
        "only the client has TLS",
        PLAIN.change("c1", names=("client.global.nomad",)),
        ("Set --nomad.ca-file",),
        setting(ca_file="ca.pem"),
    ),
    Case(
        "client advertises the server's address",
        PLAIN.change("c1", advertises=S1),
        ("No usable address of its own is known; check advertise.http",),
        changing("c1", advertises=C1),
    ),
    Case("no CA", TLS.set(NOMAD_CACERT=None), ("Set --nomad.ca-file",), setting(ca_file="ca.pem")),
    Case(
        "other CA",
        TLS.set(NOMAD_CACERT="other-ca.pem"),
        ("Set NOMAD_CACERT to the CA that has signed",),
        setting(NOMAD_CACERT="ca.pem"),
    ),
    Case(
        "other server name",
        TLS.set(NOMAD_TLS_SERVER_NAME="server.east.nomad"),
        ("Set NOMAD_TLS_SERVER_NAME to a name in the agent's certificate",),
        setting(NOMAD_TLS_SERVER_NAME="server.global.nomad"),
    ),
    Case(
        "no client certificate",
        MUTUAL_TLS,
        ("Set --nomad.cert-file and --nomad.key-file",),
        setting(cert_file="cli.pem", key_file="cli.pem"),
    ),
    Case(
        "client certificate of another CA",
        MUTUAL_TLS.set(NOMAD_CLIENT_CERT="other-cli.pem", NOMAD_CLIENT_KEY="other-cli.pem"),
        ("Set NOMAD_CLIENT_CERT and NOMAD_CLIENT_KEY to a client certificate from the agent's CA",),
        setting(NOMAD_CLIENT_CERT="cli.pem", NOMAD_CLIENT_KEY="cli.pem"),
    ),
    Case(
        "certificates share a name of their own",
        TLS.change("s1", names=(S1, "nomad.example.org")).change("c1", names=("nomad.example.org",)),
        ("share a name of your own, set --nomad.server-name",),
        setting(server_name="nomad.example.org"),
    ),
    Case(
        "each certificate has only its own address",
        TLS.change("s1", names=(S1,)).change("c1", names=(C1,)),
        ("Discovery requires a certificate with the name client.global.nomad", LISTS),
        list_the_agent("c1", f"https://{C1}:PORT"),
    ),
    Case(
        "client lacks TLS",
        TLS.change("c1", names=()),
        ("enable tls.http in its configuration",),
        changing("c1", names=("client.global.nomad",)),
    ),
    Case(
        "filter is invalid",
        PLAIN.set(filter="Name = c1"),
        ("Correct or remove --nomad.discover-filter",),
        setting(filter=None),
    ),
]


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    """Return a folder with the tokens, two CAs, and a client certificate of each CA."""
    folder = tmp_path_factory.mktemp("credentials")
    (folder / "token").write_text(MONITOR)
    (folder / "jobs-token").write_text(JOB_READER)
    for prefix in ("", "other-"):
        ca = trustme.CA(organization_name=f"{prefix}CA")
        ca.cert_pem.write_to_path(folder / f"{prefix}ca.pem")
        ca.private_key_pem.write_to_path(folder / f"{prefix}ca-key.pem")
        ca.issue_cert("cli.global.nomad").private_key_and_cert_chain_pem.write_to_path(folder / f"{prefix}cli.pem")
    return folder


@pytest.fixture
def port(folder, monkeypatch):
    """Work in the ``folder``, and return a port that no other test gets."""
    monkeypatch.chdir(folder)
    with socket.create_server(("127.0.34.254", 0)) as reserved:
        yield reserved.getsockname()[1]


def tls_of(name, machine, world):
    if not machine.names:
        return None
    ca = trustme.CA.from_pem(Path("ca.pem").read_bytes(), Path("ca-key.pem").read_bytes())
    ca.issue_cert(*machine.names).private_key_and_cert_chain_pem.write_to_path(f"{name}.pem")
    return Tls("ca.pem", f"{name}.pem", f"{name}.pem", world.requires_certificate)


@contextmanager
def serving(world, port):
    [server] = server_setups(1, net=34)
    setups = []
    for setup in (server, *client_setups(1, [server])):
        machine = getattr(world, setup.name)
        tls = tls_of(setup.name, machine, world)
        setups.append(replace(setup, host=machine.advertises, http=port, acl=world.has_acls, tls=tls))
    cluster = Cluster(setups, Timing(), 1, time.time() - 30)
    with running_loop() as loop:
        api = NomadApi(cluster, Acl({MONITOR: MONITORING, JOB_READER: JOB_READING, MANAGER: MANAGEMENT}))
        SimCluster(api, loop, lambda setup: Address(getattr(world, setup.name).listens, port))
        yield


def load(world, port):
    """Return the configuration that the command makes of the settings. Raises one of ``ERRORS``."""
    settings = {name: text.replace("PORT", str(port)) for name, text in world.settings.items()}
    flags = [f"{name}={value}" for name, value in settings.items() if name.startswith("--")]
    variables = {name: value for name, value in settings.items() if not name.startswith("--")}
    if world.file:
        Path("exporter.yml").write_text(json.dumps(world.file).replace("PORT", str(port)))
        flags.append("--config.file=exporter.yml")
    return load_by_command(*flags, **variables)


@contextmanager
def monitoring(world, port):
    config = load(world, port)
    with serving(world, port):
        exporter = Exporter(config, lambda: config)
        exporter.start()
        try:
            yield exporter
        finally:
            exporter.stop()


def faults_of(exporter):
    problems = find_problems(whole_situation(exporter.app_state, now()))
    return [f"{each.message} {each.remedy}" for each in problems if each.state is not ProblemState.NOTICE]


@contextmanager
def messages_about(world, port):
    """Yield a function that returns the exporter's problems, or the error that keeps it from starting."""
    try:
        load(world, port)
    except ERRORS as error:
        yield partial(list, [str(error)])
        return
    with monitoring(world, port) as exporter:
        yield partial(faults_of, exporter)


def coverage_of(exporter):
    """Return the agents that are polled, and the statuses of the questions about agents and jobs."""
    agents = sorted(entry.snapshot.agent.key for entry in exporter.app_state.store.entries())
    clusters = "&".join(f"cluster={cluster}" for cluster in exporter.app_state.store.clusters)
    paths = (f"/health/ready?{clusters}", "/health/jobs")
    return agents, [handle(exporter.app_state, get(path), now()).status_code for path in paths]


@pytest.mark.parametrize("case", CASES, ids=lambda case: case.name)
def test_remedy_ends_the_problem_and_loses_nothing(case, port):
    with messages_about(case.fault, port) as messages:
        eventually(lambda: any(all(words in message for words in case.says) for message in messages()))

    with monitoring(case.follow(case.fault), port) as exporter:
        eventually_equal(lambda: coverage_of(exporter), ([("a", "c1"), ("a", "s1")], [200, 200]))
        eventually_equal(lambda: faults_of(exporter), [])
