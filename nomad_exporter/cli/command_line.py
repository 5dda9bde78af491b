"""The command line as it was typed, before click converts its values and adds variables and defaults."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import NamedTuple

import click

from nomad_exporter.config.quoting import mask_unless_word


class CommandLine(NamedTuple):
    """The parts of a command line. The keys are the names of the options that were typed."""

    values: Mapping[str, Sequence[str]]
    """All values of each option, also if the command keeps only the last one."""
    switches: Mapping[str, bool]
    arguments: Sequence[str]
    """The words that are neither a flag nor the value of a flag."""


def split_line(
    words: Sequence[str], options: Iterable[click.Option], *, has_subcommands: bool, is_unfinished: bool
) -> CommandLine:
    """Return the parts of a command line. Raises click's UsageError, unless the line ``is_unfinished``.

    If the command ``has_subcommands``, all words from the first argument on are arguments.
    """
    collector = click.Command(None, params=[_collecting(option) for option in options], add_help_option=False)
    parsed = collector.make_context(
        None,
        list(words),
        allow_extra_args=True,
        allow_interspersed_args=not has_subcommands,
        resilient_parsing=is_unfinished,
    )
    return CommandLine(
        values={name: typed for name, typed in parsed.params.items() if isinstance(typed, tuple) and typed},
        switches={name: typed for name, typed in parsed.params.items() if isinstance(typed, bool)},
        arguments=parsed.args,
    )


def _collecting(option: click.Option) -> click.Option:
    """Return an option with the same flags and name, which only collects what was typed."""
    flags = option.opts
    if option.secondary_opts:
        flags = [f"{option.opts[0]}/{option.secondary_opts[0]}"]
    if option.is_flag:
        return click.Option([*flags, str(option.name)], is_flag=True, default=None)
    return click.Option([*flags, str(option.name)], multiple=True)


def reject_extra_arguments(arguments: Sequence[str]) -> None:
    """Raise UsageError if there are any ``arguments``.

    A space typed by mistake can turn a secret into an argument, as in ``--nomad.token-file= SECRET``.
    click's own error would print that secret.
    """
    if arguments:
        noun = "argument" if len(arguments) == 1 else "arguments"
        raise click.UsageError(f"Got unexpected extra {noun} ({mask_unless_word(' '.join(arguments))})")
