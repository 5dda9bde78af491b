"""What one run of the image's health check costs beside a healthy exporter, and what an empty Python costs.

The exporter and the check run in a PID namespace, as in a container. Otherwise the check would go through all processes
of the machine, and could ask another exporter. The check runs in an empty virtual environment, because the start of
each Python in ours imports modules that the image does not import. The figures are medians, with compiled bytecode.
"""

from __future__ import annotations

import json
import resource
import shutil
import subprocess
import sys
import tempfile
import venv
from collections.abc import Mapping, Sequence
from pathlib import Path
from statistics import median

from tests.support.agents import refusing
from tests.support.exporter import running
from tools.bench.builds import Rows, side_by_side

RUNS = 41

_IN_NAMESPACE = ("unshare", "--map-root-user", "--pid", "--fork", "--kill-child", "--mount-proc")
_CHECK = ("-P", "-m", "nomad_exporter.app.container_health")
_EMPTY = ("-c", "")
_CHECKOUT = Path(__file__).parents[2]


def has_namespaces() -> bool:
    """Return whether this user can create a PID namespace."""
    if not shutil.which("unshare"):
        return False
    return subprocess.run([*_IN_NAMESPACE, "true"], capture_output=True, check=False).returncode == 0


def measure(others: Sequence[Path]) -> Rows:
    """Return the cost of the check of this checkout, and of the checks of the ``others``."""
    command = [*_IN_NAMESPACE, sys.executable, "-m", __name__, *map(str, [_CHECKOUT, *others])]
    empty, *checks = json.loads(subprocess.run(command, stdout=subprocess.PIPE, check=True).stdout)
    own, *theirs = ({"one run": {"CPU ms": 1000 * seconds, "of empty Python": seconds / empty}} for seconds in checks)
    return side_by_side(own, dict(zip(others, theirs, strict=True)), ["CPU ms"])


def _measure_in_turn(builds: Sequence[str]) -> list[float]:
    """Return the CPU seconds of an empty Python, followed by those of the check of each build."""
    with tempfile.TemporaryDirectory() as folder, refusing() as nomad, running(f"--nomad.address={nomad}"):
        venv.create(folder, symlinks=True)
        python = f"{folder}/bin/python"
        variables = {"PYTHONPYCACHEPREFIX": f"{folder}/bytecode"}
        commands = [([python, *_EMPTY], variables)]
        commands += [([python, *_CHECK], {**variables, "PYTHONPATH": build}) for build in builds]
        # The first round writes the bytecode.
        _, *rounds = ([_cpu_seconds_of(*command) for command in commands] for _ in range(1 + RUNS))
    return [median(runs) for runs in zip(*rounds, strict=True)]


def _cpu_seconds_of(command: Sequence[str], variables: Mapping[str, str]) -> float:
    """Run a command, which must succeed, and return its CPU time."""
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    subprocess.run(command, env=variables, stdout=subprocess.DEVNULL, check=True)
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime


if __name__ == "__main__":
    print(json.dumps(_measure_in_turn(sys.argv[1:])))
