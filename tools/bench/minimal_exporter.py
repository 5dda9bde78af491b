"""The least that an exporter made of prometheus_client, requests and apscheduler can do: the reference for one agent.

It polls the agent's health, stats and members at our default intervals, and serves ``/metrics`` and one probe.
Usage: ``python -m tools.bench.minimal_exporter ADDRESS [CA_FILE CERT_FILE KEY_FILE]``. It prints its port.
"""

from __future__ import annotations

import math
import sys
import time
from collections.abc import Iterable, Sequence
from wsgiref.simple_server import WSGIRequestHandler, make_server
from wsgiref.types import StartResponse, WSGIApplication, WSGIEnvironment

import requests
from apscheduler.schedulers.background import BackgroundScheduler
from prometheus_client import Gauge, make_wsgi_app

HEALTH_INTERVAL = 5
INTERVAL = 15

_STAT = Gauge("nomad_agent_stat", "A numeric statistic of the agent.", ["group", "name"])
_MEMBER = Gauge("nomad_agent_member_alive", "Whether a server is alive in gossip.", ["name"])
_HEALTHY = Gauge("nomad_agent_healthy", "Whether the agent calls itself healthy.")


class _MinimalExporter:
    def __init__(self, address: str, tls_files: Sequence[str]) -> None:
        self._address = address
        self._session = requests.Session()
        self._session.trust_env = False
        if tls_files:
            ca_file, cert_file, key_file = tls_files
            self._session.verify = ca_file
            self._session.cert = (cert_file, key_file)
        self._serve_metrics: WSGIApplication = make_wsgi_app()
        self._is_server = True
        self._healthy_at = -math.inf

    def poll_health(self) -> None:
        is_healthy = self._get("health").ok
        _HEALTHY.set(is_healthy)
        self._healthy_at = time.monotonic() if is_healthy else -math.inf

    def poll_self(self) -> None:
        stats = self._get("self").json()["stats"]
        self._is_server = "nomad" in stats
        for group, values in stats.items():
            for name, text in values.items():
                if text.isdigit():
                    _STAT.labels(group, name).set(int(text))

    def poll_members(self) -> None:
        if self._is_server:
            for member in self._get("members").json()["Members"]:
                _MEMBER.labels(member["Name"]).set(member["Status"] == "alive")

    def respond(self, environ: WSGIEnvironment, start_response: StartResponse) -> Iterable[bytes]:
        if environ["PATH_INFO"] == "/metrics":
            return self._serve_metrics(environ, start_response)
        is_healthy = time.monotonic() - self._healthy_at < INTERVAL
        start_response("200 OK" if is_healthy else "503 Service Unavailable", [])
        return [b"\n"]

    def _get(self, endpoint: str) -> requests.Response:
        return self._session.get(f"{self._address}/v1/agent/{endpoint}", timeout=4)


class _SilentHandler(WSGIRequestHandler):
    def log_message(self, *_: object) -> None:
        """Log no request."""


def main(address: str, *tls_files: str) -> None:
    """Poll the agent at ``address``, and serve on a free port of loopback until the process is ended."""
    exporter = _MinimalExporter(address, tls_files)
    intervals = {exporter.poll_health: HEALTH_INTERVAL, exporter.poll_self: INTERVAL, exporter.poll_members: INTERVAL}
    scheduler = BackgroundScheduler(timezone="UTC")
    for poll, seconds in intervals.items():
        poll()
        scheduler.add_job(poll, "interval", seconds=seconds)
    scheduler.start()
    server = make_server("127.0.0.1", 0, exporter.respond, handler_class=_SilentHandler)
    print(server.server_port, flush=True)
    # By default, the server would wake twice a second to see whether it must stop.
    server.serve_forever(poll_interval=3600)


if __name__ == "__main__":
    main(*sys.argv[1:])
