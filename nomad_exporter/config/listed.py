"""The agents and the seeds that a configuration file lists, built from their entries."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any, NoReturn

from nomad_exporter.config.errors import ConfigError
from nomad_exporter.config.file import FIELDS, FILE_ONLY_KEYS, AgentEntries, parse_value
from nomad_exporter.config.model import build_agent, build_seed
from nomad_exporter.config.settings import AGENT, DISCOVER, SETTINGS, Settings
from nomad_exporter.discovery.trust import Seed
from nomad_exporter.nomad.agent import Agent, AgentKey, name_in_region

_NO_AGENT_SETTINGS: Mapping[str, Any] = {
    field: False if setting.is_switch else None
    for field, setting in SETTINGS.items()
    if setting.section in (AGENT, DISCOVER)
}
"""An empty value for each setting about the default agent. A listed agent inherits none of these settings."""


def build_agents(listed: Sequence[AgentEntries], settings: Settings, host_name: str) -> tuple[Agent, ...]:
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


def require_roles(agents: Sequence[Agent], listed: Sequence[AgentEntries], seeds: Sequence[Seed]) -> None:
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


def build_seeds(listed: Sequence[AgentEntries], settings: Settings, host_name: str) -> tuple[Seed, ...]:
    """Return the seeds that a file lists. The arguments mean the same as in ``build_agents``. Raises DocumentError."""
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
