"""Applies the web configuration to each request: the rate limit, the password and the additional headers."""

from __future__ import annotations

import base64
import math
import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from pathlib import Path

from nomad_exporter.base.certificates import Chain
from nomad_exporter.base.fingerprints import Fingerprint
from nomad_exporter.http_server.http import Request, Respond, Response, text
from nomad_exporter.http_server.passwords import Passwords
from nomad_exporter.http_server.tls import ServerContext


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
