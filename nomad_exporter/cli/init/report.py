"""What ``init`` prints after it has written the files."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from pathlib import Path

import click

from nomad_exporter.base.text import printable
from nomad_exporter.cli.errors import print_line, print_warnings
from nomad_exporter.cli.init import files, next_steps, saved
from nomad_exporter.cli.init.choice import Choice, InitRequest
from nomad_exporter.cli.init.plan import Plan
from nomad_exporter.cli.init.routes import LINE_MARKS
from nomad_exporter.cli.init.saved_file import SAVED_FILE
from nomad_exporter.cli.init.warnings import list_failures, list_warnings
from nomad_exporter.cli.init.writing import FileOutcome, format_outcomes
from nomad_exporter.config.settings import SETTINGS


def report(request: InitRequest, plan: Plan, outcomes: Mapping[Path, FileOutcome]) -> None:
    """Print what has happened to each file, the next steps, the saved settings and the warnings."""
    directory = request.directory
    is_config_written = outcomes.get(files.PROMETHEUS_CONFIG) in (FileOutcome.CREATED, FileOutcome.REPLACED)
    warns_of_config = is_config_written or not request.is_update
    if warns_of_config:
        print_warnings(list_failures(plan.clusters))
    click.echo(format_outcomes(directory, outcomes))
    if request.is_update:
        click.echo(next_steps.format_steps_after_update(directory, outcomes))
    else:
        click.echo(_format_first_steps(request, plan))
    # The rest comes last, so that it has not scrolled out of sight.
    comments = list(_describe_remembered(request, plan))
    if outcomes.get(SAVED_FILE) is FileOutcome.REPLACED:
        comments += _describe_changes(directory, plan.choice, is_config_written=is_config_written)
    for comment in (*comments, *plan.waits):
        click.echo(f"# {printable(comment)}")
    print_warnings(plan.exporter.config.warnings)
    if warns_of_config:
        print_warnings(list_warnings(plan.exporter.endpoint, plan.clusters, outcomes))
    for line in plan.warnings:
        # Lines of YAML get no prefix, so that they are easy to copy.
        if line.startswith(LINE_MARKS):
            click.echo(printable(line), err=True)
        else:
            print_line(line)


def _format_first_steps(request: InitRequest, plan: Plan) -> str:
    choice = plan.choice
    exporter = plan.exporter
    if "alertmanager_file" in choice.values:
        return next_steps.format_steps_for_services(request.directory, choice.values["alertmanager_file"])
    remembered = {name: value for name, value in choice.remembered.items() if name in (*SETTINGS, "file")}
    flags = [*saved.to_flags(remembered), *request.flags]
    is_listed_in_file = exporter.file.has_agents_or_seeds
    return next_steps.format_next_steps(
        request.directory, exporter.endpoint, plan.clusters, plan.job, flags, is_listed_in_file=is_listed_in_file
    )


def _describe_remembered(request: InitRequest, plan: Plan) -> Iterator[str]:
    """Yield a sentence about the settings that the user has not given in this run."""
    choice = plan.choice
    file = request.directory / SAVED_FILE
    if choice.remembered_in_use:
        flags = [saved.format_flag(name, choice.remembered) for name in choice.remembered_in_use]
        yield f"These settings are from {file}: {' '.join(flags)}"


def _describe_changes(directory: Path, choice: Choice, *, is_config_written: bool) -> Iterator[str]:
    """Yield a sentence for each saved setting that has changed."""
    changes = list(saved.describe_changes(directory, choice.old.values, choice.values_to_save))
    yield from changes
    about_exporter = choice.given.keys() - {"alerts_file", "alertmanager_file"}
    if changes and not is_config_written and any(map(choice.is_changed, about_exporter)):
        yield (
            f"If that concerns prometheus.yml or the job in {directory}, check that {SAVED_FILE} has all your "
            "settings. Then delete the outdated file, and run init again."
        )
