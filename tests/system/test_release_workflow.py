"""The steps of the release workflow that need no forge."""

from __future__ import annotations

import os
import shutil
import subprocess
from pathlib import Path

import pytest
import yaml

from nomad_exporter import __version__
from tests.support.real_tools import require_tool

ROOT = Path(__file__).parents[2]
JOBS = yaml.safe_load((ROOT / ".github/workflows/release.yml").read_text())["jobs"]
FORGE = {"GITHUB_REF_NAME": f"v{__version__}", "GITHUB_REPOSITORY": "Some/Fork", "REGISTRY": "registry.example"}


def run_step(name, folder, **variables):
    """Run a step of the build as the forge does, and return its exit code and output."""
    (script,) = (step["run"] for step in JOBS["build"]["steps"] if step.get("id") == name)
    environment = os.environ | FORGE | {"GITHUB_OUTPUT": "/dev/stdout"} | variables
    command = [require_tool("bash"), "-eo", "pipefail", "-c", script]
    ended = subprocess.run(command, cwd=folder, env=environment, stdout=subprocess.PIPE, text=True, check=False)
    return ended.returncode, ended.stdout


def test_names_follow_from_the_repository():
    names = f"version={__version__}\nimage=registry.example/some/fork\ncharts=oci://registry.example/some/fork/charts\n"

    assert run_step("names", ROOT) == (0, names)


@pytest.mark.parametrize(
    ("variables", "message"),
    [
        ({"GITHUB_REF_NAME": "v0.0.0"}, f"tag must be v{__version__}"),
        ({"REGISTRY": ""}, "REGISTRY must be the host"),
        ({"REGISTRY": "https://registry.example"}, "REGISTRY must be the host"),
    ],
)
def test_wrong_tag_or_registry_stops_the_release(variables, message):
    code, output = run_step("names", ROOT, **variables)

    assert code == 1
    assert message in output


def test_released_chart_runs_the_released_image(tmp_path):
    helm = require_tool("helm3")
    shutil.copytree(ROOT / "helm", tmp_path / "helm")
    (tmp_path / "bin").mkdir()
    (tmp_path / "bin/helm").symlink_to(helm)

    code, _ = run_step("chart", tmp_path, PATH=f"bin:{os.defpath}", VERSION="1.2.3", IMAGE="registry.example/a/b")
    template = [helm, "template", tmp_path / "dist/nomad-exporter-1.2.3.tgz", "--set=configSecret=agents"]

    assert code == 0
    assert 'image: "registry.example/a/b:1.2.3"' in subprocess.check_output(template, text=True)
