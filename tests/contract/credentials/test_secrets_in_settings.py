"""A secret in the wrong place, such as a token instead of the path of its file, is in no message, log line or page."""

from __future__ import annotations

import json
import os
import signal
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
import trustme

from nomad_exporter.cli.entry import command
from nomad_exporter.cli.errors import print_error
from nomad_exporter.config.settings import AGENT, CONSUL, SETTINGS
from nomad_exporter.config.web_file import SECTIONS
from tests.contract.credentials.visible import visible_text
from tests.support.agents import free_port
from tests.support.exporter import running
from tests.support.waiting import eventually
from tests.support.web_files import write_credentials

pytestmark = [pytest.mark.ci, pytest.mark.slow]

MARKER = "5ecret"

PATHS = {"token": f"hvs.{MARKER}-70ce", "path": f"secrets/{MARKER}", "long": MARKER * 100, "hash": f"$2y$10${MARKER}"}
"""Texts that could be the path of a file."""

TEXTS = {
    **PATHS,
    "key": f"-----BEGIN PRIVATE KEY-----\n{MARKER}\n-----END PRIVATE KEY-----\n",
    "template": f"${{TOKEN}}{MARKER}",
    "password in a URL": f"https://poller:{MARKER}@host:4646/path",
    "password without a host": f"https://poller:{MARKER}",
}
VALUES = {**TEXTS, "list": [MARKER], "mapping": {MARKER: MARKER}}

FIELDS = [field for field, setting in SETTINGS.items() if setting.can_hold_secret and field != "web_config_file"]
"""The settings into which users put secrets; the path of a missing configuration file may be quoted."""

PAIRS = {
    "cert_file": "key_file",
    "key_file": "cert_file",
    "consul_cert_file": "consul_key_file",
    "consul_key_file": "consul_cert_file",
}
"""Settings that an agent or Consul must have together."""

Output = Callable[..., str]


@pytest.fixture(autouse=True)
def _no_system_roots(monkeypatch: pytest.MonkeyPatch) -> None:
    """Spare each case the loading of the system's CA certificates, which takes longer than the case."""
    monkeypatch.setenv("SSL_CERT_FILE", os.devnull)


@pytest.fixture
def output(capsys: pytest.CaptureFixture[str]) -> Output:
    """Return all that the command prints with these arguments."""

    def of_command(*arguments: str) -> str:
        try:
            command().main([*arguments], standalone_mode=False)
        except Exception as error:  # noqa: BLE001  # As the command itself does.
            print_error(error)
        return "".join(capsys.readouterr())

    return of_command


@pytest.fixture(scope="module")
def folder(tmp_path_factory: pytest.TempPathFactory) -> Path:
    made = tmp_path_factory.mktemp("secrets")
    write_credentials(made, trustme.CA())
    return made


def written(folder: Path, document: Any) -> Path:
    """Write ``document`` to a file, as JSON, which is YAML."""
    (folder / "file.yml").write_text(json.dumps(document))
    return folder / "file.yml"


@pytest.mark.parametrize("text", TEXTS.values(), ids=TEXTS)
@pytest.mark.parametrize("field", [field for field in FIELDS if not SETTINGS[field].is_secret])
def test_value_of_a_flag_is_not_quoted(output: Output, field: str, text: str) -> None:
    both = [f"{SETTINGS[name].flag}={text}" for name in (field, PAIRS.get(field)) if name]
    address = [f"{SETTINGS[name].flag}=https://localhost" for name in ("address", "consul_address") if name != field]

    assert MARKER not in output("--config.check", *address, *both)


