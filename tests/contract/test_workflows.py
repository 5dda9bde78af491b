"""The GitHub workflows give the tests what they need. actionlint checks only that the workflows are valid."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest
import yaml

from tools.pythons import SUPPORTED

FOLDER = Path(__file__).parents[2] / ".github/workflows"
WORKFLOWS = {path.name: yaml.safe_load(path.read_text())["jobs"] for path in sorted(FOLDER.glob("*.yml"))}
CI = WORKFLOWS["ci.yml"]

FIRST_FOR_NODE_24 = {
    "actions/checkout": 5,
    "actions/download-artifact": 7,
    "actions/upload-artifact": 6,
    "docker/setup-buildx-action": 4,
    "docker/setup-qemu-action": 4,
    "mamba-org/setup-micromamba": 3,
}
"""The first major version of each action whose action.yml says ``using: node24``. GitHub has deprecated Node.js 20."""


def commands(job: dict[str, Any]) -> list[str]:
    return [step["run"] for step in job["steps"] if "run" in step]


def test_everything_runs_on_the_oldest_python_only() -> None:
    assert commands(CI["all"]) == [".ci/run"]
    assert CI["all"]["container"]["image"].startswith(f"python:{SUPPORTED[0]}-")
    assert "strategy" not in CI["all"]


def test_other_pythons_run_the_unit_and_contract_tests() -> None:
    assert commands(CI["python"]) == ["make test"]
    assert CI["python"]["strategy"]["matrix"]["python"] == list(SUPPORTED[1:])


@pytest.mark.parametrize("job", CI)
def test_tests_may_call_unshare(job: str) -> None:
    assert "--privileged" in CI[job]["container"]["options"].split()


def test_clone_from_which_pip_installs_is_not_shallow() -> None:
    checkout = CI["all"]["steps"][0]

    assert checkout["with"]["fetch-depth"] == 0


@pytest.mark.parametrize("workflow", WORKFLOWS)
def test_no_action_needs_a_deprecated_node(workflow: str) -> None:
    actions = [step["uses"] for job in WORKFLOWS[workflow].values() for step in job["steps"] if "uses" in step]

    for action in actions:
        name, version = action.split("@v")
        assert int(version) >= FIRST_FOR_NODE_24[name], action
