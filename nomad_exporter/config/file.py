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

Each key is derived from a flag (``Setting.key``), except for the ``FILE_ONLY_KEYS`` of an agent. Paths are relative to
the directory of the file. Every error is a ``DocumentError`` that names the line and the key.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping, Set
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import TYPE_CHECKING, Any

from nomad_exporter.config import parsers
from nomad_exporter.config.settings import AGENT, DISCOVER, SECTIONS, SETTINGS, Setting
from nomad_exporter.http_server.listen import Listen
from nomad_exporter.nomad.agent import DEFAULT_CLUSTER
from nomad_exporter.nomad.models import Role

if TYPE_CHECKING:
    from nomad_exporter.config.yaml import YamlNode

RESERVED_LABELS = {
    *("agent", "address", "nomad_cluster", "nomad_region"),
    *("job", "instance", "cluster", "region", "namespace", "pod", "container", "service", "node", "endpoint"),
}
"""Label names that the exporter, Prometheus or the Prometheus operator set."""

ROLES = {"server": {Role.SERVER}, "client": {Role.CLIENT}, "both": set(Role)}
"""The values of the key ``role``."""

AgentEntries = Mapping[str, "YamlNode"]
"""The entries of one agent by key, including the defaults that apply to the agent."""

_SETTING_SECTIONS = [section for section in SECTIONS if section not in (AGENT, DISCOVER)]
"""The sections that are top-level keys of the file. The other settings are keys of each agent or seed."""

_OVERRIDDEN_BY = {"token": "token_file", "token_file": "token"}
"""An agent's token overrides a default token file, and an agent's token file overrides a default token."""

_ERROR_HINTS = {"token": "; token_file names a file with the token"}
"""What the error about an invalid value adds, by key."""

_EFFECT_OF_REMOVAL = {
    "cluster": f"call the cluster {DEFAULT_CLUSTER}",
    "name": "use the default name",
    "filter": "discover all clients",
}
"""The keys that must not be empty, each with what the exporter does without the key.

A template that has lost the value would otherwise rename all series, or send the token to more clients.
"""

_WAY_OUT = "remove this option to use only flags and variables"

_LABEL_NAME = re.compile(r"[a-zA-Z_][a-zA-Z0-9_]*")

FIELDS = {
    section: {setting.key: field for field, setting in SETTINGS.items() if setting.section == section}
    for section in SECTIONS
}
"""The field of ``Settings`` that each key sets, by section and key."""


@dataclass(frozen=True, slots=True)
class File:
    """The content of a configuration file."""

    settings: Mapping[str, Any] = field(default_factory=dict)
    """The value of each setting, by field of ``Settings``."""
    nodes: Mapping[str, YamlNode] = field(default_factory=dict)
    """The YAML node of each of the ``settings``, so that an error can name its line."""
    agents: tuple[AgentEntries, ...] | None = None
    """The entries of each agent, or None if the file lists no agents."""
    seeds: tuple[AgentEntries, ...] | None = None
    """The entries of each item of ``discover``, or None if the file lists no seeds."""

    @property
    def has_agents_or_seeds(self) -> bool:
        """Whether the file says what to monitor, so that it replaces the flags about agents and discovery."""
        return bool(self.agents or self.seeds)

    @property
    def keys(self) -> frozenset[str]:
        """The top-level keys that the file sets, which a reload compares with the keys of the previous file.

        The key ``discover`` counts as ``agents``, so that a reload can replace listed agents with seeds.
        """
        keys = {SETTINGS[field].section for field in self.settings}
        if self.has_agents_or_seeds:
            keys.add("agents")
        return frozenset(keys)


def read(path: Path | None) -> File:
    """Return the content of the file at ``path``, which is empty if there is no path. Raises DocumentError."""
    if path is None:
        return File()
    # Imported here, because loading PyYAML would add a tenth to the start-up time of a command that reads no file.
    from nomad_exporter.config import yaml

    top = yaml.read(path, _WAY_OUT).entries({"agents", DISCOVER, "defaults", *_SETTING_SECTIONS})
    nodes = _find_settings(top)
    lists = [key for key in ("agents", DISCOVER) if key in top]
    if "defaults" in top and not lists:
        top["defaults"].fail("has no effect without agents")
    settings = {field: parse_value(field, node) for field, node in nodes.items()}
    seeds = _read_list(top, DISCOVER, SEED_KEYS)
    # A seed that has a name is also monitored as an agent, under this name and at this address.
    named_seeds = tuple(seed for seed in seeds if "name" in seed)
    agents = _read_list(top, "agents", AGENT_KEYS) + named_seeds
    if lists and not agents and not seeds:
        top[lists[0]].fail("must list at least one agent")
    return File(settings=settings, nodes=nodes, agents=agents or None, seeds=seeds or None)


