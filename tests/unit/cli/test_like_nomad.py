"""Values that work for ``nomad`` or for other Go programs, and therefore work here."""

from __future__ import annotations

import click
import pytest

from nomad_exporter.nomad.agent import Secret
from nomad_exporter.nomad.client.classification import diagnose
from nomad_exporter.nomad.failures import Failure, FailureReason, failure_remedy
from tests.support.commands import load_by_command

REFUSED = Failure(FailureReason.REFUSED, "connection refused")


@pytest.fixture(autouse=True)
def without_proxy_variables(monkeypatch):
    for name in ("HTTP_PROXY", "http_proxy", "HTTPS_PROXY", "https_proxy"):
        monkeypatch.delenv(name, raising=False)


@pytest.mark.parametrize(
    ("text", "address"),
    [
        ("http://s1:4646/ui/jobs?namespace=a#top", "http://s1:4646"),
        ("HTTPS://user:password@[::1]:4646/v1", "https://[::1]:4646"),
        ("http://:4646", "http://127.0.0.1:4646"),
        ("unix://localhost/run/nomad.sock", "unix:///run/nomad.sock"),
    ],
)
def test_nomad_addr_is_read_as_by_nomad(text, address):
    assert str(load_by_command(NOMAD_ADDR=text).agents[0].address) == address


def test_slash_in_a_password_does_not_turn_the_user_into_the_host():
    with pytest.raises(click.UsageError, match="NOMAD_ADDR must"):
        load_by_command(NOMAD_ADDR="http://user:12/34@s1:4646")


@pytest.mark.parametrize(("text", "is_skipped"), [("T", True), ("yes", True), ("0", False), ("perhaps", False)])
def test_only_a_yes_in_nomad_skip_verify_switches_verification_off(text, is_skipped):
    assert load_by_command(NOMAD_SKIP_VERIFY=text).agents[0].tls.skip_verify is is_skipped


def test_server_name_may_have_brackets():
    assert load_by_command(NOMAD_TLS_SERVER_NAME="[fd00::10]").agents[0].tls.server_name == "fd00::10"


def test_user_without_a_password_has_the_empty_password():
    assert load_by_command(NOMAD_HTTP_AUTH="user").agents[0].credentials.basic_auth == Secret("user:")


@pytest.mark.parametrize(
    ("address", "variable", "flags", "is_named"),
    [
        ("http://s1:4646", "HTTP_PROXY", [], True),
        ("https://s1:4646", "https_proxy", [], True),
        ("https://s1:4646", "HTTP_PROXY", [], False),
        ("http://localhost:4646", "HTTP_PROXY", [], False),
        ("http://s1:4646", "HTTP_PROXY", ["--nomad.proxy=http://other:3128"], False),
    ],
)
def test_failed_connection_names_the_flag_if_nomad_would_use_a_proxy(address, variable, flags, is_named):
    [agent] = load_by_command(*flags, NOMAD_ADDR=address, **{variable: "http://user:secret@proxy:3128"}).agents

    remedy = failure_remedy(diagnose(REFUSED, agent, has_replied=False))

    assert (f"the proxy in {variable} for this address, pass that URL to --nomad.proxy" in remedy) is is_named
    assert "secret" not in remedy
    assert "proxy" not in failure_remedy(diagnose(REFUSED, agent, has_replied=True))


@pytest.mark.parametrize(
    ("flags", "is_on"),
    [
        (["--poll.jobs=true"], True),
        (["--poll.jobs=false"], False),
        (["--no-poll.jobs=false"], True),
        (["--poll.jobs=false", "--poll.jobs"], True),
        (["--poll.jobs", "--poll.jobs=0"], False),
    ],
)
def test_switch_takes_a_value(flags, is_on):
    assert load_by_command(*flags).settings.jobs is is_on


def test_switch_that_is_off_outranks_the_variable_and_the_file(tmp_path):
    (tmp_path / "exporter.yml").write_text("poll: {autopilot: true}")
    flags = ("--nomad.discover=false", "--poll.autopilot=false", f"--config.file={tmp_path / 'exporter.yml'}")

    config = load_by_command(*flags, NOMAD_EXPORTER_NOMAD_DISCOVER="true")

    assert (config.seeds, config.thresholds.autopilot) == ((), False)


def test_value_of_another_flag_is_no_switch():
    assert load_by_command("--nomad.cluster", "--poll.jobs=false").agents[0].cluster == "--poll.jobs=false"


def test_wrong_value_of_a_switch_is_named():
    with pytest.raises(click.UsageError, match=r"^--nomad.discover must be true or false \(got 'maybe'\)$"):
        load_by_command("--nomad.discover=maybe")
