"""What an exporter costs that monitors one agent, beside other builds at the same time.

``start, CPU s`` is the CPU time from the start of the process to the end of its first scrape, with compiled bytecode.
"""

from __future__ import annotations

import time
from collections.abc import Sequence
from contextlib import ExitStack
from pathlib import Path

from tests.support.exporter import Exporter, running
from tools.bench.builds import Rows, side_by_side, variables_of_build
from tools.bench.polling import INTERVAL, cpu_seconds, peak_bytes, timed_scrape

INTERVALS = 4

FIRST_POLLS_SECONDS = 2.0
"""How long the first polls of one agent take at most. Asking whether they have ended would cost CPU time."""


def measure_rest(name: str, port: int, others: Sequence[Path]) -> Rows:
    """Return the row ``name`` of each build, with the cost of polling the agent at ``port`` and of being scraped."""
    builds = [None, *others]
    with ExitStack() as stack:
        exporters = []
        starts = []
        for number, build in enumerate(builds):
            # Other names have other phases, so that no exporter finds the processor awake and its caches warm.
            flags = f"--nomad.address=http://127.0.0.1:{port}", f"--nomad.agent-name=a{number}"
            exporters.append(stack.enter_context(running(*flags, env=variables_of_build(build))))
            starts.append(_cpu_until_first_scrape(exporters[-1]))

        def scrape_in_turn() -> list[float]:
            for exporter in exporters:
                time.sleep(INTERVAL / len(exporters))
                timed_scrape(exporter.url)
            return [cpu_seconds(exporter.process.pid) for exporter in exporters]

        before = scrape_in_turn()
        *_, after = (scrape_in_turn() for _ in range(INTERVALS))
        own, *theirs = (
            {
                name: {
                    "CPU ms in 15 s": 1000 * (new - old) / INTERVALS,
                    "peak MB": peak_bytes(each.process.pid) / 1e6,
                    "start, CPU s": start,
                }
            }
            for each, start, old, new in zip(exporters, starts, before, after, strict=True)
        )
    return side_by_side(own, dict(zip(others, theirs, strict=True)), ["CPU ms in 15 s", "peak MB", "start, CPU s"])


def _cpu_until_first_scrape(exporter: Exporter) -> float:
    """Return the CPU seconds that an exporter has used when it has served its agent's gauges for the first time."""
    time.sleep(FIRST_POLLS_SECONDS)
    timed_scrape(exporter.url)
    return cpu_seconds(exporter.process.pid)
