"""A recorded server of a busy region. It lists the clients of a fleet as its nodes, for an exporter to discover."""

from __future__ import annotations

import gzip
import json
import ssl
import threading
import time
from functools import lru_cache
from urllib.parse import parse_qsl

from tests.support.recordings import situation
from tools.bench.jobs import JobsAPI
from tools.bench.jobs_server import ABOUT_JOBS, JobsServer
from tools.bench.nodes import listed_node, node_id, ready_node
from tools.bench.server import GZIP_LEVEL, format_response

FIRST_INDEX = 2_000_000
"""The index of the list at the start, which is above the indexes of all nodes."""

ALLOCATION_UPDATES_PER_SECOND = 100
"""How fast the index of the list moves. In Nomad, each update of an allocation moves it, although no node changes."""

_EMPTY_LISTS = ("/v1/jobs", "/v1/deployments", "/v1/evaluations", "/v1/allocations")
"""What is asked about a region without jobs."""

_SCHEDULER = b'{"SchedulerConfig":{"PauseEvalBroker":false,"PreemptionConfig":{"ServiceSchedulerEnabled":false}}}'


class Region(JobsServer):
    """The seed. It has ``size`` nodes, which listen on ``port``, and the jobs of ``api``.

    With a ``context``, it speaks TLS, and says that its nodes do so, too.
    ``list_bytes`` counts the bytes of all its responses about the list of nodes, headers included.
    ``health_polls`` has the monotonic time at which each poll of its health began.
    """

    def __init__(self, recording: str, port: int, size: int, api: JobsAPI, context: ssl.SSLContext | None) -> None:
        super().__init__(recording, api, changes_per_second=0)
        if context:
            self.use_tls(context)
        self.list_bytes = 0
        self.health_polls: list[float] = []
        self._list_lock = threading.Lock()
        self._size = size
        self._has_jobs = api.size > 0
        self._started = time.monotonic()
        self._numbers = {f"/v1/node/{node_id(number)}": number for number in range(size)}
        self._bodies = {path: answer.body for path, answer in situation(recording).answers.items()}
        own = json.loads(self._bodies["/v1/agent/self"])
        # The nodes have the advertised port. The RPC ports are such that the server is found at its real one.
        own["config"]["AdvertiseAddrs"] = {"HTTP": f"127.0.0.1:{port}", "RPC": f"127.0.0.1:{port}"}
        own["config"]["TLSConfig"]["EnableHTTP"] = context is not None
        member = {
            **own["member"],
            "Addr": "127.0.0.1",
            "Tags": {**own["member"]["Tags"], "port": str(self.server_port)},
        }
        # The server is the only voter, so that the cluster is healthy.
        address = f"{own['member']['Addr']}:{own['member']['Tags']['port']}"
        voter = f"Suffrage:Voter ID:{member['Tags']['id']} Address:{address}"
        own["stats"]["raft"] |= {"latest_configuration": f"[{{{voter}}}]", "num_peers": "0"}
        self._bodies["/v1/agent/self"] = json.dumps(own).encode()
        self._bodies["/v1/regions"] = b'["global"]'
        self._bodies["/v1/status/leader?stale"] = json.dumps(address).encode()
        self._bodies["/v1/agent/members"] = json.dumps({"Members": [member]}).encode()

    def respond(self, target: str, *, accepts_gzip: bool) -> bytes:
        """Return the whole response to ``GET target``."""
        path, _, query = target.partition("?")
        if target == "/v1/agent/health?stale":
            self.health_polls.append(time.monotonic())
        if self._has_jobs and target.startswith(ABOUT_JOBS):
            return super().respond(target, accepts_gzip=accepts_gzip)
        if path == "/v1/agent/self":
            return format_response(self._with_moving_log(self._bodies[path]), {})
        if path in _EMPTY_LISTS:
            return format_response(b"[]", {"X-Nomad-Index": "1"})
        if path in self._numbers:
            return format_response(ready_node(self._numbers[path]), {})
        if path == "/v1/operator/scheduler/configuration":
            return format_response(_SCHEDULER, {})
        if path != "/v1/nodes":
            return format_response(self._bodies[target], {})
        response = self._list_nodes(dict(parse_qsl(query)), accepts_gzip)
        with self._list_lock:
            self.list_bytes += len(response)
        return response

    def _list_nodes(self, query: dict[str, str], accepts_gzip: bool) -> bytes:
        """Return one page. Its token is a position in the list. No node matches a filter or a prefix."""
        elapsed = time.monotonic() - self._started
        size = 0 if "filter" in query or "prefix" in query else self._size
        start = int(query.get("next_token", 0))
        end = min(start + int(query.get("per_page", size)), size)

        headers = {"X-Nomad-Index": str(FIRST_INDEX + int(elapsed * ALLOCATION_UPDATES_PER_SECOND))}
        if end < size:
            headers["X-Nomad-NextToken"] = str(end)
        if accepts_gzip:
            headers["Content-Encoding"] = "gzip"
        return format_response(_page(range(start, end), accepts_gzip), headers)


# Cached, because this server shares its core with the fleet and the probes. Compression would delay both.
@lru_cache(maxsize=100)
def _page(numbers: range, is_compressed: bool) -> bytes:
    body = b"[%b]" % b",".join(listed_node(number) for number in numbers)
    if is_compressed:
        return gzip.compress(body, GZIP_LEVEL)
    return body
