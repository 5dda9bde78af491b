"""The problems of what controls the access to agents: certificates and tokens that expire, and ACLs that are off."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import NamedTuple

from nomad_exporter.agents.chains import chain_of_agent, chain_of_proxy
from nomad_exporter.agents.judge.all_agents import JudgedAgent
from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.base.certificates import Certificate
from nomad_exporter.base.clock import Instant
from nomad_exporter.jobs.judge.texts import format_time
from nomad_exporter.jobs.sources import JOBS
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.nomad.sources import HEALTH
from nomad_exporter.output.reports.remedy import Remedy
from nomad_exporter.problems.finders.agents import about_agent
from nomad_exporter.problems.kinds import Kind
from nomad_exporter.problems.problem import Problem
from nomad_exporter.problems.situation.expiry import (
    Renewal,
    by_urgency,
    expiring_token,
    find_renewals,
    has_unseen_certificate,
)
from nomad_exporter.problems.situation.situation import Situation
from nomad_exporter.problems.traits import ProblemState

_ENABLE_ACLS = Remedy(
    "The agent may accept requests without a token. Set enabled = true in its block acl, which needs a restart. Ask "
    "/health/quorum before you restart a server."
)

_RENEW_ON_AGENT = Remedy(
    "The agent needs no restart. Renew the certificate, and then reload Nomad on the agent's machine.",
    "systemctl reload nomad",
    is_action=True,
)

_RENEW_ON_PROXY = Remedy("Renew the certificate of the proxy, and then reload the proxy. Nomad needs no change.")

_ROTATE_CA = Remedy(
    "Before the expiry, make all agents, and all programs that connect to them, trust a new CA. Only then give each "
    "of them a certificate from that CA. Reload Nomad after each step."
)

_REPLACE_EXPIRED_CA = Remedy(
    "Do not reload or restart any agent yet, because only its open connections still work. Give all agents, and all "
    "programs that connect to them, the files of a new CA and a new certificate. Then reload all agents at once."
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
            yield _problem_of_expiry(kind, region, "it", expires, token.remedy, now)


def _problem_of_expiry(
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


_RENEW_CLIENT_CERTIFICATE = Remedy(
    "Agents that verify the certificate reject all polls after the expiry. Overwrite the files of the certificate "
    f"and its key with cp, which keeps their permissions. {RENEW_IN_NOMAD_JOB}"
)

_RENEW_WEB_CERTIFICATE = Remedy(
    "Prometheus cannot scrape the exporter after the expiry. Replace the certificate and the key that "
    "--web.config.file names. No restart is needed."
)

_UNSEEN = (
    "Agents such as {agent} have certificates for RPC, but do not present them to the exporter. So no alert warns "
    "before they expire."
)

_USE_HTTPS = Remedy(
    "Poll the agents themselves with https://, which needs tls.http. Or monitor the certificates and the CA in another "
    "way. The telemetry of Nomad 1.11.3 and later has the gauges nomad_agent_tls_cert_expiration_seconds and "
    "nomad_agent_tls_ca_expiration_seconds."
)


def problems_of_certificates(situation: Situation) -> Iterator[Problem]:
    """Yield the problems of single agents, and for each region at most one about a CA and one about the exporter."""
    regions: dict[RegionKey, list[JudgedAgent]] = defaultdict(list)
    for judged in situation.agents_in_service:
        regions[situation.region_of(judged.snapshot)].append(judged)
    for region, agents in regions.items():
        yield from _problems_of_region(region, agents, situation)


def _problems_of_region(region: RegionKey, agents: Sequence[JudgedAgent], situation: Situation) -> Iterator[Problem]:
    now = situation.now
    dependents: dict[Renewal, str] = {}
    for judged in agents:
        snapshot = judged.snapshot
        last_seen = _last_seen(judged, now)
        of_agent = find_renewals(chain_of_agent(snapshot), last_seen)
        of_proxy = find_renewals(chain_of_proxy(snapshot), last_seen)
        for renewal in (*of_agent, *of_proxy):
            if renewal.is_ca:
                dependents.setdefault(renewal, snapshot.agent.name)
        first_leaf = min((each for each in (*of_agent, *of_proxy) if not each.is_ca), key=by_urgency, default=None)
        if first_leaf:
            problem = _problem_of_leaf(region, first_leaf, now, is_of_proxy=first_leaf in of_proxy)
            yield replace(problem, name=snapshot.agent.name, about=about_agent(snapshot))

    if dependents:
        first = min(dependents, key=by_urgency)
        yield _problem_of_ca(region, first, dependents[first], now)

    yield from _problem_of_exporter(region, agents, {renewal.certificate for renewal in dependents}, situation)

    unseen = [each.snapshot.agent.name for each in agents if has_unseen_certificate(each.snapshot)]
    if unseen:
        message = _UNSEEN.format(agent=unseen[0])
        yield Problem(kind=Kind.CERTIFICATES_NOT_MONITORED, region=region, message=message, remedy=_USE_HTTPS)


def _last_seen(judged: JudgedAgent, now: Instant) -> Instant:
    """Return the time at which to judge an agent's certificate. A silent agent may have renewed it unseen."""
    answered = judged.snapshot[HEALTH].answered
    return answered if answered and judged.is_silent else now


