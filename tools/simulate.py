"""Play random histories of the whole exporter against the simulator, and shrink those that break an invariant.

``python -m tools.simulate --minutes 60 --seed 1000`` plays the histories from number 1000 on, and prints a summary.
``python -m tools.simulate --replay 1234`` shrinks one history, and prints its steps with the exporter's log.
With ``--jobs`` or ``--alerts``, the histories are those about jobs or about alerts.
"""

from __future__ import annotations

import argparse
import logging
import sys
import time
import traceback
from collections.abc import Callable, Sequence
from typing import NamedTuple

from tests.simulation.agreement.generate import generate as generate_about_jobs
from tests.simulation.agreement.play import JobsPlay
from tests.simulation.generate import generate
from tests.simulation.history import History
from tests.simulation.paging.generate import generate as generate_about_alerts
from tests.simulation.paging.play import PagingPlay
from tests.simulation.play import Play
from tests.simulation.shrink import shrink
from tools.progress import announce

_EXPORTER_LOG = logging.getLogger("nomad_exporter")


class Kind(NamedTuple):
    """A kind of histories: how they are generated and played, and the argument of make that selects them."""

    generate: Callable[[int], History]
    play: type[Play | JobsPlay | PagingPlay]
    argument: str


ABOUT_AGENTS = Kind(generate, Play, "")
ABOUT_JOBS = Kind(generate_about_jobs, JobsPlay, " ARGS=--jobs")
ABOUT_ALERTS = Kind(generate_about_alerts, PagingPlay, " ARGS=--alerts")


class _Narrator(logging.Handler):
    """Passes each line of the exporter's log to a function."""

    def __init__(self, report: Callable[[str], None]) -> None:
        super().__init__()
        self._report = report

    def emit(self, record: logging.LogRecord) -> None:
        fields = vars(record).get("fields", {})
        text = " ".join(f"{name}={value}" for name, value in fields.items() if name != "remedy")
        self._report(f"  {record.getMessage()} {text}")


def narrate(history: History, kind: Kind = ABOUT_AGENTS) -> None:
    """Play a history, and print its steps, the exporter's log and the outcome, each with its simulated time."""

    def report(line: str) -> None:
        print(f"{run.seconds:6.1f}s {line}")

    run = kind.play(history, report)
    narrator = _Narrator(report)
    level = _EXPORTER_LOG.level
    _EXPORTER_LOG.addHandler(narrator)
    _EXPORTER_LOG.setLevel(logging.INFO)
    try:
        violation = run.run().violation
    finally:
        _EXPORTER_LOG.removeHandler(narrator)
        _EXPORTER_LOG.setLevel(level)
    report(str(violation or "every invariant holds"))
    if violation and violation.__cause__:
        traceback.print_exception(violation.__cause__)


def shrunk(history: History, kind: Kind) -> History:
    """Return the shortest version of a history that breaks the same invariant; the history itself if it passes."""
    violation = kind.play(history).run().violation
    if violation is None:
        return history

    def fails(candidate: History) -> bool:
        other = kind.play(candidate).run().violation
        return other is not None and other.invariant == violation.invariant

    return shrink(history, fails)


def search(first: int, minutes: float, max_failures: int, kind: Kind = ABOUT_AGENTS) -> int:
    """Play the histories from the number ``first`` on, print each failure and a summary, and return the failures."""
    began = time.monotonic()
    number = first
    seconds = 0.0
    failures = 0
    recoveries = 0
    next_announcement = began
    while time.monotonic() - began < minutes * 60 and failures < max_failures:
        if time.monotonic() >= next_announcement:
            announce(f"searching for {minutes:g} minutes in all, now at history {number}")
            next_announcement = time.monotonic() + 60
        outcome = kind.play(kind.generate(number)).run()
        seconds += outcome.seconds
        recoveries += outcome.has_recovered
        if outcome.violation:
            failures += 1
            print(f"History {number} fails after {time.monotonic() - began:.0f}s of search. Shrinking it.", flush=True)
            history = shrunk(kind.generate(number), kind)
            details = f"Details: make simulate REPLAY={number}{kind.argument}\n"
            print(kind.play(history).run().violation, history, details, sep="\n", flush=True)
        number += 1
    print(
        f"{number - first} histories ({first} to {number - 1}), {seconds / 3600:.1f} simulated hours, "
        f"{recoveries} recovered, {failures} failed"
    )
    return failures


def main(arguments: Sequence[str] | None = None) -> int:
    """Search or replay, and return the exit code, which is 1 if a search has found a failure."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--minutes", type=float, default=10, help="duration of the search (default: 10)")
    parser.add_argument("--seed", type=int, default=int(time.time()), help="first history (default: by the clock)")
    parser.add_argument("--max-failures", type=int, default=1, help="failures that end the search (default: 1)")
    parser.add_argument("--replay", type=int, metavar="NUMBER", help="history to shrink and to print in detail")
    parser.add_argument("--jobs", dest="kind", action="store_const", const=ABOUT_JOBS, help="histories about jobs")
    parser.add_argument(
        "--alerts", dest="kind", action="store_const", const=ABOUT_ALERTS, help="histories about alerts"
    )
    options = parser.parse_args(arguments)
    kind = options.kind or ABOUT_AGENTS
    _EXPORTER_LOG.addHandler(logging.NullHandler())
    if options.replay is None:
        return 1 if search(options.seed, options.minutes, options.max_failures, kind) else 0
    announce(f"shrinking history {options.replay}")
    history = shrunk(kind.generate(options.replay), kind)
    print(history)
    narrate(history, kind)
    return 0


if __name__ == "__main__":
    sys.exit(main())
