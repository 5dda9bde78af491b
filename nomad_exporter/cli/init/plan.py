"""What a run of ``init`` finds out before it writes anything."""

from __future__ import annotations

import os
import shlex
import socket
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, replace
from pathlib import Path

import click

from nomad_exporter.cli.init import files
from nomad_exporter.cli.init.choice import (
    Choice,
    InitRequest,
    choose_settings,
    with_remembered,
    without_foreign_variables,
)
from nomad_exporter.cli.init.endpoint import Endpoint, find_endpoint
from nomad_exporter.cli.init.job import ExporterJob, NoJob, plan_job
from nomad_exporter.cli.init.outdated import Review, review_alertmanager
from nomad_exporter.cli.init.prometheus import may_have_tls
from nomad_exporter.cli.init.routes import checksum_routes
from nomad_exporter.cli.init.rules import CHANGED_MARK
from nomad_exporter.cli.init.saved_file import KEYS, SAVED_FILE, VERSION, Saved, format_saved
from nomad_exporter.cli.init.side_effects import describe_waits
from nomad_exporter.cli.init.survey import Cluster, survey_clusters
from nomad_exporter.config import parsers
from nomad_exporter.config.credentials import check_credentials
from nomad_exporter.config.errors import ConfigError, DocumentError
from nomad_exporter.config.file import AgentEntries, File
from nomad_exporter.config.load import load_config, read_file
from nomad_exporter.config.model import Config
from nomad_exporter.config.raw import RawSettings, locate
from nomad_exporter.config.settings import SETTINGS
from nomad_exporter.nomad.agent import Agent, Credentials
from nomad_exporter.nomad.client.token_form import looks_like_token


@dataclass(frozen=True, slots=True, kw_only=True)
class PlannedExporter:
    """The exporter that the settings describe."""

    raw: RawSettings
    file: File
    config: Config
    endpoint: Endpoint


@dataclass(frozen=True, slots=True, kw_only=True)
class Plan:
    """The texts to write, and the facts that the report needs."""

    choice: Choice
    exporter: PlannedExporter
    clusters: Sequence[Cluster]
    job: ExporterJob | NoJob
    texts: Mapping[Path, str]
    saved_text: str
    waits: Sequence[str]
    """Sentences about the alerts whose wait the user has changed."""
    warnings: Sequence[str]


def make_plan(request: InitRequest) -> Plan:
    """Choose the settings, ask Nomad if necessary, and build the files. Raises one of ``ERRORS``."""
    directory = request.directory
    choice = choose_settings(request)
    alerts_file = choice.values.get("alerts_file")
    if not request.is_forced:
        _require_saved_file_beside_rules(directory)
    if request.is_update:
        _require_settings(request, choice)
    if request.is_update and not request.is_forced and alerts_file is None:
        _require_unchanged_rules(directory)
    with _naming_saved_file(directory, choice):
        exporter = _load_exporter(request, choice)
        changes = files.read_rule_changes(alerts_file)

    name_problem = _check_saved_name(directory, choice)
    texts = files.build_release_files(directory, exporter.endpoint, changes, exporter.config.jobs.meta_keys)
    clusters: Sequence[Cluster] = ()
    job: ExporterJob | NoJob = NoJob("Nomad was not asked")
    if choice.asks_nomad:
        clusters = survey_clusters(exporter.config)
        if name_problem:
            job = NoJob("the exporter would refuse the name of the cluster")
        else:
            job = plan_job(exporter.config.settings, exporter.raw, exporter.file, exporter.endpoint, clusters)
        texts |= files.build_cluster_files(exporter.endpoint, clusters, job)
    review = _review_alertmanager(request, choice, texts[files.ALERTMANAGER_CONFIG])
    saved_text = format_saved(directory, choice.old, Saved(values=choice.values_to_save, routes=review.routes))

    warnings = [f"{alerts_file}: {warning}" for warning in files.check_rule_changes(changes)]
    warnings += review.warnings
    if name_problem:
        warnings.append(name_problem)
    return Plan(
        choice=choice,
        exporter=exporter,
        clusters=clusters,
        job=job,
        texts=texts,
        saved_text=saved_text,
        waits=list(describe_waits(changes)),
        warnings=warnings,
    )


def _check_saved_name(directory: Path, choice: Choice) -> str:
    """Return a warning if the exporter would refuse the saved name of the cluster, and otherwise an empty text."""
    try:
        parsers.parse_setting(parsers.cluster_name, choice.remembered.get("cluster", ""))
    except ValueError as error:
        return (
            f"{directory / SAVED_FILE}: {KEYS['cluster']} {error}. The exporter refuses that name. "
            f"Pass the right name to init with {SETTINGS['cluster'].flag}."
        )
    return ""


