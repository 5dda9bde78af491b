"""What ``init`` prints after it has written the files, including what it has assumed or left to the user."""

from __future__ import annotations

import os
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path

import click

from nomad_exporter.base.text import format_list, printable
from nomad_exporter.cli.errors import print_line, print_warnings
from nomad_exporter.cli.init import files, next_steps
from nomad_exporter.cli.init.choice import Choice, InitRequest, describe_changes, format_flag, to_flags
from nomad_exporter.cli.init.endpoint import Endpoint
from nomad_exporter.cli.init.files import ALERTMANAGER_CONFIG, PROMETHEUS_CONFIG, select_updated
from nomad_exporter.cli.init.plan import Plan
from nomad_exporter.cli.init.prometheus import PASSWORD_FILE, may_have_tls, seeds_by_region
from nomad_exporter.cli.init.routes import LINE_MARKS
from nomad_exporter.cli.init.saved_file import SAVED_FILE
from nomad_exporter.cli.init.survey import Cluster
from nomad_exporter.cli.init.writing import FileOutcome, format_outcomes
from nomad_exporter.config.settings import SETTINGS
from nomad_exporter.nomad.failures import failure_remedy
from nomad_exporter.nomad.mistakes import MOVE_THE_SETTINGS


def report(request: InitRequest, plan: Plan, outcomes: Mapping[Path, FileOutcome]) -> None:
    """Print what has happened to each file, the next steps, the saved settings and the warnings."""
    directory = request.directory
    is_config_written = outcomes.get(files.PROMETHEUS_CONFIG) in (FileOutcome.CREATED, FileOutcome.REPLACED)
    warns_of_config = is_config_written or not request.is_update
    if warns_of_config:
        print_warnings(_list_failures(plan.clusters))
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
        print_warnings(_list_warnings(plan.exporter.endpoint, plan.clusters, outcomes))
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
    flags = [*to_flags(remembered), *request.flags]
    is_listed_in_file = exporter.file.has_agents_or_seeds
    return next_steps.format_next_steps(
        request.directory, exporter.endpoint, plan.clusters, plan.job, flags, is_listed_in_file=is_listed_in_file
    )


def _describe_remembered(request: InitRequest, plan: Plan) -> Iterator[str]:
    """Yield a sentence about the settings that the user has not given in this run."""
    choice = plan.choice
    file = request.directory / SAVED_FILE
    if choice.remembered_in_use:
        flags = [format_flag(name, choice.remembered) for name in choice.remembered_in_use]
        yield f"These settings are from {file}: {' '.join(flags)}"


def _describe_changes(directory: Path, choice: Choice, *, is_config_written: bool) -> Iterator[str]:
    """Yield a sentence for each saved setting that has changed."""
    changes = list(describe_changes(directory, choice.old.values, choice.values_to_save))
    yield from changes
    about_exporter = choice.given.keys() - {"alerts_file", "alertmanager_file"}
    if changes and not is_config_written and any(map(choice.is_changed, about_exporter)):
        yield (
            f"If that concerns prometheus.yml or the job in {directory}, check that {SAVED_FILE} has all your "
            "settings. Then delete the outdated file, and run init again."
        )


def _list_failures(clusters: Sequence[Cluster]) -> Iterator[str]:
    """Yield one line for each agent that could not be asked."""
    for cluster in clusters:
        for agent, surveyed_agent in cluster.surveyed.items():
            failure = surveyed_agent.failure
            if failure:
                yield f"Nomad at {agent.address} could not be asked ({failure}). {failure_remedy(failure)}"


def _list_warnings(
    endpoint: Endpoint, clusters: Sequence[Cluster], outcomes: Mapping[Path, FileOutcome]
) -> Iterator[str]:
    """Yield one line for each warning that follows the steps."""
    if any(_list_failures(clusters)):
        yield (
            "init got no answer from Nomad, so it has guessed some settings. The top of this output says why. "
            "If you correct a setting, run init again with --force and all your flags. "
            "That deletes the saved settings and your changes to the files, "
            "including the receivers in alertmanager.yml."
        )
    for cluster in clusters:
        yield from _about_regions(cluster)
    yield from _about_ca_directories(clusters)
    yield from _about_endpoint(endpoint)
    yield from _about_kept_files(outcomes)


def _about_kept_files(outcomes: Mapping[Path, FileOutcome]) -> Iterator[str]:
    kept = [path for path, outcome in outcomes.items() if outcome is FileOutcome.KEPT]
    outdated = select_updated(kept)
    if outdated:
        yield (
            f"These files do not match this release and these settings, and were kept: {_format_paths(outdated)}. "
            "To replace them, add --update. If you have edited the rules, first move your changes into --alerts-file."
        )
    # Alertmanager's file differs as soon as it has receivers, which the advice to delete it would destroy.
    others = [path for path in kept if path not in (*outdated, ALERTMANAGER_CONFIG)]
    if others:
        yield (
            f"These files differ from what init would write, and were kept: {_format_paths(others)}. "
            "To renew a file, delete it and run init again. That discards your changes to the file."
        )


def _format_paths(paths: Sequence[Path]) -> str:
    return format_list([str(path) for path in paths])


def _about_regions(cluster: Cluster) -> Iterator[str]:
    if not cluster.seeds:
        return
    regions = list(seeds_by_region(cluster))
    has_answered = any(surveyed_agent.regions for surveyed_agent in cluster.surveyed.values())
    has_tls = any(may_have_tls(seed.agent) for seed in cluster.seeds)
    if has_tls and not has_answered:
        yield (
            f"The scrape jobs assume that the cluster {cluster.name} has no region but {format_list(regions)}. "
            f"If that is wrong, delete {PROMETHEUS_CONFIG}, and run init again when Nomad answers."
        )
    if len(regions) > len(cluster.seeds):
        yield (
            f"The cluster {cluster.name} has the regions {format_list(regions)}, but the exporter finds only one "
            "region from each address. To monitor all, list an address of each region under discover in --config.file. "
            f"{MOVE_THE_SETTINGS}"
        )


def _about_ca_directories(clusters: Sequence[Cluster]) -> Iterator[str]:
    settings = [agent.tls for cluster in clusters for agent in cluster.agents if may_have_tls(agent)]
    if any(tls.ca_path and not tls.ca_file and os.path.isdir(tls.ca_path) for tls in settings):
        yield (
            "Prometheus cannot read a directory of CA certificates. "
            f"Add ca_file to each tls_config in {PROMETHEUS_CONFIG}, or the scrapes of the agents will fail."
        )


def _about_endpoint(endpoint: Endpoint) -> Iterator[str]:
    if endpoint.user:
        file = PROMETHEUS_CONFIG.with_name(PASSWORD_FILE)
        yield f"The exporter requires a password. Put the password of the user {endpoint.user} into {file}."
    if endpoint.scheme == "https":
        yield (
            "The exporter serves HTTPS. If it has a private CA or requires client certificates, add tls_config to "
            f"the scrape job nomad and to each entry of http_sd_configs in {PROMETHEUS_CONFIG}."
        )
