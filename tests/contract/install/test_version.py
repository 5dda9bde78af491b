"""The version is set in one place, and the chart and the changelog agree with it."""

from __future__ import annotations

import re
from pathlib import Path

import yaml

from nomad_exporter import __version__
from tools.version import CHART_FILE, set_versions

ROOT = Path(__file__).parents[3]
CHANGELOG = (ROOT / "CHANGELOG.md").read_text()


def test_chart_has_the_version_of_the_exporter() -> None:
    chart = yaml.safe_load(CHART_FILE.read_text())

    assert (chart["version"], chart["appVersion"]) == (__version__, __version__), "run make version"


def test_new_version_changes_only_the_two_versions_of_the_chart() -> None:
    text = CHART_FILE.read_text()
    expected = yaml.safe_load(text) | {"version": "12.3.4", "appVersion": "12.3.4"}

    assert yaml.safe_load(set_versions(text, "12.3.4")) == expected


def test_changelog_begins_with_this_version() -> None:
    assert re.findall(r"^## (.*)$", CHANGELOG, re.MULTILINE)[0] == __version__


def test_instructions_and_examples_name_no_version() -> None:
    patterns = ("README.md", "Dockerfile", "deploy/*/*", "docs/**/*.md", "examples/**/*.yml", "helm/*/README.md")
    paths = [path for pattern in patterns for path in ROOT.glob(pattern)]
    literal = re.compile(r"(nomad.exporter[:_-]|VERSION=)\d+\.\d+\.\d+")

    assert [path.name for path in paths if literal.search(path.read_text())] == [], "write VERSION instead"
