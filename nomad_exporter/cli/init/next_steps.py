"""The commands that ``init`` prints. Explanations are shell comments, and paths are quoted for a shell."""

from __future__ import annotations

import os
import shlex
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from pathlib import Path
from urllib.parse import quote_plus

from nomad_exporter.cli.init import files
from nomad_exporter.cli.init.endpoint import Endpoint
from nomad_exporter.cli.init.survey import Cluster
from nomad_exporter.config.settings import SETTINGS
from nomad_exporter.discovery.trust import needs_allow
from nomad_exporter.nomad.agent import Credentials

SUGGESTED_TOKEN_FILE = Path("nomad-token")
"""Where the token goes if flags or variables configure the cluster, and name no token file."""

SUGGESTED_JOBS_TOKEN_FILE = Path("nomad-jobs-token")
"""Where the jobs token goes in the same case."""


def format_next_steps(
    directory: Path, endpoint: Endpoint, clusters: Sequence[Cluster], flags: Sequence[str], *, is_listed_in_file: bool
) -> str:
    """Return the steps from the written files to a running setup.

    ``flags`` are the words on the command line that set the exporter's settings.
    ``is_listed_in_file`` says whether the configuration file lists the agents, so that flags about agents do not apply.
    """
    steps = []
    for cluster in clusters:
        if cluster.may_have_acls:
            steps.append(_create_tokens(directory, cluster, is_listed_in_file=is_listed_in_file))
    steps += [
        _start_exporter(endpoint, clusters, flags, is_listed_in_file=is_listed_in_file),
        _start_prometheus(directory),
        _start_alertmanager(directory),
        _load_dashboards(directory),
    ]
    paragraphs = ["# Next steps. Each program needs its own terminal. docs/getting-started.md explains each step."]
    paragraphs += ["\n".join(lines) for lines in steps]
    return "\n\n".join(paragraphs) + "\n"


def _suggest_files(cluster: Cluster, *, is_listed_in_file: bool) -> dict[str, Path]:
    """Return a file for each token that the cluster may need and has no file for, by its key in the configuration."""
    if not cluster.may_have_acls:
        return {}
    credentials = [agent.credentials for agent in cluster.agents]
    suggested = {}
    if not all(each.token_file for each in credentials):
        suggested["token_file"] = SUGGESTED_TOKEN_FILE
    if cluster.are_jobs_read and not any(each.jobs_token_file for each in credentials):
        suggested["jobs_token_file"] = SUGGESTED_JOBS_TOKEN_FILE
    if not is_listed_in_file:
        return suggested
    # Each cluster gets files of its own. They are absolute, because the configuration may be in another directory.
    return {key: Path.cwd() / f"{file}-{quote_plus(cluster.name)}" for key, file in suggested.items()}


def _create_tokens(directory: Path, cluster: Cluster, *, is_listed_in_file: bool) -> Iterator[str]:
    environment = "with its address in NOMAD_ADDR and its management token in NOMAD_TOKEN"
    if cluster.has_acls:
        yield f"# The cluster {cluster.name} has ACLs. Run this {environment}:"
    else:
        yield f"# If the cluster {cluster.name} has ACLs, run this {environment}:"
    credentials = [agent.credentials for agent in cluster.agents]
    suggested = _suggest_files(cluster, is_listed_in_file=is_listed_in_file)
    token_files = {each.token_file or suggested["token_file"] for each in credentials}
    yield from _apply_policy("nomad-exporter", directory / files.POLICY, token_files)
    jobs_token_files = {each.jobs_token_file for each in credentials if each.jobs_token_file}
    if "jobs_token_file" in suggested:
        jobs_token_files.add(suggested["jobs_token_file"])
    if jobs_token_files:
        yield from _apply_policy("nomad-exporter-jobs", directory / files.JOBS_POLICY, jobs_token_files)


