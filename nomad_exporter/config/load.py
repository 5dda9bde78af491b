"""Loading of the configuration from the flags, the environment and the configuration file."""

from __future__ import annotations

import gc
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, replace
from typing import Any

from nomad_exporter.config import file as config_file
from nomad_exporter.config import task, warnings
from nomad_exporter.config.consul_variables import reject_plain_http, with_consul_variables
from nomad_exporter.config.errors import ConfigError, DocumentError, UnreadableFile
from nomad_exporter.config.file import File
from nomad_exporter.config.intervals import PACE_SETTINGS
from nomad_exporter.config.listed import build_agents, build_seeds, require_roles
from nomad_exporter.config.model import Config, build_agent, build_config, build_seed
from nomad_exporter.config.nomad_variables import find_proxy_variable, read_like_nomad
from nomad_exporter.config.parsers import parse_setting
from nomad_exporter.config.raw import RawSettings, locate
from nomad_exporter.config.settings import DISCOVER, SETTINGS, Settings
from nomad_exporter.config.task import GetNodeName
from nomad_exporter.discovery.trust import Seed
from nomad_exporter.nomad.agent import Agent

MAX_AGENTS = 20_000
"""The maximum number of agents in a configuration file."""

_RESTRICTIONS = ("allow", "filter", "servers_only")
"""The settings that limit which agents discovery contacts."""


@dataclass(frozen=True, slots=True, kw_only=True)
class _Monitored:
    """What the configuration says to monitor, and the warnings about it. ``Config`` explains the fields."""

    agents: tuple[Agent, ...] = ()
    seeds: tuple[Seed, ...] = ()
    own_agent: str = ""
    ignored_discovery: str = ""
    warnings: tuple[str, ...] = ()


@contextmanager
def _without_garbage_collection() -> Iterator[None]:
    """Pause the garbage collector. It would scan thousands of new agents again and again, and find nothing to free."""
    was_enabled = gc.isenabled()
    gc.disable()
    try:
        yield
    finally:
        if was_enabled:
            gc.enable()


@_without_garbage_collection()
def load_config(raw: RawSettings, host_name: str, get_node_name: GetNodeName, content: File | None = None) -> Config:
    """Return the configuration. Read the configuration file, unless the caller passes its ``content``.

    Precedence: flag, environment variable, file, default. Raises ConfigError or DocumentError.
    """
    file = content or read_file(raw)
    raw = with_consul_variables(raw, file)
    try:
        settings = _combine_settings(raw, file)
        reject_plain_http(settings.consul_address, raw)
        monitored = _build_monitored(raw, file, settings, host_name, get_node_name)
        first_warnings = (
            *warnings.about_variables(raw.environment),
            *monitored.warnings,
            *warnings.about_exposed_credentials(monitored.agents, monitored.seeds),
        )
        config = build_config(settings, monitored.agents, first_warnings, monitored.seeds)
    except ConfigError as error:
        raise locate(error, raw, file) from None
    all_warnings = (
        *config.warnings,
        *warnings.about_unused_job_settings(settings, config.jobs, raw, file),
        *warnings.about_external_url(settings, raw, file),
        *warnings.about_consul(settings, config.checks.consul, raw, file),
    )
    config = replace(
        config,
        warnings=all_warnings,
        own_agent=monitored.own_agent,
        ignored_discovery=monitored.ignored_discovery,
        has_own_pace=any(field not in raw.defaults or field in file.settings for field in PACE_SETTINGS),
        file=raw.file,
        keys=file.keys,
    )
    return config.with_pace()


@_without_garbage_collection()
def read_file(raw: RawSettings) -> File:
    """Return the content of the configuration file, which is empty if there is no file. Raises DocumentError."""
    try:
        file = config_file.read(raw.file)
    except UnreadableFile as error:
        raise DocumentError(f"{raw.file_origin} {error}") from None
    if file.agents and len(file.agents) > MAX_AGENTS:
        problem = f"monitors at most {MAX_AGENTS} agents (got {len(file.agents)}); divide them among several exporters"
        raise DocumentError(f"{raw.file}: {problem}")
    return file


def _combine_settings(raw: RawSettings, file: File) -> Settings:
    """Return the values of all settings. The file applies only where no flag and no variable is set."""
    values = dict(raw.values)
    for field, setting in SETTINGS.items():
        if setting.is_secret and setting.nomad:
            values[field] = _parse_secret(field, raw.environment)
    for field, value in file.settings.items():
        if field in raw.defaults:
            values[field] = value
    return Settings(**values)


