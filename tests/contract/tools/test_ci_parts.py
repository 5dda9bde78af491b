"""The parts of .ci/run that GitHub runs leave nothing out."""

import os
import shlex
import subprocess
import sys
from collections import Counter
from pathlib import Path

import pytest
import yaml

ROOT = Path(__file__).parents[3]
JOB = yaml.safe_load((ROOT / ".github/workflows/ci.yml").read_text())["jobs"]["run"]
PARTS = JOB["strategy"]["matrix"]["part"]

STAND_INS = {"dpkg": "true", "make": 'printf "%q " make "$@"; echo'}
"""With these programs, .ci/run installs nothing, and only prints how it calls make."""


def output_of(command, path=os.environ["PATH"]):
    """Return the lines that a command prints. It inherits no options from the make and the pytest of this run."""
    ended = subprocess.run(command, cwd=ROOT, env={"PATH": path}, capture_output=True, text=True, check=True)
    return ended.stdout.splitlines()


@pytest.fixture
def commands_of(tmp_path):
    """Return a function that lists the calls of make in some parts."""
    for name, script in STAND_INS.items():
        (tmp_path / name).write_text(f"#!/usr/bin/env bash\n{script}\n")
        (tmp_path / name).chmod(0o755)

    def commands(*parts):
        lines = output_of([".ci/run", *parts], f"{tmp_path}:{os.environ['PATH']}")
        return [shlex.split(line) for line in lines if line.startswith("make ")]

    return commands


def collect(*arguments):
    lines = output_of([sys.executable, "-m", "pytest", "--collect-only", "--quiet", *arguments])
    return Counter(line for line in lines if line.startswith("tests/") and "::" in line)


def arguments_of_pytest(make_command):
    recipe = "\n".join(output_of([*make_command, "--dry-run"]))
    _, arguments = recipe.replace("\\\n", "").split(" -m pytest ")
    return shlex.split(arguments)


def test_workflow_runs_the_same_as_a_run_without_a_name(commands_of):
    assert JOB["steps"][-1]["run"] == ".ci/run ${{ matrix.part }}"
    assert commands_of(*PARTS) == commands_of()


@pytest.mark.parametrize("target", ["lint", "test-image-python"])
def test_one_part_runs_each_further_check(commands_of, target):
    assert sum(["make", target] in commands_of(part) for part in PARTS) == 1


def test_unknown_part_is_refused_before_any_step(commands_of):
    with pytest.raises(subprocess.CalledProcessError) as caught:
        commands_of("unit", "alert")

    assert (caught.value.returncode, caught.value.stdout) == (2, "")
    assert "(got alert)" in caught.value.stderr


@pytest.mark.ci
@pytest.mark.slow
def test_each_test_that_is_not_daily_is_in_exactly_one_part(commands_of, request):
    runs = [command for part in PARTS for command in commands_of(part) if "test" in command]

    collected = sum((collect(*arguments_of_pytest(command)) for command in runs), Counter())

    expected = collect("--hypothesis-profile=ci", "-m", "not full", "tests")
    assert request.node.nodeid in expected
    assert list(expected - collected) == [], "no part runs these tests"
    assert list(collected - expected) == [], "these tests run twice"
