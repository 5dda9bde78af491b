"""The documented configurations of a real Prometheus keep the exporters, and the documented query counts agents.

Debian builds Prometheus without the discovery of Nomad and Consul. A file has the labels that they discover.
"""

from __future__ import annotations

import json
import re
from collections.abc import Callable, Iterator
from functools import partial
from typing import Any
from urllib.parse import urlsplit

import pytest
import yaml

from tests.support import prometheus
from tests.support.agents import RecordedAgent, refusing
from tests.support.exporter import POLL_ONCE, running
from tests.support.guide import GUIDE, yaml_block
from tests.support.prometheus import Row
from tests.support.real_tools import require_tool
from tests.support.waiting import eventually

(COUNT_OF_AGENTS,) = re.findall(r"```promql\n(count.+?)```", GUIDE, re.DOTALL)
STATIC = yaml_block("job_name: nomad\n")
NOMAD = yaml_block("job_name: nomad-nodes")
DROP = yaml_block("metric_relabel_configs")

Query = Callable[..., list[Row]]
"""``Prometheus.query`` for a time at which the newest scrape of each job had succeeded."""


def job(text: str) -> dict[str, Any]:
    """Return the only job of a configuration."""
    (config,) = yaml.safe_load(text)["scrape_configs"]
    return dict(config)


@pytest.fixture(scope="module")
def query(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Query]:
    require_tool("prometheus")
    folder = tmp_path_factory.mktemp("found")
    with (
        RecordedAgent("2.0.5/healthy/c1-client") as agent,
        running(*POLL_ONCE, env={"NOMAD_ADDR": agent.url}) as exporter,
        refusing() as other_service,
    ):
        eventually(lambda: exporter.get("/-/ready").ok)
        address = urlsplit(exporter.url).netloc
        services = {"nomad-exporter": address, "other": other_service.host_port}
        discovered = [{"targets": [at], "labels": {"__meta_nomad_service": name}} for name, at in services.items()]
        (folder / "services.json").write_text(json.dumps(discovered))
        nodes = {**job(NOMAD), "file_sd_configs": [{"files": [str(folder / "services.json")]}]}
        del nodes["nomad_sd_configs"]
        pair = job(re.sub(r"exporter-\d\.example\.org:9441", address, STATIC + DROP))
        with prometheus.running([pair, nodes], 2, folder) as started:
            times = started.wait_for_all_targets_up(4)
            yield partial(started.query, at=times[-1])


def test_each_job_has_only_the_exporter(query: Query) -> None:
    assert query("up", "job") == [("nomad", 1.0), ("nomad-nodes", 1.0)]


def test_metrics_are_dropped_by_name(query: Query) -> None:
    assert query("count by (job) (nomad_agent_runtime_goroutines)", "job") == [("nomad-nodes", 1.0)]


def test_documented_query_counts_the_agents_of_each_exporter(query: Query) -> None:
    assert query(COUNT_OF_AGENTS, "job") == [("nomad", 1.0), ("nomad-nodes", 1.0)]
