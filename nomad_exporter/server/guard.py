"""What a request must pass before it is answered, as the web configuration demands: a rate limit and a password."""

from __future__ import annotations

import base64
import hashlib
import math
import os
import ssl
import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path

from nomad_exporter.base.credential_files import Fingerprint
from nomad_exporter.server.http import Request, Respond, Response, text
from nomad_exporter.server.lanes import ClientLeft, Lane


@dataclass(frozen=True, slots=True)
class RateLimit:
    """A limit of one request in ``interval`` seconds; ``burst`` requests may come at once."""

    interval: float
    burst: int


@dataclass(frozen=True, slots=True, kw_only=True)
class WebConfig:
    """What clients must do to be served; without a web configuration file, everyone is served over plain HTTP."""

    context: ssl.SSLContext | None = None
    """None for plain HTTP."""
    headers: Mapping[str, str] = field(default_factory=dict)
    """Added to every response."""
    users: Mapping[str, str] = field(default_factory=dict)
    """The bcrypt hash of each user; without users, no password is required."""
    rate_limit: RateLimit | None = None
    files: tuple[Path, ...] = ()
    """The configuration file, and the files that it names."""
    fingerprint: Fingerprint = ()
    """The state of these files before they were read."""
    keys: frozenset[str] = frozenset()
    """What the configuration file sets."""
    errors: tuple[str, ...] = ()
    """Lines for the log, as are the ``warnings``."""
    warnings: tuple[str, ...] = ()


class Guard:
    """Refuses the requests that the web configuration does not allow; ``get_config`` returns the current one."""

    def __init__(self, get_config: Callable[[], WebConfig], clock: Callable[[], float] = time.monotonic) -> None:
        self._get_config, self._clock = get_config, clock
        self._passwords = Passwords()
        self._next_free = -math.inf

    def protect(self, respond: Respond) -> Respond:
        """Return what responds to the allowed requests as ``respond`` does, and refuses the others."""

        async def respond_if_allowed(request: Request) -> Response:
            config = self._get_config()
            response = await self._refuse(config, request) or await respond(request)
            return response._replace(headers={**response.headers, **config.headers}) if config.headers else response

        return respond_if_allowed

    async def _refuse(self, config: WebConfig, request: Request) -> Response | None:
        """Return the response to a request that is not allowed, else None."""
        if config.rate_limit and not self._is_in_time(config.rate_limit):
            return text(429, "too many requests", {"Retry-After": str(math.ceil(config.rate_limit.interval))})
        if config.users and not await self._is_authenticated(config.users, request):
            return text(401, "user and password required", {"WWW-Authenticate": 'Basic realm="nomad-exporter"'})
        return None

    def _is_in_time(self, limit: RateLimit) -> bool:
        """Return whether a request is within the limit, and count the request if it is."""
        # Each request takes one interval; a burst may run ahead of the time by its length.
        now = self._clock()
        begin = max(self._next_free, now - limit.interval * (limit.burst - 1))
        if begin > now:
            return False
        self._next_free = begin + limit.interval
        return True

    async def _is_authenticated(self, users: Mapping[str, str], request: Request) -> bool:
        scheme, _, encoded = request.headers.get("authorization", "").partition(" ")
        if scheme.lower() != "basic":
            return False
        try:
            user, colon, password = base64.b64decode(encoded, validate=True).partition(b":")
        except ValueError:
            return False
        return bool(colon) and await self._passwords.verify(users, user.decode(errors="replace"), password, request)


# Passwords. bcrypt is slow by design, so they are verified one after the other, in a lane.


MAX_VERIFIED = 100
"""How many right passwords are remembered; Prometheus sends its password with every scrape."""

MAX_PASSWORD_BYTES = 72
"""How many bytes of a password bcrypt uses."""


class Passwords:
    """Verifies passwords, and remembers the right ones, so that each takes its time only once."""

    def __init__(self) -> None:
        self._key = os.urandom(32)
        self._verified: dict[bytes, None] = {}
        self._lane = Lane[bool]()

    async def verify(self, users: Mapping[str, str], user: str, password: bytes, request: Request) -> bool:
        """Return whether ``password`` is that of ``user``; ``users`` has the bcrypt hash of each user, at least one.

        ``request`` is the one that brought the password: it is refused if its client does not wait for the answer.
        """
        hashed = users.get(user, "")
        cache_key = self._cache_key(user, hashed, password)
        if hashed and cache_key in self._verified:
            return True
        work = max(map(_cost, users.values()))
        # Guesses at names that do not exist delay no user.
        turn = user if hashed else None
        try:
            is_right = await self._lane.run(request, cache_key, partial(_matches, password, hashed, work), turn)
        except ClientLeft:
            return False
        if is_right:
            self._verified[cache_key] = None
            if len(self._verified) > MAX_VERIFIED:
                del self._verified[next(iter(self._verified))]
        return is_right

    def _cache_key(self, user: str, hashed: str, password: bytes) -> bytes:
        """Return a digest that is equal only for the same user, hash and password.

        The cache keeps digests instead of passwords, so that no dump of the memory has a password.
        """
        digest = hashlib.blake2b(key=self._key)
        for part in (user.encode(), hashed.encode(), password):
            # Without the lengths, a password that begins with a hash could pass for that hash and its password.
            digest.update(b"%d:%b" % (len(part), part))
        return digest.digest()


def _cost(hashed: str) -> int:
    """Return the cost in a bcrypt hash, which is ``$2b$COST$…``; each step takes twice the time of the one before."""
    return int(hashed.split("$")[2])


def _matches(password: bytes, hashed: str, work: int) -> bool:
    """Return whether a password belongs to a hash, which is empty for an unknown user.

    A wrong password takes the time of the cost ``work`` for every user, so that the time reveals no names.
    """
    import bcrypt  # Loaded with the first password: few exporters have any.

    password = password[:MAX_PASSWORD_BYTES]
    if hashed and bcrypt.checkpw(password, hashed.encode()):
        return True
    # A check of cost 10 is followed by others of cost 10 and 11 to take as long as one of cost 12.
    for cost in range(_cost(hashed), work) if hashed else [work]:
        bcrypt.hashpw(password, b"$2b$%02d$%b" % (cost, _SALT))
    return False


_SALT = b"." * 22
