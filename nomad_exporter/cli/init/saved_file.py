"""The file ``init.yml``, in which ``init`` saves its settings. Later releases must read every version of it.

::

    version: 1
    routes: 0123456789ab
    alerts-file: alerts.yml
    nomad.address: https://10.0.0.1:4646
    nomad.discover-allow: [10.0.0.0/16]

``routes`` is the checksum of those of our routes that the user has merged. Each other key is a flag without its dashes.
"""

from __future__ import annotations

import os
import re
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from nomad_exporter.base import durations
from nomad_exporter.cli.init.endpoint import parse_address
from nomad_exporter.cli.init.routes import as_section
from nomad_exporter.cli.init.yaml_text import decode_yaml, format_yaml, parse_edited_yaml
from nomad_exporter.config import parsers, yaml
from nomad_exporter.config.errors import DocumentError
from nomad_exporter.config.file import parse_value
from nomad_exporter.config.parsers import AgentUrl, ExternalUrl
from nomad_exporter.config.quoting import MASK
from nomad_exporter.config.settings import SETTINGS
from nomad_exporter.config.yaml import YamlNode
from nomad_exporter.nomad.agent import Secret

SAVED_FILE = Path("init.yml")

VERSION = 1

OWN_KEYS = {
    "alerts_file": "alerts-file",
    "alertmanager_file": "alertmanager-file",
    "exporter_address": "exporter-address",
    "file": "config.file",
}
"""The key of each option that is not in ``SETTINGS``, by the name of the option."""

KEYS = OWN_KEYS | {name: setting.name for name, setting in SETTINGS.items() if not setting.is_secret}
"""The key of each option that is saved, by the name of the option."""

ALL_KEYS = ("version", "routes", *KEYS.values())

Values = Mapping[str, Any]
"""Parsed values, by the name of their option."""

_LENIENT_PARSERS: Mapping[str, Callable[[str], str]] = {
    "agent_name": parsers.name,
    "cluster": parsers.name,
    "filter": parsers.expression,
}
"""The options for which ``init`` can have saved a text that the configuration file refuses, such as an empty one."""

_WAY_OUT = f"write the line 'version: {VERSION}' into it, and pass all your settings"

_ABOUT_FILE = """\
The settings of nomad-exporter init for this directory. They contain no token and no password.
After an edit or an upgrade, run: nomad-exporter init THIS_DIRECTORY --update
That renews the rules and the dashboards. To renew prometheus.yml or the Nomad job as well, first delete that file.
The key version is the format of this file. The key routes says which of our Alertmanager routes you have merged.
Each other key is a flag of init. Relative paths start at this directory. The exporter does not read this file."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Saved:
    """The content of the file."""

    values: Values = field(default_factory=dict)
    routes: str = ""
    """The checksum of the merged routes, or an empty text if it is not known."""
    text: str = ""
    """The text that was read, or an empty text if there is no file."""


def read_saved(directory: Path) -> Saved:
    """Return the content of the file in ``directory``. Raises DocumentError."""
    file = directory / SAVED_FILE
    document = yaml.read(file, _WAY_OUT)
    _check_version(document)
    entries = document.entries(ALL_KEYS)
    _reject_lost_values(entries)
    values = {name: _parse(name, entries[key]) for name, key in KEYS.items() if key in entries}
    return Saved(
        values={name: value for name, value in values.items() if value not in ("", ())},
        routes=entries["routes"].text() if "routes" in entries else "",
        text=decode_yaml(file.read_bytes()),
    )


def salvage_saved(directory: Path) -> Saved:
    """Return the content of the file. Of a damaged file, return only the path of the running Alertmanager's file."""
    with suppress(DocumentError):
        return read_saved(directory)
    with suppress(DocumentError, KeyError):
        node = yaml.read(directory / SAVED_FILE, _WAY_OUT).entries()[KEYS["alertmanager_file"]]
        return Saved(values={"alertmanager_file": _parse("alertmanager_file", node)})
    return Saved()


def _reject_lost_values(entries: Mapping[str, YamlNode]) -> None:
    """Raise DocumentError for an empty value, unless ``init`` can have written it.

    ``init`` saves an empty flag in single quotes, and an empty list as ``[]``. It never saves ``[]`` for the networks.
    """
    for key, node in entries.items():
        has_lost_text = node.lacks_value and not node.has_single_quotes
        has_lost_networks = key == KEYS["allow"] and node.is_empty
        if has_lost_text or has_lost_networks:
            node.fail("must have a value; restore it, or delete the line to use the default")


