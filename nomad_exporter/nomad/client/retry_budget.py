"""The budget for retries after a closed connection, which all clients share.

The retries for one agent can take a hundred connections. If thousands of clients die behind a TCP proxy, retries for
each of them would keep the exporter busy for many minutes, and so delay the report of the outage.
"""

from __future__ import annotations

import threading
from collections.abc import Hashable

MAX_CLIENTS = 10
"""For how many clients requests may be retried in vain within ``PERIOD_SECONDS``."""

PERIOD_SECONDS = 60.0


class RetryBudget:
    """Says whose requests may be retried. Safe for threads."""

    def __init__(self) -> None:
        self._lock = threading.RLock()
        self._expiries: dict[Hashable, float] = {}

    def has_room_for(self, owner: Hashable, now: float) -> bool:
        """Return whether ``owner`` has a share, or could take one. ``now`` is in monotonic seconds."""
        with self._lock:
            self._expiries = {each: expiry for each, expiry in self._expiries.items() if expiry > now}
            return owner in self._expiries or len(self._expiries) < MAX_CLIENTS

    def take(self, owner: Hashable, now: float) -> bool:
        """Give ``owner`` a share, if one is left. Return whether it has a share."""
        with self._lock:
            if self.has_room_for(owner, now):
                self._expiries.setdefault(owner, now + PERIOD_SECONDS)
            return owner in self._expiries

    def give_back(self, owner: Hashable) -> None:
        """Free the share of ``owner``, if it has one."""
        with self._lock:
            self._expiries.pop(owner, None)
