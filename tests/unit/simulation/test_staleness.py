"""The simulated Prometheus ends series as tests/support/staleness.py says of the real one."""

import json

import pytest

from tests.simulation.scrapes import Scrape, Scrapes
from tests.support.staleness import Markers

pytestmark = pytest.mark.ci

# The condition hides the fifth minute without a sample, in which only Prometheus 2 still finds a series.
RULE = {"alert": "Found", "expr": "time() - timestamp(nomad_agent_live) < 300"}
RULES = [json.dumps({"groups": [{"name": "own", "rules": [RULE]}]})]

STEADY = Scrapes(Scrape(minute, {"job": "nomad"}, "nomad_agent_live 1") for minute in range(1, 9))
FAILING = STEADY.failing(range(2, 9))
REMOVED = STEADY.until(1)

CASES = {
    "failed scrape": (FAILING, Markers.NEVER, 1),
    "failed scrape after a restart": (FAILING.with_prometheus_restarts({2}), Markers.PROMPT, 5),
    "prompt marker": (REMOVED, Markers.PROMPT, 1),
    "late marker": (REMOVED, Markers.LATE, 3),
    "no marker": (REMOVED, Markers.NEVER, 5),
    "target that returns before its marker": (REMOVED + STEADY.since(3).until(3), Markers.LATE, 5),
}


@pytest.mark.parametrize(("scrapes", "markers", "last"), CASES.values(), ids=CASES)
def test_series_is_found_until_its_marker_or_its_expiry(scrapes, markers, last):
    assert sorted(scrapes.alerts(8, RULES, markers=markers)) == list(range(1, last + 1))
