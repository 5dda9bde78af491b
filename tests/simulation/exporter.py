"""One run of the real exporter in simulated time, and all that can be observed of it from outside."""

from __future__ import annotations

import json
from collections.abc import Callable
from functools import partial

from nomad_exporter.app.exporter import Exporter
from nomad_exporter.app.runtime import Runtime
from nomad_exporter.base.clock import Clock
from nomad_exporter.http_server.http import HTTPError, Response
from nomad_exporter.web.routes import ROUTES
from nomad_sim.model.agents import Agent
from tests.simulation.configuration import Configuration, load
from tests.simulation.datacenter import Datacenter, Process, process_of
from tests.simulation.loop import Loop
from tests.simulation.runtime import runtime_on
from tests.simulation.transport import Answer, SimulatedTransport
from tests.support.pages import get

_HANDLERS = {route.path: route.handler for route in ROUTES}


class RunningExporter:
    """An exporter from its start until ``kill``. Its ``loop`` also advances the clocks of the datacenter."""

    def __init__(self, datacenter: Datacenter, configuration: Configuration) -> None:
        self.configuration = configuration
        self.loop = Loop(datacenter.world.now, datacenter.advance)
        self.untrusted_hosts: list[str] = []
        """The hosts to which a token went although the configuration of that moment did not trust them."""
        self.known_addresses: set[str] = set()
        """The addresses that have answered while they led to the monitored cluster."""
        self._datacenter = datacenter
        self._answers: dict[tuple[str, str, Process], list[float]] = {}
        runtime = simulated_runtime(self.loop, datacenter, self._record_token, self._record_answer)
        self._exporter = Exporter(load(configuration), lambda: load(self.configuration), runtime=runtime)
        self._exporter.start()

    def reload(self, configuration: Configuration) -> None:
        """Write another configuration, and let the exporter reload it."""
        self.configuration = configuration
        self._exporter.reload()

    def kill(self) -> None:
        """End the exporter with all its requests."""
        self.loop.close()

    def get(self, target: str) -> Response:
        """Return the response to a GET request for a path and a query."""
        return respond(self._exporter, self.loop.clock, target)

    def first_answer(self, name: str, path: str, agent: Agent, since: float) -> float | None:
        """Return when the present process of ``agent`` first answered a request that the exporter meant for ``name``.

        Only answers after ``since`` count, and of ``/v1/agent/self`` only those without an error.
        """
        times = self._answers.get((name, path, process_of(agent)), ())
        return next((time for time in times if time > since), None)

    def _record_token(self, host: str) -> None:
        if not self.configuration.trusts(host):
            self.untrusted_hosts.append(host)

    def _record_answer(self, answer: Answer) -> None:
        if answer.address not in self._datacenter.misrouted:
            self.known_addresses.add(answer.address)
        if answer.status == 200 or answer.path == "/v1/agent/health":
            self._answers.setdefault((answer.name, answer.path, answer.process), []).append(self.loop.now)


def simulated_runtime(
    loop: Loop,
    datacenter: Datacenter,
    on_token: Callable[[str], None] = lambda _: None,
    on_answer: Callable[[Answer], None] = lambda _: None,
) -> Runtime:
    """Return the parts with which an exporter runs on ``loop``. The callbacks go to each ``SimulatedTransport``."""
    transport = partial(SimulatedTransport, loop=loop, datacenter=datacenter, on_token=on_token, on_answer=on_answer)
    return runtime_on(loop, transport, datacenter.history.chance)


def respond(exporter: Exporter, clock: Clock, target: str, **headers: str) -> Response:
    """Return the exporter's response to a GET request for a path and a query, at the present time of ``clock``."""
    request = get(target, **headers)
    try:
        response = _HANDLERS[request.path](exporter.app_state, request, clock())
    except HTTPError as error:
        return error.to_response()
    assert isinstance(response, Response)
    return response


def describe(response: Response) -> str:
    """Return the status of a response, with the reason and the message of its verdict or else with its text."""
    text = response.body.decode()
    if text.startswith("{"):
        verdict = json.loads(text)
        text = f"{verdict.get('reason')}: {verdict.get('message')}"
    return f"{response.status_code} {text.strip()}"
