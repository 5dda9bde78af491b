"""``/v1/client/allocation/ID/checks``: Nomad's own checks, whose results only the allocation's client knows.

A server forwards each request to the client, together with the token. Each allocation costs one request, so a read asks
about a limited number of allocations.
"""

from __future__ import annotations

from collections.abc import Container, Mapping, Sequence
from dataclasses import replace
from functools import partial

from msgspec import Struct
from msgspec.json import Decoder

from nomad_exporter.base.clock import Instant
from nomad_exporter.jobs.checks.options import CheckOptions
from nomad_exporter.jobs.checks.results import (
    Absence,
    FailedRun,
    Observation,
    ReportedChecks,
    Result,
    Results,
    Target,
    Targets,
)
from nomad_exporter.jobs.read.endpoints.fields import Count, Name, escape, shown
from nomad_exporter.jobs.read.model import JobKey
from nomad_exporter.jobs.read.session import has_time_for_single
from nomad_exporter.nomad.agent import Secret
from nomad_exporter.nomad.bounded import BoundedDecoder
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.reply import Reply
from nomad_exporter.nomad.session import NomadRequest, Session
from nomad_exporter.nomad.statuses import classify_status
from nomad_exporter.nomad.token_excess import find_write, read_rights

MAX_REQUESTS = 500
"""How many allocations one read asks about. A request costs a server about 1.4 ms of CPU."""

MAX_URGENT = MAX_REQUESTS // 2
"""How many requests of a read are reserved for urgent allocations. The rest go to those that have waited longest."""

CLIENT_SECONDS = 2.0
"""The timeout of one request. A server waits 18 seconds for a frozen client."""

CHANGE_SECONDS = 60.0
"""For how long a job is urgent after a change of one of its allocations."""

_CLIENT_REMEDY = "Check that the client runs, and that it is connected to the servers (nomad node status)."

_DENIAL_REMEDY = (
    "Check that the token in --nomad.jobs-token-file has the capability read-job, and that the client reaches a server "
    "to validate the token."
)

_NO_RESULTS = Failure(FailureReason.DECODE, "no results for an allocation that has checks")

_NOT_CONNECTED = Failure(FailureReason.STATUS, "not connected to the servers", status=404)

CheckToken = Secret | Failure | None
"""The token for the requests about checks, or why they are not sent. None if they need no token."""

_NO_JOBS_TOKEN = Failure(
    FailureReason.UNAUTHORIZED,
    "the request would have no jobs token",
    remedy="With ACLs, Nomad's checks need the jobs token, which a server then passes on to clients. If you have set "
    "--nomad.jobs-token-file, give the address of a server. Otherwise set that flag.",
)

_EXCESS_REMEDY = (
    "With --poll.nomad-checks, clients receive the jobs token, so that token must only read. Put a token that has only "
    "jobs-policy.hcl into --nomad.jobs-token-file. If clients have ever received the old token, replace it everywhere, "
    "and delete it."
)

_UNTESTED_REMEDY = (
    "With --poll.nomad-checks, clients receive the jobs token only after a test of its policies. If this lasts, check "
    "that the token is no workload identity, and that no proxy in front of the servers blocks /v1/acl/."
)


def ask_clients(
    session: Session, targets: Targets, results: Results, options: CheckOptions, token: CheckToken
) -> dict[str, Observation]:
    """Return what the clients say about the allocations whose turn it is, by the ID of the allocation.

    After a timeout, the client is not asked again in this read, and all its allocations get that failure.
    """
    if isinstance(token, Failure):
        return dict.fromkeys(targets.by_id, token)
    session.request_timeout = CLIENT_SECONDS
    observations: dict[str, Observation] = {}
    timeouts: dict[str, Failure] = {}
    for target in _choose_targets(targets, results, options, session.began):
        origin = target.allocation.origin
        if origin.node_id in timeouts:
            continue
        # A request near the end of the read would time out, and a healthy client would look frozen.
        if not has_time_for_single(session):
            break
        observation = _ask(session, target, token)
        observations[origin.allocation_id] = observation
        if isinstance(observation, Failure) and observation.reason is FailureReason.TIMEOUT:
            timeouts[origin.node_id] = observation
    if not timeouts:
        return observations
    origins = (target.allocation.origin for target in targets.by_id.values())
    skipped = {origin.allocation_id: timeouts[origin.node_id] for origin in origins if origin.node_id in timeouts}
    return observations | skipped


def _ask(session: Session, target: Target, token: Secret | None) -> Observation:
    client = target.allocation.origin.node_name
    outcome = session.get(_request(target), with_jobs_token=token or False)
    if outcome is None:
        return Absence(_blame_client(_NO_RESULTS, client))
    return _blame_client(outcome, client) if isinstance(outcome, Failure) else outcome


