"""The limit of open files, which includes sockets, and how polls and the web server share that limit."""

from __future__ import annotations

import contextlib
import resource
from dataclasses import dataclass

RESERVED_FILES = 200
"""How many open files polls leave to the web server, the log and the configuration."""

NON_WEB_FILES = 50
"""How many of the reserved files are kept for everything but the connections to the web server."""

MIN_CONNECTIONS = 10
"""How many connections the web server accepts, however low the limit is."""

FILES_PER_AGENT = 3
"""How many open files are planned for each agent. This is an estimate, not a limit.

One connection to each agent stays open between polls, and each poll that overlaps another poll opens one more. A client
has two sources that can overlap. A server has three sources, or four with autopilot. A TLS handshake briefly needs a
second file for its connection.
"""

MAX_PLANNED_CLIENTS = 2_500
"""For how many clients of a large fleet files are planned. Their polls are rare, so they need not keep a connection."""


@dataclass(frozen=True, slots=True)
class FileShares:
    """How the open files of the process are shared."""

    limit: int
    """How many files the process may have open."""
    polls: int
    """How many files the polls may use."""
    connections: int
    """How many connections the web server accepts."""


def share_files(limit: int) -> FileShares:
    """Divide a limit of open files between the polls and the web server."""
    # This import loads the web server, which the command "check" does not need.
    from nomad_exporter.http_server.connection_limit import MAX_CONNECTIONS

    polls = files_for_polls(limit)
    spare_files = limit - polls - NON_WEB_FILES
    connections = min(max(spare_files, MIN_CONNECTIONS), MAX_CONNECTIONS)
    return FileShares(limit, polls, connections)


def files_for_polls(limit: int) -> int:
    """Return how many of ``limit`` open files polls may use. With a low limit, polls get half of the files."""
    return max(limit - RESERVED_FILES, limit // 2)


def needed_files(agents: int) -> int:
    """Return the limit of open files that is recommended for this number of agents."""
    return FILES_PER_AGENT * agents + RESERVED_FILES


def raise_file_limit() -> int:
    """Raise the soft limit of open files to the hard limit if the system allows that. Return the new soft limit."""
    _, hard_limit = resource.getrlimit(resource.RLIMIT_NOFILE)
    with contextlib.suppress(OSError, ValueError):  # A sandbox such as seccomp may forbid the call.
        resource.setrlimit(resource.RLIMIT_NOFILE, (hard_limit, hard_limit))
    soft_limit, _ = resource.getrlimit(resource.RLIMIT_NOFILE)
    return soft_limit
