"""How long the probes, the pages, ``/sd`` and the commands take, in a discovered cluster with mutual TLS.

The builds take turns at each request and at each command. Their exporters share one core, so the polls of a costly
build slow the responses of the other build down.

- ``ms``: the median time until the whole response has arrived, or until the command has ended
- ``CPU ms``: the median CPU time of a command
"""

from __future__ import annotations

import os
import resource
import subprocess
import sys
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import ExitStack
from functools import partial
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory

import requests

from tools.bench.builds import Build, Figures, Rows, side_by_side, variables_of_build
from tools.bench.certificates import exporter_settings
from tools.bench.discovered import SERVER_NAME, Setup, running_setup
from tools.bench.fleet import on_core
from tools.bench.nodes import node_name
from tools.bench.room_layout import Layout, RoomAPI

PATHS = (
    f"/health?agent={node_name(1)}",
    f"/health/live?agent={node_name(1)}",
    f"/health/ready?agent={SERVER_NAME}",
    f"/health/quorum?agent={SERVER_NAME}",
    "/health/ready?cluster=default",
    "/health/quorum",
    "/health/jobs",
    "/health/problems",
    "/sd",
    "/",
    "/jobs",
    "/machines",
    "/search?q=1",
)

COMMANDS = ("check ready", "check quorum", "check jobs", "init monitoring")

DELAY_SECONDS = 0.01
"""The round trip to a distant server. ``check jobs`` is also timed with it, because it sends a request for each job."""

REQUESTS = 15
RUNS = 3

_ANSWERS = (0, 2)
"""The exit codes of yes and no. A command that has given up would look fast."""

_Measure = Callable[[Build], Figures]


def measure(server: str, client: str, layout: Layout, others: Sequence[Path]) -> Rows:
    """Return a row for each of the ``PATHS`` and the ``COMMANDS``, in a cluster with this ``layout``."""
    builds: list[Build] = [None, *others]
    by_name = {}
    with ExitStack() as stack:
        setups = {}
        for build in builds:
            api = RoomAPI(layout, time.time())
            setups[build] = stack.enter_context(running_setup(server, client, layout.clients, api, build))
        for path in PATHS:
            by_name[f"`{path}`"] = _take_turns(partial(_time_request, path, setups), builds, REQUESTS)
        for setup in setups.values():
            setup.exporter.process.terminate()  # Its polls would slow the commands down.
            setup.exporter.process.wait()
        for command in COMMANDS:
            by_name[f"`{command}`"] = _take_turns(partial(_time_command, command, setups[None]), builds, RUNS)
        setups[None].region.delay_seconds = DELAY_SECONDS
        distant = f"`check jobs`, {1000 * DELAY_SECONDS:g} ms away"
        by_name[distant] = _take_turns(partial(_time_command, "check jobs", setups[None]), builds, RUNS)

    def rows_of(build: Build) -> Rows:
        return {f"{layout}: {name}": figures[build] for name, figures in by_name.items()}

    return side_by_side(rows_of(None), {build: rows_of(build) for build in others}, ["ms"])


def _take_turns(measure_once: _Measure, builds: Sequence[Build], times: int) -> Mapping[Build, Figures]:
    """Measure each build so many ``times``, and return its medians."""
    rounds = [{build: measure_once(build) for build in builds} for _ in range(times)]
    columns = rounds[0][None]
    return {build: {column: median(each[build][column] for each in rounds) for column in columns} for build in builds}


def _time_request(path: str, setups: Mapping[Build, Setup], build: Build) -> Figures:
    began = time.monotonic()
    response = requests.get(setups[build].exporter.url + path, headers={"Accept": "text/html"}, timeout=60)
    if response.status_code not in (200, 503):
        raise RuntimeError(f"{path} has responded with {response.status_code}")
    return {"ms": 1000 * (time.monotonic() - began)}


def _time_command(words: str, setup: Setup, build: Build) -> Figures:
    flags = [f"--nomad.{name.replace('_', '-')}={file}" for name, file in exporter_settings(setup.certificates).items()]
    flags += [f"--nomad.address={setup.region.url}", "--nomad.discover"]
    if words.startswith("check"):
        flags.append("--timeout=1m")
    command = [sys.executable, "-m", "nomad_exporter", *words.split(), *flags]
    variables = os.environ | variables_of_build(build)
    with TemporaryDirectory() as folder, on_core(0):
        cpu_before = _cpu_of_children()
        began = time.monotonic()
        ended = subprocess.run(command, cwd=folder, env=variables, capture_output=True, text=True, check=False)
        seconds = time.monotonic() - began
    if ended.returncode not in _ANSWERS:
        raise RuntimeError(f"{words} has exited with {ended.returncode}: {ended.stdout[:500]}{ended.stderr[:500]}")
    return {"ms": 1000 * seconds, "CPU ms": 1000 * (_cpu_of_children() - cpu_before)}


def _cpu_of_children() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime
