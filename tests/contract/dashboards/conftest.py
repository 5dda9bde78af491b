"""The fixture that the tests of several dashboards share."""

import pytest

from tests.support.dashboards import assert_results, readings_by_title


@pytest.fixture
def expect(tmp_path):
    """Assert that the panels with these titles have these results. A plain number is one sample without labels."""

    def check(series, results, minute=0):
        queries = readings_by_title()
        samples = {title: each if isinstance(each, dict) else {"{}": each} for title, each in results.items()}
        assert_results(series, {queries[title].expr: each for title, each in samples.items()}, tmp_path, minute)

    return check
