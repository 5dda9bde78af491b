"""The web configuration in use: which changes of its file take effect, and when."""

from __future__ import annotations

import os
from pathlib import Path

import pytest
import trustme

from nomad_exporter.config.web_current import CurrentWebConfig
from tests.support.sentences import NO_LONGER_SETS
from tests.support.web_files import HASH, SERVER, write_credentials


@pytest.fixture
def file(tmp_path: Path) -> Path:
    (tmp_path / "web.yml").write_text(f"basic_auth_users: {{alice: {HASH}}}")
    return tmp_path / "web.yml"


def users_after(web: CurrentWebConfig, *texts: str | None) -> list[list[str]]:
    """Return the users after each check of the file, before which it got a text, or was left as it was."""
    users = []
    for number, text in enumerate(texts):
        if text is not None:
            file = web.value.files[0]
            file.write_text(text)
            os.utime(file, (number, number))  # The clock of the file system may be coarse.
        web.refresh()
        users.append([*web.value.users])
    return users


def test_change_takes_effect_once_the_file_rests(file: Path) -> None:
    bob = f"basic_auth_users: {{bob: {HASH}}}"

    assert users_after(CurrentWebConfig(file), "", bob, None, None) == [["alice"], ["alice"], ["bob"], ["bob"]]


def test_invalid_file_keeps_the_users(file: Path) -> None:
    assert users_after(CurrentWebConfig(file), "users: []", None, None) == [["alice"]] * 3


def test_missing_file_keeps_the_users(file: Path) -> None:
    web = CurrentWebConfig(file)
    file.unlink()

    assert users_after(web, None, None, None) == [["alice"]] * 3
    assert users_after(web, f"basic_auth_users: {{bob: {HASH}}}", None) == [["alice"], ["bob"]]


@pytest.mark.parametrize(
    "text",
    [
        "",
        "# rendered by a template",
        "basic_auth_users:",
        "basic_auth_users: {}",
        "http_server_config: {headers: {X-Frame-Options: deny}}",
        "rate_limit: {interval: 1s, burst: 9}",
    ],
)
def test_lost_passwords_stay_in_force(file: Path, text: str) -> None:
    reloads: list[bool] = []

    assert users_after(CurrentWebConfig(file, reloads.append), text, None, None) == [["alice"]] * 3
    assert reloads == [False]


ANY_CLIENT = f"{SERVER}, client_ca_file: ca.pem, client_auth_type: RequireAndVerifyClientCert"
MUTUAL = f"{ANY_CLIENT}, client_allowed_sans: [a]"


@pytest.mark.parametrize(
    ("text", "lost"),
    [
        (f"basic_auth_users: {{alice: {HASH}}}", "tls_server_config, client_ca, client_auth_type, client_allowed_sans"),
        (f"tls_server_config: {{{MUTUAL}}}", "basic_auth_users"),
        (f"basic_auth_users: {{alice: {HASH}}}\ntls_server_config: {{{SERVER}}}", "client_ca, client_auth_type, "),
        (
            f"basic_auth_users: {{alice: {HASH}}}\ntls_server_config: {{{ANY_CLIENT}}}",
            "client_allowed_sans",
        ),
    ],
)
def test_each_lost_protection_is_named_and_stays(
    tmp_path: Path, text: str, lost: str, caplog: pytest.LogCaptureFixture
) -> None:
    write_credentials(tmp_path, trustme.CA())
    file = tmp_path / "web.yml"
    file.write_text(f"basic_auth_users: {{alice: {HASH}}}\ntls_server_config: {{{MUTUAL}}}")
    web = CurrentWebConfig(file)
    before = web.value

    users_after(web, text, None)

    assert web.value is before
    (record,) = caplog.records
    assert record.levelname == "ERROR"
    assert f"{file} {NO_LONGER_SETS} {lost}" in vars(record)["fields"]["error"]


def test_certificate_in_the_file_replaces_the_file_of_a_certificate(tmp_path: Path) -> None:
    write_credentials(tmp_path, trustme.CA())
    file = tmp_path / "web.yml"
    auth = "client_auth_type: RequireAndVerifyClientCert"
    file.write_text(f"tls_server_config: {{{SERVER}, {auth}, client_ca_file: ca.pem}}")
    web = CurrentWebConfig(file)
    before = web.value
    ca = (tmp_path / "ca.pem").read_text().replace("\n", "\n    ")

    users_after(
        web, f"tls_server_config:\n  {SERVER.replace(', ', chr(10) + '  ')}\n  {auth}\n  client_ca: |\n    {ca}", None
    )

    assert web.value is not before
