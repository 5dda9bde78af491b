"""Whether a token may do more than a token that clients receive should. Whoever is root on a client can read it.

Only the rights that are known to be harmless pass, so a right of a later Nomad is an excess until it is listed here.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import NamedTuple

from nomad_exporter.nomad.agent import Secret
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.mistakes import RUN_INIT
from nomad_exporter.nomad.reply import Reply
from nomad_exporter.nomad.session import NomadRequest, Session
from nomad_exporter.nomad.sizes import KIB
from nomad_exporter.nomad.token_rights import Right, TokenRights, read_rights
from nomad_exporter.nomad.token_validity import is_identity

# The status is the answer. The prefix keeps the list empty, so that no job passes through the client.
JOBS_PATH = "/v1/jobs?namespace=*&prefix=nomad-exporter-permission-check&per_page=1&stale"

_HARMLESS_BLOCKS = frozenset({"agent", "node", "operator", "node_pool", "plugin", "quota"})

_HARMLESS_READS = frozenset({"read", "list", "license-read", "keyring-read"})
"""The last two are what Nomad makes of ``read`` for the operator."""

_READS = _HARMLESS_READS | {
    "csi-list-volume",
    "csi-read-volume",
    "host-volume-read",
    "list-jobs",
    "list-scaling-policies",
    "mount-readonly",
    "parse-job",
    "read-fs",
    "read-job",
    "read-job-scaling",
    "read-logs",
    "read-scaling-policy",
    "sentinel-read",
}
"""The rights that change nothing."""


class Excess(NamedTuple):
    """What a token may do although clients receive it."""

    finding: str
    """The words that follow "the token" in a sentence."""
    risk: str = "Whoever is root on a client can use that right."
    remedy: str = (
        "Give the exporter a token that has only policy.hcl in --nomad.token-file. Jobs use a second token, with "
        f"jobs-policy.hcl, in --nomad.jobs-token-file. {RUN_INIT} Then replace the old token everywhere, and delete it."
    )


MANAGEMENT = Excess(
    "is a management token",
    "Whoever is root on a client can take over the cluster with it.",
    "Give the exporter its own tokens in --nomad.token-file and --nomad.jobs-token-file. To get their "
    "policies, run nomad-exporter init DIR. Then create a new management token (nomad acl token create "
    "-type=management). Delete the old token only when the new token works wherever you need it.",
)

LIST_JOBS = Excess(
    "may list jobs",
    "Whoever is root on a client can use it to work out the specifications of jobs, including their env.",
    "If this exporter monitors jobs, first give it a token with jobs-policy.hcl in --nomad.jobs-token-file. Then "
    "remove the namespace rules from the policies of the agent token. To get jobs-policy.hcl, run nomad-exporter "
    "init DIR.",
)


def read_excess(token: Secret, session: Session) -> Excess | Failure | None:
    """Find an excess of the agent ``token`` that ``session`` sends. Return None if it has none.

    No request needs a leader. An answer that proves nothing is a failure.
    """
    if is_identity(token):
        # Before Nomad 1.10, a workload identity cannot read its own policies.
        return session.get(_LIST_OF_JOBS)
    rights = read_rights(session)
    if isinstance(rights, Failure):
        return rights
    return _find_excess(rights, _is_harmless)


def find_write(token: TokenRights) -> Excess | None:
    """Return a right by which a token may change something, or None if the token can only read."""
    return _find_excess(token, lambda right: right.name in _READS)


def _is_harmless(right: Right) -> bool:
    return right.block in _HARMLESS_BLOCKS and right.name in _HARMLESS_READS


def _find_excess(token: TokenRights, is_allowed: Callable[[Right], bool]) -> Excess | None:
    if token.is_management:
        return MANAGEMENT
    for right in token.rights:
        if right.name != "deny" and not is_allowed(right):
            return Excess(f"has the right {right.name} for {right.subject} from the policy {right.policy}")
    return None


def _decode_list_of_jobs(reply: Reply) -> Excess | Failure | None:
    # A proxy that blocks this path also responds with 403.
    if reply.status == 403 and b"Permission denied" in reply.body:
        return None
    if reply.status == 200 and reply.body.startswith(b"["):
        return LIST_JOBS
    return Failure(FailureReason.STATUS, f"HTTP {reply.status} without a list of jobs")


_LIST_OF_JOBS = NomadRequest(JOBS_PATH, _decode_list_of_jobs, statuses=(200, 403), body_limit=64 * KIB)
