"""Starts the questions that read jobs, with real connections and the real clock."""

# What only one question needs is imported inside its method, because the start-up counts against the timeout.

from __future__ import annotations

import time
from collections.abc import Iterator, Mapping
from contextlib import closing, contextmanager
from functools import cache, partial

from nomad_exporter.agents.judge.reasons import DEPLOYMENT_QUESTION
from nomad_exporter.base import clock
from nomad_exporter.cli.check.budget import polling_seconds
from nomad_exporter.cli.check.jobs.checks import CheckReader
from nomad_exporter.cli.check.jobs.client_health import ClientPoller
from nomad_exporter.cli.check.jobs.proofs import Prover
from nomad_exporter.cli.check.jobs.run import JobsCheck, RegionFinder
from nomad_exporter.cli.check.output import Output
from nomad_exporter.cli.check.run import ask
from nomad_exporter.cli.check.selection import Selection
from nomad_exporter.cli.errors import print_line
from nomad_exporter.config.model import Config
from nomad_exporter.jobs.report.output import format_jobs_json, format_jobs_lines
from nomad_exporter.jobs.report.selection import JobSelection
from nomad_exporter.nomad.agent import Agent
from nomad_exporter.nomad.client.credentials import SharedCredentials
from nomad_exporter.nomad.client.network import Network
from nomad_exporter.nomad.client.transport import Transport
from nomad_exporter.nomad.reply import Send


class Starter:
    """Asks one question about jobs. Each public method prints the warnings and the answer, and returns the exit code.

    One attempt takes at most ``timeout`` seconds. With ``wait_seconds``, it is repeated until the answer is yes.
    """

    def __init__(
        self, selection: Selection, config: Config, timeout: float, wait_seconds: float | None, output: Output
    ) -> None:
        self._output = output
        self._selection = selection
        self._config = config
        self._attempt_seconds = polling_seconds(timeout, time.process_time())
        self._wait_seconds = wait_seconds
        self._warn = cache(print_line)
        self._credentials = SharedCredentials(warn=self._warn)
        self._network = Network()
        self._connect = cache(self._open)
        poller = ClientPoller(selection.seeds, config.poll.timeout, partial(self._open, can_keep=False), clock.now)
        self._prover = Prover(poller, self._connect, clock.now)
        self._ask = partial(ask, is_doubt_passing=self._prover.is_doubt_passing)

    def check_jobs(self, jobs: JobSelection) -> int:
        """Ask whether the selected ``jobs`` run as they should."""
        report = self._ask(self._jobs_check(jobs).attempt, self._attempt_seconds, self._wait_seconds)
        return self._output.show(report, format_jobs_lines, format_jobs_json)

    def check_deployment(self, job: JobSelection, environment: Mapping[str, str]) -> int:
        """Ask whether the newest version of a ``job`` works. While waiting, print the progress."""
        from nomad_exporter.cli.check.jobs.deployment import DeploymentCheck
        from nomad_exporter.cli.check.result import CommandResult, format_json, format_text

        show = None if self._wait_seconds is None else print_line
        check = DeploymentCheck(
            self._jobs_check(job),
            job,
            environment,
            prover=self._prover,
            connect=self._connect,
            clock=clock.now,
            show=show,
        )
        report = self._ask(check.attempt, self._attempt_seconds, self._wait_seconds, is_final=lambda: check.is_final)
        as_lines = partial(format_text, DEPLOYMENT_QUESTION)
        return self._output.show(CommandResult([report]), as_lines, partial(format_json, DEPLOYMENT_QUESTION))

    def check_drain(self, client: str, region: str) -> int:
        """Ask whether the services on a ``client`` have a place elsewhere. An empty ``region`` selects all regions."""
        from nomad_exporter.cli.check.jobs.drain import DrainCheck
        from nomad_exporter.drain.report import format_drain_json, format_drain_lines

        finder = RegionFinder(self._selection, self._config.poll.timeout, self._connect, clock.now, self._warn)
        check = DrainCheck(
            finder,
            client,
            region,
            prover=self._prover,
            connect=self._connect,
            clock=clock.now,
            open_further=self._open_further,
        )
        report = self._ask(check.attempt, self._attempt_seconds, self._wait_seconds)
        return self._output.show(report, format_drain_lines, format_drain_json)

    def _jobs_check(self, jobs: JobSelection) -> JobsCheck:
        return JobsCheck(
            self._selection,
            jobs,
            self._config.poll.timeout,
            checks=CheckReader(self._config.checks, self._connect, clock.now, time.sleep),
            prover=self._prover,
            connect=self._connect,
            clock=clock.now,
            warn=self._warn,
            open_further=self._open_further,
        )

    def _open(self, agent: Agent, *, can_keep: bool = True) -> Transport:
        return Transport(agent, self._credentials, self._network, can_keep=can_keep)

    @contextmanager
    def _open_further(self, agent: Agent) -> Iterator[Send]:
        with closing(self._open(agent)) as transport:
            yield transport.get