def _choose_targets(targets: Targets, results: Results, options: CheckOptions, now: Instant) -> list[Target]:
    """Return the allocations to ask about in one read, in the order in which to ask.

    The jobs with a failing check come first, then those that have changed or are critical, and then the allocations
    that were not asked about for the longest time. A client that has timed out is asked about only one allocation.
    """
    in_turn = [target for id_, target in targets.by_id.items() if id_ not in results.by_id]
    in_turn += [targets.by_id[id_] for id_ in results.by_id if id_ in targets.by_id]
    silent: dict[str, Target] = {}
    if any(result.failure for result in results.notable.values()):
        silent = _find_silent_clients(in_turn, results.by_id)
        in_turn = [target for target in in_turn if target.allocation.origin.node_id not in silent]
    ranks = _rank_urgent_jobs(targets, results, silent, options, now)
    urgent = [target for target in in_turn if target.allocation.job in ranks] if ranks else []
    urgent.sort(key=lambda target: ranks[target.allocation.job])
    chosen = {target.allocation.id: target for target in urgent[:MAX_URGENT]}
    for target in in_turn:
        if len(chosen) >= MAX_REQUESTS:
            break
        result = results.by_id.get(target.allocation.id)
        if result is None or target.allocation.job in ranks or now.since(result.asked) >= options.refresh_seconds:
            chosen.setdefault(target.allocation.id, target)
    # A few frozen clients would use up the time of the read, so only one of them is asked before the others.
    retries = list(silent.values())
    return [*retries[:1], *chosen.values(), *retries[1:]][:MAX_REQUESTS]


def _find_silent_clients(by_waiting_time: Sequence[Target], results: Mapping[str, Result]) -> dict[str, Target]:
    """Return an allocation of each client whose newest request has timed out, by the client's ID, in the same order."""
    asked = [target for target in by_waiting_time if target.allocation.id in results]
    newest = {target.allocation.origin.node_id: target for target in asked}
    failures = {node_id: results[target.allocation.id].failure for node_id, target in newest.items()}
    return {
        node_id: newest[node_id]
        for node_id, failure in failures.items()
        if failure and failure.reason is FailureReason.TIMEOUT
    }


def _rank_urgent_jobs(
    targets: Targets, results: Results, silent: Container[str], options: CheckOptions, now: Instant
) -> dict[JobKey, int]:
    """Return the jobs that are asked about in every read. A job with a failing check has the rank 0, any other 1.

    The results on the ``silent`` clients make no job urgent.
    """
    ranks = {
        job: 1
        for job, changed in targets.last_changes.items()
        if now.wall - changed < CHANGE_SECONDS or options.is_critical(job)
    }
    for id_, result in results.notable.items():
        target = targets.by_id.get(id_)
        if target is None or target.allocation.origin.node_id in silent:
            continue
        if result.streaks:
            ranks[target.allocation.job] = 0
        elif result.failure:
            ranks.setdefault(target.allocation.job, 1)
    return ranks


def _blame_client(failure: Failure, client: str) -> Failure:
    if failure.reason is FailureReason.UNAUTHORIZED:
        return replace(failure.at(f"client {client}"), remedy=_DENIAL_REMEDY)
    if failure.reason in (FailureReason.TIMEOUT, FailureReason.STATUS, FailureReason.DECODE):
        return replace(failure.at(f"client {client}"), remedy=_CLIENT_REMEDY)
    return failure


def _request(target: Target) -> NomadRequest[ReportedChecks | Failure | None]:
    allocation = target.allocation
    path = f"/v1/client/allocation/{escape(allocation.id)}/checks?namespace={escape(allocation.namespace)}"
    return NomadRequest(path, partial(_decode, target.definition.ending_tasks), statuses=(200, 404))


class _NomadResult(Struct, gc=False, kw_only=True, rename="pascal"):
    service: Name = ""
    check: Name = ""
    task: Name | None = None
    mode: Name = ""
    status: Name
    timestamp: Count = 0


_BODY = BoundedDecoder(Decoder(dict[Name, _NomadResult] | None))


def _decode(ending_tasks: frozenset[str], reply: Reply) -> ReportedChecks | Failure | None:
    """Return the observation, or None if the client has no results."""
    if reply.status == 404:
        return _NOT_CONNECTED if b"No path to node" in reply.body else classify_status(reply)
    # Nomad gives the mode "readiness" to a check with on_update = "ignore", and goes on checking tasks that have ended.
    results = _BODY.decode(reply.body) or {}
    checks = {id_: each for id_, each in results.items() if each.mode != "readiness" and each.task not in ending_tasks}
    if not checks:
        return None
    if all(check.status == "success" for check in checks.values()):
        return ReportedChecks(passed_at=min(check.timestamp for check in checks.values()))
    failed = [
        FailedRun(check_id=id_, service=shown(check.service), name=shown(check.check), time=check.timestamp)
        for id_, check in checks.items()
        if check.status == "failure"
    ]
    return ReportedChecks(tuple(failed))


def choose_token(session: Session, options: CheckOptions, previous: CheckToken) -> CheckToken:
    """Return the token for the requests of one read. If the test proves nothing, a token that has passed serves on.

    The servers pass the token on to clients, where root can read it, so it is tested first. Each read repeats the test,
    because the token's file may have changed. Its requests then have the very token that has passed.
    """
    if not options.may_have_acls:
        return None
    if not options.may_pass_on_jobs_token:
        return _NO_JOBS_TOKEN
    rights = read_rights(session, with_jobs_token=True)
    if isinstance(rights, Failure):
        if isinstance(previous, Secret):
            return previous
        return replace(rights, detail=f"cannot test the jobs token: {rights.detail}", remedy=_UNTESTED_REMEDY)
    excess = find_write(rights)
    if excess:
        return Failure(FailureReason.UNAUTHORIZED, f"the jobs token {excess.finding}", remedy=_EXCESS_REMEDY)
    return rights.token
