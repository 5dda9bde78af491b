"""One run of ``init``, from the settings to the written files and the printed steps."""

from __future__ import annotations

import os
from dataclasses import replace
from pathlib import Path

import click

from nomad_exporter.cli.errors import print_warnings
from nomad_exporter.cli.init import files
from nomad_exporter.cli.init.choice import Choice, InitRequest
from nomad_exporter.cli.init.plan import Plan, make_plan
from nomad_exporter.cli.init.report import report
from nomad_exporter.cli.init.saved_file import SAVED_FILE
from nomad_exporter.cli.init.writing import FileOutcome, describe_replaced_links, read_links, write_files


def run(request: InitRequest) -> None:
    """Write the files, and print the next commands. Raises one of ``ERRORS``."""
    plan = make_plan(request)
    links = read_links(request.directory / name for name in (*plan.texts, SAVED_FILE))
    try:
        _write_and_report(request, plan)
    finally:
        # Even a failed run can have replaced a link, which the next run could not know.
        print_warnings(describe_replaced_links(links))


def _write_and_report(request: InitRequest, plan: Plan) -> None:
    outcomes = write_files(request.directory, plan.texts, replaceable=_select_replaceable(request, plan))
    try:
        outcomes |= write_files(request.directory, {SAVED_FILE: plan.saved_text}, replaceable=[SAVED_FILE])
    except click.ClickException as error:
        # A run that only compares the files, or prints the steps again, needs no permission to write.
        if {FileOutcome.CREATED, FileOutcome.REPLACED}.intersection(outcomes.values()):
            raise
        plan = replace(plan, warnings=[*plan.warnings, f"{error.message}. The settings of this run are not saved."])
    report(request, plan, outcomes)


def _select_replaceable(request: InitRequest, plan: Plan) -> list[Path]:
    if request.is_forced:
        return [path for path in plan.texts if not _is_running_file(request.directory / path, plan.choice)]
    if request.is_update:
        return files.select_updated(plan.texts)
    return []


def _is_running_file(path: Path, choice: Choice) -> bool:
    """Return whether the user has named ``path`` as the configuration of their running Alertmanager."""
    running: Path | None = choice.values.get("alertmanager_file")
    if not running:
        return False
    return os.path.realpath(running) == os.path.realpath(path)
