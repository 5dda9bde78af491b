"""The man page and the completion of shells offer what --help lists, and no hidden flag."""

from __future__ import annotations

import re
from datetime import date

import pytest
from click.shell_completion import ShellComplete
from click.testing import CliRunner

from nomad_exporter.cli import entry
from tools.packaging.man_page import escape, render_man_page

COMMANDS = [[], *([name] for name in entry.COMMANDS)]


def flags_in_help(command):
    text = CliRunner().invoke(entry.command(), [*command, "--help"]).output
    terms = re.findall(r"^  (?:-h, )?(--\S+(?: / --\S+)?)(?: \S+)?(?:  |$)", text, re.MULTILINE)
    flags = [flag for term in terms for flag in term.split(" / ")]
    assert "--help" in flags
    return flags


def test_man_page_has_the_flags_of_every_help():
    page = render_man_page(date(2026, 1, 1)).replace(r"\-", "-")
    terms = " ".join(re.findall(r"\\fB(.*?)\\fR", page))

    assert re.findall(r"--[\w.-]+", terms) == [flag for command in COMMANDS for flag in flags_in_help(command)]


def test_text_is_never_taken_for_roff():
    assert escape(".so 'a' \\b --c × …") == r"\&.so \(aqa\(aq \eb \-\-c \[u00D7] ..."


@pytest.mark.parametrize("command", COMMANDS, ids=str)
def test_shells_complete_the_flags_of_the_help(command):
    offered = ShellComplete(entry.command(), {}, "nomad-exporter", "").get_completions([*command], "--")

    assert {item.value for item in offered} == set(flags_in_help(command))
