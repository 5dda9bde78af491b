"""Two releases with the values of examples/helm divide the clients, and have nothing twice that must exist once."""

from __future__ import annotations

import re
from pathlib import Path
from typing import Any

import pytest
import yaml

from tests.support.exporter import run
from tests.support.helm import CHART, ROOT, Manifest, helm, is_dashboard, manifests, validate

pytestmark = pytest.mark.slow

RELEASES = re.findall(
    r"helm upgrade --install (\S+) \S+ --values values.yaml --values (\S+)",
    (ROOT / "docs/reference/deployment.md").read_text(),
)
"""The name and the file of values of each release in the manual."""

SHARED: dict[str, Any] = {
    "config": {"discover": [{"address": "https://10.0.0.1:4646"}], "verdict": {"critical_jobs": ["shop/payments"]}},
    "prometheusRule": {"enabled": True},
    "dashboards": {"enabled": True},
    "scrapeConfig": {"enabled": True},
}

ENDPOINTS = {"ServiceMonitor": "endpoints", "PodMonitor": "podMetricsEndpoints"}


@pytest.fixture(scope="module", params=["serviceMonitor", "podMonitor"])
def found(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> list[Manifest]:
    """Return the manifests of both releases."""
    shared = tmp_path_factory.mktemp("chart") / "values.yaml"
    shared.write_text(yaml.safe_dump({**SHARED, request.param: {"enabled": True}}))
    both = []
    for name, file in RELEASES:
        rendered = helm("helm4", "template", name, CHART, "--values", shared, "--values", ROOT / file)
        assert rendered.returncode == 0, rendered.stderr
        both += manifests(rendered.stdout)
    return both


def of_kind(found: list[Manifest], *kinds: str) -> list[Manifest]:
    return [manifest for manifest in found if manifest["kind"] in kinds]


def config_files(found: list[Manifest]) -> list[str]:
    return [each["data"]["nomad-exporter.yml"] for each in of_kind(found, "ConfigMap") if not is_dashboard(each)]


def test_each_client_and_the_jobs_have_one_exporter(found: list[Manifest]) -> None:
    configs = [yaml.safe_load(text) for text in config_files(found)]
    patterns = [seed["filter"].removeprefix("ID matches ").strip('"') for each in configs for seed in each["discover"]]

    for digit in "0123456789abcdef":
        assert sum(bool(re.search(pattern, f"{digit}08")) for pattern in patterns) == 1
    assert sorted(config.get("poll", {}).get("jobs", True) for config in configs) == [False, True]


@pytest.mark.parametrize("found", ["serviceMonitor"], indirect=True)
def test_exporters_accept_their_configuration(found: list[Manifest], tmp_path: Path) -> None:
    for text in config_files(found):
        (tmp_path / "config.yml").write_text(text)
        ended = run("--config.check", f"--config.file={tmp_path}/config.yml")

        assert (ended.returncode, ended.stderr) == (0, "")


def test_exporters_have_the_same_label_job(found: list[Manifest]) -> None:
    monitors = of_kind(found, *ENDPOINTS)
    relabelings = [monitor["spec"][ENDPOINTS[monitor["kind"]]][0]["relabelings"] for monitor in monitors]

    assert relabelings == [[{"targetLabel": "job", "replacement": "nomad-exporter", "action": "replace"}]] * 2
    for monitor in monitors:
        validate(monitor, "1.27")


def test_rules_and_dashboards_are_installed_once(found: list[Manifest]) -> None:
    assert len(of_kind(found, "PrometheusRule")) == 1
    assert sum(map(is_dashboard, found)) == len(list(ROOT.glob("grafana/*.json")))


def test_telemetry_of_each_agent_is_scraped_once(found: list[Manifest]) -> None:
    scraped = []
    for config in of_kind(found, "ScrapeConfig"):
        validate(config, "1.27")
        [discovery] = config["spec"]["httpSDConfigs"]
        role = discovery["url"].rpartition("=")[2]
        filters = [step for step in config["spec"]["relabelings"] if step.get("action") == "keep"]
        assert all(step["sourceLabels"] == ["__meta_nomad_role"] for step in filters)
        if all(re.fullmatch(step["regex"], role) for step in filters):
            scraped.append(discovery["url"])

    assert sorted(scraped) == [
        "http://nomad-exporter-2.default.svc:9441/sd?role=client",
        "http://nomad-exporter.default.svc:9441/sd?role=client",
        "http://nomad-exporter.default.svc:9441/sd?role=server",
    ]
