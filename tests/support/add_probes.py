"""The chart's patch with the probes, and its ``add-probes.sh``, run against a fake kubectl."""

from __future__ import annotations

import os
import subprocess
from pathlib import Path
from typing import Any

import yaml

from tests.support.helm import CHART, Manifest

PATCH_FILE = CHART / "probes-patch.yaml"

ARGUMENTS = ("nomad-server", "exporter:1")

_KUBECTL = """#!/bin/sh
case $* in
  patch*) printf '%s\\n' "$@" > patched ;;
  "get services"*) echo "$services" ;;
  *metadata.namespace*) echo "${4#--namespace=}" ;;
  *.image*) echo "$image" ;;
  *volumeMounts*) echo "$mount" ;;
  *containers*) echo "$containers" ;;
  *podManagementPolicy*) echo "$policy" ;;
  *serviceName*) echo peers ;;
esac
"""

_ANSWERS = {"containers": "logs nomad", "policy": "Parallel", "services": "peers,true, 4648 \nui,, 4646 "}


def add_probes(folder: Path, *arguments: str, **answers: str) -> subprocess.CompletedProcess[str]:
    """Run the script in ``folder``. The file ``patched`` there gets the arguments of ``kubectl patch``."""
    kubectl = folder / "kubectl"
    kubectl.write_text(_KUBECTL)
    kubectl.chmod(0o755)
    env = {"PATH": f"{folder}:{os.defpath}", **_ANSWERS, **answers}
    command = ["sh", str(CHART / "add-probes.sh"), *arguments]
    return subprocess.run(command, cwd=folder, env=env, capture_output=True, text=True, check=False)


def added_fields() -> Manifest:
    """Return the patch without the fields that it removes."""
    patch = yaml.safe_load(PATCH_FILE.read_text())
    return dict(_without_nulls(patch))


def _without_nulls(value: Any) -> Any:
    if isinstance(value, list):
        return [_without_nulls(item) for item in value]
    if isinstance(value, dict):
        return {key: _without_nulls(item) for key, item in value.items() if item is not None}
    return value
