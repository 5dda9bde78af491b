"""Starts the questions that read jobs, with real connections and the real clock."""

from __future__ import annotations

import time
from collections.abc import Callable
from functools import cache, partial
from typing import TypeVar

from nomad_exporter.agents.judge.reasons import DEPLOYMENT_QUESTION
from nomad_exporter.agents.poller import Wire
from nomad_exporter.base import clock
from nomad_exporter.cli.check.budget import polling_seconds
from nomad_exporter.cli.check.jobs.checks import CheckReader
from nomad_exporter.cli.check.jobs.deployment import DeploymentCheck
from nomad_exporter.cli.check.jobs.drain import DrainCheck
from nomad_exporter.cli.check.jobs.finder import RegionFinder
from nomad_exporter.cli.check.jobs.run import JobsCheck
from nomad_exporter.cli.check.output import Output
from nomad_exporter.cli.check.result import Result, format_json, format_text
from nomad_exporter.cli.check.selection import Selection
from nomad_exporter.cli.check.wait import HasState, wait
from nomad_exporter.cli.errors import print_warnings
from nomad_exporter.config.model import Config
from nomad_exporter.drain.output import format_drain_json, format_drain_lines
from nomad_exporter.jobs.report.output import format_jobs_json, format_jobs_lines
from nomad_exporter.jobs.report.selection import JobSelection
from nomad_exporter.nomad.agent import Agent
from nomad_exporter.nomad.client.credentials import SharedCredentials
from nomad_exporter.nomad.client.network import Network
from nomad_exporter.nomad.client.transport import Transport

_R = TypeVar("_R", bound=HasState)


class Starter:
    """Asks one question, and prints the warnings on the way and the answer. Each method returns the exit code.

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
        self._warn = cache(_print_line)
        self._credentials = SharedCredentials(warn=self._warn)
        self._network = Network()
        self._connect = cache(self._open)

    def check_jobs(self, jobs: JobSelection) -> int:
        """Ask whether the selected ``jobs`` run as they should."""
        report = self._ask(self._jobs_check(jobs).attempt)
        return self._output.show(report, format_jobs_lines, format_jobs_json)

    def check_deployment(self, job: JobSelection) -> int:
        """Ask whether the newest version of a ``job`` works. While waiting, print the progress."""
        show = None if self._wait_seconds is None else _print_line
        check = DeploymentCheck(self._jobs_check(job), job, connect=self._connect, clock=clock.now, show=show)
        result = Result([self._ask(check.attempt, is_final=lambda: check.is_final)])
        question = DEPLOYMENT_QUESTION
        return self._output.show(result, partial(format_text, question), partial(format_json, question))

    def check_drain(self, client: str, region: str) -> int:
        """Ask whether the services on a ``client`` have a place elsewhere. An empty ``region`` selects all regions."""
        finder = RegionFinder(self._selection, self._config.poll.timeout, self._connect, clock.now, self._warn)
        report = self._ask(DrainCheck(finder, client, region, open_wire=self._open, clock=clock.now).attempt)
        return self._output.show(report, format_drain_lines, format_drain_json)

    def _jobs_check(self, jobs: JobSelection) -> JobsCheck:
        return JobsCheck(
            self._selection,
            jobs,
            self._config.poll.timeout,
            checks=CheckReader(self._config.checks, self._connect, clock.now, time.sleep),
            connect=self._connect,
            clock=clock.now,
            warn=self._warn,
        )

    def _open(self, agent: Agent) -> Wire:
        return Transport(agent, self._credentials, self._network)

    def _ask(self, attempt: Callable[[float], _R], is_final: Callable[[], bool] = lambda: False) -> _R:
        if self._wait_seconds is None:
            return attempt(self._attempt_seconds)

        def attempt_within(seconds: float) -> _R:
            return attempt(min(seconds, self._attempt_seconds))

        return wait(attempt_within, clock.now, time.sleep, self._wait_seconds, is_final=is_final)


def _print_line(line: str) -> None:
    print_warnings([line])
