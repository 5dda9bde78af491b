"""Every alert about exporters, end to end: a pair of exporters, of which one or both have a fault."""

from __future__ import annotations

import base64
import contextlib
import json
import signal
import time
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import pytest
from trustme import CA

from nomad_sim.alerts import SPEED_VARIABLE, production_rules, speed_up
from tests.support.agents import RecordedAgent
from tests.support.demo import Demo, running_demo
from tests.support.exporter import Exporter, running
from tests.support.prometheus import Prometheus, scraping
from tests.support.real_tools import require_tool
from tests.support.waiting import LONG_INTERVAL, eventually

pytestmark = [pytest.mark.full, pytest.mark.slow, pytest.mark.timeout(600)]

SPEED = 100.0
"""How much faster the alerts are than in production."""

PATIENCE = 120.0
"""The maximum seconds until an alert fires; the longest takes 35, since an exporter is stalled after half a minute."""


FILES = ("first.yml", "second.yml")
"""The files of the two exporters."""


@dataclass(frozen=True)
class Pair:
    """Two exporters that monitor one cluster, with their files in ``folder``."""

    exporters: tuple[Exporter, Exporter]
    folder: Path
    demo: Demo

    @property
    def config(self) -> dict[str, Any]:
        """The configuration of both exporters."""
        return dict(json.loads((self.folder / "original.yml").read_text()))

    def reload(self, config: Mapping[str, Any], exporter: int = 0) -> None:
        """Let one exporter, by default the first, load a configuration."""
        (self.folder / FILES[exporter]).write_text(json.dumps(config))
        self.exporters[exporter].process.send_signal(signal.SIGHUP)


Fault = Callable[[Pair], contextlib.AbstractContextManager[None]]


def configured(change: Callable[[Pair], Mapping[str, Any]]) -> Fault:
    """Return a fault in the configuration of the first exporter."""

    @contextlib.contextmanager
    def fault(pair: Pair) -> Iterator[None]:
        pair.reload({**pair.config, **change(pair)})
        yield
        pair.reload(pair.config)

    return fault


def unreachable_agents(pair: Pair) -> Mapping[str, Any]:
    return {"agents": [{**agent, "address": "https://127.0.0.1:1"} for agent in pair.config["agents"]]}


def other_network(pair):
    return {"discover": [{"address": pair.config["agents"][0]["address"], "cluster": "lab", "allow": ["127.9.0.0/16"]}]}


def short_certificate(pair: Pair) -> Mapping[str, Any]:
    """Return credentials with a client certificate that expires in twelve hours."""
    file = str(pair.folder / "client.pem")
    issued = CA().issue_cert("cli.global.nomad", not_after=datetime.now(UTC) + timedelta(hours=12))
    issued.private_key_and_cert_chain_pem.write_to_path(file)
    return {"defaults": {**pair.config["defaults"], "cert_file": file, "key_file": file}}


@contextlib.contextmanager
def expiring_token(pair: Pair) -> Iterator[None]:
    """Let the first exporter poll an agent with a workload identity that nobody renews."""
    now = int(time.time())
    claims = base64.urlsafe_b64encode(json.dumps({"iat": now - 3500, "exp": now + 100}).encode()).decode()
    with RecordedAgent("2.0.5/acl/management") as agent:
        listed = {"name": "expiring", "address": agent.url, "token": f"e30.{claims}.sig"}
        pair.reload({**pair.config, "agents": [*pair.config["agents"], listed]})
        yield
        pair.reload(pair.config)


@contextlib.contextmanager
def dead_proxy(pair: Pair) -> Iterator[None]:
    """Let both exporters poll through a proxy that is down."""
    for exporter in range(2):
        defaults = {**pair.config["defaults"], "proxy": "http://127.0.0.1:1"}
        pair.reload({**pair.config, "defaults": defaults}, exporter)
    yield
    for exporter in range(2):
        pair.reload(pair.config, exporter)


