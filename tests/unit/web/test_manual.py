"""The page of reasons."""

from __future__ import annotations

import re

import pytest

from nomad_exporter.agents.judge.reasons import VerdictReason
from nomad_exporter.nomad.failures import FailureReason
from tests.support.pages import NOW, app_state_of, fleet, get, handle

REASONS = sorted({*VerdictReason, *FailureReason})


def page(accept: str) -> str:
    response = handle(app_state_of(fleet("a1")), get("/reasons", accept=accept), NOW)
    assert response.headers["Vary"] == "Accept"
    return response.body.decode()


def test_every_reason_has_an_anchor() -> None:
    assert sorted(re.findall(r'<dt id="(\w+)">', page("text/html"))) == REASONS


@pytest.mark.parametrize("reason", REASONS)
def test_text_has_every_reason_with_its_remedy(reason: str) -> None:
    assert re.search(rf"^  {reason}: .+ Remedy: .+$", page("*/*"), re.MULTILINE)
