"""The health bridge: what Nomad would answer at ``/v1/agent/health``, but without waiting for Nomad.

Without a leader, Nomad delays its response by five seconds, which is too long for most probes. The bridge responds at
once from the store, with the age of the answer. It responds with 503 if the health is unknown.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from nomad_exporter.agents.snapshot import Snapshot, SourceState
from nomad_exporter.base import durations
from nomad_exporter.base.clock import Instant
from nomad_exporter.http_server.http import JSON, HTTPError, Request, Response
from nomad_exporter.nomad.models import Check, Health, HealthAnswer, Role
from nomad_exporter.nomad.sources import HEALTH
from nomad_exporter.nomad.sources.health import encode

_TRUE_VALUES = frozenset({"", "1", "t", "T", "TRUE", "true", "True"})
_FALSE_VALUES = frozenset({"0", "f", "F", "FALSE", "false", "False"})
"""Together, these are the values of ``?stale`` that Nomad accepts. Nomad responds with 400 to any other value."""


def repeat_health(snapshot: Snapshot, request: Request, now: Instant, max_age: float) -> Response:
    """Return the health of an agent: 200 or 500 as Nomad reports it, or 503 if the health is unknown.

    An answer that is older than ``max_age`` seconds counts as unknown. Raises HTTPError for an invalid query.
    """
    roles = _requested_roles(request)
    is_stale = _is_stale_requested(request)
    state = snapshot[HEALTH]
    problem = _why_unusable(state, now, max_age)
    if state.answer is None or problem:
        response = _unknown_health(problem, roles or sorted(snapshot.roles))
    elif is_stale:
        response = _known_health(state.answer.stale, roles)
    else:
        response = _known_health(state.answer.plain, roles)
    return _with_age(response, state, now)


def _requested_roles(request: Request) -> list[Role]:
    """Return the roles in ``?type``, or none if it is missing. Raises HTTPError for a value that is not a role."""
    types = request.query_params.get("type", [])
    for value in types:
        if value not in set(Role):
            raise HTTPError(400, f"type must be client or server (got {value!r})")
    return [Role(value) for value in types]


def _is_stale_requested(request: Request) -> bool:
    """Return the value of ``?stale``, or False if it is missing. Raises HTTPError if the value is not a boolean."""
    value = request.query_params.get("stale", ["false"])[0]
    if value in _TRUE_VALUES:
        return True
    if value in _FALSE_VALUES:
        return False
    raise HTTPError(400, f"stale must be true or false (got {value!r})")


def _why_unusable(state: SourceState[Health], now: Instant, max_age: float) -> str:
    """Return why the last answer cannot be used, or an empty text if it can."""
    if state.last is None:
        return "no poll has completed yet"
    if state.failure:
        return str(state.failure)
    age = state.age(now)
    if age > max_age:
        return f"last answer is {durations.text(round(age, 1))} old"
    return ""


def _unknown_health(problem: str, roles: Sequence[Role]) -> Response:
    """Return a 503 that reports the ``problem`` for each role, or for "agent" if no role is known."""
    check = Check(ok=False, message=f"exporter: {problem}")
    names = [str(role) for role in roles] or ["agent"]
    return _health_response(503, dict.fromkeys(names, check))


def _known_health(answer: HealthAnswer, roles: Sequence[Role]) -> Response:
    """Return the answer of the agent, reduced to the ``roles`` if any are requested."""
    if not roles:
        return _health_response(answer.status, answer.checks)
    checks = {role: answer.checks.get(role, Check(ok=False, message=f"{role} not enabled")) for role in roles}
    is_healthy = all(check.ok for check in checks.values())
    return _health_response(200 if is_healthy else 500, checks)


def error_response(status: int, message: str) -> Response:
    """Return an error of the exporter as JSON in Nomad's shape, which the clients of this path expect."""
    return _health_response(status, {"exporter": Check(ok=False, message=message)})


def _health_response(status: int, checks: Mapping[Role, Check] | Mapping[str, Check]) -> Response:
    return Response(status, encode(checks), JSON)


def _with_age(response: Response, state: SourceState[Health], now: Instant) -> Response:
    """Add the header ``Age``: the whole seconds since the last poll. Before the first poll, add nothing."""
    if state.last is None:
        return response
    age = max(0, int(now.since(state.last.ended)))
    return response.with_header("Age", str(age))
