"""The limit on the number of connections, and which connection is closed when the limit is exceeded."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection
from typing import Protocol, TypeVar

MAX_CONNECTIONS = 150
"""The maximum number of connections of all clients together. Each connection is an open file."""

MAX_SHARE = 2 / 3
"""The share of the connections that one client may have. All clients of a Unix socket count as one client."""


class CountedConnection(Protocol):
    """A connection of a client."""

    @property
    def host(self) -> str:
        """The address of the client."""

    @property
    def began(self) -> float:
        """When the connection was accepted."""

    @property
    def is_idle(self) -> bool:
        """Whether no request is waiting for its response."""


C = TypeVar("C", bound=CountedConnection)


def find_surplus(connections: Collection[C], new: C, limit: int = MAX_CONNECTIONS) -> C | None:
    """Return the connection to close now that ``new`` was added to ``connections``, or None if there is room.

    If the client of ``new`` exceeds its share, that client loses a connection. If only the total exceeds ``limit``, the
    client with the most connections loses one. The client loses its oldest idle connection. If it has no idle
    connection, ``new`` is closed instead.
    """
    counts = Counter(connection.host for connection in connections)
    if counts[new.host] > limit * MAX_SHARE:
        host = new.host
    elif len(connections) > limit:
        [(host, _)] = counts.most_common(1)
    else:
        return None
    others = [connection for connection in connections if connection.host == host and connection is not new]
    idle = [connection for connection in others if connection.is_idle]
    return min(idle, key=lambda connection: connection.began, default=new)
