"""Loading of the configuration from the flags, the environment and the configuration file.

Inside a Nomad task, the exporter monitors the agent that runs the task, unless another address is set.
"""

from __future__ import annotations

import gc
import os
from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any, NoReturn

from nomad_exporter.config import file as config_file
from nomad_exporter.config import warnings
from nomad_exporter.config.errors import ConfigError, DocumentError, UnreadableFile
from nomad_exporter.config.file import FIELDS, FILE_ONLY_KEYS, AgentEntries, File, parse_value
from nomad_exporter.config.intervals import PACE_SETTINGS
from nomad_exporter.config.model import Config, build_agent, build_config, build_seed
from nomad_exporter.config.parsers import parse_setting
from nomad_exporter.config.raw import RawSettings, locate
from nomad_exporter.config.settings import AGENT, DISCOVER, SETTINGS, TASK_ADDRESS, Settings
from nomad_exporter.config.variables import (
    find_proxy_variable,
    read_like_nomad,
    reject_plain_http,
    with_consul_variables,
)
from nomad_exporter.discovery.trust import Seed
from nomad_exporter.nomad.agent import Agent, AgentKey, name_in_region

MAX_AGENTS = 20_000
"""The maximum number of agents in a configuration file."""

_RESTRICTIONS = ("allow", "filter", "servers_only")
"""The settings that limit which agents discovery contacts."""

_NO_AGENT_SETTINGS: Mapping[str, Any] = {
    field: False if setting.is_switch else None
    for field, setting in SETTINGS.items()
    if setting.section in (AGENT, DISCOVER)
}
"""An empty value for each setting about the default agent. A listed agent inherits none of these settings."""

GetNodeName = Callable[[Agent], str]
"""Requests the node name of an agent. Returns an empty text if the agent does not answer."""

NO_NODE_NAME = "agent did not report its node name, using the name of this host until a restart"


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
    agents = _build_agents(agent_entries, settings, host_name)
    seeds = _build_seeds(seed_entries, settings, host_name)
    _require_roles(agents, agent_entries, seeds)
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
    if _is_task_agent(raw):
        agent = with_workload_identity(agent, raw.environment)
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
    if _is_task_agent(raw):
        name = settings.agent_name or _request_valid_name(agent, get_node_name)
        if name:
            agent = replace(agent, name=name)
        else:
            lines.append(NO_NODE_NAME)
    if raw.file:
        # A broken template may have left the agents out of the file.
        lines.insert(0, f"{raw.file} lists no agents: monitoring only {agent.name} at {agent.address}")
    lines.extend(warnings.about_default_agent(agent, settings, raw))
    return _Monitored(agents=(agent,), warnings=tuple(lines))


def _build_agents(listed: Sequence[AgentEntries], settings: Settings, host_name: str) -> tuple[Agent, ...]:
    """Return the agents that a file lists. Raises DocumentError.

    The ``settings`` about the default agent are ignored. A local agent without a name is called ``host_name``.
    """
    base = replace(settings, **_NO_AGENT_SETTINGS)
    agents = [_build_agent(entries, base, host_name) for entries in listed]
    agents = _add_regions_to_shared_names(agents)
    _reject_duplicate_names(agents, listed)
    return tuple(agents)


def _add_regions_to_shared_names(agents: Sequence[Agent]) -> list[Agent]:
    """Return the agents, with the region appended to each name that a cluster uses in several regions."""
    # The series of an agent have no label for the region, so the name alone must tell the agents apart.
    keys_and_regions = {(agent.key, agent.region) for agent in agents if agent.region}
    region_counts = Counter(key for key, _ in keys_and_regions)
    renamed = []
    for agent in agents:
        if agent.region and region_counts[agent.key] > 1:
            renamed.append(replace(agent, name=name_in_region(agent.name, agent.region)))
        else:
            renamed.append(agent)
    return renamed


def _reject_duplicate_names(agents: Sequence[Agent], listed: Sequence[AgentEntries]) -> None:
    first_lines: dict[AgentKey, int] = {}
    for agent, entries in zip(agents, listed, strict=True):
        node = entries.get("name", entries["address"])
        if agent.key in first_lines:
            node.fail(f"duplicate agent name {agent.name} (first used in line {first_lines[agent.key]})")
        first_lines[agent.key] = node.line


def _require_roles(agents: Sequence[Agent], listed: Sequence[AgentEntries], seeds: Sequence[Seed]) -> None:
    """Raise DocumentError if one of several listed agents would receive the jobs token by claiming to be a server.

    The only address of a configuration needs no role, and a seed cannot have one.
    """
    if len(agents) + len(seeds) == 1:
        return
    seed_agents = {seed.agent for seed in seeds}
    for agent, entries in zip(agents, listed, strict=True):
        has_known_role = bool(agent.roles) or agent.is_client
        if agent.credentials.jobs_token_file and not has_known_role and agent not in seed_agents:
            entries["address"].fail(
                "needs a role, because only servers may receive the jobs token; "
                "add role: server, role: client or role: both to this agent"
            )


