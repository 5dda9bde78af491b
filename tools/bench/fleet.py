"""A fleet of agents that respond at once with recorded bytes, so that only the exporter's own cost is measured.

One process serves all agents, each at an address of its own in 127.0.0.0/8. ``python -m tools.bench.fleet RECORDING``
prints the port, and ends with its standard input. With a folder of certificates as second argument, the agents require
mutual TLS. A line of input such as ``dead 0 20`` lets the agents with the numbers 0 to 19 fail.
"""

from __future__ import annotations

import asyncio
import itertools
import json
import os
import re
import resource
import socket
import subprocess
import sys
import time
from collections.abc import Awaitable, Iterator, Mapping
from contextlib import contextmanager, suppress
from email.utils import formatdate
from enum import StrEnum
from pathlib import Path
from typing import IO, NamedTuple, cast

import uvloop

from nomad_exporter.nodes.read.source import FIRST_PAGE
from tests.support.recordings import NO_NODES, situation, with_barriers
from tools.bench.certificates import agent_context
from tools.bench.nodes import node_host, node_id

Responses = dict[bytes, Iterator[bytes]]
"""The responses to each path, in turn without end."""


class Fault(StrEnum):
    """How an agent fails."""

    DEAD = "dead"
    """It resets every connection."""
    FROZEN = "frozen"
    """It accepts requests, and never responds."""


class Fleet(NamedTuple):
    """A running fleet: the port of its agents, and the input of its process."""

    port: int
    commands: IO[str]

    def fail(self, fault: Fault, numbers: range) -> None:
        """Let the agents with these numbers fail from now on."""
        print(fault, numbers.start, numbers.stop, file=self.commands, flush=True)


@contextmanager
def on_core(number: int) -> Iterator[None]:
    """Run this thread, and the processes that it starts in the block, on one core of several."""
    before = os.sched_getaffinity(0)
    os.sched_setaffinity(0, {sorted(before)[number % len(before)]})
    try:
        yield
    finally:
        os.sched_setaffinity(0, before)


@contextmanager
def running(recording: str) -> Iterator[int]:
    """Run a fleet of a recorded agent within the block, and return its port."""
    with controlled(recording) as fleet:
        yield fleet.port


@contextmanager
def controlled(recording: str, *certificates: Path) -> Iterator[Fleet]:
    """Run a fleet of a recorded agent on the second core within the block."""
    command = [sys.executable, "-m", "tools.bench.fleet", recording, *map(str, certificates)]
    with on_core(1):
        process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
    with process:
        assert process.stdin
        assert process.stdout
        yield Fleet(int(process.stdout.readline()), process.stdin)
        process.stdin.close()


def write_config(folder: Path, port: int, agents: int) -> Path:
    """Write a configuration file that lists so many ``agents`` as clients."""
    file = folder / f"{agents}-{port}.yml"
    fleet = [{"name": f"c{number}", "address": f"http://{node_host(number)}:{port}"} for number in range(agents)]
    file.write_text(json.dumps({"defaults": {"role": "client"}, "agents": fleet}))  # JSON is YAML, too.
    return file


_ANY_NODE_ID = b"xxxxxxxx-0000-4000-8000-000000000000"
"""The placeholder in the responses, which is as long as a node ID."""

_MAX_UNCHUNKED_BYTES = 2048
"""Go sends a longer body in chunks."""


def _variants(status: int | None, body: bytes) -> Iterator[bytes]:
    """Yield a response to ``self`` with another number of goroutines each time, as real agents do; others repeat.

    The Raft indexes of a server grow once a minute. Otherwise the exporter would soon find that the server is stuck.
    """
    body = re.sub(rb'(?<="node_id": ")[^"]+', _ANY_NODE_ID, body)
    has_raft_indexes = b'"commit_index"' in body
    began = time.monotonic()
    for n in itertools.cycle(range(100, 200)):
        new = body.replace(b'"goroutines": "', b'"goroutines": "%d' % n)
        if has_raft_indexes:
            new = with_barriers(new, int(time.monotonic() - began) // 60)
        yield _like_nomad(status or 0, new)


def _like_nomad(status: int, body: bytes) -> bytes:
    """Return a response with the headers and the framing of Nomad, because reading them is part of the cost."""
    head = b"HTTP/1.1 %d OK\r\nContent-Type: application/json\r\nVary: Accept-Encoding\r\n" % status
    head += b"Date: %b\r\n" % formatdate(usegmt=True).encode()
    if len(body) > _MAX_UNCHUNKED_BYTES:
        return b"%bTransfer-Encoding: chunked\r\n\r\n%x\r\n%b\r\n0\r\n\r\n" % (head, len(body), body)
    return b"%bContent-Length: %d\r\n\r\n%b" % (head, len(body), body)


class _Connection(asyncio.Protocol):
    """A connection to an agent, on which a request follows only after the response to the one before."""

    def __init__(self, responses: Responses, faults: Mapping[int, Fault]) -> None:
        self._faults = faults
        self._responses = responses

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast(asyncio.WriteTransport, transport)
        self._number = _number_at(transport.get_extra_info("sockname")[0])
        self._node_id = node_id(self._number).encode()  # A discovered client must have the ID of its node.

    def data_received(self, data: bytes) -> None:
        fault = self._faults.get(self._number)
        if fault is Fault.DEAD:
            self._transport.abort()
        elif fault is None:
            response = next(self._responses[data.split(b" ", 2)[1]])
            self._transport.write(response.replace(_ANY_NODE_ID, self._node_id))


def _number_at(host: str) -> int:
    _, _, high, low = map(int, host.split("."))
    return high * 250 + low - 1


async def _ignoring_resets(connect: Awaitable[object]) -> None:
    with suppress(OSError):  # An overloaded exporter gives up in the middle of a handshake.
        await connect


async def _serve(recording: str, *certificates: str) -> None:
    answers = {**situation(recording).answers, FIRST_PAGE: NO_NODES}
    responses = {path.encode(): _variants(each.status, each.body) for path, each in answers.items()}
    faults: dict[int, Fault] = {}
    loop = asyncio.get_running_loop()
    context = agent_context(Path(*certificates), "client") if certificates else None
    listener = socket.create_server(("0.0.0.0", 0), backlog=4096)  # noqa: S104  # 127/8
    listener.setblocking(False)
    tasks = set()

    async def accept() -> None:
        while True:
            sock, _ = await loop.sock_accept(listener)
            # An agent that has failed makes no handshake either.
            own_context = None if _number_at(sock.getsockname()[0]) in faults else context
            connect = loop.connect_accepted_socket(lambda: _Connection(responses, faults), sock, ssl=own_context)
            task = loop.create_task(_ignoring_resets(connect))
            tasks.add(task)
            task.add_done_callback(tasks.discard)

    tasks.add(loop.create_task(accept()))
    print(listener.getsockname()[1], flush=True)
    while line := await loop.run_in_executor(None, sys.stdin.readline):
        fault, start, stop = line.split()
        faults.update(dict.fromkeys(range(int(start), int(stop)), Fault(fault)))


if __name__ == "__main__":
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    uvloop.run(_serve(*sys.argv[1:]))
