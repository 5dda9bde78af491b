"""The questions that read jobs send their many single requests over several connections."""

import threading
from urllib.parse import urlsplit

import pytest

from nomad_exporter.nomad.parallel import CONNECTIONS, FIRST_REQUESTS
from tests.support.agents import RecordedAgent
from tests.support.drain_layouts import Cluster
from tests.support.exporter import run
from tests.support.job_server import DENIED, JobServer, json_reply
from tests.support.waiting import PATIENCE

pytestmark = [pytest.mark.ci, pytest.mark.slow]

MANY = FIRST_REQUESTS + 3 * CONNECTIONS

OWN_REPLIES = {"/v1/status/leader": json_reply("127.0.1.2:4647"), "/v1/operator/autopilot/health": DENIED}


class GatheringAgent(RecordedAgent):
    """A leader that responds to the paths with the text ``gathered`` only when ``CONNECTIONS`` of them wait.

    It responds to the ``FIRST_REQUESTS`` at once.
    ``send`` answers the requests about jobs and nodes. ``ports`` has the caller's port of each gathered request.
    """

    def __init__(self, send, gathered):
        super().__init__("2.0.5/healthy/s2-leader")
        self.ports = []
        self._send = send
        self._gathered = gathered
        self._barrier = threading.Barrier(CONNECTIONS, timeout=PATIENCE)

    def respond(self, handler):
        if handler.path.startswith("/v1/agent/"):
            super().respond(handler)
            return
        if self._gathered in handler.path:
            self.ports.append(handler.client_address[1])
            if len(self.ports) > FIRST_REQUESTS:
                self._barrier.wait()
        reply = OWN_REPLIES.get(urlsplit(handler.path).path) or self._send(handler.path, PATIENCE, 0)
        handler.send_response(reply.status)
        for name, value in reply.headers.items():
            handler.send_header(name.decode(), value.decode())
        handler.send_header("Content-Length", str(len(reply.body)))
        handler.end_headers()
        handler.wfile.write(reply.body)


def many_jobs():
    server = JobServer()
    for number in range(MANY):
        server.put(f"job{number}")
    return server.send


def many_clients():
    cluster = Cluster()
    for number in range(1 + MANY):
        cluster.add_client(f"c{number}")
    cluster.put("api", "c0")
    return cluster.send


@pytest.mark.parametrize(
    ("arguments", "make_region", "gathered"),
    [
        (["jobs"], many_jobs, "/scale"),
        (["drain", "--agent", "c0"], many_clients, "/v1/node/"),
    ],
)
def test_single_requests_share_several_connections(arguments, make_region, gathered):
    with GatheringAgent(make_region(), gathered) as agent:
        ended = run("check", *arguments, "--nomad.address", agent.url)

    assert ended.returncode == 0, ended.stdout + ended.stderr
    assert (len(agent.ports), len(set(agent.ports))) == (MANY, 1 + CONNECTIONS)
