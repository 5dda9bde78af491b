"""The files that ``init`` writes: those in the package's directory ``setup_files``, and those built from settings."""

from __future__ import annotations

import json
import re
from collections.abc import Iterable, Iterator, Sequence
from importlib import resources
from importlib.resources.abc import Traversable
from pathlib import Path
from typing import Any

from nomad_exporter.cli.init.alerts_file import read_changes
from nomad_exporter.cli.init.endpoint import Endpoint
from nomad_exporter.cli.init.job import ExporterJob, NoJob
from nomad_exporter.cli.init.job_text import format_job
from nomad_exporter.cli.init.prometheus import SCRAPE_INTERVAL, format_prometheus_config, plan_scrape_jobs
from nomad_exporter.cli.init.rules import RuleChanges, change_rules, join_meta, list_alerts, list_severities
from nomad_exporter.cli.init.side_effects import list_side_effects
from nomad_exporter.cli.init.survey import Cluster
from nomad_exporter.cli.init.yaml_text import format_yaml, parse_yaml

POLICY = Path("nomad/policy.hcl")
JOBS_POLICY = Path("nomad/jobs-policy.hcl")
JOB = Path("nomad/exporter.nomad.hcl")
TELEMETRY = Path("nomad/telemetry.hcl")
PROMETHEUS_CONFIG = Path("prometheus/prometheus.yml")
ALERTMANAGER_CONFIG = Path("alertmanager/alertmanager.yml")
TEMPLATE = Path("alertmanager/nomad-exporter.tmpl")
DASHBOARDS = Path("grafana/dashboards")
PROVISIONING = Path("grafana/provisioning")

RULE_FILES = "prometheus/*.rules.yml"
_DASHBOARD_FILES = f"{DASHBOARDS}/*.json"

_UPDATED_FILES = (RULE_FILES, _DASHBOARD_FILES, str(TEMPLATE))
"""The patterns of the files that users need not edit, and that ``--update`` therefore replaces."""

EXPORTER_IN_LINKS = '{{ . | first | label "instance" }}'
"""The template with which the rules put the exporter's address into the link to a runbook."""

_LOOKUP_IN_LINKS = re.compile(r"\{\{ with .*\{\{ end \}\}(?=/runbooks#)")
"""Matches the whole template before the path of a runbook, which is empty while Prometheus scrapes no exporter."""

_DATA_SOURCE = "Prometheus (Nomad)"
"""The name of the provisioned data source. With the name "Prometheus", it could replace one of the user's."""

_RUNBOOKS_VARIABLE = "runbooks"

_EXPORTER_IN_LINKS = "http://$1/"
"""How the query of that variable begins a link. ``$1`` is the address at which Prometheus scrapes an exporter."""


def read_rule_changes(alerts_file: Path | None) -> RuleChanges:
    """Return the changes that the user's file makes to the rules of this release. Raises DocumentError."""
    if alerts_file is None:
        return RuleChanges()
    rule_files = [text for path, text in _read_setup_files().items() if path.match(RULE_FILES)]
    return read_changes(alerts_file, list_severities(rule_files))


def check_rule_changes(changes: RuleChanges) -> list[str]:
    """Return a warning for each side effect of the ``changes`` with the rules and inhibit rules of this release."""
    if not (changes.alerts or changes.alert_labels or changes.unknown_alerts):
        return []
    files = _read_setup_files()
    alerts = list_alerts(files[path] for path in _select(files, RULE_FILES))
    return list_side_effects(alerts, parse_yaml(files[ALERTMANAGER_CONFIG])["inhibit_rules"], changes)


def list_rule_files() -> list[Path]:
    """Return the paths of the rule files."""
    return _select(_read_setup_files(), RULE_FILES)


def build_release_files(
    directory: Path, endpoint: Endpoint, changes: RuleChanges, meta_keys: Sequence[str]
) -> dict[Path, str]:
    """Return the text of each file that is the same for all clusters, by its path relative to ``directory``."""
    files = _read_setup_files()
    for path in _select(files, RULE_FILES):
        rules = join_meta(_link_runbooks(files[path], endpoint), meta_keys)
        files[path] = change_rules(rules, changes)
    for path in _select(files, _DASHBOARD_FILES):
        files[path] = link_dashboard(files[path], endpoint, changes.runbooks)
    files[PROVISIONING / "dashboards/nomad-exporter.yml"] = _format_dashboard_provider(directory / DASHBOARDS)
    files[PROVISIONING / "datasources/nomad-exporter.yml"] = _format_data_source()
    return files


def build_cluster_files(endpoint: Endpoint, clusters: Sequence[Cluster], job: ExporterJob | NoJob) -> dict[Path, str]:
    """Return the text of each file that depends on the clusters, by its relative path."""
    rule_names = [path.name for path in list_rule_files()]
    files = {PROMETHEUS_CONFIG: format_prometheus_config(endpoint, plan_scrape_jobs(clusters), rule_names)}
    if isinstance(job, ExporterJob):
        files[JOB] = format_job(job)
    return files


def select_updated(paths: Iterable[Path]) -> list[Path]:
    """Return the paths of the files that ``--update`` replaces."""
    return _select(paths, *_UPDATED_FILES)


def _select(paths: Iterable[Path], *patterns: str) -> list[Path]:
    return sorted(path for path in paths if any(map(path.match, patterns)))


def _read_setup_files() -> dict[Path, str]:
    return dict(_read_tree(resources.files("nomad_exporter") / "setup_files", Path()))


def _read_tree(tree: Traversable, prefix: Path) -> Iterator[tuple[Path, str]]:
    for entry in tree.iterdir():
        if entry.is_dir():
            yield from _read_tree(entry, prefix / entry.name)
        else:
            yield prefix / entry.name, entry.read_text(encoding="utf-8")


def _link_runbooks(rules: str, endpoint: Endpoint) -> str:
    """Return the rules with links to the external URL, or else with the exporter's scheme and route prefix."""
    link = f"{endpoint.scheme}://{EXPORTER_IN_LINKS}{endpoint.route_prefix}"
    if endpoint.external_url:
        link = endpoint.external_url
        # The alert about a missing exporter keeps its lookup, because it has no link if no exporter is left.
        rules = _LOOKUP_IN_LINKS.sub(link, rules)
    return rules.replace(f"http://{EXPORTER_IN_LINKS}", link)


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


def _format_dashboard_provider(dashboards: Path) -> str:
    """Return the file that loads the directory ``dashboards`` into Grafana's folder *Nomad*."""
    # Grafana would read a single dollar sign as the start of an environment variable.
    path = str(dashboards.resolve()).replace("$", "$$")
    provider = {"name": "nomad-exporter", "folder": "Nomad", "options": {"path": path}}
    comment = "Grafana must be able to read this path. If you move the dashboards, change the path."
    return format_yaml({"apiVersion": 1, "providers": [provider]}, comment)


def _format_data_source() -> str:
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
