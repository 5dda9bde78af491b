"""The provisioning files of Grafana."""

from __future__ import annotations

from pathlib import Path

from nomad_exporter.cli.init.prometheus import SCRAPE_INTERVAL
from nomad_exporter.cli.init.yaml_text import format_yaml


def format_dashboard_provider(dashboards: Path) -> str:
    """Return the file that loads the directory ``dashboards`` into Grafana's folder *Nomad*."""
    # Grafana would read a single dollar sign as the start of an environment variable.
    path = str(dashboards.resolve()).replace("$", "$$")
    provider = {"name": "nomad-exporter", "folder": "Nomad", "options": {"path": path}}
    comment = "Grafana must be able to read this path. If you move the dashboards, change the path."
    return format_yaml({"apiVersion": 1, "providers": [provider]}, comment)


def format_data_source() -> str:
    """Return the file that adds the local Prometheus as a data source."""
    # With the name "Prometheus", this data source could replace one of the user's. It is not the default either,
    # because Grafana does not start if two provisioned data sources are.
    source = {
        "name": "Prometheus (Nomad)",
        "type": "prometheus",
        "access": "proxy",
        "url": "http://localhost:9090",
        "jsonData": {"timeInterval": SCRAPE_INTERVAL},
    }
    comment = "Keep timeInterval equal to the scrape interval of Prometheus, or graphs have gaps."
    return format_yaml({"apiVersion": 1, "datasources": [source]}, comment)