@contextlib.contextmanager
def seed_that_dies(pair: Pair) -> Iterator[None]:
    """Let the first exporter discover the cluster a second time through a client, which then dies."""
    client = next(agent for agent in pair.config["agents"] if agent["name"] == "c1")
    pair.reload({**pair.config, "discover": [{"address": client["address"], "cluster": "lab"}]})
    # An answer of the seed is not enough. If that round times out, the exporter knows no server to ask instead.
    eventually(lambda: pair.exporters[0].samples("nomad_exporter_discovery_last_success_timestamp_seconds"))
    pair.demo.do("c1", "kill")
    yield
    pair.demo.do("c1", "start")
    pair.reload(pair.config)


@contextlib.contextmanager
def paused_exporters(pair: Pair) -> Iterator[None]:
    for exporter in pair.exporters:
        exporter.process.send_signal(signal.SIGSTOP)
    yield
    for exporter in pair.exporters:
        exporter.process.send_signal(signal.SIGCONT)


FAULTS: Mapping[str, tuple[Fault, set[tuple[str, str]]]] = {
    "paused exporters": (paused_exporters, {("NomadExporterDown", "critical"), ("NomadExporterDown", "warning")}),
    "wrong configuration": (
        configured(lambda _: {"poll": {"interval": "soon"}}),
        {("NomadExporterReloadFailed", "warning")},
    ),
    "agents that one exporter does not reach": (
        configured(unreachable_agents),
        {("NomadExportersDisagree", "warning")},
    ),
    "dead seed": (
        configured(lambda _: {"discover": [{"address": "https://127.0.0.1:1", "cluster": "lab"}]}),
        {("NomadDiscoveryFailing", "critical"), ("NomadDiscoveryFailing", "warning")},
    ),
    "seed that dies": (seed_that_dies, {("NomadSeedsDown", "warning")}),
    "refused agents": (configured(other_network), {("NomadAgentsRefused", "warning")}),
    "proxy that is down": (dead_proxy, {("NomadAllPollsFailing", "critical")}),
    "token near its end": (expiring_token, {("NomadExporterTokenExpiring", "warning")}),
    "certificate near its end": (
        configured(short_certificate),
        {("NomadExporterCertificateExpiring", "critical"), ("NomadExporterCertificateExpiring", "warning")},
    ),
}


@pytest.fixture(scope="module")
def pair(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Pair]:
    require_tool("prometheus")
    folder = tmp_path_factory.mktemp("pair")
    with running_demo("--acl", "--tls", "--interval", "1") as demo, contextlib.ExitStack() as stack:
        config = json.loads(Path(demo.config_file).read_text())
        (folder / "token").write_text(demo.banner_value("monitoring token"))
        config["defaults"]["token_file"] = str(folder / "token")
        files = [folder / name for name in FILES]
        for file in (*files, folder / "original.yml"):
            file.write_text(json.dumps(config))
        env = {SPEED_VARIABLE: str(SPEED)}
        first, second = (stack.enter_context(running("--config.file", str(file), env=env)) for file in files)
        yield Pair((first, second), folder, demo)


@pytest.fixture(scope="module")
def prometheus(pair: Pair, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Prometheus]:
    rules = speed_up(production_rules(), SPEED)
    with scraping([exporter.url for exporter in pair.exporters], tmp_path_factory.mktemp("rules"), rules) as started:
        eventually(lambda: started.query("nomad_cluster_has_leader == 1"), PATIENCE, LONG_INTERVAL)
        yield started


@pytest.mark.parametrize("name", FAULTS)
def test_alerts_fire_and_end(pair: Pair, prometheus: Prometheus, name: str) -> None:
    fault, alerts = FAULTS[name]

    def firing() -> set[tuple[str, str]]:
        return {(alert["alertname"], alert["severity"]) for alert in prometheus.firing()}

    began = time.monotonic()
    with fault(pair):
        eventually(lambda: alerts <= firing(), PATIENCE, LONG_INTERVAL)
        fired = time.monotonic()
    eventually(lambda: not alerts & firing(), PATIENCE, LONG_INTERVAL)
    print(f"firing after {fired - began:.1f}, resolved after {time.monotonic() - fired:.1f}")
