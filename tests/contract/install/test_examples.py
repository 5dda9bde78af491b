"""The files in examples/ that start Prometheus, Alertmanager and Grafana beside the exporter."""

from __future__ import annotations

import re
import subprocess
from pathlib import Path

import yaml

from tests.support.guide import yaml_block
from tests.support.real_tools import require_tool

ROOT = Path(__file__).parents[3]
COMPOSE = (ROOT / "examples/compose.yml").read_text()


def test_prometheus_accepts_its_configuration() -> None:
    subprocess.run(
        [require_tool("promtool"), "check", "config", ROOT / "examples/prometheus.yml"], check=True, capture_output=True
    )


def test_guide_prints_the_scrape_job_of_the_example() -> None:
    example = yaml.safe_load((ROOT / "examples/prometheus.yml").read_text())
    printed = yaml_block("job_name: nomad-agents").replace("exporter.example.org", "localhost")

    [scrape_job] = yaml.safe_load(printed)["scrape_configs"]

    assert scrape_job in example["scrape_configs"]


def test_containers_use_files_of_the_repository() -> None:
    paths = re.findall(r"/checkout/([\w./-]+)", COMPOSE)

    assert len(paths) > 5
    assert [path for path in paths if not (ROOT / path).exists()] == []


def test_published_ports_are_those_of_the_configurations() -> None:
    published = {mapping.rpartition(":")[2] for mapping in yaml.safe_load(COMPOSE)["services"]["exporter"]["ports"]}
    files = [ROOT / "examples/prometheus.yml", *(ROOT / "examples/grafana").rglob("*.yml")]
    used = {port for file in files for port in re.findall(r"localhost:(\d+)", file.read_text())}

    assert used == {"9090", "9093", "9441"} <= published
