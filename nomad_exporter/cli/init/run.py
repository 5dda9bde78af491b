"""One run of ``init``, from the settings to the written files and the printed steps."""

from __future__ import annotations

import os
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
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


def run(request: Request) -> None:
    """Write the files, and print the next commands. Raises one of ``ERRORS``."""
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
    texts[SAVED_FILE] = format_saved(directory, choice.old, Saved(values=choice.values_to_save, routes=review.routes))
    # The policy is checked first, because --force replaces the file, but not the policy that Nomad has.
    policy_warnings = list(check_policy(directory / files.POLICY))
    outcomes = write_files(directory, texts, replaceable=_select_replaceable(request, texts))

    is_config_written = outcomes.get(files.PROMETHEUS_CONFIG) in (Outcome.CREATED, Outcome.REPLACED)
    warns_of_config = is_config_written or not request.is_update
    if warns_of_config:
        print_warnings(list_failures(clusters))
    click.echo(format_outcomes(directory, outcomes))
    if request.is_update:
        click.echo(next_steps.format_steps_after_update(directory, outcomes))
    else:
        click.echo(_format_first_steps(request, choice, exporter, clusters, job))
    # The rest comes last, so that it has not scrolled out of sight.
    if old_rules or outcomes[SAVED_FILE] is Outcome.REPLACED:
        click.echo(_format_changes(directory, choice, is_config_written=is_config_written), nl=False)
    print_warnings(exporter.config.warnings)
    if warns_of_config:
        print_warnings(list_warnings(exporter.endpoint, clusters, outcomes))
    print_warnings(f"{alerts_file}: {warning}" for warning in files.check_rule_changes(changes))
    if request.is_update and not choice.given.keys() & {"external_url", "route_prefix"}:
        print_warnings(check_links(old_rules, "".join(texts[path] for path in files.list_rule_files())))
    _print_review(review)
    print_warnings(policy_warnings)


@contextmanager
def _naming_saved_file(directory: Path, choice: Choice) -> Iterator[None]:
    """Add the saved file to an error, which may be about a flag that the user has not typed."""
    try:
        yield
    except (ConfigError, DocumentError) as error:
        if not choice.remembered or not choice.old.text:
            raise
        raise DocumentError(f"{error} (init also uses the settings in {directory / SAVED_FILE})") from None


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


def _print_review(review: Review) -> None:
    for line in review.warnings:
        if line.startswith(LINE_MARKS):
            click.echo(printable(line), err=True)
        else:
            print_line(line)


def _select_replaceable(request: Request, texts: Mapping[Path, str]) -> list[Path]:
    if request.is_forced:
        return list(texts)
    if request.is_update:
        return [SAVED_FILE, *files.select_updated(texts)]
    return [SAVED_FILE]


def _format_first_steps(
    request: Request, choice: Choice, exporter: _Exporter, clusters: Sequence[Cluster], job: Job | NoJob
) -> str:
    if "alertmanager_file" in choice.values:
        return next_steps.format_steps_for_services(request.directory, choice.values["alertmanager_file"])
    remembered = {name: value for name, value in choice.remembered.items() if name in (*SETTINGS, "file")}
    flags = [*saved.to_flags(remembered), *request.flags]
    is_listed_in_file = bool(exporter.file.agents or exporter.file.seeds)
    return next_steps.format_next_steps(
        request.directory, exporter.endpoint, clusters, job, flags, is_listed_in_file=is_listed_in_file
    )


def _format_changes(directory: Path, choice: Choice, *, is_config_written: bool) -> str:
    """Return a comment for each saved setting that has changed. A recovered setting counts as new."""
    before = choice.old.values if choice.old.text else {}
    lines = list(saved.describe_changes(directory, before, choice.values_to_save))
    about_exporter = choice.given.keys() - {"alerts_file", "alertmanager_file"}
    if lines and not is_config_written and any(map(choice.is_changed, about_exporter)):
        lines.append(
            f"If that concerns prometheus.yml or the job in {directory}, delete that file, and run init again."
        )
        lines.append(f"First check that {SAVED_FILE} has all your settings, because init saved none before 0.8.0.")
    return "".join(f"# {line}\n" for line in lines)
