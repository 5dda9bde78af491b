"""Addresses to listen on, and the sockets bound to them."""

from __future__ import annotations

import errno
import os
import re
import socket
import stat
from collections.abc import MutableMapping
from dataclasses import dataclass
from pathlib import Path

DEFAULT_MODE = 0o660
"""The mode of a Unix socket, which lets its owner and its group connect."""

MAX_PATH = 107
"""The maximum length of the path of a Unix socket, in bytes. No client could connect to a longer path."""

_BACKLOG = 1024
"""How many connections can wait to be accepted."""

_FIRST_INHERITED = 3
"""The file descriptor of the first socket that systemd passes, as sd_listen_fds(3) defines."""

_HTTP_FAMILIES = {socket.AF_INET, socket.AF_INET6, socket.AF_UNIX}
"""The address families on which the server can serve HTTP."""


@dataclass(frozen=True, slots=True)
class Listen:
    """An address to listen on: a TCP host and port, or the path of a Unix socket. An empty host means all addresses."""

    host: str = ""
    port: int = 0
    path: str = ""

    def __str__(self) -> str:
        if self.path:
            return f"unix:{self.path}"
        if ":" in self.host:  # IPv6
            return f"[{self.host}]:{self.port}"
        return f"{self.host}:{self.port}"


class CannotListen(Exception):
    """The exporter cannot listen on an address. The message has the address and the cause."""


class _RenamedSocket(socket.socket):
    """A Unix socket whose file was renamed to ``path``. The system still reports the name that it was bound to."""

    def __init__(self, path: Path) -> None:
        super().__init__(socket.AF_UNIX, socket.SOCK_STREAM)
        self.path = path


def listen(address: Listen, mode: int = DEFAULT_MODE) -> socket.socket:
    """Return a socket that listens on ``address``, or raise CannotListen. ``mode`` applies to a Unix socket."""
    try:
        if address.path:
            return _listen_on_unix(Path(address.path), mode)
        return _listen_on_tcp(address.host, address.port)
    except OSError as error:
        raise CannotListen(f"{address}: {_cause(error)}") from None
    except UnicodeError:
        raise CannotListen(f"{address}: not a host name") from None


def address_of(bound: socket.socket) -> Listen:
    """Return the address at which clients reach a socket. For port 0, it has the port that the system chose."""
    if isinstance(bound, _RenamedSocket):
        return Listen(path=str(bound.path))
    name = bound.getsockname()
    if isinstance(name, bytes):  # In the abstract namespace, which systemd and ss write with an @.
        return Listen(path="@" + name[1:].decode(errors="backslashreplace"))
    if isinstance(name, str):
        return Listen(path=name)
    host, port, *_ = name
    return Listen(str(host), port)


def inherited(environment: MutableMapping[str, str] = os.environ) -> list[socket.socket]:
    """Return the listening sockets that systemd has passed to this process, and remove systemd's variables.

    Raise CannotListen if a passed file descriptor is not a listening stream socket.
    """
    process_id = environment.pop("LISTEN_PID", "")
    count = environment.pop("LISTEN_FDS", "0")
    names = environment.pop("LISTEN_FDNAMES", "").split(":")
    if process_id != str(os.getpid()):  # The variables were meant for a parent process.
        return []
    if not re.fullmatch(r"[0-9]{1,9}", count):
        raise CannotListen(f"LISTEN_FDS must be a number (got {count!r})")
    name_by_index = dict(enumerate(names))
    return [_inherit(_FIRST_INHERITED + index, name_by_index.get(index, "")) for index in range(int(count))]


def _inherit(descriptor: int, name: str) -> socket.socket:
    """Return the listening socket with this file descriptor. ``name`` is its name in errors, and may be empty."""
    name = name or f"file descriptor {descriptor}"
    try:
        passed = socket.socket(fileno=descriptor)
    except OSError as error:
        raise CannotListen(f"{name}: {_cause(error)}") from None
    can_carry_http = passed.family in _HTTP_FAMILIES and passed.type == socket.SOCK_STREAM
    if can_carry_http and passed.getsockopt(socket.SOL_SOCKET, socket.SO_ACCEPTCONN):
        return passed
    address = address_of(passed)
    passed.close()
    if address != Listen():
        name += f" ({address})"
    raise CannotListen(f"{name} accepts no connections")


def _cause(error: OSError) -> str:
    """Return the system's error message, without the address that Python appends."""
    if error.errno and error.errno > 0:  # The errors of name resolution have negative numbers.
        return os.strerror(error.errno)
    return error.strerror or str(error)


def _listen_on_tcp(host: str, port: int) -> socket.socket:
    if host:
        addresses = socket.getaddrinfo(host, port, type=socket.SOCK_STREAM, flags=socket.AI_PASSIVE)
        family, *_ = addresses[0]
        return socket.create_server((host, port), family=family, backlog=_BACKLOG)
    if socket.has_dualstack_ipv6():
        return socket.create_server(("", port), family=socket.AF_INET6, backlog=_BACKLOG, dualstack_ipv6=True)
    return socket.create_server(("", port), backlog=_BACKLOG)


def _listen_on_unix(path: Path, mode: int) -> socket.socket:
    """Return a Unix socket that listens on ``path``. Replace an old socket there if no process listens on it."""
    if len(os.fsencode(path)) > MAX_PATH:
        raise OSError(errno.ENAMETOOLONG, os.strerror(errno.ENAMETOOLONG))
    if os.path.lexists(path):
        _require_stale(path)
    # Bind to a temporary name, so that no client connects before the socket has its mode and listens.
    temporary = path.with_name(f".{os.getpid()}")
    bound = _RenamedSocket(path)
    try:
        bound.bind(str(temporary))
        temporary.chmod(mode)
        bound.listen(_BACKLOG)
        temporary.rename(path)
    except OSError:
        bound.close()
        temporary.unlink(missing_ok=True)
        raise
    return bound


def _require_stale(path: Path) -> None:
    """Raise OSError unless ``path`` is a socket that a crashed exporter has left behind."""
    is_socket = stat.S_ISSOCK(path.lstat().st_mode)
    with socket.socket(socket.AF_UNIX, socket.SOCK_STREAM) as probe:
        probe.settimeout(1)
        if not is_socket or probe.connect_ex(str(path)) != errno.ECONNREFUSED:
            raise OSError(errno.EADDRINUSE, os.strerror(errno.EADDRINUSE))
