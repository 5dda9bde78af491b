"""A plugin of pytest for the start of a parallel run, in which every worker of pytest-xdist collects all tests."""

import os
import sys
from pathlib import Path

import pytest

TESTS = Path(__file__).parent.parent


def pytest_collectstart(collector: pytest.Collector) -> None:
    """Let the first worker print each folder that it collects, because pytest-xdist shows no progress."""
    is_subject = isinstance(collector, pytest.Package) and collector.path.parent.parent == TESTS
    if is_subject and os.environ.get("PYTEST_XDIST_WORKER") == "gw0":
        # Of a worker's output, only standard error reaches the terminal.
        print(f"collecting {collector.nodeid}", file=sys.stderr, flush=True)


@pytest.hookimpl(wrapper=True)
def pytest_make_collect_report(collector: pytest.Collector):
    """Let the second worker collect the files in reverse order.

    In a fresh clone, two workers then compile different files, and reuse each other's bytecode.
    """
    report = yield
    if isinstance(collector, pytest.Package) and os.environ.get("PYTEST_XDIST_WORKER") == "gw1":
        report.result.reverse()
    return report
