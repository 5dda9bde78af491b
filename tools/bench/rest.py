"""What an exporter costs that monitors one agent, beside ``minimal_exporter.py`` and other builds at the same time.

Each exporter is scraped every 15 seconds, and gets no probes. Each figure is the mean of ``COPIES`` processes.

- ``scrape CPU ms``: the median CPU time of the process during a scrape
- ``start, CPU s``: the CPU time from the start of the process to the end of its first scrape, with compiled bytecode
- ``… of minimal``: the figure in the previous column, divided by that of the minimal exporter
"""

from __future__ import annotations

import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, ExitStack, contextmanager
from pathlib import Path
from statistics import mean, median
from typing import NamedTuple

from nomad_exporter.nomad.sizes import MIB
from tests.support.exporter import running
from tools.bench import certificates, fleet
from tools.bench.builds import Build, Figures, Rows, side_by_side, variables_of_build
from tools.bench.polling import INTERVAL, cpu_seconds, peak_bytes, timed_scrape

INTERVALS = 8

COPIES = 3
"""How many processes of each exporter run. Their polls have different phases, on which the cost depends."""

FIRST_POLLS_SECONDS = 2.0
"""How long the first polls of one agent take at most. Asking whether they have ended would cost CPU time."""

_CPU = "CPU ms in 15 s"
_SCRAPE = "scrape CPU ms"
_PEAK = "peak MB"
_START = "start, CPU s"

_RATIOS = {_CPU: "CPU of minimal", _SCRAPE: "scrape of minimal", _PEAK: "peak of minimal", _START: "start of minimal"}
"""The column with the ratio to the minimal exporter, for each measured column."""


class _Agent(NamedTuple):
    """The address of an agent, and the TLS files that it requires, by their setting."""

    address: str
    tls_files: Mapping[str, str]


class _Process(NamedTuple):
    """A running exporter."""

    pid: int
    url: str


class _Scrape(NamedTuple):
    """The CPU seconds that an exporter had used before and after a scrape."""

    before: float
    after: float


def measure_rest(name: str, recording: str, others: Sequence[Path], *, has_tls: bool = False) -> Rows:
    """Return the row ``name`` of each build, with the cost of polling a recorded agent and of being scraped."""
    with _running_agent(recording, has_tls=has_tls) as agent:
        exporters = []
        for copy in range(COPIES):
            exporters.append(_running_minimal_exporter(agent))
            for number, build in enumerate([None, *others]):
                # Other names have other phases, so that no exporter finds the processor awake and its caches warm.
                exporters.append(_running_build(build, agent, f"a{copy}-{number}"))
        figures = _measure_together(exporters)
    kinds = len(figures) // COPIES
    minimal, *builds = (_mean(figures[kind::kinds]) for kind in range(kinds))
    own, *theirs = ({name: _with_ratios(build, minimal)} for build in builds)
    return side_by_side(own, dict(zip(others, theirs, strict=True)), list(_RATIOS))


def _measure_together(exporters: Sequence[AbstractContextManager[_Process]]) -> list[Figures]:
    """Start the exporters one after the other, and return the figures of each for the same period."""
    with ExitStack() as stack:
        processes = []
        starts = []
        for exporter in exporters:
            processes.append(stack.enter_context(exporter))
            starts.append(_cpu_until_first_scrape(processes[-1]))
        rounds = [_scrape_in_turn(processes) for _ in range(1 + INTERVALS)]
        return [
            {
                _CPU: 1000 * (scrapes[-1].after - scrapes[0].after) / INTERVALS,
                _SCRAPE: 1000 * median(scrape.after - scrape.before for scrape in scrapes),
                _PEAK: peak_bytes(process.pid) / MIB,
                _START: start,
            }
            for process, start, *scrapes in zip(processes, starts, *rounds, strict=True)
        ]


def _cpu_until_first_scrape(process: _Process) -> float:
    """Return the CPU seconds that an exporter has used when it has served its agent's gauges for the first time."""
    time.sleep(FIRST_POLLS_SECONDS)
    timed_scrape(process.url)
    return cpu_seconds(process.pid)


def _scrape_in_turn(processes: Sequence[_Process]) -> list[_Scrape]:
    """Scrape each exporter once within an interval."""
    scrapes = []
    for process in processes:
        time.sleep(INTERVAL / len(processes))
        before = cpu_seconds(process.pid)
        timed_scrape(process.url)
        scrapes.append(_Scrape(before, cpu_seconds(process.pid)))
    return scrapes


def _mean(copies: Sequence[Figures]) -> Figures:
    return {column: mean(figures[column] for figures in copies) for column in _RATIOS}


def _with_ratios(figures: Figures, minimal: Figures) -> Figures:
    row = {}
    for column, ratio in _RATIOS.items():
        row[column] = figures[column]
        row[ratio] = figures[column] / minimal[column]
    return row


@contextmanager
def _running_agent(recording: str, *, has_tls: bool) -> Iterator[_Agent]:
    if not has_tls:
        with fleet.running(recording) as port:
            yield _Agent(f"http://127.0.0.1:{port}", {})
        return
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        certificates.write_certificates(folder)
        with fleet.controlled(recording, folder) as agents:
            yield _Agent(f"https://127.0.0.1:{agents.port}", certificates.exporter_settings(folder))


@contextmanager
def _running_build(build: Build, agent: _Agent, agent_name: str) -> Iterator[_Process]:
    flags = [f"--nomad.address={agent.address}", f"--nomad.agent-name={agent_name}"]
    flags += [f"--nomad.{setting.replace('_', '-')}={file}" for setting, file in agent.tls_files.items()]
    with running(*flags, env=variables_of_build(build)) as exporter:
        yield _Process(exporter.process.pid, exporter.url)
        # An exporter whose polls fail does other work.
        exporter.get("/health/ready").raise_for_status()


@contextmanager
def _running_minimal_exporter(agent: _Agent) -> Iterator[_Process]:
    command = [sys.executable, "-m", "tools.bench.minimal_exporter", agent.address, *agent.tls_files.values()]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
        assert process.stdout
        try:
            port = int(process.stdout.readline())
            yield _Process(process.pid, f"http://127.0.0.1:{port}")
        finally:
            process.terminate()
