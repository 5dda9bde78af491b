"""The desk at which all tasks report.

A task is only a shell that connects to the desk, says who it is, and waits for its exit code. As long as the
connection is open, the task lives, and a thread of the desk answers the checks at the task's port. So hundreds of
tasks fit on a small machine, and the drill knows when each of them serves without asking Nomad.
"""

from __future__ import annotations

import contextlib
import selectors
import socket
import threading
import time
from collections.abc import Iterator
from socketserver import StreamRequestHandler, ThreadingTCPServer

from tools.drill_nomad.agents import HOST
from tools.drill_nomad.histories.shapes import Role
from tools.drill_nomad.histories.truth import Process, Server
from tools.drill_nomad.histories.world import World

_TICK_SECONDS = 1.0


class Desk(ThreadingTCPServer):
    """Lets tasks behave as the world of their job says. A task whose job has no world exits."""

    daemon_threads = True
    request_queue_size = socket.SOMAXCONN

    def __init__(self) -> None:
        super().__init__((HOST, 0), _Task)
        self.port = self.server_address[1]
        self.worlds: dict[str, World] = {}


@contextlib.contextmanager
def open_desk() -> Iterator[Desk]:
    """Run a desk within the block."""
    with Desk() as desk:
        threading.Thread(target=desk.serve_forever, daemon=True).start()
        try:
            yield desk
        finally:
            desk.shutdown()


class _Task(StreamRequestHandler):
    server: Desk

    def handle(self) -> None:
        line = self.rfile.readline().decode().strip()
        if not line:
            return  # Nomad has killed the task in its first moment.
        job, group, role, allocation, release, client, port = line.split(",")
        world = self.server.worlds.get(job)
        if world is None:
            return
        process = world.start(Role(role), Server(group, int(release), allocation, client))
        with contextlib.ExitStack() as stack, contextlib.suppress(ConnectionError):
            stack.callback(world.set_working, process, is_working=False)
            selector = stack.enter_context(selectors.PollSelector())
            selector.register(self.connection, selectors.EVENT_READ)
            if port and process.role is Role.APP:
                listener = stack.enter_context(socket.create_server((HOST, int(port)), reuse_port=True))
                selector.register(listener, selectors.EVENT_READ, listener)
            self._live(job, world, process, selector)

    def _live(self, job: str, world: World, process: Process, selector: selectors.BaseSelector) -> None:
        while job in self.server.worlds:
            behaviour = world.behaviour_of(process)
            age = time.monotonic() - process.started
            if age >= behaviour.exits_after:
                self.wfile.write(b"%d\n" % behaviour.exit_code)
                return
            world.set_working(process, is_working=age >= behaviour.works_after)
            for key, _ in selector.select(_TICK_SECONDS):
                if key.fileobj is self.connection:
                    return  # The task sends nothing more, so it has ended.
                _answer_check(key.data, is_serving=process.server in world.truths[-1].servers)


def _answer_check(listener: socket.socket, *, is_serving: bool) -> None:
    status = b"200 OK" if is_serving else b"503 Service Unavailable"
    connection, _ = listener.accept()
    with connection, contextlib.suppress(OSError):  # Nomad cancels the checks of an allocation that stops.
        connection.settimeout(5.0)
        connection.recv(4096)
        connection.sendall(b"HTTP/1.0 %b\r\nContent-Length: 0\r\n\r\n" % status)
