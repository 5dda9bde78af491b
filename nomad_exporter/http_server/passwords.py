"""Verifies passwords. bcrypt is slow by design, so it runs in a lane, and correct passwords are cached."""

from __future__ import annotations

import hashlib
import os
from collections.abc import Mapping
from functools import partial

from nomad_exporter.http_server.http import Request
from nomad_exporter.http_server.lanes import ClientLeft, Lane

MAX_VERIFIED = 100
"""How many correct passwords are cached. Prometheus sends its password with every scrape."""

MAX_PASSWORD_BYTES = 72
"""How many bytes of a password bcrypt uses."""

_DUMMY_SALT = b"." * 22


class Passwords:
    """Verifies passwords one after the other. A correct password needs bcrypt only the first time."""

    def __init__(self) -> None:
        self._digest_key = os.urandom(32)
        self._verified: dict[bytes, None] = {}  # A set of cache keys that keeps their order.
        self._lane = Lane[bool]()

    async def verify(self, users: Mapping[str, str], user: str, password: bytes, request: Request) -> bool:
        """Return whether ``password`` is the password of ``user``.

        ``users`` maps each user to a bcrypt hash, and must not be empty. Return False as soon as the client of
        ``request`` closes its connection.
        """
        hashed = users.get(user, "")
        cache_key = self._cache_key(user, hashed, password)
        if hashed and cache_key in self._verified:
            return True
        highest_cost = max(_cost(other_hash) for other_hash in users.values())
        check = partial(_matches, password, hashed, highest_cost)
        # All unknown users share one turn in the lane, so that guessing names does not hold up a real user.
        turn = user if hashed else None
        try:
            is_correct = await self._lane.run(request, cache_key, check, turn)
        except ClientLeft:
            return False
        if is_correct:
            self._remember(cache_key)
        return is_correct

    def _remember(self, cache_key: bytes) -> None:
        self._verified[cache_key] = None
        if len(self._verified) > MAX_VERIFIED:
            oldest = next(iter(self._verified))
            del self._verified[oldest]

    def _cache_key(self, user: str, hashed: str, password: bytes) -> bytes:
        """Return a digest that is equal only for the same user, hash and password.

        The cache keeps digests instead of passwords, so that a memory dump of the cache reveals no password.
        """
        digest = hashlib.blake2b(key=self._digest_key)
        for part in (user.encode(), hashed.encode(), password):
            # The lengths keep the parts apart. Without them, different parts could join to the same bytes.
            digest.update(b"%d:%b" % (len(part), part))
        return digest.digest()


def _cost(hashed: str) -> int:
    """Return the cost in a bcrypt hash, which has the form ``$2b$COST$…``. Each step of the cost doubles the time."""
    return int(hashed.split("$")[2])


def _matches(password: bytes, hashed: str, highest_cost: int) -> bool:
    """Return whether ``password`` matches the hash ``hashed``, which is empty for an unknown user.

    Every wrong password takes as long as a check of ``highest_cost``, so that the time does not reveal who is a user.
    """
    import bcrypt  # Imported late, because few exporters have passwords.

    password = password[:MAX_PASSWORD_BYTES]
    if not hashed:
        dummy_costs = [highest_cost]
    elif bcrypt.checkpw(password, hashed.encode()):
        return True
    else:
        # For example, a check of cost 10 and dummy hashes of cost 10 and 11 take as long as a check of cost 12.
        dummy_costs = list(range(_cost(hashed), highest_cost))
    for cost in dummy_costs:
        bcrypt.hashpw(password, b"$2b$%02d$%b" % (cost, _DUMMY_SALT))
    return False
