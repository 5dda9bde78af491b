"""The status page warns of a token that clients receive, and that may do too much."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from nomad_exporter.nomad.sources import SELF
from nomad_exporter.nomad.token_excess import EXCESS_TEXTS, Excess
from tests.support.pages import NOW, fleet, get, handle, recorded, site_of


def page_with(excess: Excess | None, accept: str = "*/*") -> str:
    """Return the status page of two clients whose token has this excess."""
    store = fleet("c1", "c2")
    reading = replace(recorded(SELF, "2.0.5/healthy/c1-client"), token_excess=excess)
    for entry in store.entries():
        store.record(entry.snapshot.agent, reading)
    return handle(site_of(store), get("/", accept=accept), NOW).body.decode()


@pytest.mark.parametrize("accept", ["*/*", "text/html"])
@pytest.mark.parametrize(
    ("excess", "warning"),
    [
        (Excess.LIST_JOBS, "In the cluster default, the token that clients receive may list jobs."),
        (Excess.MANAGEMENT, "In the cluster default, the token that clients receive is a management token."),
    ],
)
def test_warning_is_shown_once_with_its_remedy(excess: Excess, warning: str, accept: str) -> None:
    page = page_with(excess, accept)

    assert page.count(warning) == 1
    assert EXCESS_TEXTS[excess].remedy in page


def test_warning_changes_nothing_else_on_the_page() -> None:
    lines = page_with(Excess.MANAGEMENT).splitlines()
    position = next(position for position, line in enumerate(lines) if line.startswith("Warning: "))

    del lines[position : position + 2]

    assert lines == page_with(None).splitlines()
