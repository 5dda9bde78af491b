"""``helm upgrade --reuse-values`` works with the values of earlier releases.

With that flag, Helm replaces the new chart's ``values.yaml`` with the values of the installed release.
These tests do the same to a copy of the chart, so they need no cluster.
"""

from __future__ import annotations

import json
import shutil
from functools import cache
from pathlib import Path
from typing import Any

import pytest
import yaml

from tests.support.helm import CHART, ROOT, VERSIONS, helm, manifests
from tests.support.profiles import share
from tools.public.declared import FORMER_CHART_VALUES

RELEASED_VALUES = sorted((ROOT / "tests/chart_values").glob("*.yaml"))
DEFAULTS = yaml.safe_load((CHART / "values.yaml").read_text())
AGENT = "--set=config.agents[0].address=https://10.0.0.1:4646"

FEATURES = [name for name, value in DEFAULTS.items() if isinstance(value, dict) and "enabled" in value]
CHANGES = [
    "replicas=2",
    "replicaCount=2",
    "configSecret=agents",
    "config.discover[0].address=https://10.0.0.2:4646",
    *(f"{feature}.enabled=true" for feature in FEATURES if feature != "ingress"),
    "ingress.enabled=true,ingress.hosts[0].host=nomad.example.org",
    "prometheusRule.enabled=true,prometheusRule.ephemeralNodes.pools={spot}",
    "prometheusRule.enabled=true,prometheusRule.alerts.NomadVersionSkew.enabled=false",
    "scrapeConfig.enabled=true,scrapeConfig.regions={eu,us},scrapeConfig.spec.scrapeInterval=15s",
]
"""Arguments of ``--set``."""

CHANGED_DEFAULTS = ("resources",)
"""Values whose default has changed since a release. An upgrade with ``--reuse-values`` keeps the old default."""

pytestmark = pytest.mark.parametrize("program", share(VERSIONS, full=VERSIONS[1:]))


@pytest.fixture(params=RELEASED_VALUES, ids=lambda path: path.stem)
def upgraded_chart(request: pytest.FixtureRequest, tmp_path: Path) -> Path:
    """Return a copy of the chart with the default values of a release."""
    chart = tmp_path / CHART.name
    shutil.copytree(CHART, chart)
    shutil.copy(request.param, chart / "values.yaml")
    return chart


def kept_defaults(chart: Path) -> dict[str, Any]:
    released = yaml.safe_load((chart / "values.yaml").read_text())
    return {name: released[name] for name in CHANGED_DEFAULTS}


@cache  # Most releases are compared with the same installation.
def render(program: str, chart: Path, *arguments: str) -> str:
    rendered = helm(program, "template", "nomad-exporter", chart, *arguments)
    assert rendered.returncode == 0, rendered.stderr
    return rendered.stdout


@pytest.mark.parametrize("change", CHANGES)
def test_upgrade_renders_the_same_as_an_installation(program: str, change: str, upgraded_chart: Path) -> None:
    arguments = (AGENT, f"--set={change}")
    kept = [f"--set-json={name}={json.dumps(value)}" for name, value in kept_defaults(upgraded_chart).items()]

    assert render(program, upgraded_chart, *arguments) == render(program, CHART, *arguments, *kept)


def test_every_new_value_gets_its_default(program: str, upgraded_chart: Path) -> None:
    # This template refuses the default values, which name no agent.
    configmap = upgraded_chart / "templates/configmap.yaml"
    configmap.write_text('{{ include "nomad-exporter.setDefaults" . }}{{ toYaml .Values }}')

    [values] = manifests(render(program, upgraded_chart, "--show-only=templates/configmap.yaml"))
    for former in FORMER_CHART_VALUES:
        feature, _, key = former.rpartition(".")
        parent = values[feature] if feature else values
        parent.pop(key, None)

    assert values == DEFAULTS | kept_defaults(upgraded_chart), "repeat each new value in templates/_defaults.tpl"


def test_default_that_the_user_removed_stays_removed(program: str, upgraded_chart: Path) -> None:
    rendered = render(program, upgraded_chart, AGENT, "--set=podSecurityContext.seccompProfile=null")

    assert "seccompProfile" not in rendered
