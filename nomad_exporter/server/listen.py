"""Addresses to listen on, and the sockets bound to them."""

from __future__ import annotations

import errno
import os
import re
import socket
from collections.abc import MutableMapping
from dataclasses import dataclass
from pathlib import Path


@dataclass(frozen=True, slots=True)
class Listen:
    """An address to listen on: a TCP host and port, or the path of a Unix socket. An empty host means all addresses."""

    host: str = ""
    port: int = 0
    path: str = ""

    def __str__(self) -> str:
        if self.path:
            return f"unix:{self.path}"
        return f"[{self.host}]:{self.port}" if ":" in self.host else f"{self.host}:{self.port}"


class CannotListen(Exception):
    """An address cannot be listened on; the text is the address and the cause."""


DEFAULT_MODE = 0o660
"""The mode of a Unix socket: its owner and its group may connect."""

MAX_PATH = 107
"""The maximum length of the path of a Unix socket, in bytes: no client could connect to a longer one."""


class _RenamedSocket(socket.socket):
    """A Unix socket whose file was renamed to ``path``. The system still reports the name that it was bound to."""

    def __init__(self, path: Path) -> None:
        super().__init__(socket.AF_UNIX, socket.SOCK_STREAM)
        self.path = path


def listen(address: Listen, mode: int = DEFAULT_MODE) -> socket.socket:
    """Return a socket that listens on ``address``; a Unix socket has this ``mode``. Raise CannotListen if it cannot."""
    try:
        return _unix(Path(address.path), mode) if address.path else _tcp(address.host, address.port)
    except OSError as error:
        raise CannotListen(f"{address}: {_cause(error)}") from None
    except UnicodeError:
        raise CannotListen(f"{address}: not a host name") from None


def address_of(bound: socket.socket) -> Listen:
    """Return the address at which clients reach a socket; the system may have chosen the port."""
    if isinstance(bound, _RenamedSocket):
        return Listen(path=str(bound.path))
    name = bound.getsockname()
    if isinstance(name, bytes):  # In the abstract namespace, which systemd and ss write with an @.
        return Listen(path="@" + name[1:].decode(errors="backslashreplace"))
    return Listen(path=name) if isinstance(name, str) else Listen(str(name[0]), name[1])


def inherited(environment: MutableMapping[str, str] = os.environ) -> list[socket.socket]:
    """Return the listening sockets that systemd has passed to this process, and remove its variables.

    Raises CannotListen if one of them is anything else; the text names the socket.
    """
    is_ours = environment.pop("LISTEN_PID", "") == str(os.getpid())
    number, names = environment.pop("LISTEN_FDS", "0"), environment.pop("LISTEN_FDNAMES", "")
    if not is_ours:
        return []
    if not re.fullmatch(r"[0-9]{1,9}", number):
        raise CannotListen(f"LISTEN_FDS must be a number (got {number!r})")
    known = dict(enumerate(names.split(":")))
    return [_inherit(_FIRST_INHERITED + index, known.get(index, "")) for index in range(int(number))]


def _inherit(descriptor: int, name: str) -> socket.socket:
    name = name or f"file descriptor {descriptor}"
    try:
        passed = socket.socket(fileno=descriptor)
    except OSError as error:
        raise CannotListen(f"{name}: {_cause(error)}") from None
    # No other kind of connection can carry HTTP here.
    is_stream = passed.family in _FAMILIES and passed.type == socket.SOCK_STREAM
    if is_stream and passed.getsockopt(socket.SOL_SOCKET, socket.SO_ACCEPTCONN):
        return passed
    address = address_of(passed)
    passed.close()
    raise CannotListen(f"{name}{f' ({address})' if address != Listen() else ''} accepts no connections")


_FIRST_INHERITED = 3
"""The first file descriptor after the standard streams, as sd_listen_fds(3) defines."""

_FAMILIES = {socket.AF_INET, socket.AF_INET6, socket.AF_UNIX}


def _cause(error: OSError) -> str:
    """Return the system's error message, without the address that Python appends."""
    return os.strerror(error.errno) if error.errno and error.errno > 0 else error.strerror or str(error)


def _tcp(host: str, port: int) -> socket.socket:
    if host:
        family = socket.getaddrinfo(host, port, type=socket.SOCK_STREAM, flags=socket.AI_PASSIVE)[0][0]
        return socket.create_server((host, port), family=family, backlog=1024)
    if socket.has_dualstack_ipv6():
        return socket.create_server(("", port), family=socket.AF_INET6, backlog=1024, dualstack_ipv6=True)
    return socket.create_server(("", port), backlog=1024)


def _unix(path: Path, mode: int) -> socket.socket:
    """Return a Unix socket that listens on ``path``, in place of a socket on which no process listens."""
    if len(os.fsencode(path)) > MAX_PATH:
        raise OSError(errno.ENAMETOOLONG, os.strerror(errno.ENAMETOOLONG))
    if path.is_symlink() or path.exists():
        _require_stale(path)
    # Under a name of its own, nobody can connect before the socket has its mode and listens.
    temporary = path.with_name(f".{os.getpid()}")
    bound = _RenamedSocket(path)
    try:
        bound.bind(str(temporary))
        temporary.chmod(mode)
        bound.listen(1024)
        temporary.rename(path)
    except OSError:
        bound.close()
        temporary.unlink(missing_ok=True)
        raise
    return bound


def _require_stale(path: Path) -> None:
    """Raise OSError unless ``path`` is a socket that a crashed exporter has left behind."""
    is_socket = path.is_socket() and not path.is_symlink()
    with socket.socket(socket.AF_UNIX, socket.SOCK_STREAM) as probe:
        probe.settimeout(1)
        if not is_socket or probe.connect_ex(str(path)) != errno.ECONNREFUSED:
            raise OSError(errno.EADDRINUSE, os.strerror(errno.EADDRINUSE))
