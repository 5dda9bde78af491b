"""The token for Nomad's own checks. The servers pass it on to clients, where root can read it, so it is tested first.

Each read repeats the test, because the token's file may have changed. Its requests then have the very token that has
passed.
"""

from __future__ import annotations

from dataclasses import replace

from nomad_exporter.jobs.checks.options import CheckOptions
from nomad_exporter.nomad.agent import Secret
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.session import Session
from nomad_exporter.nomad.token_excess import find_write
from nomad_exporter.nomad.token_rights import read_rights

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


def choose_token(session: Session, options: CheckOptions, previous: CheckToken) -> CheckToken:
    """Return the token for the requests of one read. If the test proves nothing, a token that has passed serves on."""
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
