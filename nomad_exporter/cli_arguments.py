"""Explanations of an argument that is neither a command nor the value of a flag."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from nomad_exporter.config.parsers import find_meant, mask_unless_word

_FLAGS_BY_PART = {".yml": "--config.file", ".yaml": "--config.file", "://": "--nomad.address"}
"""The flag that was left out before an argument with this part."""


def explain_stray(stray: str, before: Sequence[str], commands: Mapping[str, str], is_switch: Mapping[str, bool]) -> str:
    """Return the error for the argument ``stray`` after the arguments ``before``; empty if its purpose is unclear.

    ``commands`` has what to type for each word that may be meant. ``is_switch`` has every flag.
    """
    shown = mask_unless_word(stray)
    if meant := find_meant(stray.lower(), commands):
        return f"No such command '{shown}'. Did you mean {meant}?"
    *_, second_last, last = "", "", *before
    flag = second_last if is_switch.get(second_last) is False else last.partition("=")[0]
    missing = next((name for part, name in _FLAGS_BY_PART.items() if part in stray), flag)
    hints = {
        f"Did you mean to put {missing} before it?": missing != flag,
        f"{flag} takes no value.": is_switch.get(flag),
        f"{flag} takes one value: remove the space, or use quotes.": flag in is_switch,
    }
    return next((f"Got unexpected extra argument ({shown}). {hint}" for hint in hints if hints[hint]), "")
