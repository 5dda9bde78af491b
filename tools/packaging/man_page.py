"""The man page: the help of every command, written in roff."""

from __future__ import annotations

from collections.abc import Iterable
from datetime import date
from typing import Any

import click

from nomad_exporter import __version__
from nomad_exporter.cli import entry

_PAGE = r""".TH NOMAD-EXPORTER 1 {day} "nomad-exporter {version}"
.nh
.ad l
.SH NAME
nomad-exporter \- Prometheus exporter and health bridge for HashiCorp Nomad agents
.SH SYNOPSIS
.nf
{synopsis}
.fi
{commands}.SH FILES
.TP
.I /etc/default/nomad\-exporter
Settings of the service, as variables.
.TP
.I /usr/share/doc/nomad\-exporter/
Manual, alerting rules, dashboards and examples.
"""

_ESCAPES = {"\\": r"\e", "-": r"\-", "'": r"\(aq", "`": r"\(ga", "…": "..."}
"""What roff would read as markup, print as another character, or lack in the locale C."""


def escape(text: str) -> str:
    """Return text that roff prints as it is, so that it can be pasted into a shell."""
    text = "".join(_ESCAPES.get(letter, letter if letter.isascii() else rf"\[u{ord(letter):04X}]") for letter in text)
    return "\n".join(rf"\&{line}" for line in text.splitlines())


class Roff(click.HelpFormatter):
    """A formatter to which a command writes its help, as it does for --help."""

    def write_paragraph(self) -> None:
        """Write nothing: the macros leave space by themselves."""

    def write_heading(self, heading: str) -> None:
        self.write(f".SS {escape(heading)}\n")

    def write_text(self, text: str) -> None:
        for paragraph in text.split("\n\n"):
            lines = escape(paragraph.removeprefix("\b\n"))
            # \b is click's mark of a paragraph that keeps its lines.
            self.write(f".PP\n.nf\n{lines}\n.fi\n" if paragraph.startswith("\b") else f".PP\n{lines}\n")

    def write_dl(self, rows: Iterable[tuple[str, str]], *_: Any, **__: Any) -> None:
        for term, meaning in rows:
            self.write(f".TP\n\\fB{escape(term)}\\fR\n{escape(meaning)}\n")


def render_man_page(day: date) -> str:
    """Return the page nomad-exporter(1)."""
    exporter = entry.command()
    root = click.Context(exporter, info_name=exporter.name, **exporter.context_settings)
    others = {
        f"COMMAND {name.upper()}": click.Context(lazy.load(), root, name) for name, lazy in entry.COMMANDS.items()
    }
    roff, usages = Roff(), []
    for heading, context in {"DESCRIPTION": root, **others}.items():
        usages.append(" ".join((context.command_path, *context.command.collect_usage_pieces(context))))
        roff.write(f".SH {heading}\n")
        context.command.format_help_text(context, roff)
        context.command.format_options(context, roff)
    roff.write(".SH NOTES\n")
    exporter.format_epilog(root, roff)
    return _PAGE.format(day=day, version=__version__, synopsis=escape("\n".join(usages)), commands=roff.getvalue())
