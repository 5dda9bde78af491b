"""Arguments that are neither a command nor the value of a flag."""

from __future__ import annotations

import click
import pytest

from nomad_exporter.cli.entry import command
from nomad_exporter.cli.errors import print_error


@pytest.mark.parametrize(
    ("line", "expected"),
    [
        ("checks", "No such command 'checks'. Did you mean check?"),
        ("--log.level info Demo", "Did you mean demo?"),
        ("version", "Did you mean --version?"),
        ("quorum", "Did you mean check quorum?"),
        ("nowhere", "No such command 'nowhere'."),
        ("--nomad.address http://127.0.0.1:1 nowhere", "(nowhere). --nomad.address takes one value"),
        ("--poll.interval 500 ms", "(ms). --poll.interval takes one value"),
        ("--nomad.cluster lab --nomad.agent-name my lab", "(lab). --nomad.agent-name takes one value"),
        ("--poll.interval=1m 30s", "(********). --poll.interval takes one value"),
        ("--nomad.skip-verify false", "takes a value only after an equals sign, as in --nomad.skip-verify=false."),
        ("fleet.yml", "Did you mean to put --config.file before it?"),
        ("--config.file a.yml b.yml", "--config.file takes one value"),
        ("http://me:s3cret@a", "(********). Did you mean to put --nomad.address before it?"),
    ],
)
def test_exporter_explains_a_stray_argument(line: str, expected: str) -> None:
    with pytest.raises(click.UsageError) as raised:
        command().main(line.split(), standalone_mode=False)

    assert expected in raised.value.format_message()


@pytest.mark.parametrize(
    ("line", "expected"),
    [
        ("check read", "Did you mean check ready?"),
        ("check --timeout 500 ms", "--timeout takes one value"),
        ("check ready --wait 1m 30s", "--wait takes one value"),
        ("check jobs web", "(web). Did you mean to put --job before it?"),
        ("check quorum server-1", "Did you mean to put --agent before it?"),
        ("check ready http://127.0.0.1:1", "Did you mean to put --nomad.address before it?"),
    ],
)
def test_check_explains_a_stray_argument(line: str, expected: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert command().main(line.split(), standalone_mode=False) == 3
    assert expected in capsys.readouterr().err


@pytest.mark.parametrize(
    "before", ["", "check", "check ready live", "init setup", "demo", "demo --tls", "demo --host="]
)
@pytest.mark.parametrize("secret", ["s3cret", "it's-s3cret", "--s3cret"])
def test_stray_secret_is_masked(before, secret, capsys):
    try:
        command().main([*before.split(), secret], standalone_mode=False)
    except click.UsageError as error:
        print_error(error)

    errors = capsys.readouterr().err
    assert "********" in errors
    assert "s3cret" not in errors


@pytest.mark.parametrize("line", ["check fleet.yml -h", "--nomad.cluster a --nomad.cluster b --help"])
def test_help_is_shown_despite_a_mistake(line, capsys):
    assert command().main(line.split(), standalone_mode=False) == 0
    assert capsys.readouterr().out.startswith("Usage: ")
