"""The source ``health``: the agent's own health checks, whose JSON is the same under status 200 and 500."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from functools import lru_cache

import msgspec
from msgspec.json import Decoder

from nomad_exporter.base import durations
from nomad_exporter.base.text import printable
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.models import Check, Health, HealthAnswer, Role
from nomad_exporter.nomad.reply import Reply
from nomad_exporter.nomad.session import Session
from nomad_exporter.nomad.sizes import KIB
from nomad_exporter.nomad.sources.source import AgentSource

PATH = "/v1/agent/health"
STALE_PATH = f"{PATH}?stale"

MESSAGE_LIMIT = 500
"""Maximum length of a check's message, in characters. A longer message is truncated."""


class _Check(msgspec.Struct):
    ok: bool
    message: str = ""


class _Body(msgspec.Struct):
    client: _Check | None = None
    server: _Check | None = None


_BODY = Decoder(_Body)


def decode(reply: Reply) -> Health:
    """Decode a reply, whatever its content type. The result has this one answer as both ``plain`` and ``stale``.

    Raises ValueError or a msgspec error if the body has no check of any role.
    """
    return _decode(reply.status, reply.body)


@lru_cache(16)  # Thousands of agents send the same body again and again.
def _decode(status: int, body: bytes) -> Health:
    content = _BODY.decode(body)
    checks = {}
    for role, check in ((Role.CLIENT, content.client), (Role.SERVER, content.server)):
        if check is not None:
            checks[role] = Check(check.ok, printable(check.message[:MESSAGE_LIMIT]))
    if not checks:
        raise ValueError("no health check of a server or a client")
    answer = HealthAnswer(status, checks)
    if content.server is None:
        return Health(plain=answer, stale=answer)
    return Health(plain=answer, stale=answer, leader_reachable=content.server.ok)


def encode(checks: Mapping[Role, Check] | Mapping[str, Check]) -> bytes:
    """Return ``checks`` as the JSON body that Nomad would send."""
    return msgspec.json.encode(
        {str(role): {"ok": check.ok, "message": check.message} for role, check in checks.items()}
    )


class _HealthSource(AgentSource[Health]):
    def poll(self, session: Session) -> Health | Failure:
        """Request the health with ``?stale``. If the agent knows a leader, ask again without it."""
        # Without a leader, Nomad holds a plain request for five seconds, but responds to ?stale at once. So if the
        # answer to ?stale is unhealthy, no second request is sent. A healthy answer only shows that the agent knows a
        # leader. That leader may be dead, which the plain request finds out.
        stale = session.get(_STALE)
        if isinstance(stale, Failure) or not stale.leader_reachable:
            return stale
        seconds_for_leader = session.seconds_left
        plain = session.get(self)
        if not isinstance(plain, Failure):
            return replace(plain, stale=stale.stale)
        # Blame the leader for a timeout only if it had at least half of the time. Otherwise, the agent itself was slow.
        if plain.reason is FailureReason.TIMEOUT and seconds_for_leader >= session.timeout / 2:
            return _without_leader(stale.stale, f"leader did not respond within {durations.text(session.timeout)}")
        # The task API has the leader validate the token first, and reports a failure as text instead of a health check.
        if plain.status == 500 and not plain.has_foreign_body:
            return _without_leader(stale.stale, "request to the leader failed")
        return replace(plain, has_partial_response=True)


def _without_leader(stale: HealthAnswer, message: str) -> Health:
    """Return the health of a server that knows a leader, but does not reach it."""
    check = Check(ok=False, message=message)
    return Health(HealthAnswer(500, {**stale.checks, Role.SERVER: check}), stale, leader_reachable=False)


HEALTH: AgentSource[Health] = _HealthSource(
    name="health",
    path=PATH,
    decode=decode,
    body_limit=64 * KIB,  # A real answer has less than 1 kB.
    statuses=(200, 500),  # An unhealthy agent answers with status 500.
    verdicts=("ready", "quorum"),
    out_of_time=Failure(FailureReason.TIMEOUT, "no time left to reach the leader"),
)
_STALE = replace(HEALTH, path=STALE_PATH)
