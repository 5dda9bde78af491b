"""What an exporter costs that monitors one agent and is not scraped, beside another build at the same time."""

from __future__ import annotations

import subprocess
import time
from collections.abc import Sequence
from contextlib import ExitStack
from pathlib import Path

from tests.support.exporter import command, environment
from tools.bench.polling import INTERVAL, Figures, variables_of_build

INTERVALS = 2


def measure_rest(port: int, other: Path | None) -> Figures:
    """Return CPU time and wakes in one interval; with the folder of an ``other`` build, also the ratio to that."""
    flags = "--web.listen-address=127.0.0.1:0", f"--nomad.address=http://127.0.0.1:{port}", "--log.level=error"
    with ExitStack() as stack:
        processes: list[subprocess.Popen[bytes]] = []
        builds = [None, other] if other else [None]
        for build in builds:
            # Other names have other phases, so that neither finds the processor awake and its caches warm.
            name = f"--nomad.agent-name=a{len(processes)}"
            process = subprocess.Popen(command(*flags, name), env=environment(variables_of_build(build)))
            processes.append(stack.enter_context(process))
            stack.callback(processes[-1].terminate)
        time.sleep(INTERVAL + 2)
        before = [_usage(process.pid) for process in processes]
        time.sleep(INTERVALS * INTERVAL)
        (cpu, wakes), *others = (
            [(new - old) / INTERVALS for new, old in zip(_usage(process.pid), first, strict=True)]
            for process, first in zip(processes, before, strict=True)
        )
    return {"CPU ms in 15 s": cpu, "wakes in 15 s": wakes, **({"of other build": cpu / others[0][0]} if others else {})}


def _usage(pid: int) -> Sequence[float]:
    """Return the milliseconds that the threads of a process have computed, and how often they got a core."""
    threads = [file.read_text().split() for file in Path(f"/proc/{pid}/task").glob("*/schedstat")]
    return sum(int(ran) for ran, _, _ in threads) / 1e6, sum(int(slices) for _, _, slices in threads)
