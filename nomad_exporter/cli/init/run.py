"""One run of ``init``, from the settings to the written files and the printed steps."""

from __future__ import annotations

import os
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, replace
from pathlib import Path

import click

from nomad_exporter.base.text import printable
from nomad_exporter.cli.errors import print_line, print_warnings
from nomad_exporter.cli.init import files, next_steps, saved
from nomad_exporter.cli.init.choice import Choice, Request, choose_settings
from nomad_exporter.cli.init.endpoint import Endpoint, find_endpoint
from nomad_exporter.cli.init.job import Job, NoJob, plan_job
from nomad_exporter.cli.init.outdated import Review, check_policy, review_alertmanager
from nomad_exporter.cli.init.recovery import check_links, read_old_rules, refuse_losses
from nomad_exporter.cli.init.routes import LINE_MARKS, checksum_routes
from nomad_exporter.cli.init.saved_file import SAVED_FILE, Saved, format_saved
from nomad_exporter.cli.init.settings import check_paths, load_without_token
from nomad_exporter.cli.init.survey import Cluster, survey_clusters
from nomad_exporter.cli.init.warnings import list_failures, list_warnings
from nomad_exporter.cli.init.writing import Outcome, format_outcomes, write_files
from nomad_exporter.config.errors import ConfigError, DocumentError
from nomad_exporter.config.file import File
from nomad_exporter.config.load import read_file
from nomad_exporter.config.model import Config
from nomad_exporter.config.raw import RawSettings, locate
from nomad_exporter.config.settings import SETTINGS


@dataclass(frozen=True, slots=True, kw_only=True)
class _Exporter:
    """The exporter that the settings describe."""

    raw: RawSettings
    file: File
    config: Config
    endpoint: Endpoint


@dataclass(frozen=True, slots=True, kw_only=True)
class _Plan:
    """What a run has found out before it writes anything."""

    choice: Choice
    exporter: _Exporter
    clusters: Sequence[Cluster]
    job: Job | NoJob
    texts: Mapping[Path, str]
    saved_text: str
    has_old_rules: bool
    warnings: Sequence[str]


def run(request: Request) -> None:
    """Write the files, and print the next commands. Raises one of ``ERRORS``."""
    plan = _plan(request)
    outcomes = write_files(request.directory, plan.texts, replaceable=_select_replaceable(request, plan))
    try:
        outcomes |= _save_settings(request.directory, plan.saved_text)
    except click.ClickException as error:
        # A run that only compares the files, or prints the steps again, needs no permission to write.
        if {Outcome.CREATED, Outcome.REPLACED}.intersection(outcomes.values()):
            raise
        plan = replace(plan, warnings=[*plan.warnings, f"{error.message}. The settings of this run are not saved."])
    _report(request, plan, outcomes)


def _save_settings(directory: Path, text: str) -> dict[Path, Outcome]:
    # After one run with sudo or a strict umask, the owner of the other files must still be able to run init.
    model = directory / files.list_rule_files()[0]
    return write_files(directory, {SAVED_FILE: text}, replaceable=[SAVED_FILE], model=model)


def _plan(request: Request) -> _Plan:
    directory = request.directory
    old_rules = "" if request.is_forced else read_old_rules(directory, files.list_rule_files())
    choice = choose_settings(request, old_rules)
    alerts_file = choice.values.get("alerts_file")
    with _naming_saved_file(directory, choice):
        exporter = _load_exporter(request, choice)
        changes = files.read_rule_changes(alerts_file)
    if request.is_update:
        flags = list(saved.to_flags(saved.select_savable(choice.given)))
        refuse_losses(directory, old_rules, choice.values, exporter.config.server, flags)

    texts = files.build_release_files(directory, exporter.endpoint, changes)
    clusters: Sequence[Cluster] = ()
    job: Job | NoJob = NoJob("Nomad was not asked")
    if choice.asks_nomad:
        clusters = survey_clusters(exporter.config)
        job = plan_job(exporter.config.settings, exporter.raw, exporter.file, exporter.endpoint, clusters)
        texts |= files.build_cluster_files(exporter.endpoint, clusters, job)
    review = _review_alertmanager(request, choice, texts[files.ALERTMANAGER_CONFIG])
    saved_text = format_saved(directory, choice.old, Saved(values=choice.values_to_save, routes=review.routes))

    warnings = [f"{alerts_file}: {warning}" for warning in files.check_rule_changes(changes)]
    if request.is_update and not choice.given.keys() & {"external_url", "route_prefix"}:
        new_rules = "".join(texts[path] for path in files.list_rule_files())
        warnings += check_links(old_rules, new_rules)
    warnings += review.warnings
    # The old file is checked, because --force replaces the file, but not the policy that Nomad has.
    warnings += check_policy(directory / files.POLICY)
    return _Plan(
        choice=choice,
        exporter=exporter,
        clusters=clusters,
        job=job,
        texts=texts,
        saved_text=saved_text,
        has_old_rules=bool(old_rules),
        warnings=warnings,
    )