def _parse_secret(field: str, environment: Mapping[str, str]) -> Any:
    """Return the value of a secret setting, or None if its variable is missing or empty."""
    variable = SETTINGS[field].nomad[0]
    text = environment.get(variable)
    if not text:
        return None
    try:
        return parse_setting(SETTINGS[field].parse, read_like_nomad(variable, text), can_hold_secret=True)
    except ValueError as error:
        raise ConfigError(field, str(error)) from None


def _build_monitored(
    raw: RawSettings, file: File, settings: Settings, host_name: str, get_node_name: GetNodeName
) -> _Monitored:
    """Return the agents and seeds of the file. If the file lists none, use the agent that the settings describe."""
    # A variable that holds only white space gives an empty list, and an empty list would allow every network.
    if raw.origin("allow") and not settings.allow:
        raise ConfigError("allow", "must list at least one network")
    # If the file lists seeds, the other flags about agents are ignored with a warning. Ignoring a restriction is not
    # safe, because the user would believe that fewer agents receive the token.
    for field in _RESTRICTIONS:
        if file.seeds and getattr(settings, field):
            remedy = f"remove it, and set {field} in its entries of discover"
            raise ConfigError(field, f"does not apply to the configuration file; {remedy}")
    if file.has_agents_or_seeds:
        return _monitor_listed(raw, file, settings, host_name)
    if settings.discover:
        return _monitor_region(raw, file, settings, host_name)
    return _monitor_default_agent(raw, settings, host_name, get_node_name)


def _monitor_listed(raw: RawSettings, file: File, settings: Settings, host_name: str) -> _Monitored:
    """Return the agents and the seeds that the file lists."""
    agent_entries = file.agents or ()
    seed_entries = file.seeds or ()
    agents = build_agents(agent_entries, settings, host_name)
    seeds = build_seeds(seed_entries, settings, host_name)
    require_roles(agents, agent_entries, seeds)
    ignored_discovery = raw.origin("discover") if settings.discover and not seeds else ""
    lines = (
        *warnings.about_ignored_settings(raw, is_discovery_ignored=bool(ignored_discovery)),
        *warnings.about_listed_agents(agent_entries, agents),
        *warnings.about_listed_agents(seed_entries, [seed.agent for seed in seeds]),
        *warnings.about_similar_clusters([*agents, *(seed.agent for seed in seeds)]),
    )
    # Remove duplicates, because an entry of ``defaults`` causes the same warning for every agent.
    distinct_lines = tuple(dict.fromkeys(lines))
    return _Monitored(agents=agents, seeds=seeds, ignored_discovery=ignored_discovery, warnings=distinct_lines)


def _build_default_agent(raw: RawSettings, settings: Settings, host_name: str) -> Agent:
    """Return the agent that the flags and the variables describe, with the names that its messages need."""
    agent = build_agent(settings, host_name)
    if task.is_task_agent(raw):
        agent = task.with_workload_identity(agent, raw.environment)
    origins = {setting.flag: raw.origin(field) for field, setting in SETTINGS.items() if raw.origin(field)}
    proxy_variable = "" if agent.proxy else find_proxy_variable(agent.address, raw.environment)
    return replace(agent, origins=origins, proxy_variable=proxy_variable)


def _monitor_region(raw: RawSettings, file: File, settings: Settings, host_name: str) -> _Monitored:
    """Return the default agent as a seed. With ``--nomad.agent-name``, that agent is also ``Config.own_agent``."""
    agent = _build_default_agent(raw, settings, host_name)
    seeds = (build_seed(settings, agent),)
    lines = tuple(warnings.about_default_agent(agent, settings, raw))
    if raw.file and not file.keys and not raw.origin("address"):
        lines = (f"{raw.file} is empty: monitoring the region of the default address {agent.address}", *lines)
    if settings.agent_name:
        return _Monitored(agents=(agent,), seeds=seeds, own_agent=agent.name, warnings=lines)
    return _Monitored(seeds=seeds, warnings=lines)


def _monitor_default_agent(
    raw: RawSettings, settings: Settings, host_name: str, get_node_name: GetNodeName
) -> _Monitored:
    """Return the one agent that the settings describe."""
    for field, setting in SETTINGS.items():
        if setting.section == DISCOVER and getattr(settings, field):
            raise ConfigError(field, "requires {}", "discover")
    agent = _build_default_agent(raw, settings, host_name)
    lines = []
    if task.is_task_agent(raw):
        name = settings.agent_name or task.request_valid_name(agent, get_node_name)
        if name:
            agent = replace(agent, name=name)
        else:
            lines.append(task.NO_NODE_NAME)
    if raw.file:
        # A broken template may have left the agents out of the file.
        lines.insert(0, f"{raw.file} lists no agents: monitoring only {agent.name} at {agent.address}")
    lines.extend(warnings.about_default_agent(agent, settings, raw))
    return _Monitored(agents=(agent,), warnings=tuple(lines))
