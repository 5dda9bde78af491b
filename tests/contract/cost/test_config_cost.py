"""A configuration costs what its agents cost: nothing is read twice, and no agent is compared with all others."""

from __future__ import annotations

import gc
import json
import os
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any

import pytest
import trustme

from nomad_exporter.cli import entry
from nomad_exporter.cli.check import command as check
from nomad_exporter.config import yaml
from nomad_exporter.config.errors import ConfigError, DocumentError
from nomad_exporter.config.load import load_config
from nomad_exporter.config.raw import RawSettings
from nomad_exporter.nomad.client import tls, token_form
from tests.support.settings import DEFAULTS
from tests.support.work import work

pytestmark = [pytest.mark.ci, pytest.mark.slow]

SMALL, LARGE = 100, 1000
MAX_GROWTH = 11.0
"""Maximum ratio of the work for a ``LARGE`` and for a ``SMALL`` file, which differ by a factor of 10."""


@pytest.fixture(autouse=True)
def _poll_nothing(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("nomad_exporter.cli.check.collect.poll_agents", None)
    for name in [name for name in os.environ if name.startswith("NOMAD_")]:
        monkeypatch.delenv(name)


@pytest.fixture
def credentials(tmp_path: Path) -> dict[str, str]:
    """Return the keys of an agent with a token, a CA and a certificate, each in a file."""
    authority = trustme.CA()
    authority.cert_pem.write_to_path(tmp_path / "ca.pem")
    authority.issue_cert("client.global.nomad").private_key_and_cert_chain_pem.write_to_path(tmp_path / "client.pem")
    (tmp_path / "token").write_text("hidden")
    return {"token_file": "token", "ca_file": "ca.pem", "cert_file": "client.pem", "key_file": "client.pem"}


WriteFleet = Callable[..., str]


@pytest.fixture
def write(tmp_path: Path) -> WriteFleet:
    """Write a file with ``number`` agents that have these keys, one agent a line, and return its path."""

    def write_fleet(number: int, keys: Mapping[str, Any] | None = None, *, scheme: str = "http", end: str = "") -> str:
        path = tmp_path / f"fleet-{number}.yml"
        agents = (
            {"name": f"s{index}", "address": f"{scheme}://s{index}.example.org:4646", **(keys or {})}
            for index in range(number)
        )
        path.write_text("agents:\n" + "".join(f"- {json.dumps(agent)}\n" for agent in agents) + end)
        return str(path)

    return write_fleet


def count_calls(monkeypatch: pytest.MonkeyPatch, module: Any, name: str) -> list[tuple[Any, ...]]:
    """Return the list of the arguments of all calls of a function from now on."""
    calls: list[tuple[Any, ...]] = []
    function = getattr(module, name)

    def call(*arguments: Any) -> Any:
        calls.append(arguments)
        return function(*arguments)

    monkeypatch.setattr(module, name, call)
    return calls


def config_check(path: str) -> None:
    """Run ``--config.check``, which must find no error."""
    assert entry.command().main(["--config.file", path, "--config.check"], standalone_mode=False) == 0


def growth(task: Callable[[str], object], small: str, large: str) -> float:
    task(small)  # The first run imports modules and fills caches.
    return work(lambda: task(large)) / work(lambda: task(small))


@pytest.mark.slow
def test_check_of_a_configuration_grows_with_its_agents(write: WriteFleet, credentials: dict[str, str]) -> None:
    keys = {**credentials, "labels": {"rack": "a"}}

    assert growth(config_check, *(write(number, keys, scheme="https") for number in (SMALL, LARGE))) < MAX_GROWTH


@pytest.mark.slow
def test_check_of_agents_with_warnings_grows_with_their_number(write: WriteFleet) -> None:
    twice = (
        "- {{name: again{0}, address: 'http://s{0}.example.org:4646'}}\n- {{name: web{0}, address: 'http://w{0}'}}\n"
    )
    files = [write(number, end="".join(map(twice.format, range(number)))) for number in (SMALL, LARGE)]

    assert growth(config_check, *files) < MAX_GROWTH


@pytest.mark.slow
def test_check_of_agents_that_waits_grows_with_their_number(write: WriteFleet) -> None:
    def run(path: str) -> None:
        assert check.command().main(["--wait=5m", "--config.file", path], standalone_mode=False) == check.UNKNOWN

    end = "- {address: 'http://last:4646', token_file: /no/token}\n"

    assert growth(run, *(write(number, end=end) for number in (SMALL, LARGE))) < MAX_GROWTH


def test_equal_credentials_are_read_once(
    write: WriteFleet, credentials: dict[str, str], monkeypatch: pytest.MonkeyPatch
) -> None:
    tokens, contexts = count_calls(monkeypatch, token_form, "read_token"), count_calls(monkeypatch, tls, "context")
    own_names = "".join(
        f"- {json.dumps({'address': f'https://n{index}:4646', 'server_name': f'n{index}', **credentials})}\n"
        for index in range(5)
    )

    config_check(write(5, credentials, scheme="https", end=own_names))

    assert (len(tokens), len(contexts)) == (1, 1)


def test_roots_of_the_system_are_read_once(write: WriteFleet, monkeypatch: pytest.MonkeyPatch) -> None:
    contexts = count_calls(monkeypatch, tls, "context")

    config_check(write(5, scheme="https"))

    assert len(contexts) == 1


def test_file_is_parsed_once_for_a_check_of_the_configuration(
    write: WriteFleet, monkeypatch: pytest.MonkeyPatch
) -> None:
    parsed = count_calls(monkeypatch, yaml, "read")

    config_check(write(2))

    assert len(parsed) == 1


def test_file_is_parsed_once_for_a_start_that_fails(write: WriteFleet, monkeypatch: pytest.MonkeyPatch) -> None:
    def run(*_: object) -> int:
        raise ConfigError("listen", ":1: Permission denied")

    monkeypatch.setattr("nomad_exporter.app.process.run", run)
    parsed = count_calls(monkeypatch, yaml, "read")
    path = write(2, end="web: {listen_address: [':1']}\n")

    with pytest.raises(DocumentError, match=r"fleet-2\.yml:4: web\.listen_address: :1: Permission denied$"):
        entry.command().main(["--config.file", path], standalone_mode=False)

    assert len(parsed) == 1


def test_file_is_parsed_once_for_a_check_of_agents_that_waits(
    write: WriteFleet, monkeypatch: pytest.MonkeyPatch
) -> None:
    parsed = count_calls(monkeypatch, yaml, "read")

    arguments = ["--config.file", write(2, {"token_file": "/no/token"}), "--wait=5m"]

    assert check.command().main(arguments, standalone_mode=False) == check.UNKNOWN
    assert len(parsed) == 1


def test_no_garbage_is_collected_while_a_file_is_loaded(write: WriteFleet) -> None:
    path, phases = write(LARGE), []

    def record(phase: str, _: object) -> None:
        phases.append(phase)

    raw = RawSettings(values=DEFAULTS, flags=frozenset(), defaults=frozenset(DEFAULTS), environment={}, file=Path(path))
    gc.callbacks.append(record)
    try:
        config = load_config(raw, "host-1", lambda _: "")
    finally:
        gc.callbacks.remove(record)

    assert (len(config.agents), gc.isenabled()) == (LARGE, True)
    assert phases.count("start") <= 1  # The one that follows.


def test_most_agents_are_the_limit(write: WriteFleet, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("nomad_exporter.config.load.MAX_AGENTS", 2)
    config_check(write(2))

    with pytest.raises(DocumentError) as raised:
        config_check(path := write(3))

    assert str(raised.value) == f"{path}: monitors at most 2 agents (got 3); divide them among several exporters"
