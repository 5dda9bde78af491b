"""The exporter's settings, as ``init`` needs them: without a token, and with paths that are safe to write and print."""

from __future__ import annotations

import os
import socket
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

from nomad_exporter.cli.init.scrape_jobs import may_have_tls
from nomad_exporter.config.credentials import check_credentials
from nomad_exporter.config.errors import ConfigError
from nomad_exporter.config.file import AgentEntries, File
from nomad_exporter.config.load import load_config
from nomad_exporter.config.model import Config
from nomad_exporter.config.raw import RawSettings
from nomad_exporter.nomad.agent import Agent, Credentials
from nomad_exporter.nomad.client.token_form import looks_like_token


def load_without_token(raw: RawSettings, file: File) -> Config:
    """Return the configuration as if NOMAD_TOKEN were not set. Raises ConfigError or DocumentError."""
    # The variable probably holds the management token that will apply the policy. The exporter will not get it.
    environment = {name: value for name, value in raw.environment.items() if name != "NOMAD_TOKEN"}
    return load_config(replace(raw, environment=environment), socket.gethostname(), lambda agent: agent.name, file)


def check_paths(config: Config, file: File) -> None:
    """Raise ConfigError or DocumentError for a TLS file that cannot be used, or for a token in place of its path.

    People put secrets where paths belong, and ``init`` must neither write nor print them.
    A token file need not exist, because the policy comes before the token.
    """
    _check_paths_of(config.agents, file.agents)
    _check_paths_of([seed.agent for seed in config.seeds], file.seeds)
    _reject_token_as_path("consul_token_file", config.settings.consul_token_file)
    consul = config.checks.consul
    if consul:
        check_credentials([replace(consul, credentials=Credentials())])


def _check_paths_of(agents: Sequence[Agent], entries: Sequence[AgentEntries] | None) -> None:
    check_credentials([_as_scraped(agent) for agent in agents], entries)
    for credentials in {agent.credentials for agent in agents}:
        _reject_token_as_path("token_file", credentials.token_file)
        _reject_token_as_path("jobs_token_file", credentials.jobs_token_file)


def _reject_token_as_path(field: str, path: Path | None) -> None:
    if path and looks_like_token(path.name) and not os.path.lexists(path):
        raise ConfigError(field, "must be the path of a file (got what looks like the token itself)")


def _as_scraped(agent: Agent) -> Agent:
    """Return the agent with only the files that Prometheus needs to scrape it."""
    address = agent.address
    if may_have_tls(agent):
        address = replace(address, scheme="https")
    return replace(agent, address=address, credentials=Credentials())
