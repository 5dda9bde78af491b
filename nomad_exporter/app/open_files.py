"""Open files, connections included: how many the process may have, and how polls and clients share them."""

from __future__ import annotations

import contextlib
import resource
from dataclasses import dataclass

RESERVED_FILES = 200
"""How many open files polls leave to the web server, the log and the configuration."""

OTHER_FILES = 50
"""How many of the reserved files are no connections of clients."""

FILES_PER_AGENT = 3
"""How many connections to one agent are open at the same time, one for each of its poll jobs."""


@dataclass(frozen=True, slots=True)
class FileShares:
    """The shares of ``limit`` open files: those of ``polls``, and the ``connections`` of clients."""

    limit: int
    polls: int
    connections: int


def share_files(limit: int) -> FileShares:
    """Return the shares of a limit. With few files, polls leave half of them, and ten clients can connect."""
    # Imported here: it loads the web server, which the command check does not need.
    from nomad_exporter.server.protocol import MAX_CONNECTIONS

    polls = files_for_polls(limit)
    return FileShares(limit, polls, min(MAX_CONNECTIONS, max(limit - polls - OTHER_FILES, 10)))


def files_for_polls(limit: int) -> int:
    """Return how many of ``limit`` open files polls may use."""
    return max(limit - RESERVED_FILES, limit // 2)


def needed_files(agents: int) -> int:
    """Return the limit that is high enough to poll this number of agents."""
    return FILES_PER_AGENT * agents + RESERVED_FILES


def raise_file_limit() -> int:
    """Raise the soft limit of open files, sockets included, to the hard limit if allowed; return the soft limit."""
    _, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    with contextlib.suppress(OSError, ValueError):  # Refused, for example by seccomp.
        resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
    return resource.getrlimit(resource.RLIMIT_NOFILE)[0]
