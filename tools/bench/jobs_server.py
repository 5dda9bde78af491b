"""A recorded server of a region with made-up jobs, which change at a steady rate or crash before each read."""

from __future__ import annotations

import gzip
import json
import threading
import time
from dataclasses import dataclass
from email.utils import formatdate

from nomad_exporter.base.clock import Clock, now
from tests.support.recordings import situation, with_barriers
from tools.bench.jobs import JobsAPI
from tools.bench.server import GZIP_LEVEL, Server, format_response

_JOBS_INDEX = "/v1/jobs?namespace=*&per_page=1"
"""The request with which a read begins, unless the exporter has no list of jobs or a list that is too old."""

ABOUT_JOBS = ("/v1/job", "/v1/allocations", "/v1/deployments", "/v1/evaluations")


@dataclass
class Read:
    """What the server has answered in one read of jobs. ``began`` is a time of the monotonic clock."""

    began: float
    requests: int = 0
    sent_bytes: int = 0


class JobsServer(Server):
    """A server with the jobs of ``api`` and no nodes. ``clock`` decides when the jobs change.

    ``requests`` and ``sent_bytes`` count all its responses, headers included.
    """

    def __init__(self, recording: str, api: JobsAPI, changes_per_second: float, clock: Clock = now) -> None:
        super().__init__()
        self.requests = 0
        self.sent_bytes = 0
        self.looping_jobs = 0
        """So many jobs crash before each read."""
        self.newest_read = Read(time.monotonic())
        self._new_read = threading.Condition()
        self._lock = threading.Lock()
        self._api = api
        self._clock = clock
        self._created = clock()
        self.begin_changes(changes_per_second)
        # Nomad sends no white space, but the recordings have some.
        self._recorded = {
            target: json.dumps(json.loads(answer.body), separators=(",", ":")).encode()
            for target, answer in situation(recording).answers.items()
            if answer.status == 200
        }

    def begin_changes(self, changes_per_second: float) -> None:
        """Let the jobs change at this rate from now on. They must not have changed before."""
        self._changes_per_second = changes_per_second
        self._began = self._clock()

    def respond(self, target: str, *, accepts_gzip: bool) -> bytes:
        """Return the whole response to ``GET target``, with the headers that Nomad sends."""
        date = formatdate(self._clock().wall, usegmt=True)
        headers = {"Content-Type": "application/json", "Vary": "Accept-Encoding", "Date": date}
        if target.startswith(_JOBS_INDEX):
            self._begin_read()
        body = self._recorded.get(target)
        if body is None:
            body, index = self._query_state(target)
            headers |= {"X-Nomad-Index": str(index), "X-Nomad-Knownleader": "true", "X-Nomad-Lastcontact": "0"}
        if target == "/v1/agent/self":
            body = self._with_moving_log(body)
        if accepts_gzip:
            body = gzip.compress(body, GZIP_LEVEL)
            headers["Content-Encoding"] = "gzip"
        response = format_response(body, headers)
        with self._lock:
            self.requests += 1
            self.sent_bytes += len(response)
            if target.startswith(ABOUT_JOBS):
                self.newest_read.requests += 1
                self.newest_read.sent_bytes += len(response)
        return response

    def wait_for_read(self, timeout: float) -> Read:
        """Return the next read as soon as it begins. Its numbers grow until it has ended."""
        with self._new_read:
            if not self._new_read.wait(timeout):
                raise TimeoutError(f"the exporter has begun no read of jobs in {timeout:g} s")
            return self.newest_read

    def _with_moving_log(self, agent_self: bytes) -> bytes:
        """Add a Raft entry for each minute. Otherwise the leader seems to hang, and is not asked for nodes or jobs."""
        minutes = int(self._clock().since(self._created)) // 60
        return with_barriers(agent_self, minutes)

    def _begin_read(self) -> None:
        with self._new_read:
            self.newest_read = Read(time.monotonic())
            self._new_read.notify_all()
        with self._lock:
            self._api.crash(self.looping_jobs, time.time())

    def _query_state(self, target: str) -> tuple[bytes, int]:
        """Make the changes that are due, and return a body with its index."""
        if target.startswith("/v1/nodes"):
            return b"[]", 1
        due = int(self._clock().since(self._began) * self._changes_per_second)
        with self._lock:
            while self._api.changes < due:
                self._api.change()
            return self._api.body(target), self._api.index(target)