def _check_version(document: YamlNode) -> None:
    version = document.entries().get("version")
    if version is None:
        document.fail(f"must have the line 'version: {VERSION}'. If the file is damaged, restore it.")
    if version.text() != str(VERSION):
        version.fail(
            f"must be {VERSION}. If a later release has written this file, "
            f"replace its content with 'version: {VERSION}', and pass your flags."
        )


def _parse(name: str, node: YamlNode) -> Any:
    if name in _LENIENT_PARSERS:
        return node.parse(_LENIENT_PARSERS[name])
    if name in SETTINGS:
        return parse_value(name, node)
    if name == "exporter_address":
        return node.parse(parse_address, can_hold_secret=True)
    return node.file.parent / node.parse(parsers.path, can_hold_secret=True)


def format_saved(directory: Path, old: Saved, new: Saved) -> str:
    """Return the text of the file. Change only the entries that differ, so that the user's comments stay."""
    old_entries = _to_entries(directory, old)
    new_entries = _to_entries(directory, new)
    changes = {key: new_entries.get(key) for key in ALL_KEYS if new_entries.get(key) != old_entries.get(key)}
    if old.text:
        with suppress(ValueError):
            return _edit(old.text, changes)
    return format_yaml(new_entries, _ABOUT_FILE)


def _to_entries(directory: Path, saved: Saved) -> dict[str, object]:
    entries: dict[str, object] = {"version": VERSION, "routes": saved.routes}
    for name, key in KEYS.items():
        if name in saved.values:
            value = saved.values[name]
            if isinstance(value, Path):
                value = _from_any_directory(value, directory)
            entries[key] = to_plain(name, value)
    return entries


def _from_any_directory(path: Path, directory: Path) -> Path:
    """Return a path relative to ``directory`` if both belong together, as in a checkout, and else an absolute path."""
    absolute = to_absolute(path)
    base = to_absolute(directory)
    are_both_relative = not path.is_absolute() and not directory.is_absolute()
    # From a linked directory, .. would lead to the parent of the link's target.
    is_linked = base != base.resolve()
    if absolute.is_relative_to(base) or (are_both_relative and not is_linked):
        return Path(os.path.relpath(absolute, base))
    return absolute


def to_absolute(path: Path) -> Path:
    """Return an absolute path without ``..``. Keep its links, which often move when a certificate is renewed."""
    return Path(os.path.normpath(path.absolute()))


def to_plain(name: str, value: object) -> object:
    """Return the parsed value of an option as a text, a number, a boolean or a list, without any password."""
    match value:
        case AgentUrl(user_info=Secret()):
            # The mask keeps a later run from writing a Nomad job that lacks the password.
            return str(value.address).replace("://", f"://{MASK}:{MASK}@", 1)
        case AgentUrl():
            return str(value.address)
        case ExternalUrl():
            return value.link or f"http://:80{value.path}"
        case tuple():
            return [to_plain(name, item) for item in value]
        case int():
            return f"{value:04o}" if name == "socket_mode" else value
        case float():
            return durations.text(value)
        case _:
            return str(value)


def _edit(text: str, changes: Mapping[str, object]) -> str:
    """Return ``text`` with the changed entries, and without those whose value is None.

    Raises ValueError if the text is not laid out with one entry below the other, as in JSON.
    """
    if not changes:
        return text
    old_entries = as_section(parse_edited_yaml(text.encode()))
    edited = "".join(f"{line}\n" for line in text.splitlines())
    for key, value in changes.items():
        entry = "" if value is None else format_yaml({key: value})
        # The items of a list can follow on further lines, with comments between them.
        old_entry = re.search(rf"^{re.escape(key)}:.*\n(?:(?:#.*\n|\n)*[ -].*\n)*", edited, re.MULTILINE)
        if old_entry:
            edited = edited[: old_entry.start()] + entry + edited[old_entry.end() :]
        elif key in old_entries:
            raise ValueError("must begin each line with its key")
        else:
            edited += entry
    # This raises an error if an added line does not fit the layout.
    parse_edited_yaml(edited.encode())
    return edited
