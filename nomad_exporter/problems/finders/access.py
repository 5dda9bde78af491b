"""The problems of what controls the access to agents: tokens that expire, and ACLs that are off."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from typing import NamedTuple

from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.base.clock import Instant
from nomad_exporter.jobs.judge.texts import format_time
from nomad_exporter.jobs.subject import JOBS
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.output.reports.remedy import Remedy
from nomad_exporter.problems.finders.agents import about_agent
from nomad_exporter.problems.kinds import Kind
from nomad_exporter.problems.problem import Problem
from nomad_exporter.problems.situation.expiry import expiring_token
from nomad_exporter.problems.situation.situation import Situation

_ENABLE_ACLS = Remedy(
    "The agent may accept requests without a token. Set enabled = true in its block acl, which needs a restart. Ask "
    "/health/quorum before you restart a server."
)


class _Token(NamedTuple):
    """A token of the exporter."""

    expiry: Callable[[Snapshot, Instant], float | None]
    """Returns when the token expires that an agent has received, or None unless it needs renewal."""

    remedy: Remedy


def _jobs_token_expiry(server: Snapshot, now: Instant) -> float | None:
    newest_read = server[JOBS].last
    return expiring_token(newest_read.token, now) if newest_read else None


RENEW_IN_NOMAD_JOB = "In a Nomad job, update the variable instead, and run nomad job restart -reschedule JOB."
"""Our Nomad jobs read their credentials only once. Elsewhere, the exporter reads a changed file by itself."""

_TOKENS: Mapping[Kind, _Token] = {
    Kind.TOKEN_EXPIRING: _Token(
        lambda snapshot, now: expiring_token(snapshot.token, now),
        Remedy(
            "Without a valid token, the exporter can read only the health of the agents. Write a new token to the "
            f"token file. {RENEW_IN_NOMAD_JOB}"
        ),
    ),
    Kind.JOBS_TOKEN_EXPIRING: _Token(
        _jobs_token_expiry,
        Remedy(
            "Without a valid jobs token, the exporter cannot read the jobs. Write a new token to the file in "
            f"--nomad.jobs-token-file. {RENEW_IN_NOMAD_JOB}"
        ),
    ),
}


def problems_of_access(situation: Situation) -> Iterator[Problem]:
    """Yield the problems of single agents, and then one problem for each token of the exporter in each region."""
    now = situation.now
    snapshots = [judged.snapshot for judged in situation.agents_in_service]
    with_acls = {snapshot.agent.cluster for snapshot in snapshots if snapshot.acl_enabled}
    for snapshot in snapshots:
        # A cluster without ACLs is a choice, but a single agent without them is a mistake.
        if snapshot.acl_enabled is False and snapshot.agent.cluster in with_acls:
            yield _acl_off(snapshot, situation)

    # What a dead agent has last received may have been renewed long ago.
    responding = [judged.snapshot for judged in situation.agents_in_service if not judged.is_silent]
    for kind, token in _TOKENS.items():
        earliest: dict[RegionKey, float] = {}
        for snapshot in responding:
            expires = token.expiry(snapshot, now)
            if expires is not None:
                region = situation.region_of(snapshot)
                earliest[region] = min(expires, earliest.get(region, expires))
        for region, expires in earliest.items():
            yield problem_of_expiry(kind, region, "it", expires, token.remedy, now)


def problem_of_expiry(
    kind: Kind, region: RegionKey, subject: str, expires: float, remedy: Remedy, now: Instant
) -> Problem:
    """Return a problem that says when a token or a certificate expires. ``subject`` begins that sentence."""
    verb = "expires" if expires > now.wall else "expired"
    details = f"{subject} {verb} at {format_time(expires)}."
    message = details[0].upper() + details[1:]
    return Problem(kind=kind, region=region, message=message, details=details, remedy=remedy)


def _acl_off(snapshot: Snapshot, situation: Situation) -> Problem:
    return Problem(
        kind=Kind.ACL_OFF,
        region=situation.region_of(snapshot),
        name=snapshot.agent.name,
        about=about_agent(snapshot),
        message="Another agent of the cluster has ACLs enabled.",
        remedy=_ENABLE_ACLS,
    )
