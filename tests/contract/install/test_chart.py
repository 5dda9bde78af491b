"""The Helm chart agrees with the project: linked files, the keys of its schema, and its README."""

from __future__ import annotations

import json
import re
from collections.abc import Collection, Iterator
from typing import Any

import pytest
import yaml

from nomad_exporter.config.file import SEED_KEYS
from nomad_exporter.config.settings import SETTINGS
from tools.docs.generate import CHART

SCHEMA = json.loads((CHART / "values.schema.json").read_text())
CONFIG = SCHEMA["properties"]["config"]["properties"]
VALUES = yaml.safe_load((CHART / "values.yaml").read_text())

FILE_ONLY = {"labels", "region", "role"}
"""The keys of an agent that are no settings."""


def test_files_link_to_the_rules_and_the_dashboards() -> None:
    targets = {path.name: str(path.readlink()) for path in (CHART / "files").iterdir()}

    assert targets == {"grafana": "../../../grafana", "prometheus": "../../../prometheus"}


def keys(section: str) -> set[str]:
    return {setting.key for setting in SETTINGS.values() if setting.section == section and not setting.is_secret}


@pytest.mark.parametrize("section", ["consul", "poll", "verdict"])
def test_schema_knows_every_setting(section: str) -> None:
    assert set(CONFIG[section]["properties"]) == keys(section)


def test_schema_knows_every_key_of_an_agent_but_secrets() -> None:
    agent = CONFIG["agents"]["items"]["properties"]
    defaults = CONFIG["defaults"]["properties"]

    assert set(agent) == keys("nomad") | FILE_ONLY
    assert defaults == {key: schema for key, schema in agent.items() if key not in ("name", "address")}


def test_schema_knows_every_key_of_a_seed_but_secrets():
    assert set(CONFIG["discover"]["items"]["properties"]) == SEED_KEYS - {"token", "http_auth"}


def undocumented(values: dict[str, Any], documented: Collection[str], prefix: str = "") -> Iterator[str]:
    """Yield the values that have no comment of their own, unless a value that includes them has one."""
    for key, value in values.items():
        name = f"{prefix}{key}"
        if name in documented:
            continue
        if value and isinstance(value, dict):
            yield from undocumented(value, documented, f"{name}.")
        else:
            yield name


def documented_values() -> Iterator[str]:
    """Yield the name of each value that has a comment in ``values.yaml``."""
    path: list[str] = []
    text = (CHART / "values.yaml").read_text()
    for comment, indent, key in re.findall(r"((?:^ *# \S.*\n)*)^( *)(\w+):", text, re.MULTILINE):
        depth = len(indent) // 2
        path = [*path[:depth], key]
        if comment:
            yield ".".join(path)


def test_every_value_is_documented_and_in_the_schema() -> None:
    documented = set(documented_values())

    assert list(undocumented(VALUES, documented)) == []
    assert set(SCHEMA["properties"]) == {*VALUES, "enabled"}


def test_readme_links_to_no_file_outside_the_package() -> None:
    assert "](../" not in (CHART / "README.md").read_text()


def test_readme_gives_the_cluster_the_same_name_as_the_projects_readme() -> None:
    # Users follow both pages in turn. A new name pages if the first exporter has never read a server.
    [name] = re.findall(r"config\.defaults\.cluster=(\w+)", (CHART.parents[1] / "README.md").read_text())
    first_values, *_ = re.findall(r"```yaml\n(.*?)```", (CHART / "README.md").read_text(), re.DOTALL)

    assert yaml.safe_load(first_values)["config"]["defaults"]["cluster"] == name
