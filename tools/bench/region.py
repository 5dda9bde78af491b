"""A recorded server that lists the clients of a fleet as its nodes, for an exporter that discovers them."""

from __future__ import annotations

import json
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import parse_qsl

from tests.support.recordings import situation
from tools.bench.fleet import node_id, on_core
from tools.bench.polling import Figures, measure_fleet

CHURN_SECONDS = 5.0
"""How often nodes are replaced."""

_NODE = (
    b'{"ID":"%b","Name":"c%d","Address":"127.1.%d.%d","Status":"ready","SchedulingEligibility":"eligible",'
    b'"Drivers":"' + b"x" * 1300 + b'"}'  # As long as a real node.
)


class _Region(ThreadingHTTPServer):
    """The seed. Every ``CHURN_SECONDS``, it replaces ``churn`` of its nodes, which listen on ``port``."""

    def __init__(self, recording: str, port: int, nodes: int, churn: int) -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        self._nodes, self._churn, self._began = nodes, churn, time.monotonic()
        self._bodies = {path: answer.body for path, answer in situation(recording).answers.items()}
        own = json.loads(self._bodies["/v1/agent/self"])
        # The nodes have the advertised port. The RPC ports are such that the server is found at its real one.
        own["config"]["AdvertiseAddrs"] = {"HTTP": f"127.0.0.1:{port}", "RPC": f"127.0.0.1:{port}"}
        member = {
            **own["member"],
            "Addr": "127.0.0.1",
            "Tags": {**own["member"]["Tags"], "port": str(self.server_port)},
        }
        self._bodies["/v1/agent/self"] = json.dumps(own).encode()
        self._bodies["/v1/agent/members"] = json.dumps({"Members": [member]}).encode()

    def respond(self, target: str) -> tuple[bytes, dict[str, int]]:
        """Return the body and the headers of a response."""
        if not target.startswith("/v1/nodes"):
            return self._bodies[target], {}
        query = dict(parse_qsl(target.partition("?")[2]))
        first = self._churn * int((time.monotonic() - self._began) / CHURN_SECONDS)
        end = 0 if query.keys() & {"filter", "prefix"} else first + self._nodes
        rest, size = range(int(query.get("next_token", first)), end), int(query["per_page"])
        page = b",".join(_NODE % (node_id(n), n, n // 250, n % 250 + 1) for n in rest[:size])
        return b"[%b]" % page, {
            "X-Nomad-Index": first + 1,
            **({"X-Nomad-NextToken": rest[size]} if rest[size:] else {}),
        }


class _Handler(BaseHTTPRequestHandler):
    server: _Region
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def do_GET(self) -> None:
        body, headers = self.server.respond(self.path)
        self.send_response_only(200)
        for name, value in {**headers, "Content-Length": len(body)}.items():
            self.send_header(name, str(value))
        self.end_headers()
        self.wfile.write(body)


def measure_discovered(recording: str, port: int, nodes: int, churn: int, folder: Path, seconds: float) -> Figures:
    """Return the figures of a discovered fleet, over at least one interval of discovery."""
    with _Region(recording, port, nodes, churn) as region:
        with on_core(1):
            threading.Thread(target=region.serve_forever, daemon=True).start()
        config = folder / "discover.yml"
        config.write_text(json.dumps({"discover": [{"address": f"http://127.0.0.1:{region.server_port}"}]}))
        try:
            return measure_fleet(config, max(seconds, 30.0))
        finally:
            region.shutdown()
