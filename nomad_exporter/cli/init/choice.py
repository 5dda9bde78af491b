"""The choice of the settings for one run, among those that the user gives and those that the directory has."""

from __future__ import annotations

import os
from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from nomad_exporter.cli.init import files, saved
from nomad_exporter.cli.init.saved_file import SAVED_FILE, Saved, Values, read_saved, salvage_saved
from nomad_exporter.config.errors import DocumentError
from nomad_exporter.config.file import File
from nomad_exporter.config.load import read_file
from nomad_exporter.config.raw import RawSettings

_UPDATE_OPTIONS = {"alerts_file", "alertmanager_file", "web_config_file", "external_url", "route_prefix"}
"""The options that an update can apply without asking Nomad."""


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
        return {**self.remembered, **saved.select_savable(self.given)}

    @property
    def remembered_in_use(self) -> Values:
        """The remembered values that have an effect on this run."""
        if self.asks_nomad:
            return self.remembered
        return {name: value for name, value in self.remembered.items() if name in (*_UPDATE_OPTIONS, "file")}

    def is_changed(self, name: str) -> bool:
        """Return whether an option has another value than the directory had."""
        return saved.format_flag(name, self.values) != saved.format_flag(name, self.old.values)


def choose_settings(request: InitRequest) -> Choice:
    """Return the settings of this run. Raises one of ``ERRORS``."""
    given_file = read_file(request.raw)
    given = saved.list_given(request.raw, given_file, request.parameters)
    if request.is_forced:
        old = salvage_saved(request.directory)
        # The path of the running Alertmanager's file stays, because it protects the receivers in that file.
        protected = {name: value for name, value in old.values.items() if name == "alertmanager_file"}
        remembered = saved.select_remembered(protected, given, given_file)
        return Choice(old=old, given=given, given_file=given_file, remembered=remembered, asks_nomad=True)

    if os.path.lexists(request.directory / SAVED_FILE):
        old = read_saved(request.directory)
    else:
        old = Saved()
    keeps_config = request.is_update and os.path.lexists(request.directory / files.PROMETHEUS_CONFIG)
    if keeps_config:
        given = saved.without_foreign_variables(given, request.raw)
    remembered = saved.select_remembered(old.values, given, given_file)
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
