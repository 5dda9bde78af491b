"""The command line as it was typed, before click converts its values and adds variables and defaults."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from itertools import islice
from typing import NamedTuple

import click

from nomad_exporter.config.parsers import go_boolean
from nomad_exporter.config.quoting import mask_unless_word


class CommandLine(NamedTuple):
    """The parts of a command line. The keys are the names of the options that were typed."""

    values: Mapping[str, Sequence[str]]
    """All values of each option, also if the command keeps only the last one."""
    switches: Mapping[str, bool]
    """Whether each switch is on. A switch may have a value, as in ``--nomad.discover=false``."""
    arguments: Sequence[str]
    """The words that are neither a flag nor the value of a flag."""
    words_for_click: Sequence[str]
    """All words, but without the values of switches, which click does not accept."""


def split_line(
    words: Sequence[str], options: Sequence[click.Option], *, has_subcommands: bool, is_unfinished: bool
) -> CommandLine:
    """Return the parts of a command line. Raises click's UsageError, unless the line ``is_unfinished``.

    If the command ``has_subcommands``, all words from the first argument on are arguments.
    """
    words, typed_switches = _take_values_of_switches(words, options, has_subcommands=has_subcommands)
    collector = click.Command(None, params=[_collecting(option) for option in options], add_help_option=False)
    parsed = collector.make_context(
        None,
        list(words),
        allow_extra_args=True,
        allow_interspersed_args=not has_subcommands,
        resilient_parsing=is_unfinished,
    )
    switches = {name: typed for name, typed in parsed.params.items() if isinstance(typed, bool)}
    if not is_unfinished:
        for name, (flag, text) in typed_switches.items():
            # Click has seen the flag without its value, and has taken a negation into account.
            if not _parse_switch(flag, text):
                switches[name] = not switches[name]
    return CommandLine(
        values={name: typed for name, typed in parsed.params.items() if isinstance(typed, tuple) and typed},
        switches=switches,
        arguments=parsed.args,
        words_for_click=words,
    )


def _take_values_of_switches(
    words: Sequence[str], options: Sequence[click.Option], *, has_subcommands: bool
) -> tuple[list[str], dict[str, tuple[str, str]]]:
    """Return the words without the values of switches, and the last flag and value of each switch by its name."""
    by_flag = {flag: option for option in options for flag in (*option.opts, *option.secondary_opts)}
    plain_words = []
    switches = {}
    remaining = iter(words)
    for word in remaining:
        flag, equals_sign, text = word.partition("=")
        option = by_flag.get(flag)
        if option and option.is_flag and not option.is_eager:
            switches[str(option.name)] = (flag, text if equals_sign else "true")
            plain_words.append(flag)
            continue
        plain_words.append(word)
        if option and not option.is_flag and not equals_sign:
            plain_words.extend(islice(remaining, 1))  # The flag's value may look like a switch.
        elif word == "--" or (has_subcommands and not word.startswith("-")):
            plain_words.extend(remaining)
    return plain_words, switches


def _parse_switch(flag: str, text: str) -> bool:
    try:
        return go_boolean(text)
    except ValueError as error:
        raise click.UsageError(f"{flag} {error} (got {mask_unless_word(text)!r})") from None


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