def _find_settings(top: Mapping[str, YamlNode]) -> Mapping[str, YamlNode]:
    """Return the node of each setting by field."""
    nodes = {}
    for section in _SETTING_SECTIONS:
        if section not in top:
            continue
        for key, node in top[section].entries(FIELDS[section]).items():
            nodes[FIELDS[section][key]] = node
    return nodes


def _read_list(top: Mapping[str, YamlNode], list_key: str, known_keys: Set[str]) -> tuple[AgentEntries, ...]:
    """Return the entries of each item of ``agents`` or ``discover``, with the defaults added."""
    defaults: Mapping[str, YamlNode] = {}
    if "defaults" in top:
        defaults = top["defaults"].entries(DEFAULTS_KEYS)
    if list_key not in top:
        return ()
    return tuple(_read_item(item, defaults, known_keys) for item in top[list_key].items())


def _read_item(item: YamlNode, defaults: Mapping[str, YamlNode], known_keys: Set[str]) -> AgentEntries:
    entries = item.entries(known_keys)
    if "address" not in entries:
        item.fail("must have an address")
    inherited = {key: node for key, node in defaults.items() if _OVERRIDDEN_BY.get(key) not in entries}
    # The default jobs token belongs with the default token. An agent that replaces that token is probably in another
    # cluster, whose servers must not receive the jobs token of this cluster.
    if _has_token(defaults) and _has_token(entries):
        inherited.pop("jobs_token_file", None)
    return inherited | entries


def _has_token(entries: AgentEntries) -> bool:
    return "token" in entries or "token_file" in entries


def parse_value(field: str, node: YamlNode) -> Any:
    """Return the value that ``node`` gives to the setting ``field``. Raises DocumentError."""
    setting = SETTINGS[field]
    if setting.is_repeatable:
        return tuple(_parse_text(setting, item) for item in node.one_or_more())
    if setting.is_switch:
        return node.parse(parsers.boolean)
    return _parse_text(setting, node)


def _parse_text(setting: Setting, node: YamlNode) -> Any:
    text = node.text()
    if setting.key in _EFFECT_OF_REMOVAL and node.lacks_value:
        effect = _EFFECT_OF_REMOVAL[setting.key]
        node.fail(f"must have a value; remove the key to {effect}")
    try:
        value = parsers.parse_setting(setting.parse, text, setting.can_hold_secret)
    except ValueError as error:
        node.fail(f"{error}{_ERROR_HINTS.get(setting.key, '')}")
    # Paths are relative to the directory of the file.
    if isinstance(value, Path):
        return node.file.parent / value
    if isinstance(value, Listen) and value.path:
        return replace(value, path=str(node.file.parent / value.path))
    return value


def _parse_labels(labels: YamlNode) -> tuple[tuple[str, str], ...]:
    entries = labels.entries()
    for label, node in entries.items():
        if not _LABEL_NAME.fullmatch(label) or label.startswith("__"):
            node.fail("is not a valid label name")
        if label in RESERVED_LABELS:
            node.fail("is a reserved label name, set by the exporter or by Prometheus")
    return tuple(sorted((label, _parse_name(node)) for label, node in entries.items()))


def _parse_name(node: YamlNode) -> str:
    return node.parse(parsers.name)


def _parse_role(node: YamlNode) -> frozenset[Role]:
    role = node.parse(parsers.one_of(tuple(ROLES)))
    return frozenset(ROLES[role])


FILE_ONLY_KEYS: Mapping[str, tuple[str, Callable[[YamlNode], Any]]] = {
    "labels": ("labels", _parse_labels),
    "region": ("region", _parse_name),
    "role": ("roles", _parse_role),
}
"""The keys of an agent that have no flag. Each key has the field of ``Agent`` that it sets, and its parser."""

AGENT_KEYS = FIELDS[AGENT].keys() | FILE_ONLY_KEYS.keys()
"""The keys of an item of ``agents``."""

DEFAULTS_KEYS = AGENT_KEYS - {"name", "address"}
"""The keys that ``defaults`` can set for all agents and seeds."""

SEED_KEYS = (AGENT_KEYS | FIELDS[DISCOVER].keys()) - {DISCOVER, "role"}
"""The keys of an item of ``discover``.

The switch ``--nomad.discover`` has no key, because every item is a seed. Discovery finds the role of each agent.
"""
