"""The ``HEALTHCHECK`` of the image, which tells whether the exporter in the container still responds.

The check cannot read the container's arguments, and has neither a password nor a client certificate. So it takes the
exporter's ports from ``/proc``, and accepts every reaction of the server except the status 503 of ``/-/healthy``.

The check starts a new Python twice a minute, within the container's limits, and most of its CPU time goes to imports.
So it does without ``contextlib``, ``ipaddress``, ``pathlib`` and ``typing``.
"""

# ruff: noqa: PTH115, PTH123, PTH208  # These rules ask for pathlib.

from __future__ import annotations

import os
import socket
import sys

TIMEOUT_SECONDS = 5.0

_PROGRAM_NAMES = (b"nomad-exporter", b"nomad_exporter")
"""The names of the exporter in a command line, as a script and as a module."""

_TCP_LISTENS = "0A"
"""The state of a listening socket in ``/proc/net/tcp``."""

_UNIX_LISTENS = "00010000"
"""The flags of a listening socket in ``/proc/net/unix``."""

_TCP_TABLES = {"tcp": socket.AF_INET, "tcp6": socket.AF_INET6}
"""The address family of each table in ``/proc/net``."""

_Address = tuple[str, int]
"""An IP address and a TCP port."""


def find_fault(proc: str | os.PathLike[str] = "/proc", timeout: float = TIMEOUT_SECONDS) -> str:
    """Return why the exporter is unhealthy, or an empty text if it is healthy."""
    process_ids = [int(name) for name in os.listdir(proc) if name.isdigit()]
    # The demo has the same name, and listens too. Its exporter is the newer process.
    for process_id in sorted(process_ids, reverse=True):
        inodes = _read_socket_inodes(f"{proc}/{process_id}")
        if not inodes:
            continue  # The kernel needs milliseconds for a table of sockets, even if the table is empty.
        listeners = _find_tcp_listeners(f"{proc}/net", inodes)
        for host, port in listeners:
            fault = _ask(host, port, timeout)
            if fault:
                return f"port {port}: {fault}"
        # A Unix socket cannot be asked, because /proc has only the temporary name to which the exporter has bound it.
        if listeners or _has_unix_listener(f"{proc}/net", inodes):
            return ""
    return "no exporter listens"


def _read_socket_inodes(process: str) -> set[str]:
    """Return the inodes of an exporter's sockets. Return none for another program, or for a process that has ended."""
    try:
        with open(f"{process}/cmdline", "rb") as file:
            arguments = file.read().split(b"\0")
        if not any(argument.endswith(_PROGRAM_NAMES) for argument in arguments):
            return set()
        descriptors = os.listdir(f"{process}/fd")
    except OSError:
        return set()
    inodes = set()
    for descriptor in descriptors:
        try:
            target = os.readlink(f"{process}/fd/{descriptor}")
        except OSError:
            continue  # The exporter has closed the file meanwhile.
        if target.startswith("socket:["):
            inodes.add(target.removeprefix("socket:[").removesuffix("]"))
    return inodes


def _find_tcp_listeners(net: str, inodes: set[str]) -> list[_Address]:
    listeners = []
    for table, family in _TCP_TABLES.items():
        for _, address, _, state, _, _, _, _, _, inode, *_ in _read_table(f"{net}/{table}"):
            if state == _TCP_LISTENS and inode in inodes:
                listeners.append(_parse_address(family, address))
    return listeners


def _has_unix_listener(net: str, inodes: set[str]) -> bool:
    # A line break in the name of a socket gives a row with too few columns.
    rows = [row for row in _read_table(f"{net}/unix") if len(row) > 6]
    return any(flags == _UNIX_LISTENS and inode in inodes for _, _, _, flags, _, _, inode, *_ in rows)


def _read_table(path: str) -> list[list[str]]:
    """Return the rows of a table of sockets, without its heading."""
    try:
        with open(path, errors="replace") as file:
            lines = file.read().splitlines()
    except FileNotFoundError:  # The kernel has no IPv6.
        return []
    return [line.split() for line in lines[1:]]


def _parse_address(family: socket.AddressFamily, text: str) -> _Address:
    """Return the address in a text such as ``0100007F:24E1``, whose host has 32-bit words in the CPU's byte order."""
    host, _, port = text.partition(":")
    words = [int(host[start : start + 8], 16) for start in range(0, len(host), 8)]
    packed = b"".join(word.to_bytes(4, sys.byteorder) for word in words)
    return socket.inet_ntop(family, packed), int(port, 16)


def _ask(host: str, port: int, timeout: float) -> str:
    """Return what is wrong with the server that is bound to ``host`` and ``port``, or an empty text."""
    try:
        with _connect_to_listener(host, port, timeout) as connection:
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


def _connect_to_listener(host: str, port: int, timeout: float) -> socket.socket:
    """Connect to a socket that is bound to ``host``. Use loopback if that host stands for all addresses."""
    if host == "::":
        try:
            return _connect("::1", port, timeout)
        except OSError:
            # A socket for all addresses of IPv6 usually serves IPv4, too, and many containers do not have ::1.
            return _connect("127.0.0.1", port, timeout)
    if host == "0.0.0.0":  # noqa: S104  # Nothing is bound here.
        return _connect("127.0.0.1", port, timeout)
    return _connect(host, port, timeout)


def _connect(host: str, port: int, timeout: float) -> socket.socket:
    # socket.create_connection would import the codec for international host names.
    family = socket.AF_INET6 if ":" in host else socket.AF_INET
    connection = socket.socket(family)
    try:
        connection.settimeout(timeout)
        connection.connect((host, port))
    except OSError:
        connection.close()
        raise
    return connection


def main() -> int:
    """Print the result, and return the exit code that Docker expects."""
    fault = find_fault()
    sys.stdout.write(f"{fault or 'healthy'}\n")
    return 1 if fault else 0


if __name__ == "__main__":
    sys.exit(main())
