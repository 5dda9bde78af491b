"""Commands of Nomad's CLI for remedies, ready to paste into a shell."""

from __future__ import annotations

import shlex
from collections.abc import Mapping

from nomad_exporter.base.text import printable


def nomad_command(subcommand: str, options: Mapping[str, str], argument: str = "") -> str:
    """Return ``nomad SUBCOMMAND`` with the options that have a value, and then the ``argument`` if there is one."""
    words = [f"-{name}={value}" for name, value in options.items() if value]
    if argument.startswith("-"):
        words.append("--")
    if argument:
        words.append(argument)
    return printable(shlex.join(["nomad", *subcommand.split(), *words]))
