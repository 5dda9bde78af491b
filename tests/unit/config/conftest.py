"""Loading of a configuration, for the tests of this package."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from nomad_exporter.config.load import load_config
from nomad_exporter.config.model import Config
from nomad_exporter.config.raw import RawSettings
from nomad_exporter.config.settings import SETTINGS
from tests.support.settings import DEFAULTS

Load = Callable[..., Config]


@pytest.fixture
def load(tmp_path: Path) -> Load:
    """Load the configuration from flags, from variables with their parsed values, and from a file with this text."""

    def load_settings(text: str | None = None, variables: dict[str, Any] | None = None, **flags: Any) -> Config:
        path = tmp_path / "fleet.yml"
        path.write_text(text or "")
        set_by_variable = variables or {}
        raw = RawSettings(
            values={**DEFAULTS, **set_by_variable, **flags},
            flags=frozenset(flags),
            defaults=frozenset(DEFAULTS.keys() - flags.keys() - set_by_variable.keys()),
            environment={SETTINGS[field].variables[0]: "any" for field in set_by_variable},
            file=None if text is None else path,
        )
        return load_config(raw, "host-1", lambda _: "")

    return load_settings