def _require_saved_file_beside_rules(directory: Path) -> None:
    """Raise ClickException if the settings of existing rules are lost, because an update would then drop them."""
    has_rules = any(os.path.lexists(directory / name) for name in files.list_rule_files())
    if has_rules and not os.path.lexists(directory / SAVED_FILE):
        raise click.ClickException(
            f"{directory} has our rules, but no {SAVED_FILE} with their settings. Restore that file. "
            f"If it is lost, create it with the line 'version: {VERSION}', and pass all your settings to the next run."
        )


def _require_settings(request: InitRequest, choice: Choice) -> None:
    """Raise ClickException if an update would write a default set-up, as in a mistyped directory."""
    directory = request.directory
    if os.path.lexists(directory / SAVED_FILE) or without_foreign_variables(choice.given, request.raw):
        return
    command = shlex.join(["nomad-exporter", "init", str(directory)])
    raise click.ClickException(
        f"--update requires a directory with {SAVED_FILE} (got {directory}). "
        "Pass the directory that you first gave to init, such as /etc/nomad-exporter/setup. "
        f"To write a new set-up instead, add the exporter's settings to this command: {command}"
    )


def _require_unchanged_rules(directory: Path) -> None:
    """Raise ClickException if the rules have the changes of an alerts file, such as a pipe, that is not saved."""
    for name in files.list_rule_files():
        file = directory / name
        try:
            has_changes = os.path.isfile(file) and CHANGED_MARK.encode() in file.read_bytes()
        except OSError as error:
            raise click.ClickException(f"cannot read {file}: {error.strerror}") from None
        if has_changes:
            raise click.ClickException(
                f"--update requires --alerts-file, because the rules in {directory} have changes from such a file. "
                "If you no longer want these changes, pass /dev/null as its path."
            )


@contextmanager
def _naming_saved_file(directory: Path, choice: Choice) -> Iterator[None]:
    """Add the saved file to an error, which may be about a flag that the user has not typed."""
    try:
        yield
    except (ConfigError, DocumentError) as error:
        if not choice.remembered:
            raise
        hint = f"init also uses the settings in {directory / SAVED_FILE}. To remove a setting, delete its line there."
        raise DocumentError(f"{error} ({hint})") from None


def _load_exporter(request: InitRequest, choice: Choice) -> PlannedExporter:
    raw = with_remembered(request.raw, choice.remembered)
    file = read_file(raw) if "file" in choice.remembered else choice.given_file
    config = _load_without_token(raw, file)
    try:
        if choice.asks_nomad:
            _check_paths(config, file)
        endpoint = find_endpoint(config.server, choice.values.get("exporter_address"))
    except ConfigError as error:
        raise locate(error, raw, file) from None
    return PlannedExporter(raw=raw, file=file, config=config, endpoint=endpoint)


def _review_alertmanager(request: InitRequest, choice: Choice, shipped: str) -> Review:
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


def _load_without_token(raw: RawSettings, file: File) -> Config:
    """Return the configuration as if NOMAD_TOKEN were not set. Raises ConfigError or DocumentError."""
    # The variable probably holds the management token that will apply the policy. The exporter will not get it.
    environment = {name: value for name, value in raw.environment.items() if name != "NOMAD_TOKEN"}
    return load_config(replace(raw, environment=environment), socket.gethostname(), lambda agent: agent.name, file)


def _check_paths(config: Config, file: File) -> None:
    """Raise ConfigError or DocumentError for a TLS file that cannot be used, or for a token in place of its path.

    People put secrets where paths belong, and ``init`` must neither write nor print them.
    A token file need not exist, because the policy comes before the token.
    """
    _check_paths_of(config.agents, file.agents)
    _check_paths_of([seed.agent for seed in config.seeds], file.seeds)
    _reject_token_as_path("consul_token_file", config.settings.consul_token_file)
    consul = config.checks.consul
    if consul:
        check_credentials([replace(consul, credentials=Credentials())])


def _check_paths_of(agents: Sequence[Agent], entries: Sequence[AgentEntries] | None) -> None:
    check_credentials([_as_scraped(agent) for agent in agents], entries)
    for credentials in {agent.credentials for agent in agents}:
        _reject_token_as_path("token_file", credentials.token_file)
        _reject_token_as_path("jobs_token_file", credentials.jobs_token_file)


def _reject_token_as_path(field: str, path: Path | None) -> None:
    if path and looks_like_token(path.name) and not os.path.lexists(path):
        raise ConfigError(field, "must be the path of a file (got what looks like the token itself)")


def _as_scraped(agent: Agent) -> Agent:
    """Return the agent with only the files that Prometheus needs to scrape it."""
    address = agent.address
    if may_have_tls(agent):
        address = replace(address, scheme="https")
    return replace(agent, address=address, credentials=Credentials())
