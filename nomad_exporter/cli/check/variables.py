"""The variables that a shell has exported for the exporter, and that a check does not need."""

from __future__ import annotations

from dataclasses import replace

from nomad_exporter.config.file import File
from nomad_exporter.config.raw import RawSettings
from nomad_exporter.config.settings import SETTINGS

_UNSET = {"allow": (), "filter": None, "servers_only": False}
"""The settings that only limit discovery, each with the value that it has if it is not set."""


def without_unused_discovery(raw: RawSettings, file: File) -> RawSettings:
    """Return the settings without the variables that limit discovery, if the check is about the default agent.

    Such a check discovers nothing, so these variables have no effect. Flags are kept, so that they are still refused.
    """
    if raw.values["discover"] or file.has_agents_or_seeds:
        return raw
    unset = {field: value for field, value in _UNSET.items() if field not in raw.flags}
    variables = {variable for field in unset for variable in SETTINGS[field].variables}
    return replace(
        raw,
        values={**raw.values, **unset},
        defaults=raw.defaults.union(unset),
        environment={name: value for name, value in raw.environment.items() if name not in variables},
    )
