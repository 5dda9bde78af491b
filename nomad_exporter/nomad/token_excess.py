"""Whether a token may do more than a token that clients receive should. Whoever is root on a client can read it."""

from __future__ import annotations

from collections.abc import Mapping
from enum import Enum, auto
from typing import NamedTuple

from nomad_exporter.nomad.agent import Secret
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.reply import Send
from nomad_exporter.nomad.sizes import KIB
from nomad_exporter.nomad.token_validity import is_identity, request_is_management
from nomad_exporter.nomad.versions import major_and_minor

# The status is the answer. The prefix keeps the list empty, so that no job passes through the client.
JOBS_PATH = "/v1/jobs?namespace=*&prefix=nomad-exporter-permission-check&per_page=1&stale"

_DENIES_LIST_SINCE = (1, 4)
"""The oldest Nomad that is known to deny the list of all namespaces. Nomad 1.2 answers any token with an empty list."""


class Excess(Enum):
    """What a token may do beyond reading agents and nodes."""

    MANAGEMENT = auto()
    LIST_JOBS = auto()


class ExcessText(NamedTuple):
    """The words about an excess."""

    finding: str
    """A fragment."""
    risk: str
    remedy: str


EXCESS_TEXTS: Mapping[Excess, ExcessText] = {
    Excess.MANAGEMENT: ExcessText(
        "the token that clients receive is a management token",
        "Whoever is root on a client can take over the cluster with it.",
        "Give the exporter its own tokens in --nomad.token-file and --nomad.jobs-token-file. To get their "
        "policies, run nomad-exporter init DIR. Then create a new management token (nomad acl token create "
        "-type=management). Delete the old token only when the new token works wherever you need it.",
    ),
    Excess.LIST_JOBS: ExcessText(
        "the token that clients receive may list jobs",
        "Whoever is root on a client can use it to work out the specifications of jobs, including their env.",
        "If this exporter monitors jobs, first give it a token with jobs-policy.hcl in --nomad.jobs-token-file. Then "
        "remove the namespace rules from the policies of the agent token. To get jobs-policy.hcl, run nomad-exporter "
        "init DIR.",
    ),
}


def request_excess(token: Secret, version: str, send: Send, seconds: float) -> Excess | Failure | None:
    """Find the excess of the ``token`` that ``send`` sends to an agent of this ``version``. Return None if it has none.

    This takes up to two requests, each with the timeout ``seconds``. Neither needs a leader. An answer that proves
    nothing is a failure.
    """
    # A server that does not know a new token yet denies the list, too. So first prove that the server knows the token.
    # The other order would not prove that, because a client turns to another server after a denial.
    if not is_identity(token):
        is_management = request_is_management(send, seconds)
        if isinstance(is_management, Failure):
            return is_management
        if is_management:
            return Excess.MANAGEMENT
    reply = send(JOBS_PATH, seconds, 64 * KIB)
    if isinstance(reply, Failure):
        return reply
    # A proxy that blocks this path also responds with 403.
    if reply.status == 403 and b"Permission denied" in reply.body:
        return None
    if reply.status != 200 or not reply.body.startswith(b"["):
        return Failure(FailureReason.STATUS, f"HTTP {reply.status} without a list of jobs")
    known_version = major_and_minor(version)
    if known_version and known_version < _DENIES_LIST_SINCE:
        return None
    return Excess.LIST_JOBS
