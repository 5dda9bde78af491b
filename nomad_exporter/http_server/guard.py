"""Applies the web configuration to each request: the rate limit, the password and the additional headers.

bcrypt is slow by design, so it runs in a lane, and correct passwords are cached.
"""

from __future__ import annotations

import base64
import hashlib
import math
import os
import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path

from nomad_exporter.base.certificates import Chain
from nomad_exporter.base.fingerprints import Fingerprint
from nomad_exporter.http_server.http import Request, Respond, Response, text
from nomad_exporter.http_server.lanes import ClientLeft, Lane
from nomad_exporter.http_server.tls import ServerContext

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


@dataclass(frozen=True, slots=True)
class RateLimit:
    """A limit of one request in ``interval`` seconds on average. Up to ``burst`` requests may arrive at once."""

    interval: float
    burst: int


@dataclass(frozen=True, slots=True, kw_only=True)
class WebConfig:
    """The content of a web configuration file. With the defaults, everyone is served over plain HTTP."""

    context: ServerContext | None = None
    """The TLS context, or None for plain HTTP."""
    headers: Mapping[str, str] = field(default_factory=dict)
    """The headers that are added to every response."""
    users: Mapping[str, str] = field(default_factory=dict)
    """The bcrypt hash of each user. If there are no users, no password is required."""
    rate_limit: RateLimit | None = None
    files: tuple[Path, ...] = ()
    """The configuration file, and the files that it names."""
    fingerprint: Fingerprint = ()
    """The state of ``files`` just before they were read."""
    keys: frozenset[str] = frozenset()
    """The keys that the configuration file sets."""
    warnings: tuple[str, ...] = ()
    """Messages to log as warnings."""

    @property
    def chain(self) -> Chain:
        """The certificates that the server presents."""
        return self.context.chain if self.context else ()


class Guard:
    """Refuses the requests that the web configuration does not allow.

    ``get_config`` returns the current configuration, which a reload can replace.
    """

    def __init__(self, get_config: Callable[[], WebConfig], clock: Callable[[], float] = time.monotonic) -> None:
        self._get_config = get_config
        self._clock = clock
        self._passwords = Passwords()
        self._next_permit_at = -math.inf

    def protect(self, respond: Respond) -> Respond:
        """Wrap ``respond``, so that it receives only the allowed requests."""

        async def respond_if_allowed(request: Request) -> Response:
            config = self._get_config()
            response = await self._find_refusal(config, request)
            if response is None:
                response = await respond(request)
            if config.headers:
                response = response._replace(headers={**response.headers, **config.headers})
            return response

        return respond_if_allowed

    async def _find_refusal(self, config: WebConfig, request: Request) -> Response | None:
        """Return the response that refuses ``request``, or None if the request is allowed."""
        if config.rate_limit and not self._try_to_take_permit(config.rate_limit):
            return text(429, "too many requests", {"Retry-After": str(math.ceil(config.rate_limit.interval))})
        if config.users and not await self._is_authenticated(config.users, request):
            return text(401, "user and password required", {"WWW-Authenticate": 'Basic realm="nomad-exporter"'})
        return None

    def _try_to_take_permit(self, limit: RateLimit) -> bool:
        """Count a request against the rate limit. Return False, and count nothing, if the limit is reached."""
        # One permit is issued in each interval, and each request takes the oldest unused permit.
        # Unused permits expire, except for the newest ``burst`` permits.
        now = self._clock()
        oldest_unexpired = now - limit.interval * (limit.burst - 1)
        issued_at = max(self._next_permit_at, oldest_unexpired)
        if issued_at > now:
            return False
        self._next_permit_at = issued_at + limit.interval
        return True

    async def _is_authenticated(self, users: Mapping[str, str], request: Request) -> bool:
        scheme, _, encoded = request.headers.get("authorization", "").partition(" ")
        if scheme.lower() != "basic":
            return False
        try:
            credentials = base64.b64decode(encoded, validate=True)
        except ValueError:
            return False
        user, colon, password = credentials.partition(b":")
        if not colon:
            return False
        return await self._passwords.verify(users, user.decode(errors="replace"), password, request)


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
