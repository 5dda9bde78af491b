"""A token without a token's form: one warning, which names its place and nothing of the secret."""

from __future__ import annotations

import time
from base64 import b64encode
from pathlib import Path

import pytest
from click.testing import CliRunner

from nomad_exporter.base.credential_files import CredentialError
from nomad_exporter.cli.entry import command
from nomad_exporter.nomad.client.credentials import SharedCredentials
from nomad_exporter.nomad.client.token_form import read_token, token_warning
from tests.support.waiting import PATIENCE

UUID = "b64f2a6e-7d1c-4a51-9f50-0d6c1f0e9a11"
QUOTES = "does not look like a Nomad token (UUID or JWT); remove the quotes"


@pytest.mark.parametrize("token", ["", UUID, UUID.upper(), "eyJhbGciOiJSUzI1NiJ9.eyJhIjoxfQ.c2ln-_"])
def test_uuid_and_workload_identity_are_tokens(token: str) -> None:
    assert token_warning(token) == ""


@pytest.mark.parametrize(
    ("token", "remedy"),
    [
        (f"'{UUID}'", "quotes"),
        (f"export NOMAD_TOKEN={UUID}", "name before"),
        (f"Secret ID    = {UUID}", "name before"),
        (f'{{"SecretID": "{UUID}"}}', "JSON"),
        (f"Bearer {UUID}", "Bearer"),
        (b64encode(f"{UUID}\n".encode()).decode(), "base64"),
        (UUID[:-1], "use the Secret ID"),
    ],
)
def test_warning_has_the_remedy(token: str, remedy: str) -> None:
    assert remedy in token_warning(token)


@pytest.mark.parametrize(
    ("line", "place"),
    [
        ("--config.check", "NOMAD_TOKEN"),
        ("--config.check --nomad.token-file=file", "file"),
        ("--config.check --config.file=f.yml", "f.yml:1: defaults.token:"),
        ("check --nomad.token-file=file", "file"),
        ("check --nomad.token-file=file --nomad.discover", "file"),
    ],
)
def test_commands_warn_once(line: str, place: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    Path("file").write_text(f'"{UUID}"')
    Path("f.yml").write_text(f"defaults: {{token: '\"{UUID}\"'}}\nagents: [address: 'http://a', address: 'http://b']")

    ended = CliRunner().invoke(command(), line, env={"NOMAD_TOKEN": f'"{UUID}"', "NOMAD_ADDR": f"unix://{tmp_path}/s"})

    assert [each for each in ended.stderr.splitlines() if QUOTES in each] == [f"nomad-exporter: {place} {QUOTES}"]
    assert UUID not in ended.output


def test_file_in_use_warns_once_for_each_content(tmp_path: Path) -> None:
    file, warnings = tmp_path / "token", []
    shared = SharedCredentials(patience=PATIENCE, warn=warnings.append)
    for content in ("'a'", "'a'", UUID, "'b'"):
        file.write_text(content)
        assert shared.token(file, time.monotonic() + PATIENCE, force=True) == content

    assert warnings == [f"{file} {QUOTES}"] * 2


def test_whole_output_of_nomad_is_named(tmp_path: Path) -> None:
    (tmp_path / "token").write_text(f"Secret ID = {UUID}\nName = exporter")
    with pytest.raises(CredentialError, match="only the Secret ID"):
        read_token(tmp_path / "token")
