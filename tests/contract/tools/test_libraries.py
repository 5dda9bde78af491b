"""The ranges of the libraries in pyproject.toml, and the tool that tests both of their ends."""

from __future__ import annotations

import pytest

from tools.libraries import ROOT, TESTS, choose_version, package_name, read_libraries, read_pins


@pytest.mark.parametrize("name", ["apscheduler", "click", "uvicorn"])
def test_library_whose_internals_are_used_is_capped_at_the_tested_minor_version(name: str) -> None:
    (requirement,) = [requirement for requirement in read_libraries() if package_name(requirement) == name]
    major, minor, *_ = read_pins()[name].partition("==")[2].split(".")

    assert requirement.endswith(f",<{major}.{int(minor) + 1}")


def test_every_library_has_a_lower_bound() -> None:
    assert all("==" in choose_version(requirement, "lowest") for requirement in read_libraries())


@pytest.mark.parametrize(
    ("requirement", "choice", "expected"),
    [
        ("click>=8.4.1,<8.6", "lowest", "click==8.4.1"),
        ("click>=8.4.1,<8.6", "allowed", "click>=8.4.1,<8.6"),
        ("click>=8.4.1,<8.6", "newest", "click"),
        ("apscheduler>=3.11,<3.12", "newest", "apscheduler<4"),
    ],
)
def test_choice_of_a_version(requirement: str, choice: str, expected: str) -> None:
    assert choose_version(requirement, choice) == expected


def test_selected_tests_exist() -> None:
    assert [path for path in TESTS if not (ROOT / path).exists()] == []
