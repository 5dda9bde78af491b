"""The choice of the settings for one run, among those that the user gives and those that the directory has.

A flag or a variable takes precedence over a saved setting, and is then saved.
"""

from __future__ import annotations

import os
import shlex
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from nomad_exporter.cli.init import files
from nomad_exporter.cli.init.saved_file import (
    KEYS,
    OWN_KEYS,
    SAVED_FILE,
    Saved,
    Values,
    read_saved,
    salvage_saved,
    to_absolute,
    to_plain,
)
from nomad_exporter.config.errors import DocumentError
from nomad_exporter.config.file import File
from nomad_exporter.config.load import read_file
from nomad_exporter.config.raw import RawSettings
from nomad_exporter.config.settings import AGENT, DISCOVER, PREFIX, SETTINGS
from nomad_exporter.config.variables import with_consul_variables
from nomad_exporter.nomad.client.token_form import looks_like_token

_UPDATE_OPTIONS = {"alerts_file", "alertmanager_file", "web_config_file", "external_url", "route_prefix"}
"""The options that an update can apply without asking Nomad."""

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


@dataclass(frozen=True, slots=True, kw_only=True)
class InitRequest:
    """What the user has passed to ``init``."""

    directory: Path
    is_update: bool
    is_forced: bool
    raw: RawSettings
    parameters: Values
    """The value of each option."""
    flags: Sequence[str]
    """The exporter's flags, as the user typed them."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Choice:
    """The settings of this run, and where they come from."""

    old: Saved
    given: Values
    given_file: File
    remembered: Values
    asks_nomad: bool
    """False for a mere update, which must work without Nomad and without its TLS files."""

    @property
    def values(self) -> Values:
        """The values that this run uses."""
        return {**self.remembered, **self.given}

    @property
    def values_to_save(self) -> Values:
        """The values that the next run remembers."""
        return {**self.remembered, **_select_savable(self.given)}

    @property
    def remembered_in_use(self) -> Values:
        """The remembered values that have an effect on this run."""
        if self.asks_nomad:
            return self.remembered
        return {name: value for name, value in self.remembered.items() if name in (*_UPDATE_OPTIONS, "file")}

    def is_changed(self, name: str) -> bool:
        """Return whether an option has another value than the directory had."""
        return format_flag(name, self.values) != format_flag(name, self.old.values)


def choose_settings(request: InitRequest) -> Choice:
    """Return the settings of this run. Raises one of ``ERRORS``."""
    given_file = read_file(request.raw)
    given = _list_given(request.raw, given_file, request.parameters)
    if request.is_forced:
        old = salvage_saved(request.directory)
        # The path of the running Alertmanager's file stays, because it protects the receivers in that file.
        protected = {name: value for name, value in old.values.items() if name == "alertmanager_file"}
        remembered = _select_remembered(protected, given, given_file)
        return Choice(old=old, given=given, given_file=given_file, remembered=remembered, asks_nomad=True)

    if os.path.lexists(request.directory / SAVED_FILE):
        old = read_saved(request.directory)
    else:
        old = Saved()
    keeps_config = request.is_update and os.path.lexists(request.directory / files.PROMETHEUS_CONFIG)
    if keeps_config:
        given = without_foreign_variables(given, request.raw)
    remembered = _select_remembered(old.values, given, given_file)
    if "address" in request.raw.flags and _lists_agents(request.raw, remembered):
        # The agents of the file would take precedence over the flag.
        remembered = {name: value for name, value in remembered.items() if name != "file"}
    choice = Choice(old=old, given=given, given_file=given_file, remembered=remembered, asks_nomad=True)
    wants_job = "discover" in given and not os.path.lexists(request.directory / files.JOB)
    has_new_settings = any(map(choice.is_changed, given.keys() - _UPDATE_OPTIONS))
    return replace(choice, asks_nomad=not keeps_config or wants_job or has_new_settings)


def _lists_agents(raw: RawSettings, remembered: Values) -> bool:
    """Return whether a remembered configuration file lists agents or seeds. A later step reports a broken file."""
    try:
        file = read_file(replace(raw, file=remembered.get("file")))
    except DocumentError:
        return False
    return file.has_agents_or_seeds


def _list_given(raw: RawSettings, file: File, parameters: Values) -> Values:
    """Return the values that a flag or a variable sets in this run. ``parameters`` has the values of all options."""
    raw = with_consul_variables(raw, file)
    own = {name: parameters[name] for name in OWN_KEYS if parameters[name] is not None}
    return own | {name: value for name, value in raw.values.items() if name in KEYS and name not in raw.defaults}


def without_foreign_variables(given: Values, raw: RawSettings) -> Values:
    """Return ``given`` without the values of variables such as NOMAD_ADDR, which a shell has for other programs."""
    foreign = {name for name in SETTINGS if not raw.origin(name).startswith(("--", PREFIX))}
    return {name: value for name, value in given.items() if name not in foreign}


def _select_remembered(saved: Values, given: Values, given_file: File) -> Values:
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


def _select_savable(given: Values) -> Values:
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
