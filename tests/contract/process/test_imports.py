"""What a start imports; the rules between modules are contracts of import-linter in pyproject.toml."""

from __future__ import annotations

import subprocess
import sys

import pytest


@pytest.mark.parametrize("package", ["nomad_sim", "trustme", "requests", "uvicorn", "apscheduler", "prometheus_client"])
def test_command_line_loads_without(package: str) -> None:
    program = f"import sys, nomad_exporter.cli.entry; sys.exit({package!r} in sys.modules)"

    assert subprocess.run([sys.executable, "-c", program], check=False).returncode == 0


def test_exporter_of_one_agent_loads_neither_the_reads_of_jobs_nor_the_status_page() -> None:
    program = "import sys, nomad_exporter.app.process; print(*sys.modules)"

    loaded = subprocess.run([sys.executable, "-c", program], check=True, capture_output=True, text=True).stdout

    for part in (".jobs.read.endpoints", ".jobs.checks", ".jobs.judge.one_job", ".web.status"):
        assert part not in loaded
