"""The documented configurations of a real Prometheus keep the exporters, and the documented queries succeed.

Debian builds Prometheus without the discovery of Nomad and Consul. A file has the labels that they discover.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

import pytest
import yaml

from tests.support import prometheus
from tests.support.agents import RecordedAgent
from tests.support.exporter import running
from tests.support.prometheus import Prometheus
from tests.support.real_tools import require_tool

PAGE = (Path(__file__).parents[2] / "docs/prometheus.md").read_text()
QUERIES = re.findall(r"```promql\n(.+?)```", PAGE, re.DOTALL)
STATIC, NOMAD, *_ = re.findall(r"```yaml\n(scrape_configs:.+?)```", PAGE, re.DOTALL)
(DROP,) = re.findall(r"```yaml\n(    metric_relabel_configs:.+?)```", PAGE, re.DOTALL)


def job(text: str) -> dict[str, Any]:
    """Return the only job of a configuration."""
    (config,) = yaml.safe_load(text)["scrape_configs"]
    return dict(config)


@pytest.fixture(scope="module")
def started(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Prometheus]:
    require_tool("prometheus")
    folder = tmp_path_factory.mktemp("found")
    with RecordedAgent("2.0.5/healthy/c1-client") as agent, running(env={"NOMAD_ADDR": agent.url}) as exporter:
        address = urlsplit(exporter.url).netloc
        services = {"nomad-exporter": address, "other": "127.0.0.1:9"}
        discovered = [{"targets": [at], "labels": {"__meta_nomad_service": name}} for name, at in services.items()]
        (folder / "services.json").write_text(json.dumps(discovered))
        nodes = {**job(NOMAD), "file_sd_configs": [{"files": [str(folder / "services.json")]}]}
        del nodes["nomad_sd_configs"]
        pair = job(re.sub(r"exporter-\d\.example\.org:9441", address, STATIC + DROP))
        with prometheus.running([pair, nodes], 2, folder) as started:
            started.wait_for_scrapes(2)
            yield started


def test_each_job_has_only_the_exporter(started: Prometheus) -> None:
    assert started.query("up", "job") == [("nomad", 1.0), ("nomad-nodes", 1.0)]


def test_metrics_are_dropped_by_name(started: Prometheus) -> None:
    assert started.query("count by (job) (nomad_agent_runtime_goroutines)", "job") == [("nomad-nodes", 1.0)]


@pytest.mark.parametrize("promql", QUERIES)
def test_query_succeeds(started: Prometheus, promql: str) -> None:
    started.query(promql)
