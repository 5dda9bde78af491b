"""What the tests of the rules share."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

import pytest

from tests.support.rule_tests import run_rule_tests
from tests.support.staleness import Markers


@pytest.fixture(params=Markers, ids=lambda markers: f"markers {markers.name.lower()}")
def markers(request: pytest.FixtureRequest) -> Markers:
    """Run a test with each way in which Prometheus can end the series of a removed target."""
    return request.param


@pytest.fixture(scope="module")
def complaints(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Mapping[str, Sequence[str]]:
    """Return what promtool complains about, by the names in ``TESTS`` of the module. The selected tests run at once."""
    selected = [
        request.module.TESTS[item.callspec.params["name"]]
        for item in request.session.items
        if item.path == request.path and "complaints" in item.fixturenames
    ]
    found = run_rule_tests(selected, tmp_path_factory.mktemp("promtool"))
    return {test.name: found.get(test.name, []) for test in selected}
