"""The GitHub workflows give the tests what they need. actionlint checks only that the workflows are valid."""

from __future__ import annotations

import json
import re
from pathlib import Path

import pytest
import yaml

from tools.pythons import SUPPORTED

ROOT = Path(__file__).parents[3]
FOLDER = ROOT / ".github/workflows"
WORKFLOWS = {path.name: yaml.safe_load(path.read_text())["jobs"] for path in sorted(FOLDER.glob("*.yml"))}
CI = WORKFLOWS["ci.yml"]
FULL = WORKFLOWS["full.yml"]

FIRST_FOR_NODE_24 = {
    "actions/checkout": 5,
    "actions/download-artifact": 7,
    "actions/upload-artifact": 6,
    "docker/setup-buildx-action": 4,
    "docker/setup-qemu-action": 4,
    "mamba-org/setup-micromamba": 3,
}
"""The first major version of each action whose action.yml says ``using: node24``. GitHub has deprecated Node.js 20."""


def test_every_supported_python_is_tested() -> None:
    for job in (CI["run"], FULL["full"]):
        assert job["container"]["image"].startswith(f"python:{SUPPORTED[0]}-")
    assert FULL["python"]["strategy"]["matrix"]["python"] == list(SUPPORTED[1:])


def test_every_change_is_tested_on_the_python_of_the_image() -> None:
    [of_image] = re.findall(r"^ARG BASE=python:([\d.]+)-", (ROOT / "Dockerfile").read_text(), re.MULTILINE)

    assert of_image in SUPPORTED
    assert f"IMAGE_PYTHON := {of_image}" in (ROOT / "Makefile").read_text().splitlines()


def test_tests_may_call_unshare() -> None:
    for job in (*CI.values(), *FULL.values()):
        assert "--privileged" in job["container"]["options"].split()


def test_clone_from_which_pip_installs_is_not_shallow() -> None:
    checkout = FULL["full"]["steps"][0]

    assert checkout["with"]["fetch-depth"] == 0


def test_nothing_is_published_before_the_full_tests_have_passed() -> None:
    release = WORKFLOWS["release.yml"]

    assert release["full"]["uses"].endswith("/full.yml")
    assert "full" in release["push"]["needs"]
    assert "push" in release["release"]["needs"]


def test_only_the_searches_and_the_long_outage_are_ever_skipped() -> None:
    conditions = {name: job["if"] for name, job in FULL.items() if "if" in job}
    choice = re.search(r"\(inputs.skip-searches && '(.*)' \|\| '(.*)'", FULL["nomad"]["strategy"]["matrix"]["part"])
    assert choice
    in_release, daily = map(json.loads, choice.groups())

    assert WORKFLOWS["release.yml"]["full"]["with"] == {"skip-searches": True}
    assert conditions == {"simulate": "${{ github.event_name == 'workflow_dispatch' && !inputs.skip-searches }}"}
    assert daily == [*in_release, "histories", "network", "servers", "long-outage"]


def test_each_daily_part_of_the_drill_has_its_arguments() -> None:
    daily = re.findall(r"'(\[.*?\])'", FULL["nomad"]["strategy"]["matrix"]["part"])[-1]
    [script] = [step["run"] for step in FULL["nomad"]["steps"] if "make drill-nomad" in step.get("run", "")]

    assert re.findall(r"^ *([\w-]+)\) arguments=", script, re.MULTILINE) == json.loads(daily)


@pytest.mark.parametrize("workflow", WORKFLOWS)
def test_no_action_needs_a_deprecated_node(workflow: str) -> None:
    actions = [step["uses"] for job in WORKFLOWS[workflow].values() for step in job.get("steps", ()) if "uses" in step]

    for action in actions:
        name, version = action.split("@v")
        assert int(version) >= FIRST_FOR_NODE_24[name], action
