"""Warnings about settings that are valid, but probably not what the user meant."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path

import pytest

from nomad_exporter.config.model import Config
from nomad_exporter.config.settings import SETTINGS

Load = Callable[..., Config]

TOKEN = "b64f2a6e-7d1c-4a51-9f50-0d6c1f0e9a11"


@pytest.mark.parametrize(
    ("text", "source"),
    [
        pytest.param(None, "--nomad.address", id="flag"),
        pytest.param("agents: [{address: 'https://nomad'}]", "{file}:1: agents[0].address:", id="file"),
    ],
)
def test_address_without_port_has_a_warning(load: Load, tmp_path: Path, text: str | None, source: str) -> None:
    flags = {} if text else {"address": SETTINGS["address"].parse("https://nomad")}

    warnings = load(text, **flags).warnings

    named = source.format(file=tmp_path / "fleet.yml")
    assert warnings == (f"{named} has no port, using 443; the default port of Nomad is 4646",)


def test_cluster_names_that_differ_only_in_case_have_a_warning(load: Load) -> None:
    config = load(
        "agents: [{name: a, address: 'http://a:4646', cluster: production}]\n"
        "discover: [{address: 'http://b:4646', cluster: PRODUCTION}]\n"
    )

    [warning] = config.warnings
    assert warning.startswith("cluster names production, PRODUCTION differ only in letter case")


@pytest.mark.parametrize(("flags", "words"), [({}, "lists no agents"), ({"discover": True}, "is empty")])
def test_empty_file_has_a_warning_with_the_default_address(load: Load, flags: dict[str, bool], words: str) -> None:
    [warning] = load("# nothing\n", **flags).warnings

    assert f"fleet.yml {words}: monitoring" in warning
    assert warning.endswith(":4646")


def test_address_of_two_agents_has_a_warning(load: Load, tmp_path: Path) -> None:
    config = load("agents:\n- {name: a, address: 'http://n:4646'}\n- {name: b, address: 'http://n:4646/'}\n")

    assert config.warnings == (
        f"{tmp_path}/fleet.yml:3: agents[1].address: is also the address of a: one agent is polled and counted twice",
    )


@pytest.mark.parametrize(
    ("agent", "problem"),
    [
        (f"address: 'http://10.0.0.1:4646', token: {TOKEN}", "is sent over plain HTTP to another machine; use https"),
        ("address: 'http://n.example:4646', token_file: /t", "is sent over plain HTTP to another machine; use https"),
        (
            f"address: 'https://n:4646', token: {TOKEN}, skip_verify: true",
            "is sent to any server, as skip_verify is set; set ca_file instead",
        ),
        (f"address: 'http://127.0.0.2:4646', token: {TOKEN}", ""),
        (f"address: 'http://[::1]:4646', token: {TOKEN}", ""),
        (f"address: 'http://localhost:4646', token: {TOKEN}", ""),
        (f"address: 'unix:///run/nomad.sock', token: {TOKEN}", ""),
        (f"address: 'https://n:4646', token: {TOKEN}", ""),
        ("address: 'http://10.0.0.1:4646'", ""),
        ("address: 'https://n:4646', skip_verify: true", ""),
    ],
)
def test_token_that_others_could_read_has_a_warning(load: Load, agent: str, problem: str) -> None:
    expected = (f"token or password for a {problem}",) if problem else ()

    assert load(f"agents: [{{name: a, {agent}}}]").warnings == expected


def test_exposed_tokens_of_many_agents_are_one_warning(load: Load) -> None:
    agents = ", ".join(f"{{name: a{n}, address: 'http://10.0.0.{n}:4646'}}" for n in range(1, 8))
    config = load(f"defaults: {{token: {TOKEN}}}\nagents: [{agents}]")

    assert config.warnings == (
        "token or password for a1, a2, a3, a4, a5 and 2 more is sent over plain HTTP to another machine; use https",
    )


def test_exposed_agents_of_two_clusters_have_distinct_names(load: Load) -> None:
    config = load(
        f"defaults: {{token: {TOKEN}}}\nagents:\n"
        "- {name: s1, cluster: lab, address: 'http://a:4646'}\n"
        "- {name: s1, cluster: prod, address: 'http://b:4646'}\n"
    )

    assert [warning.partition(" is sent")[0] for warning in config.warnings] == [
        "token or password for lab/s1, prod/s1"
    ]
