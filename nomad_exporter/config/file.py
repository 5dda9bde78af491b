"""The configuration file: settings, and the agents to monitor.

::

    defaults: {token_file: secrets/token, ca_file: tls/ca.pem}
    discover:
      - {address: https://10.1.0.1:4646, cluster: west}
    agents:
      - {name: s1, address: https://10.0.0.1:4646, cluster: east, role: server, labels: {rack: a}}
    poll: {interval: 15s}
    verdict: {heartbeat_grace: 10s}
    web: {listen_address: [":9441"]}
    log: {level: info}

The keys are those of the flags (``settings.Setting``), and those of an agent that no flag sets (``_FILE_ONLY``). Paths
are relative to the directory of the file. Every error is a ``DocumentError`` that names the line and the key.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Callable, Mapping, Set
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import TYPE_CHECKING, Any, NoReturn

from nomad_exporter.config.errors import ConfigError
from nomad_exporter.config.model import build_agent, build_seed
from nomad_exporter.config.parsers import name, one_of, parse_setting
from nomad_exporter.config.settings import (
    AGENT,
    DISCOVER,
    FORMER,
    SECTIONS,
    SETTINGS,
    Setting,
    Settings,
    former_warning,
)
from nomad_exporter.discovery.trust import Seed
from nomad_exporter.nomad.agent import Agent, AgentKey, name_in_region
from nomad_exporter.nomad.models import Role
from nomad_exporter.server.listen import Listen

if TYPE_CHECKING:
    from nomad_exporter.config.yaml import Node

RESERVED_LABELS = {
    *("agent", "address", "nomad_cluster", "nomad_region"),
    *("job", "instance", "cluster", "region", "namespace", "pod", "container", "service", "node", "endpoint"),
}
"""Label names that the exporter, Prometheus or the Prometheus operator set."""

AgentEntries = Mapping[str, "Node"]
"""The entries of one agent, including the defaults that apply to it, by key."""

_SECTIONS = [section for section in SECTIONS if section not in (AGENT, DISCOVER)]
_FIELDS = {(setting.section, setting.key): field for field, setting in SETTINGS.items()}
_FORMER_FIELDS = {(setting.section, setting.key): field for field, setting in FORMER.items()}
_OVERRIDDEN_BY = {"token": "token_file", "token_file": "token"}
"""A token of the agent overrides a default token file, and a token file of the agent a default token."""

_INSTEAD = {"token": "; token_file names a file with the token"}
"""What to use instead of an invalid value of a key."""

_LABEL_NAME = re.compile(r"[a-zA-Z_][a-zA-Z0-9_]*")
ROLES = {"server": {Role.SERVER}, "client": {Role.CLIENT}, "both": set(Role)}
"""The values of the key ``role``."""


@dataclass(frozen=True, slots=True)
class File:
    """The content of a configuration file."""

    settings: Mapping[str, Any] = field(default_factory=dict)
    """The value of each setting, by field of ``Settings``."""
    nodes: Mapping[str, Node] = field(default_factory=dict)
    """Where each of these values is in the file."""
    agents: tuple[AgentEntries, ...] | None = None
    """None if the file lists no agents."""
    seeds: tuple[AgentEntries, ...] | None = None
    """The entries of ``discover``; None if there are none."""
    warnings: tuple[str, ...] = ()
    """About former names of keys."""

    @property
    def keys(self) -> frozenset[str]:
        """The sections that the file sets. Seeds count as ``agents``, too, so that discovery can replace a list."""
        keys = {SETTINGS[field].section for field in self.settings}
        if self.agents or self.seeds:
            keys.add("agents")
        return frozenset(keys)


def read(path: Path | None) -> File:
    """Return the content of the file at ``path``, which is empty if there is no path. Raises DocumentError."""
    if path is None:
        return File()
    # PyYAML would be a tenth of the start of a command that reads no file.
    from nomad_exporter.config import yaml

    top = yaml.read(path).entries({"agents", DISCOVER, "defaults", *_SECTIONS})
    nodes, warnings = _setting_nodes(top)
    if "defaults" in top and top.keys().isdisjoint(("agents", DISCOVER)):
        top["defaults"].fail("has no effect without agents")
    settings = {field: _parse(field, node) for field, node in nodes.items()}
    seeds = _list_entries(top, DISCOVER, SEED_KEYS)
    # A seed with a name is also monitored under this name, at this address.
    agents = (*_list_entries(top, "agents", AGENT_KEYS), *(seed for seed in seeds if "name" in seed))
    for key in ("agents", DISCOVER):
        if key in top and not (agents or seeds):
            top[key].fail("must list at least one agent")
    return File(settings, nodes, agents or None, seeds or None, warnings)


def _setting_nodes(top: Mapping[str, Node]) -> tuple[Mapping[str, Node], tuple[str, ...]]:
    """Return the node of each setting by field, and a warning for each former name."""
    nodes = {
        (section, key): node
        for section in _SECTIONS
        if section in top
        for key, node in top[section].entries(_keys(_FIELDS, section), _keys(_FORMER_FIELDS, section)).items()
    }
    current = {_FIELDS[key]: node for key, node in nodes.items() if key in _FIELDS}
    former = {_FORMER_FIELDS[key]: node for key, node in nodes.items() if key in _FORMER_FIELDS}
    warnings = tuple(
        node.describe(former_warning(SETTINGS[field].key, has_both=field in current)) for field, node in former.items()
    )
    return former | current, warnings


def _keys(fields: Mapping[tuple[str, str], str], section: str) -> set[str]:
    return {key for of, key in fields if of == section}


def _list_entries(top: Mapping[str, Node], key: str, keys: Set[str]) -> tuple[AgentEntries, ...]:
    defaults = top["defaults"].entries(DEFAULTS_KEYS) if "defaults" in top else {}
    return tuple(_with_defaults(node, defaults, keys) for node in top[key].items()) if key in top else ()


def _with_defaults(agent: Node, defaults: Mapping[str, Node], keys: Set[str]) -> AgentEntries:
    entries = agent.entries(keys)
    if "address" not in entries:
        agent.fail("must have an address")
    inherited = {key: node for key, node in defaults.items() if _OVERRIDDEN_BY.get(key) not in entries}
    return {**inherited, **entries}


def build_agents(listed: tuple[AgentEntries, ...], settings: Settings, host_name: str) -> tuple[Agent, ...]:
    """Return the agents that a file lists. Raises DocumentError.

    The settings in ``settings`` that describe an agent are ignored. ``host_name`` names a local agent without a name.
    """
    base = replace(settings, **_UNSET)
    agents = [_build_agent(entries, base, host_name) for entries in listed]
    regions = Counter(key for key, _ in {(agent.key, agent.region) for agent in agents if agent.region})
    # The series of an agent have no label for the region.
    agents = [
        replace(agent, name=name_in_region(agent.name, agent.region))
        if agent.region and regions[agent.key] > 1
        else agent
        for agent in agents
    ]
    lines: dict[AgentKey, int] = {}
    for agent, entries in zip(agents, listed, strict=True):
        node = entries.get("name", entries["address"])
        if agent.key in lines:
            node.fail(f"duplicate agent name {agent.name} (first used in line {lines[agent.key]})")
        lines[agent.key] = node.line
    return tuple(agents)


def build_seeds(listed: tuple[AgentEntries, ...], settings: Settings, host_name: str) -> tuple[Seed, ...]:
    """Return the seeds that a file lists, as ``build_agents`` returns its agents."""
    base, seeds = replace(settings, **_UNSET), []
    for entries in listed:
        # A seed without networks has no limit, which is the opposite of what an empty list says.
        if "allow" in entries and entries["allow"].is_empty:
            entries["allow"].fail("must list at least one network; remove the key to allow every network")
        try:
            seeds.append(build_seed(_with_entries(base, DISCOVER, entries), _build_agent(entries, base, host_name)))
        except ConfigError as error:
            _fail(entries, error)
    first: dict[tuple[str, str], Seed] = {}
    without_region = {seed.agent.cluster for seed in seeds if not seed.agent.region}
    for seed, entries in zip(seeds, listed, strict=True):
        cluster = seed.agent.cluster
        other = first.setdefault((cluster, "" if cluster in without_region else seed.agent.region), seed)
        # The settings of one seed apply to the agents that its alternative reports.
        if seed.agent.credentials != other.agent.credentials or replace(seed, agent=other.agent) != other:
            problem = f"must have the token, allow, filter and servers_only of {other.agent.address}"
            entries["address"].fail(f"{problem}, unless the two set different clusters or regions")
    return tuple(seeds)


_UNSET: Mapping[str, Any] = {
    field: False if setting.switch else None
    for field, setting in SETTINGS.items()
    if setting.section in (AGENT, DISCOVER)
}


def _build_agent(entries: AgentEntries, base: Settings, host_name: str) -> Agent:
    settings = _with_entries(base, AGENT, entries)
    facts = {field: parse(entries[key]) for key, (field, parse) in _FILE_ONLY.items() if key in entries}
    try:
        return replace(build_agent(settings, host_name), **facts)
    except ConfigError as error:
        _fail(entries, error)


def _with_entries(base: Settings, section: str, entries: AgentEntries) -> Settings:
    fields = {key: _FIELDS[section, key] for key in entries if (section, key) in _FIELDS}
    return replace(base, **{field: _parse(field, entries[key]) for key, field in fields.items()})


def _fail(entries: AgentEntries, error: ConfigError) -> NoReturn:
    entries[SETTINGS[error.field].key].fail(error.with_names(lambda field: SETTINGS[field].key).problem)


def _parse_labels(labels: Node) -> tuple[tuple[str, str], ...]:
    entries = labels.entries()
    for label, node in entries.items():
        if not _LABEL_NAME.fullmatch(label) or label.startswith("__"):
            node.fail("is not a valid label name")
        if label in RESERVED_LABELS:
            node.fail("is a reserved label name, set by the exporter or by Prometheus")
    return tuple(sorted((label, _parse_name(node)) for label, node in entries.items()))


def _parse_name(node: Node) -> str:
    return node.parse(name)


def _parse_role(node: Node) -> frozenset[Role]:
    return frozenset(ROLES[node.parse(one_of(tuple(ROLES)))])


_FILE_ONLY: Mapping[str, tuple[str, Callable[[Node], Any]]] = {
    "labels": ("labels", _parse_labels),
    "region": ("region", _parse_name),
    "role": ("roles", _parse_role),
}
"""The keys of an agent that are no settings, each with the field of ``Agent`` and its parser."""

AGENT_KEYS = _keys(_FIELDS, AGENT) | _FILE_ONLY.keys()
DEFAULTS_KEYS = AGENT_KEYS - {"name", "address"}
"""The keys of an agent, and those that ``defaults`` can set for all agents."""

SEED_KEYS = (AGENT_KEYS | _keys(_FIELDS, DISCOVER)) - {DISCOVER, "role"}
"""The keys of an entry of ``discover``."""


def _parse(field: str, node: Node) -> Any:
    setting = SETTINGS[field]
    if setting.repeat:
        return tuple(_parse_text(setting, item) for item in node.one_or_more())
    if setting.switch:
        return _parse_switch(node)
    return _parse_text(setting, node)


def _parse_switch(node: Node) -> bool:
    text = node.text()
    if text.lower() not in ("true", "false"):
        node.fail(f"must be true or false (got {text!r})")
    return text.lower() == "true"


def _parse_text(setting: Setting, node: Node) -> Any:
    text = node.text()
    try:
        value = parse_setting(setting.parse, text, setting.can_hold_secret)
    except ValueError as error:
        node.fail(f"{error}{_INSTEAD.get(setting.key, '')}")
    # Paths are relative to the file.
    if isinstance(value, Listen) and value.path:
        return replace(value, path=str(node.file.parent / value.path))
    return node.file.parent / value if isinstance(value, Path) else value
