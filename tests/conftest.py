"""What holds for all tests: the examples of hypothesis, the signals of child processes, and the order."""

from __future__ import annotations

import gc
import signal
from collections.abc import Iterator

import pytest

from nomad_exporter.base import logs
from nomad_exporter.base.logs import RepeatLimit
from tests.support import collection, profiles
from tests.support.durations import FileDurations
from tests.support.schedules import ScheduleRunner

UNIT_TESTS = "tests/unit/"
CORE_TESTS = "tests/unit/agents/"

SIMULATOR_TESTS = "tests/unit/nomad_sim/"
"""All these tests are marked ``full``, because no change of the exporter can break them."""

STOP_SIGNALS = (signal.SIGHUP, signal.SIGINT, signal.SIGTERM)

GC_THRESHOLD = 50_000
"""How many new objects start a garbage collection. With Python's default of 700, that takes 10 % of the tests' time."""


@pytest.fixture
def runner() -> Iterator[ScheduleRunner]:
    """Yield a runner whose schedules are stopped at the end of the test."""
    runner = ScheduleRunner()
    yield runner
    runner.stop()


def pytest_runtest_setup() -> None:
    """Forget the internal errors of earlier tests, which would suppress the same error in this test."""
    logs._internal_errors = RepeatLimit()


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--file-durations", action="store_true", help="print the seconds of each test file, as in CI")


def pytest_configure(config: pytest.Config) -> None:
    handle_ignored_signals()
    config.pluginmanager.register(collection)
    if config.getoption("--file-durations"):
        config.pluginmanager.register(FileDurations())


def handle_ignored_signals() -> None:
    """Replace SIG_IGN by a handler that does nothing, and unblock the signals.

    A child process inherits SIG_IGN, which nohup sets for SIGHUP and a shell for SIGINT in the background, but never a
    handler. It also inherits the mask.
    """
    for number in STOP_SIGNALS:
        if signal.getsignal(number) is signal.SIG_IGN:
            signal.signal(number, lambda *_: None)
    signal.pthread_sigmask(signal.SIG_UNBLOCK, STOP_SIGNALS)


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Choose the order of the tests, and add the markers that follow from their folders."""
    # The workers collect the files in different orders, and must agree on one.
    items.sort(key=lambda item: (rank(item), item.path))
    for item in items:
        if item.nodeid.startswith(SIMULATOR_TESTS):
            item.add_marker(pytest.mark.full)
        if item.nodeid.startswith(UNIT_TESTS) and not item.get_closest_marker("slow"):
            # These tests have no cleanup that could hang, so a signal is enough for their timeout.
            # Starting a timer thread would take longer than most of these tests.
            item.add_marker(pytest.mark.timeout(method="signal"))


def rank(item: pytest.Item) -> int:
    """Start with the core, which gives results at once. The slow tests follow, so that none is left for the end."""
    if item.nodeid.startswith(CORE_TESTS):
        return 0
    if item.get_closest_marker("slow"):
        return 1
    return 2


@pytest.hookimpl(wrapper=True)
def pytest_collection():
    """Keep the garbage collector from searching the collected tests, which takes 0.2 s each time, and run it seldom."""
    gc.disable()
    try:
        return (yield)
    finally:
        gc.collect()
        gc.freeze()
        gc.set_threshold(GC_THRESHOLD)
        gc.enable()


profiles.register()
