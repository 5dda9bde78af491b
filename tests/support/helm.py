"""The Helm chart: rendered by a real Helm, and validated as strictly as Kubernetes and the Prometheus operator do."""

from __future__ import annotations

import functools
import json
import subprocess
import sys
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any

import yaml

from tests.support.real_tools import require_file, require_module, require_tool

ROOT = Path(__file__).parents[2]
CHART = ROOT / "helm/nomad-exporter"
SCHEMAS = Path(sys.prefix, "prometheus-operator.json")

VERSIONS = ("helm3", "helm4")

Manifest = dict[str, Any]


def helm(
    program: str, *arguments: str | Path, values: Mapping[str, Any] | None = None
) -> subprocess.CompletedProcess[str]:
    """Run Helm, ``helm3`` or ``helm4``, with these values of the chart; return its exit code and output."""
    command = [require_tool(program), *arguments, *([] if values is None else ["--values=-"])]
    return subprocess.run(command, input=json.dumps(values), capture_output=True, text=True, check=False)


def template(
    program: str, values: Mapping[str, Any], *arguments: str, release: str = "nomad-exporter"
) -> subprocess.CompletedProcess[str]:
    """Render the chart with ``values``."""
    return helm(program, "template", release, CHART, *arguments, values=values)


def render(values: Mapping[str, Any], release: str = "nomad-exporter") -> dict[str, Any]:
    """Return the manifests of the chart by kind, the Pod of its test included.

    If there are dashboards or ScrapeConfigs, the keys ``dashboards`` and ``scrape configs`` have lists of them.
    """
    rendered = template("helm4", values, release=release)
    assert rendered.returncode == 0, rendered.stderr
    found: dict[str, Any] = {}
    for manifest in manifests(rendered.stdout):
        if is_dashboard(manifest):
            found.setdefault("dashboards", []).append(manifest)
        elif manifest["kind"] == "ScrapeConfig":
            found.setdefault("scrape configs", []).append(manifest)
        else:
            found[manifest["kind"]] = manifest
    return found


def is_dashboard(manifest: Manifest) -> bool:
    """Return whether a manifest is the ConfigMap of a dashboard."""
    return any(name.endswith(".json") for name in manifest.get("data", ()))


def manifests(text: str) -> list[Manifest]:
    """Return the manifests in a YAML stream."""
    return [manifest for manifest in yaml.load_all(text, yaml.CSafeLoader) if manifest]


def validate(manifest: Manifest, kubernetes: str) -> None:
    """Raise an exception unless ``manifest`` is valid for this version of Kubernetes, without any unknown field."""
    if manifest["apiVersion"].startswith("monitoring.coreos.com/"):
        validator = require_module("jsonschema").Draft202012Validator(_schema(manifest["kind"]))
        validator.validate(manifest)
    else:
        require_module("kubernetes_validate").validate(manifest, kubernetes, strict=True)


@functools.cache
def _schema(kind: str) -> Any:
    return _closed(json.loads(require_file(SCHEMAS).read_text())[kind])


def _closed(schema: Any) -> Any:
    """Return ``schema`` without unknown fields, which Kubernetes would drop without a word."""
    if isinstance(schema, list):
        return [_closed(item) for item in schema]
    if not isinstance(schema, dict):
        return schema
    closed = {key: _closed(value) for key, value in schema.items()}
    return {"additionalProperties": False, **closed} if isinstance(schema.get("properties"), dict) else closed


def budget(probe: Manifest) -> int:
    """Return the seconds of failure after which the kubelet acts."""
    return int(probe.get("periodSeconds", 10) * probe.get("failureThreshold", 3))


def pods(found: list[Manifest]) -> Iterator[Manifest]:
    """Yield the specification of each Pod in the manifests."""
    for manifest in found:
        spec = manifest.get("spec", {})
        if manifest["kind"] == "Pod":
            yield spec
        elif "template" in spec:
            yield spec["template"]["spec"]
