"""The exporter's transport to an address of the simulated datacenter."""

from __future__ import annotations

from collections.abc import Callable
from email.utils import formatdate
from typing import NamedTuple

from nomad_exporter.nomad.agent import Agent, Secret
from nomad_exporter.nomad.client.sockets import connect_timeout
from nomad_exporter.nomad.client.tls import Certificates
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.sources import MIB, Reply
from nomad_sim.api import http
from nomad_sim.api.routes import handle
from tests.simulation.datacenter import Datacenter, Listener, NoListener, Process, process_of
from tests.simulation.lies import lying_reply
from tests.simulation.loop import Loop
from tests.support.sim_requests import api_request

LATENCY_SECONDS = 0.002
"""The time that a request takes if the agent answers at once."""

RECHECK_SECONDS = 0.25
"""The time after which a request that an agent holds is handled again."""

_REFUSED = Failure(FailureReason.REFUSED, "connection refused")
_RESET = Failure(FailureReason.RESET, "connection closed before the response was complete")
_NO_CONNECTION = Failure(FailureReason.TIMEOUT, "no connection in time")
_NO_RESPONSE = Failure(FailureReason.TIMEOUT, "no complete response in time")

ENDPOINT_FAILURES = {
    "timeout": _NO_RESPONSE,
    "403": Reply(403, b"Permission denied"),
    "500": Reply(500, b"rpc error: stream closed"),
    "garbage": Reply(200, b'{"config": <html>'),
}
"""What a single endpoint can answer, while the other endpoints of its agent work."""


class Answer(NamedTuple):
    """A response that the exporter received, the name and the address under which it asked, and who really answered."""

    name: str
    address: str
    path: str
    status: int
    process: Process
    token: str
    """The token of the request; empty if it had none."""


class SimulatedTransport:
    """Stands in for ``Transport``, and like it keeps one idle connection. A connection has no maximum age.

    ``on_token`` receives each host to which a token is about to be sent, and ``on_answer`` each response.
    """

    certificates = Certificates()

    def __init__(
        self,
        agent: Agent,
        *unused: object,
        loop: Loop,
        datacenter: Datacenter,
        on_token: Callable[[str], None] = lambda _: None,
        on_answer: Callable[[Answer], None] = lambda _: None,
    ) -> None:
        self.agent = agent
        self.closures = 0
        self.token: Secret | None = None
        self.jobs_token: Secret | None = None
        self._loop = loop
        self._datacenter = datacenter
        self._on_token = on_token
        self._on_answer = on_answer
        self._idle: Process | None = None
        self._is_closed = False

    def close(self) -> None:
        self._is_closed = True

    def get(
        self,
        path: str,
        seconds: float,
        body_limit: int = MIB,
        *,
        accepts_gzip: bool = False,
        with_jobs_token: bool = False,
    ) -> Reply | Failure:
        deadline = self._loop.now + seconds
        self._loop.sleep(min(LATENCY_SECONDS, seconds))
        if self._is_closed:
            return _RESET
        self.token = self._read_token()
        token = self.token
        jobs_token_file = self.agent.credentials.jobs_token_file
        if with_jobs_token and jobs_token_file and not self.agent.is_client:
            self.jobs_token = Secret(jobs_token_file.read_text())
            token = self.jobs_token
        if token:
            self._on_token(self.agent.address.host)
        listener = self._connect(deadline)
        if isinstance(listener, Failure):
            return listener
        return self._exchange(listener, path, token, deadline)

    def _read_token(self) -> Secret | None:
        credentials = self.agent.credentials
        if credentials.token_file:
            return Secret(credentials.token_file.read_text())
        return credentials.token

    def _connect(self, deadline: float) -> Listener | Failure:
        """Return the agent behind the idle connection, or else behind a new one."""
        idle = self._idle
        self._idle = None
        listeners = self._datacenter.listeners(self.agent.address.host_port)
        if listeners is NoListener.DROPPED:
            remaining = deadline - self._loop.now
            self._loop.sleep(remaining if idle else connect_timeout(remaining))
            return _NO_RESPONSE if idle else _NO_CONNECTION
        if idle and (listener := self._find(idle)):
            return listener
        if idle:
            self.closures += 1
        if isinstance(listeners, NoListener):
            return _REFUSED
        return self._datacenter.world.rng.choice(listeners)

    def _find(self, process: Process) -> Listener | None:
        """Return the listener with this process; None if the address does not lead to the process any more."""
        listeners = self._datacenter.listeners(self.agent.address.host_port)
        if isinstance(listeners, NoListener):
            return None
        return next((each for each in listeners if process_of(each.agent) == process), None)

    def _exchange(self, listener: Listener, path: str, token: Secret | None, deadline: float) -> Reply | Failure:
        """Return the response, for which the request waits as long as the agent holds it."""
        process = process_of(listener.agent)
        request = api_request(listener.api.cluster, f"GET {path}", token.reveal() if token else "")
        failure = self._datacenter.failing.get((listener.agent.name, request.path))
        if failure and listener.agent.is_running:
            if failure == "timeout":
                self._loop.sleep(deadline - self._loop.now)
            else:
                self._idle = process
            return ENDPOINT_FAILURES[failure]
        reply = self._handle(listener, request)
        while not isinstance(reply, http.ApiResponse):
            self._loop.sleep(min(RECHECK_SECONDS, deadline - self._loop.now))
            if self._loop.now >= deadline:
                return _NO_RESPONSE
            if self._datacenter.listeners(self.agent.address.host_port) is NoListener.DROPPED:
                continue
            current = self._find(process)
            if current is None or self._is_closed:
                return _RESET
            reply = self._handle(current, request)
        self._idle = process
        address = self.agent.address.host_port
        self._on_answer(Answer(self.agent.name, address, request.path, reply.status, process, request.token))
        headers = {name.lower().encode(): value.encode() for name, value in reply.headers.items()}
        headers[b"date"] = formatdate(self._loop.now, usegmt=True).encode()
        return Reply(reply.status, reply.body, headers)

    def _handle(self, listener: Listener, request: http.ApiRequest) -> http.Reply:
        agent = listener.agent
        if listener.api is self._datacenter.api and agent.is_running and agent.name in self._datacenter.lies:
            return lying_reply(self._datacenter, agent, request)
        return handle(listener.api, agent.name, request)
