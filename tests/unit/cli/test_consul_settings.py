"""The settings for service checks, from the command line to the configuration: variables, errors and warnings."""

from __future__ import annotations

import os
from collections.abc import Callable
from pathlib import Path

import click
import pytest

from nomad_exporter.cli.entry import command
from nomad_exporter.config.errors import ConfigError, DocumentError
from nomad_exporter.config.jobs import ChecksConfig
from nomad_exporter.config.model import Config
from nomad_exporter.config.settings import CONSUL_SETTINGS
from nomad_exporter.nomad.agent import Address, Agent, Credentials, Secret, Tls
from tests.support.sentences import USE_SECRET_ID

TOKEN = "c0ffee00-70ce-4aaa-bbbb-0123456789ab"
HTTP = "--consul.address=http://consul:8500"
HTTPS = "--consul.address=https://consul:8501"
FILE = "--config.file=c.yml"

Load = Callable[..., Config]


@pytest.fixture
def load(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> Load:
    """Return the configuration for these words. A word is a flag, ``VARIABLE=value``, or a line of the file."""
    monkeypatch.chdir(tmp_path)
    for name in [name for name in os.environ if name.startswith(("NOMAD_", "CONSUL_"))]:
        monkeypatch.delenv(name)

    def load_words(*words: str) -> Config:
        configs: list[Config] = []
        monkeypatch.setattr("nomad_exporter.app.process.run", lambda config, *_: configs.append(config))
        arguments = [word for word in words if word.startswith("-")]
        for word in words:
            if word[0].isupper():
                monkeypatch.setenv(*word.split("=", 1))
            elif word[0].islower():
                Path("c.yml").write_text(f"{word}\nagents: [{{address: 'http://127.0.0.1:4646'}}]")
                arguments.append(FILE)
        command().main(arguments, standalone_mode=False)
        return configs[0]

    return load_words


def consul_of(config: Config) -> Agent:
    assert config.checks.consul
    return config.checks.consul


def test_defaults(load: Load) -> None:
    assert load().checks == ChecksConfig(nomad=None, consul=None, interval=15, timeout=10)


@pytest.mark.parametrize(("jobs_interval", "interval", "timeout"), [("10s", 5, 4), ("2m", 60, 10)])
def test_times_follow_the_interval_of_jobs(load: Load, jobs_interval: str, interval: float, timeout: float) -> None:
    checks = load(f"--poll.jobs-interval={jobs_interval}").checks

    assert (checks.interval, checks.timeout) == (interval, timeout)


@pytest.mark.parametrize(
    ("word", "is_on"),
    [("--poll.nomad-checks", True), ("--no-poll.nomad-checks", False), ("poll: {nomad_checks: true}", True)],
)
def test_nomad_checks_are_switched(load: Load, word: str, is_on: bool) -> None:
    assert load(word).checks.nomad is is_on


@pytest.mark.parametrize("text", ["http://127.0.0.1:8500", "${ODD}\n"])
def test_variables_of_consul_are_ignored_without_an_address(load: Load, text: str) -> None:
    without = load()
    names = ["CONSUL_HTTP_ADDR", "CONSUL_HTTP_SSL", *(setting.consul for setting in CONSUL_SETTINGS.values())]

    assert load(*(f"{name}={text}" for name in names if name)) == without


@pytest.mark.parametrize(
    "address", [HTTPS, "NOMAD_EXPORTER_CONSUL_ADDRESS=https://consul:8501", "consul: {address: 'https://consul:8501'}"]
)
def test_variables_of_consul_apply_with_an_address(load: Load, address: str) -> None:
    config = load(
        address,
        *("CONSUL_HTTP_ADDR=other:8500", "CONSUL_HTTP_SSL=true", f"CONSUL_HTTP_TOKEN={TOKEN}"),
        *("CONSUL_HTTP_TOKEN_FILE=token", "CONSUL_CACERT=ca", "CONSUL_CAPATH=cas", "CONSUL_CLIENT_CERT=cert"),
        *("CONSUL_CLIENT_KEY=key", "CONSUL_TLS_SERVER_NAME=server.dc1.consul", "CONSUL_HTTP_SSL_VERIFY=F"),
    )

    consul = consul_of(config)
    assert consul.is_consul
    assert consul.address == Address("https", "consul", 8501)
    assert consul.credentials == Credentials(Secret(TOKEN), Path("token"))
    assert consul.tls == Tls(
        ca_file=Path("ca"),
        ca_path=Path("cas"),
        cert_file=Path("cert"),
        key_file=Path("key"),
        server_name="server.dc1.consul",
        skip_verify=True,
    )
    assert (config.agents[0].credentials, config.agents[0].tls) == (Credentials(), Tls())
    assert TOKEN not in repr(config)


def test_consul_gets_no_setting_of_nomad(load: Load) -> None:
    nomad = (f"NOMAD_TOKEN={TOKEN}", "NOMAD_HTTP_AUTH=a:b", "NOMAD_SKIP_VERIFY=1", "--nomad.jobs-token-file=jobs")

    consul = consul_of(load(HTTPS, *nomad, "--nomad.proxy=http://proxy:3128"))

    assert (consul.credentials, consul.tls, consul.proxy) == (Credentials(), Tls(), None)


SOURCES = {
    "flag": "--consul.server-name=flag",
    "own": "NOMAD_EXPORTER_CONSUL_SERVER_NAME=own",
    "consul": "CONSUL_TLS_SERVER_NAME=consul",
    "file": "consul: {server_name: file}",
}


@pytest.mark.parametrize("first", SOURCES)
def test_precedence(load: Load, first: str) -> None:
    words = list(SOURCES.values())[list(SOURCES).index(first) :]

    assert consul_of(load(HTTPS, *words)).tls.server_name == first


@pytest.mark.parametrize(("variable", "token"), [("", "file"), ("variable", "variable")])
def test_token_in_the_file_applies_without_the_variable(load: Load, variable: str, token: str) -> None:
    config = load(HTTPS, "consul: {token: file}", f"CONSUL_HTTP_TOKEN={variable}")

    assert consul_of(config).credentials.token == Secret(token)


@pytest.mark.parametrize(
    ("texts", "is_skipped"), [("1 t T true True TRUE", False), ("0 f F false False FALSE", True)], ids=["on", "off"]
)
def test_verification_has_the_spellings_of_go(load: Load, texts: str, is_skipped: bool) -> None:
    for text in texts.split():
        config = load(HTTPS, "consul: {skip_verify: true}", f"CONSUL_HTTP_SSL_VERIFY={text}")

        assert consul_of(config).tls.skip_verify is is_skipped


NO_FILE = "(No such file or directory)"

ERRORS = [
    (
        ["--consul.address=consul:8500"],
        "--consul.address must be a URL such as http://127.0.0.1:8500, https://host:8501 or unix:///path/to/api.sock",
    ),
    (
        ["--consul.address=http://consul:8500/ui"],
        "--consul.address must end after the port: Consul serves its API at the root, not below a path",
    ),
    (
        [HTTP, HTTPS],
        "--consul.address was given several times, with different values; "
        "run one exporter for each datacenter of Consul",
    ),
    ([HTTP, "CONSUL_HTTP_SSL=1"], "--consul.address must start with https://, because CONSUL_HTTP_SSL is true"),
    (
        ["consul: {address: 'http://consul:8500'}", "CONSUL_HTTP_SSL=yes"],
        "c.yml:1: consul.address: must start with https://, unless CONSUL_HTTP_SSL is false or unset",
    ),
    ([HTTPS, "CONSUL_HTTP_SSL_VERIFY=no"], "CONSUL_HTTP_SSL_VERIFY must be true or false (got 'no')"),
    (
        [HTTPS, "CONSUL_HTTP_TOKEN=a\nb"],
        "CONSUL_HTTP_TOKEN must be one line of printable ASCII (got a line break, U+000A, inside)",
    ),
    ([HTTPS, "CONSUL_CLIENT_CERT=cert"], "CONSUL_CLIENT_CERT requires CONSUL_CLIENT_KEY"),
    ([HTTPS, "--consul.key-file=key"], "--consul.key-file requires --consul.cert-file"),
    ([HTTPS, "consul: {cert_file: cert}"], "c.yml:1: consul.cert_file: requires consul.key_file"),
    (
        [f"--consul.token={TOKEN}"],
        "--consul.token does not exist, because other users can see the arguments of a process: "
        "use --consul.token-file, or set CONSUL_HTTP_TOKEN",
    ),
    (
        ["--config.check", HTTP, "--consul.token-file=none"],
        f"--consul.token-file must be the path of a file with the token {NO_FILE}",
    ),
    (
        ["--config.check", HTTPS, "consul: {ca_file: none}"],
        f"c.yml:1: consul.ca_file: must be the path of a PEM file with CA certificates {NO_FILE}",
    ),
    (
        ["--config.check", HTTPS, "consul: {ca_file: none}", "CONSUL_CACERT=none"],
        f"CONSUL_CACERT must be the path of a PEM file with CA certificates {NO_FILE}",
    ),
]


@pytest.mark.parametrize(("words", "line"), ERRORS)
def test_error_names_what_the_user_has_set(load: Load, words: list[str], line: str) -> None:
    with pytest.raises((click.UsageError, ConfigError, DocumentError)) as raised:
        load(*words)

    assert str(raised.value) == line


NO_JOBS = "has no effect, because jobs are not monitored; set --poll.jobs"

WARNINGS = [
    ([HTTP], [f"--consul.address {NO_JOBS}"]),
    (["--poll.nomad-checks"], [f"--poll.nomad-checks {NO_JOBS}"]),
    (["--no-poll.nomad-checks"], []),
    (["--no-poll.jobs", "--poll.nomad-checks", HTTP], []),
    (["--consul.token-file=token"], ["--consul.token-file has no effect without --consul.address"]),
    (
        ["consul: {ca_file: ca}", "CONSUL_CACERT=other"],
        ["c.yml:1: consul.ca_file: has no effect without consul.address"],
    ),
    (
        ["--poll.jobs", "--consul.address=http://consul"],
        ["--consul.address has no port, using 80; the default port of Consul is 8500"],
    ),
    (
        ["--poll.jobs", HTTP, "--consul.token-file=token"],
        [
            "--consul.address has no TLS, so Consul's token or password is sent over plain HTTP to another machine; "
            "use https"
        ],
    ),
    (["--poll.jobs", "--consul.address=http://localhost:8500", "--consul.token-file=token", "CONSUL_HTTP_SSL=0"], []),
    (
        ["--poll.jobs", HTTPS, "--consul.token-file=token", "CONSUL_HTTP_SSL_VERIFY=false"],
        [
            "CONSUL_HTTP_SSL_VERIFY switches verification off, so Consul's token or password is sent to any server; "
            "set CONSUL_CACERT instead"
        ],
    ),
    (["--poll.jobs", HTTPS, "--consul.skip-verify"], []),
    (
        ["--poll.jobs", HTTPS, f"CONSUL_HTTP_TOKEN='{TOKEN}'"],
        [f"CONSUL_HTTP_TOKEN does not look like a Consul token (UUID); {USE_SECRET_ID}"],
    ),
    (
        ["--poll.jobs", "--consul.address=https://user:password@consul:8501"],
        [
            "--consul.address has a password, which other users can see in the arguments; "
            "set NOMAD_EXPORTER_CONSUL_ADDRESS instead"
        ],
    ),
    (
        [f"NOMAD_EXPORTER_CONSUL_TOKEN={TOKEN}"],
        ["NOMAD_EXPORTER_CONSUL_TOKEN is ignored: unknown variable, did you mean CONSUL_HTTP_TOKEN?"],
    ),
]


@pytest.mark.parametrize(("words", "lines"), WARNINGS)
def test_warnings(load: Load, words: list[str], lines: list[str]) -> None:
    assert list(load(*words).warnings) == lines
