"""The provisioning files of Grafana, and the links of its dashboards to the data source and the runbooks."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

from nomad_exporter.cli.init.endpoint import Endpoint
from nomad_exporter.cli.init.prometheus import SCRAPE_INTERVAL
from nomad_exporter.cli.init.yaml_text import format_yaml

_DATA_SOURCE = "Prometheus (Nomad)"
"""The name of the provisioned data source. With the name "Prometheus", it could replace one of the user's."""

_RUNBOOKS_VARIABLE = "runbooks"

_EXPORTER_IN_LINKS = "http://$1/"
"""How the query of that variable begins a link. ``$1`` is the address at which Prometheus scrapes an exporter."""


def link_dashboard(text: str, endpoint: Endpoint, runbooks: str) -> str:
    """Return a dashboard that opens on the provisioned data source.

    Its links lead to the address ``runbooks``, or to the exporter if that address is empty.
    """
    dashboard = json.loads(text)
    variables = dashboard["templating"]["list"]
    for index, variable in enumerate(variables):
        if variable["type"] == "datasource":
            # Select it by name, because Grafana's provisioning fails if we give an existing data source a new uid.
            variable["current"] = {"text": _DATA_SOURCE, "value": _DATA_SOURCE}
        if variable["name"] == _RUNBOOKS_VARIABLE:
            variables[index] = _link_variable(variable, endpoint, runbooks)
    return json.dumps(dashboard, indent=0, ensure_ascii=False) + "\n"


def _link_variable(variable: dict[str, Any], endpoint: Endpoint, runbooks: str) -> dict[str, Any]:
    if not runbooks and endpoint.external_url:
        runbooks = f"{endpoint.external_url}/runbooks"
    if not runbooks:
        link = f"{endpoint.scheme}://$1{endpoint.route_prefix}/"
        return {**variable, "query": variable["query"].replace(_EXPORTER_IN_LINKS, link)}
    return {
        "type": "textbox",
        "name": variable["name"],
        "label": variable["label"],
        "query": runbooks,
        "current": {"text": runbooks, "value": runbooks},
    }


def format_dashboard_provider(dashboards: Path) -> str:
    """Return the file that loads the directory ``dashboards`` into Grafana's folder *Nomad*."""
    # Grafana would read a single dollar sign as the start of an environment variable.
    path = str(dashboards.resolve()).replace("$", "$$")
    provider = {"name": "nomad-exporter", "folder": "Nomad", "options": {"path": path}}
    comment = "Grafana must be able to read this path. If you move the dashboards, change the path."
    return format_yaml({"apiVersion": 1, "providers": [provider]}, comment)


def format_data_source() -> str:
    """Return the file that adds the local Prometheus as a data source."""
    # This data source is not the default, because Grafana does not start with two provisioned defaults.
    source = {
        "name": _DATA_SOURCE,
        "type": "prometheus",
        "access": "proxy",
        "url": "http://localhost:9090",
        "jsonData": {"timeInterval": SCRAPE_INTERVAL},
    }
    comment = "Keep timeInterval equal to the scrape interval of Prometheus, or graphs have gaps."
    return format_yaml({"apiVersion": 1, "datasources": [source]}, comment)
