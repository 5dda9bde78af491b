"""The warnings of ``init``: what it has assumed, and what it has left to the user."""

from __future__ import annotations

import os
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path

from nomad_exporter.base.text import format_list
from nomad_exporter.cli.init.endpoint import Endpoint
from nomad_exporter.cli.init.files import ALERTMANAGER_CONFIG, PROMETHEUS_CONFIG, select_updated
from nomad_exporter.cli.init.prometheus import PASSWORD_FILE
from nomad_exporter.cli.init.scrape_jobs import may_have_tls, seeds_by_region
from nomad_exporter.cli.init.survey import Cluster
from nomad_exporter.cli.init.writing import FileOutcome
from nomad_exporter.nomad.failures import failure_remedy
from nomad_exporter.nomad.mistakes import MOVE_THE_SETTINGS


def list_failures(clusters: Sequence[Cluster]) -> Iterator[str]:
    """Yield one line for each agent that could not be asked."""
    for cluster in clusters:
        for agent, surveyed_agent in cluster.surveyed.items():
            failure = surveyed_agent.failure
            if failure:
                yield f"Nomad at {agent.address} could not be asked ({failure}). {failure_remedy(failure)}"


def list_warnings(
    endpoint: Endpoint, clusters: Sequence[Cluster], outcomes: Mapping[Path, FileOutcome]
) -> Iterator[str]:
    """Yield one line for each warning that follows the steps."""
    if any(list_failures(clusters)):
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
