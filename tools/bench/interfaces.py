"""How long ``check jobs`` takes in a discovered cluster with mutual TLS. The builds take turns.

- ``ms``: the median time until the command has ended
- ``CPU ms``: the median CPU time of the command
"""

from __future__ import annotations

import os
import resource
import subprocess
import sys
import time
from collections.abc import Mapping, Sequence
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory

from tools.bench.builds import Build, Figures, Rows, side_by_side, variables_of_build
from tools.bench.certificates import exporter_settings
from tools.bench.discovered import Setup, running_setup
from tools.bench.fleet import on_core
from tools.bench.room_layout import Layout, RoomAPI

DELAY_SECONDS = 0.01
"""The round trip to a distant server. ``check jobs`` is also timed with it, because it sends a request for each job."""

RUNS = 3

_ANSWERS = (0, 2)
"""The exit codes of yes and no. A command that has given up would look fast."""


def measure(server: str, client: str, layout: Layout, others: Sequence[Path]) -> Rows:
    """Return a row for a near server and a row for a distant server, in a cluster with this ``layout``."""
    builds: list[Build] = [None, *others]
    with running_setup(server, client, layout.clients, RoomAPI(layout, time.time()), None) as setup:
        setup.exporter.process.terminate()  # Its polls would slow the command down.
        setup.exporter.process.wait()
        by_name = {"`check jobs`": _take_turns(setup, builds)}
        setup.region.delay_seconds = DELAY_SECONDS
        by_name[f"`check jobs`, {1000 * DELAY_SECONDS:g} ms away"] = _take_turns(setup, builds)

    def rows_of(build: Build) -> Rows:
        return {f"{layout}: {name}": figures[build] for name, figures in by_name.items()}

    return side_by_side(rows_of(None), {build: rows_of(build) for build in others}, ["ms"])


def _take_turns(setup: Setup, builds: Sequence[Build]) -> Mapping[Build, Figures]:
    """Run the command of each build ``RUNS`` times, and return its medians."""
    rounds = [{build: _time_command(setup, build) for build in builds} for _ in range(RUNS)]
    columns = rounds[0][None]
    return {build: {column: median(each[build][column] for each in rounds) for column in columns} for build in builds}


def _time_command(setup: Setup, build: Build) -> Figures:
    flags = [f"--nomad.{name.replace('_', '-')}={file}" for name, file in exporter_settings(setup.certificates).items()]
    flags += [f"--nomad.address={setup.region.url}", "--nomad.discover", "--timeout=1m"]
    command = [sys.executable, "-m", "nomad_exporter", "check", "jobs", *flags]
    variables = os.environ | variables_of_build(build)
    with TemporaryDirectory() as folder, on_core(0):
        cpu_before = _cpu_of_children()
        began = time.monotonic()
        ended = subprocess.run(command, cwd=folder, env=variables, capture_output=True, text=True, check=False)
        seconds = time.monotonic() - began
    if ended.returncode not in _ANSWERS:
        raise RuntimeError(f"check jobs has exited with {ended.returncode}: {ended.stdout[:500]}{ended.stderr[:500]}")
    return {"ms": 1000 * seconds, "CPU ms": 1000 * (_cpu_of_children() - cpu_before)}


def _cpu_of_children() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime
