"""The command ``nomad-exporter check``."""

# The modules that poll and evaluate are imported late, so that --help and errors in settings are fast.

from __future__ import annotations

import io
import os
import socket
import sys
import time
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import replace
from functools import cache
from typing import Any

import click

from nomad_exporter.base import clock
from nomad_exporter.base.text import list_known
from nomad_exporter.cli.errors import print_error, print_warnings
from nomad_exporter.cli.help import CONTEXT, EPILOG, HelpfulCommand
from nomad_exporter.cli.options import from_context, options
from nomad_exporter.cli.values import Value
from nomad_exporter.config import parsers
from nomad_exporter.config.errors import ConfigError
from nomad_exporter.config.file import AgentEntries, File
from nomad_exporter.config.load import load_config, read_file
from nomad_exporter.config.model import Config
from nomad_exporter.config.raw import RawSettings, locate
from nomad_exporter.config.settings import SETTINGS
from nomad_exporter.nomad.agent import Agent, shared_names
from nomad_exporter.verdicts.reasons import Question

UNKNOWN = 3
"""Exit code of an error, as in ``CheckState``; any other would be read as the result of the check."""

QUESTIONS = (*map(str, Question), "health")
MAX_TIMEOUT = 60.0

_RESERVED_SECONDS = 0.2
"""Part of the timeout for the evaluation and the output, and for a thread that ends a little late."""

_SINGLE_POLL: Mapping[str, Any] = {
    "interval": 3600.0,
    "health_interval": 3600.0,
    "client_health_interval": None,
    "max_requests_per_second": None,
    "max_age": None,
    "failure_threshold": 1,
}
"""Values that replace the settings here: with a single poll, no interval limits anything and one failure decides."""

_HELP = """Check agents once, without a running exporter.

Prints one line per agent, for quorum one per cluster, then the remedies; the exit code is the result.

\b
live    Would a restart of the agent help?
ready   Can the agent do its work? (default)
quorum  Can the cluster lose any one voter? With --agent: this server?
health  What does Nomad itself report at /v1/agent/health?

\b
Exit codes:
0  OK        all checks passed
1  WARNING   a check failed, with --warn
2  CRITICAL  a check failed
3  UNKNOWN   the fault is not the agent's: a setting, token, certificate, name or proxy

A single failed poll fails the check, so use --wait before you act on a failure. For quorum, every agent that may be a
server is polled, because each server is evidence."""


def command() -> click.Command:
    """Return the command, with an option for every setting that has an effect on a single poll."""
    return _Command(
        "check",
        callback=click.pass_context(_check),
        params=[*_parameters(), *options({field for field, setting in SETTINGS.items() if setting.has_check_flag})],
        help=_HELP,
        epilog=EPILOG,
        context_settings=CONTEXT,
    )


class _Command(HelpfulCommand):
    """The command; an error in its settings, or of its own, ends it with ``UNKNOWN``."""

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        with _unknown_after_error():
            with suppress(click.NoSuchOption):
                self._refuse_strays(ctx, args)
            return super().parse_args(ctx, args)

    def _refuse_strays(self, ctx: click.Context, args: list[str]) -> None:
        values, rest, _ = self.make_parser(ctx).parse_args([*args])
        for text in (values.get("question"), *rest):
            if isinstance(text, str) and text not in QUESTIONS and not {*args} & {*ctx.help_option_names}:
                self.reject_stray(ctx, args, text, {name: f"check {name}" for name in QUESTIONS})

    def invoke(self, ctx: click.Context) -> Any:
        with _unknown_after_error():
            return super().invoke(ctx)


@contextmanager
def _unknown_after_error() -> Iterator[None]:
    try:
        yield
    except click.exceptions.Exit:
        raise
    except Exception as error:  # noqa: BLE001  # The exit codes of the exporter mean something else here.
        print_error(error)
        raise click.exceptions.Exit(UNKNOWN) from None


def _parameters() -> list[click.Parameter]:
    return [
        click.Argument(["question"], type=click.Choice(QUESTIONS), default="ready", metavar=f"[{'|'.join(QUESTIONS)}]"),
        click.Option(
            ["--agent", "names"],
            multiple=True,
            metavar="NAME",
            help="Name of an agent to check; repeatable (default: all configured agents).",
        ),
        click.Option(
            ["--cluster", "clusters"],
            multiple=True,
            metavar="NAME",
            help="Name of a cluster to check; repeatable (default: all clusters).",
        ),
        click.Option(
            ["--timeout", "check_timeout"],
            type=Value(_parse_timeout, "DURATION"),
            metavar="DURATION",
            help="Timeout for the whole check, at most 1m (default: --poll.timeout).",
        ),
        click.Option(
            ["--wait", "wait_seconds"],
            type=Value(parsers.duration, "DURATION"),
            metavar="DURATION",
            help="Repeat the check for this long until it passes (default: check once).",
        ),
        click.Option(
            ["--warn"], is_flag=True, help="Report a failed check as WARNING (exit code 1) instead of CRITICAL (2)."
        ),
        click.Option(["--json", "as_json"], is_flag=True, help="Print the result as JSON, with details."),
    ]