def _apply_policy(name: str, policy: Path, token_files: Iterable[Path]) -> Iterator[str]:
    """Yield the commands that apply a policy, and that create a token for each file that has none."""
    yield f"nomad acl policy apply {name} {_quote(policy)}"
    create = f"nomad acl token create -name {name} -policy {name} | awk '/^Secret ID/ {{print $4}}'"
    for file in sorted(token_files):
        # Unlike Path.is_file, this function raises no error if only the exporter's user may enter the directory.
        has_token = os.path.isfile(file) and file.stat().st_size > 0  # noqa: PTH113
        if not has_token:
            yield f"(umask 077; {create} > {_quote(file)})"


def _start_exporter(
    endpoint: Endpoint, clusters: Sequence[Cluster], flags: Sequence[str], *, is_listed_in_file: bool
) -> Iterator[str]:
    yield f"# Start the exporter with the same environment variables, and open {endpoint.url}/"
    words = ["nomad-exporter", *flags]
    if any(cluster.may_have_acls for cluster in clusters):
        yield "# The empty NOMAD_TOKEN keeps your management token away from the exporter."
        words.insert(0, "NOMAD_TOKEN=")
    if is_listed_in_file:
        for cluster in clusters:
            yield from _edit_configuration(cluster)
        yield shlex.join(words)
        return

    [cluster] = clusters
    if not cluster.seeds:
        yield "# These settings monitor only one agent. To monitor all agents and jobs, run init with --nomad.discover."
    token_flags = []
    for key, file in _suggest_files(cluster, is_listed_in_file=False).items():
        token_flags += [SETTINGS[key].flag, str(file)]
    if token_flags:
        if cluster.has_acls:
            words += token_flags
        else:
            yield f"# If the cluster has ACLs, add {shlex.join(token_flags)}."
        if _would_need_allow(cluster):
            yield "# With a token but no verified TLS, also add --nomad.discover-allow with the network of your agents."
    yield shlex.join(words)


def _edit_configuration(cluster: Cluster) -> Iterator[str]:
    suggested = _suggest_files(cluster, is_listed_in_file=True)
    if suggested:
        yield f"# If the cluster {cluster.name} has ACLs, first edit the configuration file."
    for key, file in suggested.items():
        yield f"# Set the {key} of {cluster.name} to {_quote(file)}"


def _would_need_allow(cluster: Cluster) -> bool:
    """Return whether a seed names no network, although it needs one as soon as it has a token."""
    for seed in cluster.seeds:
        agent = replace(seed.agent, credentials=Credentials(token_file=SUGGESTED_TOKEN_FILE))
        if not seed.allow and needs_allow(replace(seed, agent=agent), agent.address):
            return True
    return False


def _start_prometheus(directory: Path) -> Iterator[str]:
    config = directory / files.PROMETHEUS_CONFIG
    telemetry = _quote(directory / files.TELEMETRY)
    yield f"# Add {telemetry} to the configuration of each agent, and restart the agents one by one."
    yield "# Then start Prometheus:"
    yield f"prometheus --config.file={_quote(config)} --storage.tsdb.path={_quote(config.with_name('data'))}"


def _start_alertmanager(directory: Path) -> Iterator[str]:
    config = directory / files.ALERTMANAGER_CONFIG
    storage = config.with_name("data")
    yield f"# Fill in the receivers in {_quote(config)}, or nobody is notified."
    yield "# If you already run Alertmanager, merge that file into yours by the steps at its top."
    yield "# Do not skip the step about your own inhibit rules, because even the stock rule hides alerts about jobs."
    yield "# Otherwise, start Alertmanager:"
    yield f"alertmanager --config.file={_quote(config)} --storage.path={_quote(storage)} --cluster.listen-address="


def _load_dashboards(directory: Path) -> Iterator[str]:
    provisioning = (directory / files.PROVISIONING).resolve()
    yield f"# Import the files in {_quote(directory / files.DASHBOARDS)} into your Grafana."
    yield "# Or start a new Grafana, in the directory into which you have unpacked it:"
    yield f"GF_PATHS_PROVISIONING={_quote(provisioning)} bin/grafana server"


def _quote(path: Path) -> str:
    return shlex.quote(str(path))
