"""What ``nomad-exporter`` does without a subcommand: run the exporter, or check its configuration."""

# Heavy modules are imported inside the functions, so that --help, --version and errors in settings are fast.

from __future__ import annotations

import socket
from dataclasses import replace
from functools import cache, partial

import click

from nomad_exporter.base.text import format_list, printable
from nomad_exporter.cli.errors import print_warnings
from nomad_exporter.config.errors import ConfigError
from nomad_exporter.config.file import File
from nomad_exporter.config.load import GetNodeName, load_config, read_file
from nomad_exporter.config.model import Config
from nomad_exporter.config.raw import RawSettings, locate
from nomad_exporter.config.watch import FileWatch
from nomad_exporter.nomad.agent import Agent


def run_exporter(raw: RawSettings, *, only_check: bool, auto_reload: bool) -> int:
    """Run the exporter until it is stopped, or only check the configuration. Return the exit code."""
    watch = None
    if auto_reload:
        if raw.file is None:
            raise click.UsageError("--config.auto-reload requires --config.file")
        # The watch reads the file before it is loaded, so that no change is missed.
        watch = FileWatch(raw.file)
    # The node name is cached, so that a reload does not rename the agent.
    load = partial(_load_config, raw, socket.gethostname(), cache(_request_node_name))
    file = read_file(raw)
    config = load(file)
    try:
        if only_check:
            return _check_config(config, file)
        # The file is kept until the exporter stops, so that ``locate`` can name the line of a wrong setting. Drop the
        # entries of the agents, which can be thousands and are not needed for that.
        file = replace(file, agents=None)
        from nomad_exporter.app.process import run

        return run(config, load, watch)
    except ConfigError as error:
        raise locate(error, raw, file) from None


def _load_config(raw: RawSettings, host_name: str, get_node_name: GetNodeName, content: File | None = None) -> Config:
    """Return the configuration for a start, a reload or ``--config.check``. Raises ConfigError or DocumentError.

    Also check that ``--web.telemetry-path`` collides with no other path of the server. ``load_config`` cannot check
    this, because the package ``config`` must not import ``web``.
    """
    file = content or read_file(raw)
    config = load_config(raw, host_name, get_node_name, file)
    from nomad_exporter.app.listeners import check_telemetry_path

    try:
        check_telemetry_path(config.server)
    except ConfigError as error:
        raise locate(error, raw, file) from None
    return config


def _check_config(config: Config, file: File) -> int:
    """Read all files that the configuration names. Print the warnings, and what the exporter would do."""
    from nomad_exporter.config.credentials import check_credentials
    from nomad_exporter.config.web_current import load_web_config

    check = partial(check_credentials, with_jobs_token=not config.jobs.is_switched_off)
    token_warnings = check(config.agents, file.agents)
    token_warnings += check([seed.agent for seed in config.seeds], file.seeds)
    if config.checks.consul and not config.jobs.is_switched_off:
        token_warnings += check([config.checks.consul])
    web = load_web_config(config.server.web_config_file)
    print_warnings(config.warnings)
    print_warnings(dict.fromkeys(token_warnings))  # An agent and a seed can share a token file.
    print_warnings(web.warnings)
    regions = [f"the region of {seed.agent.address}" for seed in config.seeds]
    agents = [f"{agent.name} at {agent.address}" for agent in config.agents]
    addresses = ", ".join(map(str, config.server.listen))
    activities = [f"monitoring {format_list(regions + agents)}"]
    if config.jobs.clusters:
        clusters = [f"cluster {cluster}" for cluster in sorted(config.jobs.clusters)]
        activities.append(f"reading the jobs of {format_list(clusters)}")
        if config.checks.consul:
            activities.append(f"reading Consul's checks at {config.checks.consul.address}")
    activities.append(f"serving on {addresses}")
    click.echo(printable(f"Configuration is valid: {'; '.join(activities)}."))
    return 0


def _request_node_name(agent: Agent) -> str:
    from nomad_exporter.nomad.naming import node_name

    return node_name(agent)