def _parse_timeout(text: str) -> float:
    seconds = parsers.duration(text)
    if seconds > MAX_TIMEOUT:
        raise ValueError("must be at most 1m")
    return seconds


def _check(
    context: click.Context,
    question: str,
    names: Collection[str],
    clusters: Collection[str],
    check_timeout: float | None,
    wait_seconds: float | None,
    warn: bool,
    as_json: bool,
    **_: Any,
) -> int:
    raw = from_context(context)
    raw = replace(raw, values={**raw.values, **_SINGLE_POLL}, defaults=raw.defaults - _SINGLE_POLL.keys())
    file = read_file(raw)
    config = load_config(raw, socket.gethostname(), lambda agent: agent.name, file)
    print_warnings(config.warnings)
    _require_known("--cluster", clusters, (each.cluster for each in (*config.agents, *(s.agent for s in config.seeds))))
    listed = [agent for agent in config.agents if not clusters or agent.cluster in clusters]
    seeds = [seed for seed in config.seeds if not clusters or seed.agent.cluster in clusters]
    if not seeds:
        _require_agents(names, listed)
    names = frozenset([config.own_agent] if config.own_agent and not (names or clusters) else names)

    from nomad_exporter.cli.check import reports
    from nomad_exporter.cli.check.collect import poll_agents
    from nomad_exporter.cli.check.search import Search
    from nomad_exporter.cli.check.wait import wait
    from nomad_exporter.verdicts.text_output import format_lines

    seconds = polling_seconds(check_timeout or config.poll.timeout, time.process_time())
    sources = reports.required_sources(question, config.thresholds)
    search = Search(listed, seeds, question, names)
    print_once = cache(lambda warning: print_warnings([warning]))

    def attempt(limit: float) -> reports.Result:
        remaining = search.run(min(seconds, limit), print_once)
        if gap := search.find_gap():
            return reports.Result([gap])
        _require_agents(names, search.agents)
        agents = _agents_to_poll(question, names, search.agents)
        fleet = poll_agents(agents, search.agents, sources, remaining, print_once)
        return reports.check(question, fleet, names, clock.now(), config.thresholds, search.agents)

    if wait_seconds is None:
        result = attempt(seconds)
    else:
        _check_credentials(raw, file, config, _agents_to_poll(question, names, listed))
        result = wait(attempt, clock.now, time.sleep, wait_seconds)
    print_warnings(search.warnings)
    result = reports.downgrade_critical(result) if warn else result
    _print(reports.format_json(question, result) if as_json else format_lines(question, result.reports))
    return result.state


def _agents_to_poll(question: str, names: Collection[str], agents: Sequence[Agent]) -> list[Agent]:
    """Return the agents that the question is about, and for the quorum all that may be servers."""
    if question != Question.QUORUM:
        return [agent for agent in agents if not names or agent.name in names]
    if len(agents) == 1:  # The question is about this agent, even without its name.
        return [*agents]
    return [agent for agent in agents if agent.name in names or not agent.is_client]


def _check_credentials(raw: RawSettings, file: File, config: Config, agents: Iterable[Agent]) -> None:
    """Raise ConfigError or DocumentError for a credential file that waiting does not make readable."""
    from nomad_exporter.config.credentials import check_credentials

    polled = {agent.key for agent in agents}
    entries: Sequence[AgentEntries] = file.agents or [{} for _ in config.agents]
    pairs = [pair for pair in zip(config.agents, entries, strict=True) if pair[0].key in polled]
    try:
        check_credentials([agent for agent, _ in pairs], [entry for _, entry in pairs])
    except ConfigError as error:
        raise locate(error, raw, file) from None


def _require_agents(names: Collection[str], agents: Sequence[Agent]) -> None:
    """Raise UsageError unless each name is that of exactly one agent."""
    _require_known("--agent", names, (agent.name for agent in agents))
    if name := min(shared_names(agents).intersection(names), default=None):
        clusters = list_known(agent.cluster for agent in agents if agent.name == name)
        raise click.UsageError(f"--agent {name} requires --cluster, one of {clusters}")


def _require_known(flag: str, names: Iterable[str], choices: Iterable[str]) -> None:
    known = dict.fromkeys(choices)
    unknown = next((name for name in names if name not in known), None)
    if unknown is not None:
        raise click.UsageError(f"{flag} must be one of {list_known(known)} (got {unknown!r})")


def polling_seconds(timeout: float, elapsed: float) -> float:
    """Return how much of ``timeout`` is left for polling after a start of ``elapsed`` seconds; at least half of it."""
    return max(0.01, round(max(timeout - elapsed - _RESERVED_SECONDS, timeout / 2), 2))


def _print(text: str) -> None:
    """Print ``text``, and ignore a closed or full standard output: the exit code remains correct."""
    try:
        if isinstance(sys.stdout, io.TextIOWrapper):
            sys.stdout.reconfigure(errors="backslashreplace")
        print(text, flush=True)
    except OSError:
        # Python flushes standard output once more at its end, which would fail and change the exit code.
        os.dup2(os.open(os.devnull, os.O_WRONLY), 1)
