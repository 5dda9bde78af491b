"""The ``HEALTHCHECK`` of the image, which tells whether the exporter in the container still responds.

The check cannot read the container's arguments, and has neither a password nor a client certificate. So it takes the
exporter's ports from ``/proc``, and accepts every reaction of the server except the status 503 of ``/-/healthy``.
It imports only the standard library, because it runs twice a minute within the container's limit of memory.
"""

from __future__ import annotations

import socket
import sys
from collections.abc import Collection, Iterator
from contextlib import suppress
from ipaddress import IPv4Address, IPv6Address, ip_address
from pathlib import Path
from typing import NamedTuple

TIMEOUT_SECONDS = 5.0

_PROGRAM_NAMES = (b"nomad-exporter", b"nomad_exporter")
"""The names of the exporter in a command line, as a script and as a module."""

_TCP_LISTENS = "0A"
"""The state of a listening socket in ``/proc/net/tcp``."""

_UNIX_LISTENS = "00010000"
"""The flags of a listening socket in ``/proc/net/unix``."""


class _Port(NamedTuple):
    """A TCP port, and the IP address to which it is bound."""

    host: IPv4Address | IPv6Address
    number: int


def find_fault(proc: Path = Path("/proc"), timeout: float = TIMEOUT_SECONDS) -> str:
    """Return why the exporter is unhealthy, or an empty text if it is healthy."""
    # The demo has the same name, and listens too. Its exporter is the newer process.
    for process in sorted(proc.glob("[0-9]*"), key=lambda path: int(path.name), reverse=True):
        inodes = _read_socket_inodes(process)
        ports = list(_find_ports(proc, inodes))
        for port in ports:
            fault = _ask(port, timeout)
            if fault:
                return f"port {port.number}: {fault}"
        # A Unix socket cannot be asked, because /proc has only the temporary name to which the exporter has bound it.
        if ports or _has_unix_listener(proc, inodes):
            return ""
    return "no exporter listens"


def _read_socket_inodes(process: Path) -> set[str]:
    """Return the inodes of an exporter's sockets. Return none for another program, or for a process that has ended."""
    try:
        arguments = (process / "cmdline").read_bytes().split(b"\0")
        if not any(argument.endswith(_PROGRAM_NAMES) for argument in arguments):
            return set()
        descriptors = list((process / "fd").iterdir())
    except OSError:
        return set()
    inodes = set()
    for descriptor in descriptors:
        with suppress(OSError):  # The exporter has closed the file meanwhile.
            target = descriptor.readlink().name
            if target.startswith("socket:["):
                inodes.add(target.removeprefix("socket:[").removesuffix("]"))
    return inodes


def _find_ports(proc: Path, inodes: Collection[str]) -> Iterator[_Port]:
    for table in ("tcp", "tcp6"):
        for _, address, _, state, _, _, _, _, _, inode, *_ in _read_table(proc, table):
            if state == _TCP_LISTENS and inode in inodes:
                yield _parse_port(address)


def _has_unix_listener(proc: Path, inodes: Collection[str]) -> bool:
    # A line break in the name of a socket gives a row with too few columns.
    rows = [row for row in _read_table(proc, "unix") if len(row) > 6]
    return any(flags == _UNIX_LISTENS and inode in inodes for _, _, _, flags, _, _, inode, *_ in rows)


def _read_table(proc: Path, name: str) -> list[list[str]]:
    """Return the rows of a table of sockets, without its heading."""
    try:
        lines = (proc / "net" / name).read_text(errors="replace").splitlines()
    except FileNotFoundError:  # The kernel has no IPv6.
        return []
    return [line.split() for line in lines[1:]]


def _parse_port(address: str) -> _Port:
    """Return the port in a text such as ``0100007F:24E1``, whose host has words of 32 bits in the CPU's byte order."""
    host, _, number = address.partition(":")
    words = [int(host[start : start + 8], 16) for start in range(0, len(host), 8)]
    packed = b"".join(word.to_bytes(4, sys.byteorder) for word in words)
    return _Port(ip_address(packed), int(number, 16))


def _ask(port: _Port, timeout: float) -> str:
    """Return what is wrong with the server at ``port``, or an empty text."""
    try:
        with _connect(port, timeout) as connection:
            connection.sendall(b"GET /-/healthy HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n")
            response = connection.recv(4096)
    except ConnectionResetError:
        # A server with TLS ends the connection, which a hanging server cannot do.
        return ""
    except OSError as error:
        return f"no response ({error})"
    if response.startswith(b"HTTP/1.1 503"):
        return "/-/healthy answers 503, because the exporter has stopped polling"
    return ""


def _connect(port: _Port, timeout: float) -> socket.socket:
    if not port.host.is_unspecified:
        return socket.create_connection((str(port.host), port.number), timeout)
    # A socket for all addresses of IPv6 usually serves IPv4, too, and many containers do not have ::1.
    if port.host.version == 6:
        with suppress(OSError):
            return socket.create_connection(("::1", port.number), timeout)
    return socket.create_connection(("127.0.0.1", port.number), timeout)


def main() -> int:
    """Print the result, and return the exit code that Docker expects."""
    fault = find_fault()
    sys.stdout.write(f"{fault or 'healthy'}\n")
    return 1 if fault else 0


if __name__ == "__main__":
    sys.exit(main())
