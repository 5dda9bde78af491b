"""The problems of what controls the access to agents: certificates and tokens that expire, and ACLs that are off."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from typing import NamedTuple

from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.base.clock import Instant
from nomad_exporter.cluster.jobs.judge.texts import format_time
from nomad_exporter.cluster.jobs.subject import JOBS
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.output.reports.remedy import Remedy
from nomad_exporter.problems.finders.agents import about_agent
from nomad_exporter.problems.kinds import Kind
from nomad_exporter.problems.problem import About, Problem
from nomad_exporter.problems.situation.expiry import URGENT_SECONDS, expiring_certificate, expiring_token
from nomad_exporter.problems.situation.situation import Situation
from nomad_exporter.problems.traits import Severity

_RENEW_ON_AGENT = Remedy(
    "Whoever verifies the certificate cannot connect to the agent after the expiry. Renew the certificate, and then "
    "reload Nomad on the agent's machine. No restart is needed.",
    "systemctl reload nomad",
    is_action=True,
)

_ENABLE_ACLS = Remedy(
    "The agent may accept requests without a token. Set enabled = true in its block acl, which needs a restart. Ask "
    "/health/quorum before you restart a server."
)


class _Credential(NamedTuple):
    """A credential of the exporter."""

    expiry: Callable[[Snapshot, Instant], float | None]
    """Returns when the credential expires that an agent has received, or None unless it needs renewal."""

    remedy: Remedy


def _jobs_token_expiry(server: Snapshot, now: Instant) -> float | None:
    newest_read = server[JOBS].last
    return expiring_token(newest_read.token, now) if newest_read else None


_CREDENTIALS: Mapping[Kind, _Credential] = {
    Kind.EXPORTER_CERTIFICATE_EXPIRING: _Credential(
        lambda snapshot, now: expiring_certificate(snapshot.certificates.own, now),
        Remedy(
            "Agents that verify the certificate reject all polls after the expiry. Replace the files of the "
            "certificate and its key. No restart is needed."
        ),
    ),
    Kind.TOKEN_EXPIRING: _Credential(
        lambda snapshot, now: expiring_token(snapshot.token, now),
        Remedy(
            "Without a valid token, the exporter can read only the health of the agents. Write a new token to the "
            "token file. No restart is needed."
        ),
    ),
    Kind.JOBS_TOKEN_EXPIRING: _Credential(
        _jobs_token_expiry,
        Remedy(
            "Without a valid jobs token, the exporter cannot read the jobs. Write a new token to the file in "
            "--nomad.jobs-token-file. No restart is needed."
        ),
    ),
}


def problems_of_access(situation: Situation) -> Iterator[Problem]:
    """Yield the problems of single agents, and then one problem for each credential of the exporter in each region."""
    now = situation.now
    snapshots = [evaluation.snapshot for evaluation in situation.agents_in_service]
    with_acls = {snapshot.agent.cluster for snapshot in snapshots if snapshot.acl_enabled}
    for snapshot in snapshots:
        expires = expiring_certificate(snapshot.certificates.peer, now)
        if expires is not None:
            region = situation.region_of(snapshot)
            about = about_agent(snapshot)
            yield _expiry(Kind.CERTIFICATE_EXPIRING, region, expires, now, _RENEW_ON_AGENT, snapshot.agent.name, about)
        # A cluster without ACLs is a choice, but a single agent without them is a mistake.
        if snapshot.acl_enabled is False and snapshot.agent.cluster in with_acls:
            yield _acl_off(snapshot, situation)

    # What a dead agent has last received may have been renewed long ago.
    responding = [evaluation.snapshot for evaluation in situation.agents_in_service if not evaluation.is_silent]
    for kind, credential in _CREDENTIALS.items():
        earliest: dict[RegionKey, float] = {}
        for snapshot in responding:
            expires = credential.expiry(snapshot, now)
            if expires is not None:
                region = situation.region_of(snapshot)
                earliest[region] = min(expires, earliest.get(region, expires))
        for region, expires in earliest.items():
            yield _expiry(kind, region, expires, now, credential.remedy, "", About())


def _expiry(
    kind: Kind, region: RegionKey, expires: float, now: Instant, remedy: Remedy, name: str, about: About
) -> Problem:
    verb = "expires" if expires > now.wall else "expired"
    is_certificate = kind in (Kind.CERTIFICATE_EXPIRING, Kind.EXPORTER_CERTIFICATE_EXPIRING)
    is_urgent = is_certificate and expires - now.wall < URGENT_SECONDS
    return Problem(
        kind=kind,
        own_severity=Severity.CRITICAL if is_urgent else None,
        region=region,
        name=name,
        about=about,
        message=f"It {verb} at {format_time(expires)}.",
        details=f"it {verb} at {format_time(expires)}.",
        remedy=remedy,
    )


def _acl_off(snapshot: Snapshot, situation: Situation) -> Problem:
    return Problem(
        kind=Kind.ACL_OFF,
        region=situation.region_of(snapshot),
        name=snapshot.agent.name,
        about=about_agent(snapshot),
        message="Another agent of the cluster has ACLs enabled.",
        remedy=_ENABLE_ACLS,
    )
