"""The name and the token of the agent that runs the Nomad task of the exporter."""

from __future__ import annotations

import pytest

from nomad_exporter.config.load import load_config, with_workload_identity
from nomad_exporter.config.model import Config
from nomad_exporter.config.raw import RawSettings
from nomad_exporter.config.settings import SETTINGS, TASK_ADDRESS
from nomad_exporter.nomad.agent import Address, Agent
from tests.support.permissions import denied
from tests.support.settings import DEFAULTS


def load_in_task(reported: str) -> Config:
    """Load the configuration in a task whose agent reports this name."""
    address = "unix:///api.sock"
    values = {**DEFAULTS, "address": SETTINGS["address"].parse(address)}
    environment = {TASK_ADDRESS: address}
    raw = RawSettings(values=values, flags=frozenset(), defaults=frozenset(DEFAULTS), environment=environment)
    return load_config(raw, "host-1", lambda _: reported)


def test_agent_of_task_has_the_reported_name() -> None:
    config = load_in_task("worker-17")

    assert ([agent.name for agent in config.agents], config.warnings) == (["worker-17"], ())


@pytest.mark.parametrize("reported", ["", "two\nlines", "\x1b[31m", "x" * 201])
def test_unusable_name_leads_to_host_name_and_a_warning(reported: str) -> None:
    config = load_in_task(reported)

    assert [agent.name for agent in config.agents] == ["host-1"]
    assert [warning for warning in config.warnings if "did not report its node name" in warning]


def test_forbidden_secrets_directory_leaves_the_credentials_alone(tmp_path) -> None:
    (tmp_path / "secrets").mkdir()
    (tmp_path / "secrets/nomad_token").touch()
    agent = Agent("c1", Address("unix", path="/api.sock"))

    with denied(tmp_path, "secrets"):
        assert with_workload_identity(agent, {"NOMAD_SECRETS_DIR": "secrets"}) == agent
