"""``config`` of a simulated agent equals that of a real agent of the same version and role."""

from __future__ import annotations

import json
from collections.abc import Mapping
from dataclasses import replace
from typing import Any

import pytest

from nomad_exporter.nomad.sources import SELF
from nomad_sim.api.config import agent_config
from nomad_sim.setup import Setup
from nomad_sim.versions import VERSIONS
from tests.support.recordings import situation, situations

BY_BUILD = {version.build: version for version in VERSIONS.values()}

RECORDED = [
    result.name
    for result in situations()
    if (response := result.answers.get(SELF.path))
    and response.status == 200
    and result.name.partition("/")[0] in BY_BUILD
]

DIFFERENCES = {
    "Server.ServerJoin.RetryInterval": "the recorded servers retried joins every 2 s, which a Setup cannot express",
}

SERVER = Setup("s1", "2a4b3d0c-0000-4000-8000-000000000001", bootstrap_expect=3)

every_version = pytest.mark.parametrize("series", VERSIONS)


def recorded_config(name: str) -> dict[str, Any]:
    config: dict[str, Any] = json.loads(situation(name).answers[SELF.path].body)["config"]
    return config


def setup_of(config: Mapping[str, Any]) -> Setup:
    """Return the setup of a recorded agent."""
    return Setup(
        name=config["NodeName"],
        id="",
        host=config["BindAddr"],
        server=config["Server"]["Enabled"],
        client=config["Client"]["Enabled"],
        region=config["Region"],
        version=BY_BUILD[config["Version"]["Version"]],
        bootstrap_expect=config["Server"]["BootstrapExpect"],
        servers=tuple(config["Client"]["Servers"] or ()),
        retry_join=tuple(config["Server"]["ServerJoin"]["RetryJoin"]),
        acl=config["ACL"]["Enabled"],
    )


def leaves(value: object, path: str = "") -> dict[str, str]:
    """Return every scalar as JSON, which distinguishes ``true`` from ``1`` and ``80`` from ``80.0``, by its path."""
    inner = value.items() if isinstance(value, dict) else enumerate(value) if isinstance(value, list) else ()
    found = {name: leaf for key, child in inner for name, leaf in leaves(child, f"{path}.{key}".lstrip(".")).items()}
    return found or {path: json.dumps(value)}


def config_of(setup: Setup, series: str) -> dict[str, Any]:
    return agent_config(replace(setup, version=VERSIONS[series]))


@pytest.mark.parametrize("name", RECORDED)
def test_config_equals_that_of_recorded_agent(name: str) -> None:
    real = leaves(recorded_config(name))
    ours = leaves(agent_config(setup_of(recorded_config(name))))

    assert ours.keys() == real.keys()
    assert {path: text for path, text in ours.items() if real[path] != text and path not in DIFFERENCES} == {}


def test_listed_differences_exist() -> None:
    configs = [recorded_config(name) for name in RECORDED]
    pairs = [(leaves(config), leaves(agent_config(setup_of(config)))) for config in configs]

    assert {path for real, ours in pairs for path in ours if ours[path] != real[path]} == DIFFERENCES.keys()


def test_every_version_but_0_12_was_recorded_in_every_role() -> None:
    observed = {
        (setup.version.series, setup.server, setup.client) for setup in map(setup_of, map(recorded_config, RECORDED))
    }
    roles = {(True, False), (False, True), (True, True)}

    assert observed == {(series, *role) for series in VERSIONS if series != "0.12" for role in roles}


@every_version
def test_config_of_one_agent_does_not_affect_another(series: str) -> None:
    before = leaves(config_of(SERVER, series))

    config_of(
        replace(SERVER, name="s2", host="127.0.1.2", client=True, acl=True, retry_join=("127.0.1.1:4648",)), series
    )

    assert leaves(config_of(SERVER, series)) == before
