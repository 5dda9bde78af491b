"""Explanations of an argument that is neither a command nor the value of a flag."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from nomad_exporter.config.quoting import mask_unless_word, suggest

_FLAGS_BY_PART = {".yml": "--config.file", ".yaml": "--config.file", "://": "--nomad.address"}
"""The flag that was left out before an argument with this part."""


def explain_stray(stray: str, line: Sequence[str], commands: Mapping[str, str], is_switch: Mapping[str, bool]) -> str:
    """Return the error for the argument ``stray`` of a command line; empty if its purpose is unclear.

    ``commands`` has what to type for each word that may be meant. ``is_switch`` has every flag.
    """
    shown = mask_unless_word(stray)
    if meant := suggest(stray.lower(), commands):
        return f"No such command '{shown}'. Did you mean {meant}?"
    before = _word_before(stray, line, is_switch)
    # Only the questions of `check` stand before another argument.
    otherwise = "--agent" if before in commands else before
    missing = next((flag for part, flag in _FLAGS_BY_PART.items() if part in stray), otherwise)
    if missing != before:
        hint = f"Did you mean to put {missing} before it?"
    elif before in is_switch:
        hint = f"{before} takes {'no value' if is_switch[before] else 'one value: remove the space, or use quotes'}."
    else:
        return ""
    return f"Got unexpected extra argument ({shown}). {hint}"


def _word_before(stray: str, line: Sequence[str], is_switch: Mapping[str, bool]) -> str:
    """Return the flag, without its value, or the other argument that precedes ``stray``; empty if there is none."""
    before, words = "", iter(line)
    for word in words:
        if word == stray:
            break
        before = word.partition("=")[0]
        if is_switch.get(word) is False:
            next(words, None)  # A value may equal the stray argument.
    return before
