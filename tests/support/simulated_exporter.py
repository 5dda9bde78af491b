"""The whole exporter in simulated time, with recorded agents. It uses no thread and no socket.

The polls are greenlets, so tests that use this module need the mark ``no_cover``.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, replace
from typing import Any

from nomad_exporter.app.exporter import Exporter
from nomad_exporter.base import durations
from nomad_exporter.config.model import Config, build_config
from nomad_exporter.http_server.http import Response
from nomad_exporter.nomad.agent import Agent
from nomad_exporter.nomad.client.tls import Certificates
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.sources import Reply
from tests.simulation.loop import Loop
from tests.simulation.runtime import runtime_on
from tests.support.answers import agent
from tests.support.pages import get, handle
from tests.support.recordings import Situation, with_barriers
from tests.support.settings import settings

START = 1_800_000_000.0
"""The simulated time at which the exporter starts."""


@dataclass(frozen=True)
class SentRequest:
    """A request to an agent, and the seconds since the start of the exporter at which it was sent."""

    agent: str
    path: str
    at: float


class SimulatedExporter:
    """An exporter that monitors one recorded agent for each name in ``situations``.

    A test may change ``situations`` at any time. An agent whose situation is a failure fails every request with it.
    """

    def __init__(self, situations: Mapping[str, Situation | Failure], **changed_settings: Any) -> None:
        self.situations = dict(situations)
        self.requests: list[SentRequest] = []
        self.transports: list[RecordedTransport] = []
        """Every transport that the exporter has made."""
        self.loop = Loop(START, lambda _: None)
        self._settings = settings(**changed_settings)
        runtime = runtime_on(self.loop, self._new_transport)
        self._exporter = Exporter(self._load_config(), self._load_config, runtime=runtime)
        self._exporter.start()

    def close(self) -> None:
        """End the polls that wait for their agents."""
        self.loop.close()

    def run(self, seconds: float) -> None:
        """Let ``seconds`` pass."""
        self.loop.run_until(self.loop.now + seconds)

    def reload(self, **changed_settings: Any) -> None:
        """Reload the configuration, which lists the agents that ``situations`` has now."""
        self._settings = replace(self._settings, **changed_settings)
        self._exporter.reload()

    def get(self, target: str) -> Response:
        """Return the response to a GET request for a path and a query. No time passes."""
        return handle(self._exporter.app_state, get(target), self.loop.clock())

    def request_times(self, name: str, path: str) -> list[float]:
        """Return when an agent was asked for a path, in seconds since the start."""
        return [request.at for request in self.requests if request.agent == name and request.path == path]

    def _load_config(self) -> Config:
        return build_config(self._settings, tuple(agent(name) for name in self.situations))

    def _new_transport(self, monitored: Agent, *unused: object, **unused_options: object) -> RecordedTransport:
        transport = RecordedTransport(monitored, self)
        self.transports.append(transport)
        return transport


class RecordedTransport:
    """Stands in for ``Transport``. Each response takes as long as it took when it was recorded."""

    certificates = Certificates()
    closures = 0
    token = None
    jobs_token = None

    def __init__(self, monitored: Agent, exporter: SimulatedExporter) -> None:
        self.agent = monitored
        self.is_closed = False
        self._exporter = exporter

    def close(self) -> None:
        self.is_closed = True

    def get(self, path: str, seconds: float, *unused: object, **unused_options: object) -> Reply | Failure:
        loop = self._exporter.loop
        self._exporter.requests.append(SentRequest(self.agent.name, path, loop.now - START))
        situation = self._exporter.situations[self.agent.name]
        if isinstance(situation, Failure):
            return situation
        recorded = situation.answer(path)
        if recorded.status is None or recorded.seconds > seconds:
            loop.sleep(seconds)
            return Failure(FailureReason.TIMEOUT, f"no complete response within {durations.text(seconds)}")
        loop.sleep(recorded.seconds)
        return Reply(recorded.status, with_barriers(recorded.body, int(loop.now - START) // 60))
