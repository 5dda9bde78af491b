"""Web configuration files mean here what they mean to Prometheus' own exporters: promtool judges the same files."""

from __future__ import annotations

import os
import ssl
import subprocess
from pathlib import Path
from textwrap import indent
from unittest.mock import patch

import pytest
import trustme

from nomad_exporter.config.errors import ConfigError, DocumentError
from nomad_exporter.config.web_file import read
from tests.support.real_tools import require_tool, skip_or_fail
from tests.support.web_files import FILES, write_credentials


@pytest.fixture(scope="module")
def folder(tmp_path_factory: pytest.TempPathFactory) -> Path:
    made = tmp_path_factory.mktemp("web")
    write_credentials(made, trustme.CA())
    return made


def write(folder: Path, name: str) -> Path:
    """Write the file of this name, with the texts of the certificate and the key that it asks for."""
    text = FILES[name].text
    for mark, file in (("CERT", "server.crt"), ("KEY", "server.key")):
        text = text.replace(f"\n{mark}", "\n" + indent((folder / file).read_text(), "    "))
    (folder / "web.yml").write_text(text)
    return folder / "web.yml"


def require_x25519() -> None:
    try:
        ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER).set_ecdh_curve("X25519")
    except ssl.SSLError:
        skip_or_fail("this Python cannot select the curve X25519")


@pytest.mark.parametrize("name", [name for name, file in FILES.items() if not file.error])
def test_good_file_is_accepted(name: str, folder: Path) -> None:
    if "X25519" in FILES[name].text:
        require_x25519()

    read(write(folder, name))


@pytest.mark.parametrize("text", ["# To do.", "{}", "http_server_config:\n  headers:\n"])
def test_file_without_a_setting_is_refused(text: str, tmp_path: Path) -> None:
    (tmp_path / "web.yml").write_text(text)

    with pytest.raises(ConfigError, match="has no setting"):
        read(tmp_path / "web.yml")


def test_null_device_stands_for_no_file() -> None:
    assert read(Path(os.devnull)).keys == frozenset()


def test_curve_that_python_cannot_select_is_refused_by_its_key(folder: Path) -> None:
    with (
        patch.object(ssl.SSLContext, "set_ecdh_curve", side_effect=ssl.SSLError),
        pytest.raises(DocumentError, match=r"curve_preferences: must be a curve that this Python can .*got X25519"),
    ):
        read(write(folder, "one curve"))


@pytest.mark.parametrize("name", [name for name, file in FILES.items() if file.error])
def test_bad_file_is_refused_by_line_and_key(name: str, folder: Path) -> None:
    with pytest.raises(DocumentError) as caught:
        read(write(folder, name))

    assert FILES[name].error.replace("FOLDER", str(folder)) in str(caught.value)


@pytest.mark.ci
@pytest.mark.parametrize("name", [name for name, file in FILES.items() if file.promtool is not None])
def test_promtool_reaches_the_verdict_of_the_table(name: str, folder: Path) -> None:
    command = [require_tool("promtool"), "check", "web-config", str(write(folder, name))]

    assert (subprocess.run(command, capture_output=True, check=False).returncode == 0) is FILES[name].promtool
