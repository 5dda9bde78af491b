"""Run the tests that exercise our libraries with other versions of them than constraints.txt pins.

Usage: python -m tools.libraries {lowest,allowed,newest} FOLDER [PYTEST ARGUMENTS]

- lowest: the lower bounds of pyproject.toml. After a failure, raise the bound or support that version.
- allowed: what pip chooses today without constraints. After a failure, such installations are broken.
- newest: the newest releases, also beyond the upper bounds. After a success, those bounds can be raised.

Each run creates a new virtual environment in FOLDER. This module needs only the standard library.
"""

from __future__ import annotations

import argparse
import re
import subprocess
import sys
import tomllib
import venv
from collections.abc import Iterable
from pathlib import Path

from tools.progress import announce

ROOT = Path(__file__).parent.parent

CHOICES = ("lowest", "allowed", "newest")

LASTING_BOUNDS = {"apscheduler": "<4"}
"""Upper bounds that even ``newest`` keeps. apscheduler 4 has another API, so testing it would tell nothing."""

TESTS = (
    # uvicorn, httptools, uvloop and bcrypt
    "tests/unit/http_server",
    "tests/unit/nomad_sim/test_listener.py",
    "tests/contract/process/test_stop.py",
    "tests/contract/http_server/test_hostile_clients.py",
    "tests/contract/http_server/test_web_config.py",
    # apscheduler
    "tests/unit/schedule",
    "tests/contract/agents/test_clock.py",
    # click and PyYAML
    "tests/unit/cli",
    "tests/unit/config",
    "tests/contract/credentials/test_secrets_in_settings.py",
    # requests, urllib3, cryptography, trustme and msgspec
    "tests/unit/nomad",
    "tests/unit/agents/test_core.py",
    "tests/contract/agents/test_recordings.py",
    "tests/contract/cost/test_garbage.py",
    # croniter
    "tests/unit/jobs/judge/test_cron.py",
    # jinja2 and prometheus_client
    "tests/unit/output/metrics",
    "tests/unit/web",
)


def read_libraries() -> list[str]:
    """Return the requirements of the exporter and its demo, such as ``click>=8.4.1,<9``."""
    project = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]
    return [*project["dependencies"], *project["optional-dependencies"]["demo"]]


def read_pins() -> dict[str, str]:
    """Return the lines of constraints.txt, such as ``click==8.5.1``, by the name of their package."""
    lines = (ROOT / "constraints.txt").read_text().splitlines()
    return {package_name(line): line for line in lines if line and not line.startswith("#")}


def package_name(requirement: str) -> str:
    """Return the name in a requirement, in lower case and with hyphens."""
    name = re.split(r"[<>=]", requirement)[0]
    return name.lower().replace("_", "-")


def choose_version(requirement: str, choice: str) -> str:
    """Return what pip must install for a requirement of pyproject.toml. ``choice`` is one of ``CHOICES``."""
    name = package_name(requirement)
    if choice == "allowed":
        return requirement
    if choice == "newest":
        return name + LASTING_BOUNDS.get(name, "")
    lower_bound = re.search(r">=([^,]+)", requirement)
    if lower_bound is None:
        raise ValueError(f"requirement must have a lower bound (got {requirement})")
    return f"{name}=={lower_bound[1]}"


def _pinned_test_tools(libraries: Iterable[str]) -> list[str]:
    """Return the tools of the tests at their pinned versions, so that only a library can be the cause of a failure."""
    project = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]
    tools = {package_name(requirement) for requirement in project["optional-dependencies"]["test"]}
    tools -= {package_name(requirement) for requirement in libraries}
    pins = read_pins()
    return [pins[name] for name in sorted(tools)]


def _pip(python: Path, *arguments: str, check: bool = True) -> list[str]:
    """Run pip in the environment of ``python``, and return the lines of its output."""
    command = [str(python), "-m", "pip", "--disable-pip-version-check", *arguments]
    return subprocess.run(command, cwd=ROOT, stdout=subprocess.PIPE, text=True, check=check).stdout.splitlines()


def _install(folder: Path, choice: str) -> Path:
    """Create the environment for ``choice``, print the versions of its libraries, and return its Python."""
    venv.create(folder, clear=True, symlinks=True, with_pip=True)
    python = folder / "bin" / "python"
    libraries = read_libraries()
    chosen = [choose_version(requirement, choice) for requirement in libraries]
    _pip(python, "install", "--no-compile", *chosen, *_pinned_test_tools(libraries))
    _pip(python, "install", "--no-deps", "--editable", ".")

    installed = {package_name(line): line for line in _pip(python, "list", "--format=freeze")}
    for requirement in libraries:
        print(f"{installed[package_name(requirement)]:32} pyproject.toml has {requirement}", flush=True)
    return python


def _print_exceeded_bounds(python: Path) -> None:
    """Print a line for each installed library whose version pyproject.toml does not allow."""
    for line in _pip(python, "check", check=False):
        if line.startswith("nomad-exporter "):
            print(f"An upper bound can be raised: {line}")


def main() -> int:
    """Install and test one choice of versions, and return the exit code of pytest."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("choice", choices=CHOICES)
    parser.add_argument("folder", type=Path, help="folder in which each choice gets its environment")
    parser.add_argument("pytest_arguments", nargs=argparse.REMAINDER)
    arguments = parser.parse_args()

    announce(f"installing the {arguments.choice} versions")
    python = _install(arguments.folder.resolve() / arguments.choice, arguments.choice)
    announce(f"testing the {arguments.choice} versions")
    # One process, because some of the tests measure timeouts.
    command = [str(python), "-m", "pytest", "--quiet", *TESTS, *arguments.pytest_arguments]
    exit_code = subprocess.run(command, cwd=ROOT, check=False).returncode
    if exit_code == 0:
        _print_exceeded_bounds(python)
    return exit_code


if __name__ == "__main__":
    sys.exit(main())
