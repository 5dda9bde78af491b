"""The types of the values of settings."""

from __future__ import annotations

import click
import pytest

from nomad_exporter.cli.options import Value


@pytest.mark.parametrize(("metavar", "kinds"), [("FILE", ["file"]), ("DIR", ["dir"]), ("DURATION", [])])
def test_shell_completes_only_paths(metavar: str, kinds: list[str]) -> None:
    command = click.Command("test")
    items = Value(str, metavar).shell_complete(click.Context(command), click.Option(["--option"]), "fl")

    assert [item.type for item in items] == kinds
