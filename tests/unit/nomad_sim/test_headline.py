"""The exporter's headline, as the control page reads it."""

from __future__ import annotations

import asyncio
from unittest.mock import AsyncMock

import pytest

from nomad_sim import headline
from nomad_sim.headline import NO_ANSWER, Headline, read_headline


@pytest.mark.parametrize(
    ("answer", "expected"),
    [
        ("Status: ok: It works\n\nValues: none\n", Headline("ok", "It works")),
        ("Status: critical: It is down: a cause; 1 more\n", Headline("critical", "It is down", "a cause; 1 more")),
        ("Status: ok: It is cut o", NO_ANSWER),
        ("", NO_ANSWER),
        (ConnectionRefusedError(), NO_ANSWER),
    ],
)
def test_headline_is_the_first_line_of_the_status_page(answer: str | OSError, expected: Headline) -> None:
    assert asyncio.run(read_headline(AsyncMock(side_effect=[answer]))) == expected


def test_exporter_that_hangs_does_not_hold_the_page(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(headline, "TIMEOUT_SECONDS", 0)

    assert asyncio.run(read_headline(lambda _: asyncio.Future())).status == "unknown"
