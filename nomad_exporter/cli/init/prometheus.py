"""The file ``prometheus.yml``."""

from __future__ import annotations

import os
import re
from collections.abc import Iterable, Iterator, Sequence
from textwrap import indent
from typing import Any
from urllib.parse import urlencode

from nomad_exporter.cli.init.endpoint import Endpoint
from nomad_exporter.cli.init.scrape_jobs import ScrapeJob
from nomad_exporter.cli.init.yaml_text import format_yaml
from nomad_exporter.nomad.agent import Tls

SCRAPE_INTERVAL = "15s"

LABEL_VALUE_LENGTH_LIMIT = 4096
"""The limit of the exporter's scrape job, in bytes. No label of the exporter has more than ``MAX_LABEL_BYTES``."""

PASSWORD_FILE = "exporter-password"  # noqa: S105  # This is the name of a file.
"""The file beside ``prometheus.yml`` into which the user puts the password for the exporter."""

_TARGET_LABELS = {
    "__meta_nomad_agent": "agent",
    "__meta_nomad_cluster": "nomad_cluster",
    "__meta_nomad_region": "nomad_region",
}

_ABOUT_FILE = """\
Written by nomad-exporter init. Relative paths start at the directory of this file.
If you already run Prometheus, copy the scrape jobs into your own file.
Then add THIS_DIRECTORY/*.rules.yml to your rule_files."""

_ABOUT_SCRAPE_JOBS = """\
The first scrape job is the exporter. The others get Nomad's own telemetry from the agents that the exporter lists.
That telemetry is off by default. These jobs have no targets until you switch it on.
If only some agents of a region have it, the others get up == 0.
Keep the labels agent, nomad_cluster and nomad_region, because the rules and the dashboards need them.
Add no ACL token. Nomad serves its telemetry without a token, and Prometheus would send it to every target."""


def format_prometheus_config(endpoint: Endpoint, jobs: Sequence[ScrapeJob], rule_files: Sequence[str]) -> str:
    """Return a configuration that scrapes the exporter and the agents, and sends alerts to a local Alertmanager."""
    intervals = {"scrape_interval": SCRAPE_INTERVAL, "evaluation_interval": SCRAPE_INTERVAL}
    alertmanager = {"static_configs": [{"targets": ["localhost:9093"]}]}
    scrape_configs = [_exporter_config(endpoint), *(_agents_config(job, endpoint) for job in jobs)]
    sections = [
        format_yaml({"global": intervals}, _ABOUT_FILE),
        format_yaml({"rule_files": list(rule_files)}),
        format_yaml({"alerting": {"alertmanagers": [alertmanager]}}),
        _format_scrape_configs(scrape_configs),
    ]
    return "\n".join(sections)


def _format_scrape_configs(configs: list[dict[str, Any]]) -> str:
    # Users copy these jobs into their own file, whose list is indented as in the documentation of Prometheus.
    return f"{indent(_ABOUT_SCRAPE_JOBS, '# ')}\nscrape_configs:\n{indent(format_yaml(configs), '  ')}"


def _exporter_config(endpoint: Endpoint) -> dict[str, Any]:
    return {
        "job_name": "nomad",
        # Otherwise a label of the target, such as role, would replace ours, by which rules and dashboards select.
        "honor_labels": True,
        # A lower global limit would fail the scrape as soon as a fault begins, because a remedy is a long label.
        "label_value_length_limit": LABEL_VALUE_LENGTH_LIMIT,
        "scheme": endpoint.scheme,
        "metrics_path": endpoint.metrics_path,
        **_authentication(endpoint),
        "static_configs": [{"targets": [endpoint.address]}],
    }


def _authentication(endpoint: Endpoint) -> dict[str, Any]:
    if not endpoint.user:
        return {}
    return {"basic_auth": {"username": endpoint.user, "password_file": PASSWORD_FILE}}


def _agents_config(job: ScrapeJob, endpoint: Endpoint) -> dict[str, Any]:
    url = f"{endpoint.url}/sd"
    query = _without_empty_values({"cluster": job.cluster, "role": job.role})
    if query:
        url += f"?{urlencode(query)}"
    config = {
        "job_name": job.name,
        # The password belongs to the discovery. As a setting of the scrape job, it would be sent to every agent.
        "http_sd_configs": [{"url": url, **_authentication(endpoint)}],
        "tls_config": _tls_config(job.tls or Tls()),
        "relabel_configs": list(_relabel_configs(job)),
    }
    return _without_empty_values(config)


def _tls_config(tls: Tls) -> dict[str, Any]:
    ca_file = tls.ca_file
    if ca_file is None and tls.ca_path and os.path.isfile(tls.ca_path):
        ca_file = tls.ca_path
    paths = {"ca_file": ca_file, "cert_file": tls.cert_file, "key_file": tls.key_file}
    # Symbolic links are not resolved, because renewing a certificate often changes where a link points.
    files = {key: str(path.absolute()) for key, path in paths.items() if path}
    return _without_empty_values({**files, "server_name": tls.server_name, "insecure_skip_verify": tls.skip_verify})


def _relabel_configs(job: ScrapeJob) -> Iterator[dict[str, Any]]:
    if job.region:
        yield _filter("keep", "__meta_nomad_region", [job.region])
    if job.only_agents:
        yield _filter("keep", "__meta_nomad_agent", job.only_agents)
    if job.except_agents:
        yield _filter("drop", "__meta_nomad_agent", job.except_agents)
    if job.only_addresses:
        yield _filter("keep", "__address__", job.only_addresses)
    if job.except_addresses:
        yield _filter("drop", "__address__", job.except_addresses)
    for source, target in _TARGET_LABELS.items():
        yield {"source_labels": [source], "target_label": target}


def _filter(action: str, label: str, values: Iterable[str]) -> dict[str, Any]:
    return {"source_labels": [label], "regex": "|".join(map(re.escape, values)), "action": action}


def _without_empty_values(mapping: dict[str, Any]) -> dict[str, Any]:
    return {key: value for key, value in mapping.items() if value}
