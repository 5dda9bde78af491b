"""A token without a token's form: one warning, which names its place and nothing of the secret."""

from __future__ import annotations

import time
from pathlib import Path

import pytest
from click.testing import CliRunner

from nomad_exporter.base.credential_files import CredentialError
from nomad_exporter.cli.entry import command
from nomad_exporter.nomad.client.credentials import SharedCredentials
from nomad_exporter.nomad.client.token_form import read_token, token_warning
from tests.support.waiting import PATIENCE

UUID = "b64f2a6e-7d1c-4a51-9f50-0d6c1f0e9a11"
WARNING = "does not look like a Nomad token (UUID or JWT); use the Secret ID, without quotes or other text"


@pytest.mark.parametrize("token", ["", UUID, UUID.upper(), "eyJhbGciOiJSUzI1NiJ9.eyJhIjoxfQ.c2ln-_"])
def test_uuid_and_workload_identity_are_tokens(token: str) -> None:
    assert token_warning(token) == ""


@pytest.mark.parametrize("token", [f"'{UUID}'", f"NOMAD_TOKEN={UUID}", f"Bearer {UUID}", UUID[:-1]])
def test_other_text_gets_a_warning(token: str) -> None:
    assert token_warning(token) == WARNING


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

    assert [each for each in ended.stderr.splitlines() if WARNING in each] == [f"nomad-exporter: {place} {WARNING}"]
    assert UUID not in ended.output


def test_file_in_use_warns_once_for_each_content(tmp_path: Path) -> None:
    file, warnings = tmp_path / "token", []
    shared = SharedCredentials(max_wait=PATIENCE, warn=warnings.append)
    for content in ("'a'", "'a'", UUID, "'b'"):
        file.write_text(content)
        assert shared.token(file, time.monotonic() + PATIENCE, force=True) == content

    assert warnings == [f"{file} {WARNING}"] * 2


def test_whole_output_of_nomad_is_named(tmp_path: Path) -> None:
    (tmp_path / "token").write_text(f"Secret ID = {UUID}\nName = exporter")
    with pytest.raises(CredentialError, match="only the Secret ID"):
        read_token(tmp_path / "token")
