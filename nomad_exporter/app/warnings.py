"""Warnings about a configuration, which are logged at the start and after a reload."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import fields

from nomad_exporter.app.open_files import MAX_PLANNED_CLIENTS, needed_files
from nomad_exporter.base import durations, logs
from nomad_exporter.config.intervals import PollConfig
from nomad_exporter.config.model import Config
from nomad_exporter.config.settings import SETTINGS

_log = logs.get_logger(__name__)


def log_warnings(warnings: Iterable[str]) -> None:
    """Log each warning as a line of its own."""
    for warning in warnings:
        _log.warning(warning)


def log_intervals_of_clients(poll: PollConfig) -> None:
    """Log how often a healthy client is polled from now on."""
    long_intervals = poll.long_intervals
    health = long_intervals.health if long_intervals else poll.client_health_interval or poll.health_interval
    agent_self = long_intervals.agent_self if long_intervals else poll.interval
    _log.info(
        "intervals of healthy clients changed",
        health_interval=durations.text(health),
        interval=durations.text(agent_self),
    )


def files_for(config: Config) -> int:
    """Return the limit of open files that is recommended for the agents of ``config``."""
    resting = 0
    if config.poll.has_large_fleet:
        resting = sum(agent.is_client for agent in config.agents)
    return needed_files(len(config.agents) - resting + min(resting, MAX_PLANNED_CLIENTS))


def warn_of_file_limit(config: Config, file_limit: float) -> None:
    """Warn if the process may not open enough files to poll all agents."""
    needed = files_for(config)
    if file_limit < needed:
        _log.warning("limit of open files is too low for this number of agents", limit=file_limit, needed=needed)


def warn_of_required_restart(initial: Config, config: Config) -> None:
    """Warn of each setting that differs from its value at the start, and that a reload cannot change."""
    before = _fixed_settings(initial)
    after = _fixed_settings(config)
    for field in before:
        if before[field] != after[field]:
            # Only the file can have changed since the start, so the line names the key in the file.
            _log.warning("setting requires a restart", setting=f"{SETTINGS[field].section}.{SETTINGS[field].key}")


def _fixed_settings(config: Config) -> Mapping[str, object]:
    """Return the settings that only a restart can change, by the names of their fields in ``Settings``."""
    server = {field.name: getattr(config.server, field.name) for field in fields(config.server)}
    return {**server, "log_level": config.log_level, "log_format": config.log_format}
