"""Discovery on real sockets with mutual TLS: what a stranger receives, and what a real Prometheus makes of /sd."""

from __future__ import annotations

import re
import shutil
import socket
import ssl
import time
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path

import pytest
import trustme
import yaml

from nomad_sim.api.acl import MONITORING, Acl
from nomad_sim.api.routes import NomadApi
from nomad_sim.certificates import make_certificates
from nomad_sim.model.cluster import Cluster
from nomad_sim.model.timing import Timing
from nomad_sim.sockets import Address
from tests.support import prometheus
from tests.support.clusters import client_setups, server_setups
from tests.support.exporter import run, running
from tests.support.guide import yaml_block
from tests.support.sim_cluster import SimCluster, running_loop
from tests.support.waiting import PATIENCE, eventually_equal

pytestmark = [pytest.mark.ci, pytest.mark.slow]

ROOT = Path(__file__).parents[3]
STRANGER = "127.0.33.66"


@pytest.fixture
def files(tmp_path):
    """Return certificates that have no address of an agent, as those of ``nomad tls``."""
    return make_certificates(tmp_path, [], ["global"], datetime.now(UTC))


@pytest.fixture
def stranger():
    with socket.create_server((STRANGER, 0)) as listener:
        listener.settimeout(PATIENCE)
        yield listener


@pytest.fixture
def served(files, stranger):
    """Serve a server and a client, each at its own host with the port of the stranger."""
    [server] = server_setups(1, net=33)
    usual = {"http": stranger.getsockname()[1], "acl": True}
    roles = {"server": server, "client": client_setups(1, [server])[0]}
    setups = [replace(setup, tls=files.tls(role, "global", True), **usual) for role, setup in roles.items()]
    with running_loop() as loop:
        api = NomadApi(Cluster(setups, Timing(), 1, time.time() - 30), Acl({"the-secret": MONITORING}))
        yield SimCluster(api, loop, lambda setup: Address(setup.host, setup.http))


@pytest.fixture
def env(files, served):
    return {
        "NOMAD_ADDR": served.url("s1.global"),
        "NOMAD_CACERT": files.ca_file,
        "NOMAD_CLIENT_CERT": files.cert_file("cli", "global"),
        "NOMAD_CLIENT_KEY": files.key_file("cli", "global"),
        "NOMAD_TOKEN": "the-secret",
    }


@pytest.mark.parametrize(
    ("like", "names", "is_of_our_ca", "has_token"),
    [
        pytest.param("c1", ["client.global.nomad"], True, True, id="real client"),
        pytest.param("c1", [STRANGER], True, False, id="certificate for its own address"),
        pytest.param("c1", ["cli.global.nomad", "localhost"], True, False, id="certificate of the command line"),
        pytest.param("c1", ["client.global.nomad"], False, False, id="own CA"),
        pytest.param("s1.global", ["client.global.nomad"], True, False, id="client in gossip"),
    ],
)
def test_only_the_certificate_of_the_role_gets_the_token(
    files, served, env, stranger, like, names, is_of_our_ca, has_token
):
    ours = trustme.CA.from_pem(Path(files.ca_file).read_bytes(), Path(files.ca_key_file).read_bytes())
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    (ours if is_of_our_ca else trustme.CA()).issue_cert(*names).configure_cert(context)
    setup = replace(served.cluster.world.agents[like].setup, name="x", id="x", host=STRANGER, bootstrap_expect=0)
    served.do(lambda cluster: cluster.add(setup))
    served.advance(30)

    with running("--nomad.discover", "--nomad.server-name=localhost", env=env), stranger.accept()[0] as connection:
        connection.settimeout(PATIENCE)
        try:
            with context.wrap_socket(connection, server_side=True) as secure:
                received = secure.recv(4096)
        except (ssl.SSLError, ConnectionError):
            received = b""

    assert (b"the-secret" in received) is has_token


def test_check_needs_no_server_name_for_a_client_as_seed(served, env):
    ended = run("check", "--nomad.discover", "--timeout=15s", env={**env, "NOMAD_ADDR": served.url("c1")})

    assert (ended.returncode, re.findall(r"OK (\w+)", ended.stdout)) == (0, ["s1", "c1"]), ended.stdout


def test_seed_with_a_name_needs_no_server_name_either(env):
    assert run("check", "--nomad.discover", "--nomad.agent-name=me", "--timeout=15s", env=env).stdout.startswith(
        "OK me"
    )


def test_prometheus_scrapes_every_agent_as_documented(env, tmp_path):
    for name, variable in {"ca": "NOMAD_CACERT", "cli": "NOMAD_CLIENT_CERT", "cli-key": "NOMAD_CLIENT_KEY"}.items():
        shutil.copy(env[variable], tmp_path / f"{name}.pem")
    text = yaml_block("job_name: nomad-servers")

    with running("--nomad.discover", env=env) as exporter:
        eventually_equal(lambda: exporter.get("/sd").text.count("targets"), 2)
        jobs = yaml.safe_load(text.replace("http://exporter.example.org:9441", exporter.url))["scrape_configs"]
        with prometheus.running(jobs, 2, tmp_path, interval="1s") as started:
            expected = [("nomad-clients", "c1", "global", 1.0), ("nomad-servers", "s1", "global", 1.0)]
            eventually_equal(lambda: started.query('up{nomad_cluster!=""}', "job", "agent", "nomad_region"), expected)


def test_example_is_valid(files, tmp_path):
    (tmp_path / "nomad-token").write_text("the-secret")
    (tmp_path / "nomad-jobs-token").write_text("the-other-secret")
    (tmp_path / "d.yml").write_text(re.sub(r"(tls|secrets)/", "", (ROOT / "examples/discover.yml").read_text()))

    assert "the region of https://10.0.0.1:4646" in run("--config.check", f"--config.file={tmp_path}/d.yml").stdout
