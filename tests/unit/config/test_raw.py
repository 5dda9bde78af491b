"""An error names each setting as the user has set it: by flag, by variable, or by key in the file."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from nomad_exporter.config.errors import ConfigError, DocumentError
from nomad_exporter.config.model import Config

Load = Callable[..., Config]


@pytest.mark.parametrize(
    ("text", "variables", "flags", "error"),
    [
        pytest.param(
            None,
            {},
            {"timeout": 9.0, "interval": 3.0},
            "--poll.timeout 9s exceeds 80 % of --poll.interval (3s); maximum is 2.4s",
            id="two-flags",
        ),
        pytest.param(
            None,
            {"timeout": 9.0},
            {},
            "NOMAD_EXPORTER_POLL_TIMEOUT 9s exceeds 80 % of NOMAD_EXPORTER_POLL_HEALTH_INTERVAL (5s); maximum is 4s",
            id="variable-and-default",
        ),
        pytest.param(
            None,
            {"interval": 3.0},
            {"timeout": 9.0},
            "--poll.timeout 9s exceeds 80 % of NOMAD_EXPORTER_POLL_INTERVAL (3s); maximum is 2.4s",
            id="flag-and-variable",
        ),
        pytest.param(
            "poll: {interval: 3s}",
            {},
            {"timeout": 9.0},
            "--poll.timeout 9s exceeds 80 % of poll.interval (3s); maximum is 2.4s",
            id="flag-and-file",
        ),
        pytest.param(
            "poll: {timeout: 2s}",
            {},
            {"timeout": 9.0},
            "--poll.timeout 9s exceeds 80 % of --poll.health-interval (5s); maximum is 4s",
            id="flag-over-file",
        ),
        pytest.param(
            None,
            {"cert_file": Path("c")},
            {},
            "NOMAD_EXPORTER_NOMAD_CERT_FILE requires NOMAD_EXPORTER_NOMAD_KEY_FILE",
            id="pair",
        ),
    ],
)
def test_error_names_settings_as_they_were_set(
    load: Load, text: str | None, variables: dict[str, Any], flags: dict[str, Any], error: str
) -> None:
    with pytest.raises(ConfigError) as raised:
        load(text, variables, **flags)

    assert str(raised.value) == error


@pytest.mark.parametrize(
    ("variables", "flags", "error"),
    [
        pytest.param({}, {}, "9s exceeds 80 % of poll.health_interval (5s); maximum is 4s", id="file-and-default"),
        pytest.param({}, {"interval": 3.0}, "9s exceeds 80 % of --poll.interval (3s); maximum is 2.4s", id="flag"),
        pytest.param(
            {"interval": 3.0},
            {},
            "9s exceeds 80 % of NOMAD_EXPORTER_POLL_INTERVAL (3s); maximum is 2.4s",
            id="file-and-variable",
        ),
    ],
)
def test_error_in_file_names_line_and_key(
    load: Load, tmp_path: Path, variables: dict[str, Any], flags: dict[str, Any], error: str
) -> None:
    with pytest.raises(DocumentError) as raised:
        load("poll:\n  timeout: 9s\n", variables, **flags)

    assert str(raised.value) == f"{tmp_path}/fleet.yml:2: poll.timeout: {error}"
