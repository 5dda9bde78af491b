"""Tones: how bad a state is."""

from __future__ import annotations

import pytest

from nomad_exporter.agents.judge.tone import Tone, worst_tone


@pytest.mark.parametrize(
    ("tones", "worst"),
    [
        ([], None),
        ([None], None),
        ([None, Tone.OK], Tone.OK),
        ([Tone.OK, Tone.UNKNOWN], Tone.UNKNOWN),
        ([Tone.WARN, Tone.UNKNOWN], Tone.WARN),
        ([Tone.WARN, Tone.BAD], Tone.BAD),
    ],
    ids=str,
)
def test_worst_of_the_given_tones_is_chosen(tones: list[Tone | None], worst: Tone | None) -> None:
    assert worst_tone(tones) is worst