def _report(request: Request, plan: _Plan, outcomes: Mapping[Path, Outcome]) -> None:
    directory = request.directory
    is_config_written = outcomes.get(files.PROMETHEUS_CONFIG) in (Outcome.CREATED, Outcome.REPLACED)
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
    saving = outcomes.get(SAVED_FILE)
    if saving is Outcome.REPLACED or (saving is Outcome.CREATED and plan.has_old_rules):
        comments += _describe_changes(directory, plan.choice, is_config_written=is_config_written)
    for comment in comments:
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


@contextmanager
def _naming_saved_file(directory: Path, choice: Choice) -> Iterator[None]:
    """Add the saved file to an error, which may be about a flag that the user has not typed."""
    try:
        yield
    except (ConfigError, DocumentError) as error:
        if not choice.remembered or not choice.old.text:
            raise
        hint = f"init also uses the settings in {directory / SAVED_FILE}. To remove a setting, delete its line there."
        raise DocumentError(f"{error} ({hint})") from None


def _load_exporter(request: Request, choice: Choice) -> _Exporter:
    raw = saved.with_remembered(request.raw, choice.remembered)
    file = read_file(raw) if "file" in choice.remembered else choice.given_file
    config = load_without_token(raw, file)
    try:
        if choice.asks_nomad:
            check_paths(config, file)
        endpoint = find_endpoint(config.server, choice.values.get("exporter_address"))
    except ConfigError as error:
        raise locate(error, raw, file) from None
    return _Exporter(raw=raw, file=file, config=config, endpoint=endpoint)


def _review_alertmanager(request: Request, choice: Choice, shipped: str) -> Review:
    """Return which routes the user has merged. In an update, also warn of what their Alertmanager lacks."""
    in_directory = request.directory / files.ALERTMANAGER_CONFIG
    running = choice.values.get("alertmanager_file")
    routes = choice.old.routes
    if choice.is_changed("alertmanager_file"):
        routes = ""
    if not running and (request.is_forced or not os.path.lexists(in_directory)):
        # This run writes the file, which says nothing about what the user has merged before.
        current = checksum_routes(shipped)
        if routes in ("", current):
            return Review(routes=current)
    if not request.is_update:
        return Review(routes=routes)
    return review_alertmanager(running or in_directory, shipped, routes, is_running=bool(running))


def _select_replaceable(request: Request, plan: _Plan) -> list[Path]:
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


def _format_first_steps(request: Request, plan: _Plan) -> str:
    choice = plan.choice
    exporter = plan.exporter
    if "alertmanager_file" in choice.values:
        return next_steps.format_steps_for_services(request.directory, choice.values["alertmanager_file"])
    remembered = {name: value for name, value in choice.remembered.items() if name in (*SETTINGS, "file")}
    flags = [*saved.to_flags(remembered), *request.flags]
    is_listed_in_file = bool(exporter.file.agents or exporter.file.seeds)
    return next_steps.format_next_steps(
        request.directory, exporter.endpoint, plan.clusters, plan.job, flags, is_listed_in_file=is_listed_in_file
    )


def _describe_remembered(request: Request, plan: _Plan) -> Iterator[str]:
    """Yield a sentence about the settings that the user has not given in this run."""
    choice = plan.choice
    file = request.directory / SAVED_FILE
    if choice.old.text and choice.remembered_in_use:
        flags = [saved.format_flag(name, choice.remembered) for name in choice.remembered_in_use]
        yield f"These settings are from {file}: {' '.join(flags)}"
    if not choice.old.text and plan.has_old_rules and request.is_update:
        yield f"{file} was missing. Before you renew prometheus.yml or the job, pass all your settings once."


def _describe_changes(directory: Path, choice: Choice, *, is_config_written: bool) -> Iterator[str]:
    """Yield a sentence for each saved setting that has changed. A recovered setting counts as new."""
    before = choice.old.values if choice.old.text else {}
    changes = list(saved.describe_changes(directory, before, choice.values_to_save))
    yield from changes
    about_exporter = choice.given.keys() - {"alerts_file", "alertmanager_file"}
    if changes and not is_config_written and any(map(choice.is_changed, about_exporter)):
        yield (
            f"If that concerns prometheus.yml or the job in {directory}, check that {SAVED_FILE} has all your "
            "settings. Then delete the outdated file, and run init again."
        )
