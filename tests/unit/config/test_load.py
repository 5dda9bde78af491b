"""Loading of the configuration: the cluster of an agent, and the precedence of flags, variables and the file."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import fields, replace
from typing import Any

import pytest

from nomad_exporter.config.errors import DocumentError
from nomad_exporter.config.model import Config
from nomad_exporter.config.settings import SETTINGS
from tests.support.sentences import ignored_beside_agents

Load = Callable[..., Config]

ONE_AGENT = "agents: [{name: s1, address: 'http://a:4646'}]\n"


def clusters(config: Config) -> list[str]:
    return [agent.cluster for agent in config.agents]


# The cluster.


def test_cluster_of_default_agent_is_default(load: Load) -> None:
    assert clusters(load()) == ["default"]


def test_cluster_of_listed_agent_is_default(load: Load) -> None:
    assert clusters(load(ONE_AGENT)) == ["default"]


def test_cluster_of_default_agent_is_set_by_flag(load: Load) -> None:
    assert clusters(load(cluster="east")) == ["east"]


def test_cluster_of_default_agent_is_set_by_variable(load: Load) -> None:
    assert clusters(load(variables={"cluster": "east"})) == ["east"]


def test_cluster_has_flag_variable_and_key() -> None:
    setting = SETTINGS["cluster"]

    assert (setting.flag, setting.variables) == ("--nomad.cluster", ("NOMAD_EXPORTER_NOMAD_CLUSTER",))
    assert (setting.section, setting.key) == ("nomad", "cluster")


def test_cluster_of_listed_agent_is_set_in_file(load: Load) -> None:
    assert clusters(load("agents: [{address: http://a, cluster: east}, {address: http://b}]")) == ["east", "default"]


def test_cluster_in_defaults_applies_unless_agent_overrides_it(load: Load) -> None:
    config = load("defaults: {cluster: east}\nagents: [{address: http://a}, {address: http://b, cluster: west}]")

    assert clusters(config) == ["east", "west"]


def test_cluster_flag_is_ignored_with_warning_beside_listed_agents(load: Load) -> None:
    config = load(ONE_AGENT, cluster="east")

    assert clusters(config) == ["default"]
    assert config.warnings == ("--nomad.cluster is ignored: the configuration file lists agents",)


def test_cluster_variable_is_ignored_with_warning_beside_listed_agents(load: Load) -> None:
    config = load(ONE_AGENT, variables={"cluster": "east"})

    assert clusters(config) == ["default"]
    assert config.warnings == (ignored_beside_agents("NOMAD_EXPORTER_NOMAD_CLUSTER"),)


# Precedence.


def test_file_precedes_default(load: Load) -> None:
    assert load("poll: {interval: 30s}").poll.interval == 30.0


@pytest.mark.parametrize("set_interval", [{"interval": 20.0}, {"variables": {"interval": 20.0}}], ids=["flag", "env"])
def test_flag_and_variable_precede_file(load: Load, set_interval: dict[str, Any]) -> None:
    assert load("poll: {interval: 30s}", **set_interval).poll.interval == 20.0


@pytest.mark.parametrize("value", ["9442", ":9442", "[9442]"])
def test_listen_address_may_be_one_value_and_a_port_alone(load: Load, value: str) -> None:
    assert [*map(str, load(f"web:\n  listen_address: {value}").server.listen)] == [":9442"]


@pytest.mark.parametrize("key", ["token-file", "tokenFile", "TOKEN_FILE", "tokn_file"])
def test_unknown_key_names_the_similar_one(load: Load, key: str) -> None:
    with pytest.raises(DocumentError, match=r"unknown key \(did you mean token_file\?\)"):
        load(f"agents: [{{{key}: a}}]")


def test_configuration_for_the_fleet_differs_only_in_agents_and_intervals(load: Load) -> None:
    config = load("discover: [{name: s1, address: 'https://a:4646'}]", max_requests_per_second=1)
    agents = tuple(replace(config.agents[0], name=f"s{number}") for number in range(10))

    fleet = config.for_fleet(agents)

    changed = {field.name for field in fields(Config) if getattr(fleet, field.name) != getattr(config, field.name)}
    assert changed == {"agents", "poll", "jobs", "thresholds", "warnings"}


def test_web_interface_belongs_to_the_cluster_of_its_agent_or_seed(load: Load) -> None:
    seeds = "discover: [{address: 'http://a:4646', cluster: lab, region: east, ui_url: 'https://lab/ui/jobs'}]"

    assert load(seeds).ui_urls == {("lab", "east"): "https://lab"}
    assert load(ui_url="https://nomad", cluster="prod").ui_urls == {("prod", ""): "https://nomad"}
    assert load(ONE_AGENT).ui_urls == {}


def test_external_url_without_a_host_is_used_with_a_warning(load: Load) -> None:
    config = load("web: {external_url: 'http://:9441/nomad'}\n" + ONE_AGENT)

    assert config.server.route_prefix == "/nomad"
    assert config.warnings[-1].endswith("has no valid host, so only its path is used")
