"""Credential files: what is read of them, and errors that name the file."""

from __future__ import annotations

import ssl
from collections.abc import Callable
from functools import partial
from pathlib import Path

import pytest

from nomad_exporter.base.credential_files import CredentialError, check_key, load_ca_file, read


@pytest.mark.parametrize("content", ["b4d-t0ken", "b4d-t0ken\n", "\r\n  b4d-t0ken\t\r\n"], ids=ascii)
def test_white_space_around_credential_is_stripped(tmp_path: Path, content: str) -> None:
    (tmp_path / "token").write_text(content)

    assert read(tmp_path / "token") == "b4d-t0ken"


def test_error_names_binary_credential_file_without_quote(tmp_path: Path) -> None:
    (tmp_path / "token").write_bytes(b"s3cret\xff")
    with pytest.raises(CredentialError) as caught:
        read(tmp_path / "token")

    assert str(caught.value) == f"{tmp_path}/token: not UTF-8 text; save the file as UTF-8"


def test_error_names_credential_directory(tmp_path: Path) -> None:
    with pytest.raises(CredentialError) as caught:
        read(tmp_path)

    assert str(caught.value) == f"{tmp_path}: Is a directory"


def test_error_does_not_quote_path_that_leads_nowhere(tmp_path: Path) -> None:
    with pytest.raises(CredentialError) as caught:
        read(tmp_path / "s3cret")

    assert str(caught.value) == "must be the path of a file with the token (No such file or directory)"
    assert (caught.value.file, caught.value.summary) == ("", f"token_file {caught.value}")


def test_error_names_link_to_missing_file(tmp_path: Path) -> None:
    (tmp_path / "token").symlink_to("nowhere")
    with pytest.raises(CredentialError) as caught:
        read(tmp_path / "token")

    assert str(caught.value) == f"{tmp_path}/token: No such file or directory"


@pytest.mark.parametrize("read_file", [read, check_key, partial(load_ca_file, ssl.create_default_context())])
def test_device_that_never_ends_is_refused(read_file: Callable[[Path], object]) -> None:
    with pytest.raises(CredentialError, match="larger than 4 MiB"):
        read_file(Path("/dev/zero"))
