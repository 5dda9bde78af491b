"""A plugin of pytest that names each folder while it is collected, because pytest-xdist is silent until the end."""

import os
import sys
from pathlib import Path

import pytest

TESTS = Path(__file__).parent.parent


def pytest_collectstart(collector: pytest.Collector) -> None:
    # Every worker collects all tests. Of a worker's output, only standard error reaches the terminal.
    is_first_worker = os.environ.get("PYTEST_XDIST_WORKER") == "gw0"
    is_subject = isinstance(collector, pytest.Package) and collector.path.parent.parent == TESTS
    if is_first_worker and is_subject:
        print(f"collecting {collector.nodeid}", file=sys.stderr, flush=True)
