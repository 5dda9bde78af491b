"""How the saved settings combine with those of one run. A flag or a variable takes precedence, and is then saved."""

from __future__ import annotations

import os
import shlex
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

from nomad_exporter.cli.init.saved_file import KEYS, OWN_KEYS, SAVED_FILE, Values, to_absolute, to_plain
from nomad_exporter.config.file import File
from nomad_exporter.config.raw import RawSettings
from nomad_exporter.config.settings import AGENT, DISCOVER, PREFIX, SETTINGS
from nomad_exporter.config.variables import with_consul_variables
from nomad_exporter.nomad.client.token_form import looks_like_token

_STREAMS = ("/dev/null", "/dev/stdin", "/dev/fd/", "/proc/")
"""The beginnings of the paths that have no content in the next run, or another content."""

_CREATED_LATER = ("token_file", "jobs_token_file", "consul_token_file", "alertmanager_file")

_DEPENDS_ON = {
    "allow": ("discover",),
    "filter": ("discover",),
    "servers_only": ("discover",),
    "route_prefix": ("external_url",),
    "skip_verify": ("address", "ca_file", "ca_path"),
    "consul_skip_verify": ("consul_address", "consul_ca_file", "consul_ca_path"),
}
"""For each saved setting, the settings for which it was chosen.

A run that changes one of the listed settings drops the saved setting.
For example, a skipped TLS verification must not carry over to a new address.
"""


def list_given(raw: RawSettings, file: File, parameters: Values) -> Values:
    """Return the values that a flag or a variable sets in this run. ``parameters`` has the values of all options."""
    raw = with_consul_variables(raw, file)
    own = {name: parameters[name] for name in OWN_KEYS if parameters[name] is not None}
    return own | {name: value for name, value in raw.values.items() if name in KEYS and name not in raw.defaults}


def without_foreign_variables(given: Values, raw: RawSettings) -> Values:
    """Return ``given`` without the values of variables such as NOMAD_ADDR, which a shell has for other programs."""
    foreign = {name for name in SETTINGS if not raw.origin(name).startswith(("--", PREFIX))}
    return {name: value for name, value in given.items() if name not in foreign}


def select_remembered(saved: Values, given: Values, given_file: File) -> Values:
    """Return the saved values that this run does not replace, neither directly nor with its configuration file."""
    replaced = {*given, *given_file.settings}
    if given_file.has_agents_or_seeds:
        replaced |= {name for name, setting in SETTINGS.items() if setting.section in (AGENT, DISCOVER)}
    changed = {name for name in given if format_flag(name, given) != format_flag(name, saved)}
    replaced |= {name for name, others in _DEPENDS_ON.items() if changed.intersection(others)}
    return {name: value for name, value in saved.items() if name not in replaced}


def with_remembered(raw: RawSettings, remembered: Values) -> RawSettings:
    """Return the settings as if the ``remembered`` values had been passed as flags."""
    values = {name: value for name, value in remembered.items() if name in SETTINGS}
    return replace(
        raw,
        values={**raw.values, **values},
        flags=raw.flags.union(values),
        defaults=raw.defaults.difference(values),
        file=remembered.get("file", raw.file),
    )


def select_savable(given: Values) -> Values:
    """Return the values that are no secret, and that mean the same in the next run."""
    return {name: value for name, value in given.items() if not isinstance(value, Path) or _can_save_path(name, value)}


def _can_save_path(name: str, path: Path) -> bool:
    if str(path).startswith(_STREAMS):
        return False
    # People put secrets where paths belong. So a file must exist, unless the user creates it in a later step.
    if name in _CREATED_LATER and not looks_like_token(path.name):
        return True
    return os.path.lexists(path)


def to_flags(values: Values) -> Iterator[str]:
    """Yield the words of a command line that sets these values."""
    for name, value in values.items():
        flag = f"--{KEYS[name]}"
        plain = to_plain(name, value)
        if isinstance(plain, bool):
            yield flag if plain else f"{flag}=false"
            continue
        for item in plain if isinstance(plain, list) else [plain]:
            yield flag
            yield str(item)


def describe_changes(directory: Path, old: Values, new: Values) -> Iterator[str]:
    """Yield a sentence for each saved setting that changes."""
    file = directory / SAVED_FILE
    for name in KEYS:
        before = format_flag(name, old)
        after = format_flag(name, new)
        if before == after:
            continue
        if not before:
            yield f"{file} now has {after}"
        elif not after:
            yield f"{file} no longer has {before}"
        else:
            yield f"{file} now has {after} instead of {before}"


def format_flag(name: str, values: Values) -> str:
    """Return the flag that sets one of the ``values`` in any directory, or an empty text if the value is not set."""
    if name not in values:
        return ""
    value = values[name]
    if isinstance(value, Path):
        value = to_absolute(value)
    return shlex.join(to_flags({name: value}))
