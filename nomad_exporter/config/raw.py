"""The settings as a command received them, and which flag, variable or key has set each of them."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from nomad_exporter.config.errors import ConfigError, DocumentError, flag_of
from nomad_exporter.config.file import File
from nomad_exporter.config.settings import FILE_FLAG, PREFIX, SETTINGS, Setting


@dataclass(frozen=True, slots=True, kw_only=True)
class RawSettings:
    """The settings of a command line and its environment, before the configuration file is read."""

    values: Mapping[str, Any]
    """The parsed values by field, without Nomad's secrets. A setting that the user has not set has its default."""
    flags: frozenset[str]
    """The fields that are set on the command line."""
    defaults: frozenset[str]
    """The fields that are set neither on the command line nor in the environment."""
    environment: Mapping[str, str]
    file: Path | None = None
    file_origin: str = FILE_FLAG
    """The flag or the variable that names the file."""

    def is_left_to_file(self, field: str) -> bool:
        """Return whether no flag and no variable sets ``field``, not even a variable of Consul."""
        return field in self.defaults and not self.environment.get(SETTINGS[field].consul)

    def origin(self, field: str) -> str:
        """Return the flag or the variable that decides the value of ``field``, or an empty text if none is set."""
        if field in self.flags:
            return flag_of(field)
        for variable in SETTINGS[field].variables:
            if self.environment.get(variable):
                return variable
        return ""


def locate(error: ConfigError, raw: RawSettings, file: File) -> ConfigError | DocumentError:
    """Return ``error`` with each setting named as the user set it: by flag, by variable, or by key in the file.

    An error can mention a second setting that the user has not set, as in "--nomad.cert-file requires
    --nomad.key-file". Name that setting like the wrong setting: both as flags, both as variables, or both as keys.
    """
    is_error_in_file = raw.is_left_to_file(error.field) and error.field in file.nodes

    def name_of(field: str) -> str:
        setting = SETTINGS[field]
        if raw.is_left_to_file(field) and (is_error_in_file or field in file.nodes):
            return f"{setting.section}.{setting.key}"
        return raw.origin(field) or _name_in_style_of(raw.origin(error.field), setting)

    named = error.with_names(name_of)
    if is_error_in_file:
        return DocumentError(file.nodes[error.field].describe(named.problem))
    return named


def _name_in_style_of(origin: str, setting: Setting) -> str:
    """Return the flag, the exporter's variable or the other variable of ``setting``, whichever kind ``origin`` is."""
    if not origin or origin.startswith("-"):
        return setting.flag
    if setting.nomad and not origin.startswith(PREFIX):
        return setting.nomad[0]
    if setting.consul and not origin.startswith(PREFIX):
        return setting.consul
    return setting.variables[0]