def _problem_of_leaf(region: RegionKey, renewal: Renewal, now: Instant, *, is_of_proxy: bool) -> Problem:
    if not is_of_proxy:
        return _expiry(Kind.CERTIFICATE_EXPIRING, region, "it", renewal, _RENEW_ON_AGENT, now)
    return replace(
        _expiry(Kind.CERTIFICATE_EXPIRING, region, "it", renewal, _RENEW_ON_PROXY, now),
        own_title="the certificate of the proxy in front of {names} needs renewal{place}",
        own_plural_title="the certificates of the proxies in front of {count} agents need renewal{place}",
    )


def _problem_of_ca(region: RegionKey, renewal: Renewal, dependent: str, now: Instant) -> Problem:
    subject = f'the CA "{renewal.certificate.name}"'
    has_expired = renewal.certificate.expires <= now.wall
    remedy = _REPLACE_EXPIRED_CA if has_expired else _ROTATE_CA
    problem = _expiry(Kind.CERTIFICATE_EXPIRING, region, subject, renewal, remedy, now)
    return replace(
        problem,
        own_title="a CA of {regions} has expired" if has_expired else "a CA of {regions} needs renewal",
        own_plural_title="CAs of {regions} need renewal",
        message=f"{problem.message} One of the agents that depend on it is {dependent}.",
    )


def _problem_of_exporter(
    region: RegionKey, agents: Sequence[JudgedAgent], reported_cas: set[Certificate], situation: Situation
) -> Iterator[Problem]:
    """Yield a problem about the exporter's most urgent certificate, if any needs renewal."""
    now = situation.now
    # What a dead agent has last received may have been renewed long ago.
    client_chains = {each.snapshot.certificates.own for each in agents if not each.is_silent}
    uses = [(chain, "its client certificate", _RENEW_CLIENT_CERTIFICATE) for chain in client_chains]
    uses.append((situation.web_chain, "the certificate of its web server", _RENEW_WEB_CERTIFICATE))

    problems: dict[Renewal, Problem] = {}
    for chain, use, remedy in uses:
        for renewal in find_renewals(chain, now):
            if renewal.certificate not in reported_cas:
                subject = f'the CA "{renewal.certificate.name}" of {use}' if renewal.is_ca else use
                problems[renewal] = _expiry(Kind.EXPORTER_CERTIFICATE_EXPIRING, region, subject, renewal, remedy, now)
    if problems:
        yield problems[min(problems, key=by_urgency)]


def _expiry(kind: Kind, region: RegionKey, subject: str, renewal: Renewal, remedy: Remedy, now: Instant) -> Problem:
    problem = _problem_of_expiry(kind, region, subject, renewal.certificate.expires, remedy, now)
    return replace(problem, own_state=ProblemState.CRITICAL if renewal.is_urgent else None)
