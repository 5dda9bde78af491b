"""What a start imports; the rules between modules are the contracts in .importlinter."""

from __future__ import annotations

import subprocess
import sys

import pytest


def modules_after_import_of(module: str) -> str:
    program = f"import sys, {module}; print(*sys.modules)"
    return subprocess.run([sys.executable, "-c", program], check=True, capture_output=True, text=True).stdout


def test_command_line_loads_no_large_package() -> None:
    loaded = set(modules_after_import_of("nomad_exporter.cli.entry").split())

    assert loaded & {"nomad_sim", "trustme", "requests", "uvicorn", "apscheduler", "prometheus_client"} == set()


@pytest.mark.ci
def test_exporter_of_one_agent_loads_neither_the_reads_of_jobs_nor_the_status_page() -> None:
    loaded = modules_after_import_of("nomad_exporter.app.process")

    for part in (".jobs.read.endpoints", ".jobs.checks", ".jobs.judge.one_job", ".web.status"):
        assert part not in loaded
