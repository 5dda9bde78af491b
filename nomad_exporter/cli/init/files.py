"""The files that ``init`` writes: those in the package's directory ``setup_files``, and those built from settings."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from importlib import resources
from importlib.resources.abc import Traversable
from pathlib import Path

from nomad_exporter.cli.init.endpoint import Endpoint
from nomad_exporter.cli.init.grafana import format_dashboard_provider, format_data_source
from nomad_exporter.cli.init.prometheus import format_prometheus_config
from nomad_exporter.cli.init.scrape_jobs import plan_scrape_jobs
from nomad_exporter.cli.init.survey import Cluster

POLICY = Path("nomad/policy.hcl")
JOBS_POLICY = Path("nomad/jobs-policy.hcl")
TELEMETRY = Path("nomad/telemetry.hcl")
PROMETHEUS_CONFIG = Path("prometheus/prometheus.yml")
ALERTMANAGER_CONFIG = Path("alertmanager/alertmanager.yml")
DASHBOARDS = Path("grafana/dashboards")
PROVISIONING = Path("grafana/provisioning")

_EXPORTER_IN_LINKS = '{{ . | first | label "instance" }}'
"""The template with which the rules put the exporter's address into the link to a runbook."""


def build_files(directory: Path, endpoint: Endpoint, clusters: Sequence[Cluster]) -> dict[Path, str]:
    """Return the text of each file, sorted by its path relative to ``directory``."""
    files = dict(_read_tree(resources.files("nomad_exporter") / "setup_files", Path()))
    rule_files = sorted(path for path in files if path.name.endswith(".rules.yml"))
    for path in rule_files:
        files[path] = _link_runbooks(files[path], endpoint)
    rule_names = [path.name for path in rule_files]
    files[PROMETHEUS_CONFIG] = format_prometheus_config(endpoint, plan_scrape_jobs(clusters), rule_names)
    files[PROVISIONING / "dashboards/nomad-exporter.yml"] = format_dashboard_provider(directory / DASHBOARDS)
    files[PROVISIONING / "datasources/nomad-exporter.yml"] = format_data_source()
    return dict(sorted(files.items()))


def _read_tree(tree: Traversable, prefix: Path) -> Iterator[tuple[Path, str]]:
    for entry in tree.iterdir():
        if entry.is_dir():
            yield from _read_tree(entry, prefix / entry.name)
        else:
            yield prefix / entry.name, entry.read_text(encoding="utf-8")


def _link_runbooks(rules: str, endpoint: Endpoint) -> str:
    """Return the rules with the exporter's scheme and route prefix in their links to runbooks."""
    link = f"{endpoint.scheme}://{_EXPORTER_IN_LINKS}{endpoint.route_prefix}"
    return rules.replace(f"http://{_EXPORTER_IN_LINKS}", link)
