"""What we override in our libraries, their ranges in pyproject.toml, and the tool that tests both ends of a range."""

from __future__ import annotations

import importlib
import inspect
import pkgutil
import sys
from collections import defaultdict

import pytest

from tools.libraries import ROOT, TESTS, choose_version, read_libraries

DOCUMENTED_METHODS = {
    "apscheduler": {"get_due_jobs", "get_next_fire_time", "get_next_run_time"},
    "click": {
        *("format_commands", "format_options", "get_command", "invoke", "list_commands", "make_context"),
        *("convert", "format_help_text", "shell_complete"),
    },
    "prometheus_client": {"collect"},
    "requests": {
        *("build_response", "cert_verify", "close", "get_connection_with_tls_context"),
        *("init_poolmanager", "request_url"),
    },
    "urllib3": {"ConnectionCls", "connect"},
}
"""The methods that we override, by library. Before you add a method, find it in the manual of its library."""

PACKAGES = ("nomad_exporter", "nomad_sim")


def our_classes():
    for package in PACKAGES:
        for found in pkgutil.walk_packages([str(ROOT / package)], f"{package}."):
            if not found.name.endswith("__main__"):
                classes = inspect.getmembers(importlib.import_module(found.name), inspect.isclass)
                yield from (each for _, each in classes if each.__module__ == found.name)


def test_only_documented_methods_are_overridden():
    overridden = defaultdict(set)
    for ours in our_classes():
        methods = {name for name, value in vars(ours).items() if callable(value) and not name.startswith("__")}
        for base in ours.__mro__:
            library = base.__module__.partition(".")[0]
            if library not in PACKAGES and library not in sys.stdlib_module_names:
                for name in methods & vars(base).keys():
                    overridden[library].add(name)

    assert overridden == DOCUMENTED_METHODS


def test_upper_bounds_are_at_major_versions() -> None:
    assert [requirement for requirement in read_libraries() if "." in requirement.partition("<")[2]] == []


def test_every_library_has_a_lower_bound() -> None:
    assert all("==" in choose_version(requirement, "lowest") for requirement in read_libraries())


@pytest.mark.parametrize(
    ("requirement", "choice", "expected"),
    [
        ("click>=8.4.1,<9", "lowest", "click==8.4.1"),
        ("click>=8.4.1,<9", "allowed", "click>=8.4.1,<9"),
        ("click>=8.4.1,<9", "newest", "click"),
        ("apscheduler>=3.11,<4", "newest", "apscheduler<4"),
    ],
)
def test_choice_of_a_version(requirement: str, choice: str, expected: str) -> None:
    assert choose_version(requirement, choice) == expected


def test_selected_tests_exist() -> None:
    assert [path for path in TESTS if not (ROOT / path).exists()] == []