@pytest.mark.parametrize("text", TEXTS.values(), ids=TEXTS)
@pytest.mark.parametrize("variable", [name for field in FIELDS for name in SETTINGS[field].variables])
def test_value_of_a_variable_is_not_quoted(
    output: Output, variable: str, text: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("NOMAD_ADDR", "https://localhost")
    monkeypatch.setenv("NOMAD_EXPORTER_CONSUL_ADDRESS", "https://localhost")
    monkeypatch.setenv(variable, text)

    assert MARKER not in output("--config.check")


@pytest.mark.parametrize("value", VALUES.values(), ids=VALUES)
@pytest.mark.parametrize("field", FIELDS)
def test_value_in_the_file_is_not_quoted(output: Output, field: str, value: Any, folder: Path) -> None:
    setting = SETTINGS[field]
    keys = {key: value for key in (setting.key, PAIRS.get(setting.key)) if key}
    agent = {"address": "https://localhost", **(keys if setting.section == AGENT else {})}
    others = {} if setting.section == AGENT else {setting.section: keys}
    if setting.section == CONSUL:
        others[CONSUL] = {"address": "https://localhost", **keys}

    assert MARKER not in output("--config.check", f"--config.file={written(folder, {'agents': [agent], **others})}")


@pytest.mark.parametrize("value", VALUES.values(), ids=VALUES)
@pytest.mark.parametrize("key", ["cert", "cert_file", "key", "key_file", "client_ca", "client_ca_file"])
def test_value_in_the_web_configuration_is_not_quoted(output: Output, key: str, value: Any, folder: Path) -> None:
    valid = {"cert_file": "server.crt", "key_file": "server.key", "client_auth_type": "RequireAndVerifyClientCert"}
    valid.pop(f"{key}_file", None)
    file = written(folder, {"tls_server_config": {**valid, key: value}})

    assert MARKER not in output("--config.check", f"--web.config.file={file}")


@pytest.mark.parametrize("text", TEXTS.values(), ids=TEXTS)
@pytest.mark.parametrize("value", ["alice", "", []], ids=["text", "nothing", "list"])
def test_name_of_a_key_is_not_quoted(output: Output, text: str, value: Any, folder: Path) -> None:
    pair, agent = {text: value}, {"address": "https://localhost"}
    agents = ({**agent, **pair}, {**agent, "labels": pair})
    documents = (pair, *({"agents": [agent]} for agent in agents), {"agents": [agent], "defaults": pair, "web": pair})

    for document in documents:
        assert MARKER not in output("--config.check", f"--config.file={written(folder, document)}")
    for document in (pair, *({section: pair} for section in SECTIONS)):
        assert MARKER not in output("--config.check", f"--web.config.file={written(folder, document)}")


@pytest.mark.parametrize("text", TEXTS.values(), ids=TEXTS)
@pytest.mark.parametrize("before", ["", "check", "check live", "demo"])
def test_argument_without_a_flag_is_not_quoted(output: Output, before: str, text: str) -> None:
    assert MARKER not in output(*before.split(), text)


@pytest.mark.parametrize("text", TEXTS.values(), ids=TEXTS)
@pytest.mark.parametrize("before", ["", "check"])
def test_name_of_a_flag_is_not_quoted(output: Output, before: str, text: str) -> None:
    assert MARKER not in output(*before.split(), f"--{text}")


def test_running_exporter_shows_no_secret_in_the_place_of_a_path(folder: Path) -> None:
    address = f"https://127.0.0.1:{free_port()}"
    agents = [
        {"name": f"{key}-{name}", "address": address, key: text, PAIRS.get(key, key): text}
        for key in ("token_file", "ca_file", "ca_path", "cert_file")
        for name, text in PATHS.items()
    ]
    file = written(folder, {"agents": agents, "poll": {"interval": "100ms", "health_interval": "100ms"}})
    with running(f"--config.file={file}", "--log.level=debug") as exporter:
        pages = [f"/health?agent={agent['name']}" for agent in agents]
        eventually(lambda: all("exporter: " in exporter.get(page).text for page in pages))
        health = [exporter.get(page).text for page in pages]
        written(folder, {"agents": [{**agents[0], "token_file": TEXTS["key"]}]})
        exporter.process.send_signal(signal.SIGHUP)
        exporter.wait_for_line("token_file: must be the path of a file")
        visible = visible_text(exporter)

    assert "cannot find the token file" in health[0]
    assert MARKER not in visible + "".join(health)
