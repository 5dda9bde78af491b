"""What it costs to judge the loss of each client, beside the whole exporter in the same region.

The exporter runs as in ``discovered.py``, with mutual TLS and the default settings. Its CPU time is measured for one
minute after its first read of the room, while no job changes, and is scaled to an hour. That time includes the work
of reporting the result.

The exporter would wait 15 minutes between two reads. So the benchmark then makes the reads of one hour in its own
thread, with the exporter's code and real requests to the same server. Before each later read, ``CHANGED_JOBS`` are
scaled. ``room_layout.py`` describes the region.

- ``added %``: the CPU time of the first read and the three later reads, as a share of ``exporter CPU s/h``
- ``first``, ``later``: the first read, and the mean of the later reads, which reuse the versions of unchanged jobs
- ``short clients``: the clients whose loss would leave a service without room, in the first read
"""

from __future__ import annotations

import gc
import time
from collections.abc import Iterator
from contextlib import ExitStack, closing
from functools import partial
from pathlib import Path
from statistics import mean
from typing import Any, NamedTuple

from nomad_exporter.app.jobs import ROOM_READ_SECONDS
from nomad_exporter.app.process import GC_THRESHOLDS
from nomad_exporter.base.clock import now
from nomad_exporter.config.parsers import agent_url
from nomad_exporter.drain.room.model import PAUSE_SECONDS, Room
from nomad_exporter.drain.room.read import read_room
from nomad_exporter.jobs.read.options import JobOptions
from nomad_exporter.jobs.read.source import read_jobs
from nomad_exporter.nodes.judge.all_nodes import judge_nodes
from nomad_exporter.nodes.read.source import read_node_list
from nomad_exporter.nomad.agent import Agent, Tls
from nomad_exporter.nomad.client.credentials import SharedCredentials
from nomad_exporter.nomad.client.network import Network
from nomad_exporter.nomad.client.transport import Transport
from nomad_exporter.nomad.failures import Failure
from nomad_exporter.nomad.reply import Reply, Send
from nomad_exporter.nomad.session import Session
from tools.bench import discovered
from tools.bench.builds import Rows
from tools.bench.certificates import exporter_settings
from tools.bench.room_layout import Layout, RoomAPI

HOUR = 3600
CHANGED_JOBS = 5

_OPTIONS = JobOptions(version="2.0.5")


class Read(NamedTuple):
    """The result and the cost of one read of the room."""

    room: Room
    requests: int
    cpu_seconds: float


def measure(server: str, client: str, layout: Layout) -> Rows:
    """Return the row of a region with this layout."""
    api = RoomAPI(layout, time.time())
    with ExitStack() as stack:
        setup = stack.enter_context(discovered.running_setup(server, client, layout.clients, api, None))
        exporter_seconds = HOUR * discovered.measure_cost(setup)["cores"]
        stack.callback(gc.set_threshold, *gc.get_threshold())
        gc.set_threshold(*GC_THRESHOLDS)
        transport = stack.enter_context(closing(_connect(setup)))
        first, *later = read_for_an_hour(api, transport.get)
    figures = {
        "added %": 100 * sum(read.cpu_seconds for read in (first, *later)) / exporter_seconds,
        "exporter CPU s/h": exporter_seconds,
        "first, requests": first.requests,
        "first, CPU ms": 1000 * first.cpu_seconds,
        "later, requests": mean(read.requests for read in later),
        "later, CPU ms": 1000 * mean(read.cpu_seconds for read in later),
        "short clients": len(first.room.names),
    }
    return {str(layout): figures}


def read_for_an_hour(api: RoomAPI, send: Send) -> Iterator[Read]:
    """Yield the reads of an hour, and change some jobs after each read. ``send`` asks the server of ``api``."""
    paths = []

    def send_and_count(path: str, *arguments: Any, **options: Any) -> Reply | Failure:
        paths.append(path)
        return send(path, *arguments, **options)

    new_session = partial(Session, send_and_count, now, ROOM_READ_SECONDS)
    room = Room()
    for _ in range(round(HOUR / PAUSE_SECONDS)):
        jobs = read_jobs(new_session(), _OPTIONS, None)
        nodes = read_node_list(new_session(), None)
        if isinstance(jobs, Failure) or isinstance(nodes, Failure):
            raise RuntimeError("the jobs or the nodes were not read")  # noqa: TRY004  # No type is wrong.
        judged_nodes = judge_nodes(nodes, None, time.time())
        paths.clear()
        began = time.thread_time()
        room = read_room(new_session(), _OPTIONS, jobs, judged_nodes, room)
        cpu_seconds = time.thread_time() - began
        # A read that has given up would look cheap.
        if room.outdated_at or room.exemption:
            raise RuntimeError(f"the room was not judged: {room.failure or room.exemption}")
        yield Read(room, len(paths), cpu_seconds)
        for _ in range(CHANGED_JOBS):
            api.change()


def _connect(setup: discovered.Setup) -> Transport:
    files: dict[str, Any] = {key: Path(file) for key, file in exporter_settings(setup.certificates).items()}
    agent = Agent("server", agent_url(setup.region.url).address, tls=Tls(**files))
    return Transport(agent, SharedCredentials(), Network())