def _build_seeds(listed: Sequence[AgentEntries], settings: Settings, host_name: str) -> tuple[Seed, ...]:
    """Return the seeds that a file lists. The arguments mean the same as in ``_build_agents``. Raises DocumentError."""
    base = replace(settings, **_NO_AGENT_SETTINGS)
    seeds = [_build_seed(entries, base, host_name) for entries in listed]
    _reject_conflicting_seeds(seeds, listed)
    return tuple(seeds)


def _reject_conflicting_seeds(seeds: Sequence[Seed], listed: Sequence[AgentEntries]) -> None:
    """Raise DocumentError if two seeds that can lead to the same region have different settings for its agents."""
    # A seed without a region can lead to any region, so all seeds of its cluster must agree.
    clusters_without_region = {seed.agent.cluster for seed in seeds if not seed.agent.region}
    first_of_region: dict[tuple[str, str], Seed] = {}
    for seed, entries in zip(seeds, listed, strict=True):
        cluster = seed.agent.cluster
        region = "" if cluster in clusters_without_region else seed.agent.region
        first = first_of_region.setdefault((cluster, region), seed)
        # Seeds of one region are fallbacks for each other. Which agents are discovered must not depend on which seed
        # answers.
        has_same_credentials = seed.agent.credentials == first.agent.credentials
        # This compares all fields except the agent, which includes allow, filter and servers_only.
        has_same_selection = replace(seed, agent=first.agent) == first
        if not (has_same_credentials and has_same_selection):
            problem = f"must have the tokens, allow, filter and servers_only of {first.agent.address}"
            entries["address"].fail(f"{problem}, unless the two set different clusters or regions")


def _build_agent(entries: AgentEntries, base: Settings, host_name: str) -> Agent:
    settings = _with_entries(base, AGENT, entries)
    file_only = {}
    for key, (field, parse) in FILE_ONLY_KEYS.items():
        if key in entries:
            file_only[field] = parse(entries[key])
    try:
        return replace(build_agent(settings, host_name), **file_only)
    except ConfigError as error:
        _fail_at_entry(entries, error)


def _build_seed(entries: AgentEntries, base: Settings, host_name: str) -> Seed:
    # A seed without networks allows every network, which is the opposite of what an empty list says.
    if "allow" in entries and entries["allow"].is_empty:
        entries["allow"].fail("must list at least one network; remove the key to allow every network")
    settings = _with_entries(base, DISCOVER, entries)
    agent = _build_agent(entries, base, host_name)
    try:
        return build_seed(settings, agent)
    except ConfigError as error:
        _fail_at_entry(entries, error)


def _with_entries(base: Settings, section: str, entries: AgentEntries) -> Settings:
    """Return ``base`` with the values of the ``entries`` that are settings of ``section``."""
    fields = FIELDS[section]
    values = {fields[key]: parse_value(fields[key], node) for key, node in entries.items() if key in fields}
    return replace(base, **values)


def _fail_at_entry(entries: AgentEntries, error: ConfigError) -> NoReturn:
    """Raise ``error`` as a DocumentError that points to the entry of the wrong setting."""
    named_by_keys = error.with_names(lambda field: SETTINGS[field].key)
    entries[SETTINGS[error.field].key].fail(named_by_keys.problem)


def _is_task_agent(raw: RawSettings) -> bool:
    """Return whether the address of the agent is the socket that Nomad has passed to the task."""
    return raw.origin("address") == TASK_ADDRESS


def with_workload_identity(agent: Agent, environment: Mapping[str, str]) -> Agent:
    """Return ``agent`` with the token file of the task's workload identity, unless the agent has a token file."""
    secrets_dir = environment.get("NOMAD_SECRETS_DIR")
    if not secrets_dir or agent.credentials.token_file is not None:
        return agent
    # Nomad can replace the token while the task runs, so the file is better than the variable NOMAD_TOKEN.
    token_file = Path(secrets_dir, "nomad_token")
    if not os.path.isfile(token_file):
        return agent
    return replace(agent, credentials=replace(agent.credentials, token_file=token_file))


def _request_valid_name(agent: Agent, get_node_name: GetNodeName) -> str:
    """Return the node name that ``agent`` reports, or an empty text if ``--nomad.agent-name`` would not accept it."""
    reported = get_node_name(agent)
    try:
        return str(SETTINGS["agent_name"].parse(reported))
    except ValueError:
        return ""
