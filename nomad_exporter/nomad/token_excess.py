"""The rights of an ACL token, and whether they are too many for a token that clients receive, where root can read it.

Only the rights that are known to be harmless pass, so a right of a later Nomad is an excess until it is listed here.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from dataclasses import replace
from functools import partial
from typing import NamedTuple, TypeVar
from urllib.parse import quote

import msgspec
from msgspec.json import Decoder

from nomad_exporter.base.text import printable, truncate
from nomad_exporter.nomad.agent import Secret
from nomad_exporter.nomad.bounded import SMALL_BODY_ENTRIES, BoundedDecoder
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.mistakes import RUN_INIT
from nomad_exporter.nomad.reply import Reply
from nomad_exporter.nomad.session import NomadRequest, Session
from nomad_exporter.nomad.sizes import KIB
from nomad_exporter.nomad.statuses import classify_status
from nomad_exporter.nomad.token_validity import PATH, is_identity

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

T = TypeVar("T")

_BODY_LIMIT = 256 * KIB
"""The rules of a policy are decoded whole, so only the size of the body limits their memory."""

_MAX_NAME_LENGTH = 128
"""Nomad's own limit for the name of a policy or a namespace."""

_BLOCKS: Mapping[str, str] = {"Namespaces": "namespace", "NodePools": "node_pool", "HostVolumes": "host_volume"}
"""How a policy's author writes the blocks that have another name in JSON. The other blocks are only in lower case."""

_NO_RIGHTS = frozenset({"Name", "PathSpec", "Raw", "ExtraKeysHCL"})
"""The keys of a policy that give no right. Any other value counts as a right, so that no new kind is overlooked."""


class Right(NamedTuple):
    """What one rule of a policy allows or denies."""

    name: str
    """A disposition such as ``read`` or ``deny``, or a capability such as ``submit-job``."""
    block: str
    """The kind of the rule, such as ``node`` or ``namespace``."""
    subject: str
    """What the right applies to, such as ``variables of namespace "shop"``."""
    policy: str


class TokenRights(NamedTuple):
    """What a token may do. A management token may do everything, and has no ``rights``."""

    token: Secret
    """The token that Nomad has described."""
    is_management: bool
    rights: tuple[Right, ...] = ()


class _RoleLink(msgspec.Struct):
    id: str = msgspec.field(name="ID")


class _Token(msgspec.Struct, rename="pascal"):
    secret_id: str = msgspec.field(name="SecretID")
    type: str
    policies: list[str] | None
    roles: list[_RoleLink] | None = None


class _PolicyLink(msgspec.Struct, rename="pascal"):
    name: str


class _Role(msgspec.Struct, rename="pascal"):
    policies: list[_PolicyLink] | None


class _Policy(msgspec.Struct):
    rules: dict[str, msgspec.Raw] = msgspec.field(name="RulesJSON")


_TOKEN = BoundedDecoder(Decoder(_Token), SMALL_BODY_ENTRIES)
_ROLE = BoundedDecoder(Decoder(_Role), SMALL_BODY_ENTRIES)
_POLICY = BoundedDecoder(Decoder(_Policy), SMALL_BODY_ENTRIES)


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


def read_rights(session: Session, *, with_jobs_token: bool = False) -> TokenRights | Failure:
    """Read the rights of the token that ``session`` sends, from its own policies and from those of its roles.

    No request needs a leader. A workload identity has no description, so its rights are a failure.

    Every token may read its own roles and policies. Nomad's list of a token's policies is not used, because early
    versions leave out the policies of its roles.
    """
    get = partial(_get, session, with_jobs_token=with_jobs_token)
    token = get(PATH, lambda reply: _TOKEN.decode(reply.body))
    if isinstance(token, Failure):
        return token
    if token.type != "client":
        return TokenRights(Secret(token.secret_id), is_management=True)

    policy_names = list(token.policies or ())
    for link in token.roles or ():
        role = get(f"/v1/acl/role/{quote(link.id, safe='')}?stale", lambda reply: _ROLE.decode(reply.body))
        if isinstance(role, Failure):
            return role
        policy_names += [policy.name for policy in role.policies or ()]

    rights: list[Right] = []
    for name in dict.fromkeys(policy_names):
        of_policy = get(f"/v1/acl/policy/{quote(name, safe='')}?stale", partial(_decode_rights, name), (200, 404))
        if isinstance(of_policy, Failure):
            return of_policy
        rights += of_policy
    return TokenRights(Secret(token.secret_id), is_management=False, rights=tuple(rights))


def _get(
    session: Session,
    path: str,
    decode: Callable[[Reply], T],
    statuses: tuple[int, ...] = (200,),
    *,
    with_jobs_token: bool,
) -> T | Failure:
    """Send one request. A failure names the path, because a proxy may block only that path."""
    request = NomadRequest(path, decode, statuses=statuses, body_limit=_BODY_LIMIT)
    outcome = session.get(request, with_jobs_token=with_jobs_token)
    if isinstance(outcome, Failure):
        return replace(outcome, detail=f"{_shown(path.removesuffix('?stale'))}: {outcome.detail}")
    return outcome


def _decode_rights(policy: str, reply: Reply) -> list[Right] | Failure:
    if reply.status == 404:
        # A token can name a policy that does not exist. A proxy that blocks the path may respond with 404, too.
        return [] if b"ACL policy not found" in reply.body else classify_status(reply)
    rights = []
    for key, rules in _POLICY.decode(reply.body).rules.items():
        if key not in _NO_RIGHTS:
            block = _BLOCKS.get(key, _shown(key.lower()))
            found = _find_rights(msgspec.json.decode(rules), block)
            rights += [Right(name, block, subject, _shown(policy)) for name, subject in found]
    return rights


def _find_rights(value: object, subject: str) -> Iterator[tuple[str, str]]:
    """Yield the name and the subject of each right in a part of a policy."""
    if isinstance(value, list):
        for item in value:
            yield from _find_rights(item, subject)
    elif isinstance(value, dict):
        if "Name" in value:
            subject = _shown(f'{subject} "{value["Name"]}"')
        # The author has written the disposition, and Nomad expands it into capabilities. So it comes first.
        for key in sorted(value.keys() - _NO_RIGHTS, key=lambda key: (key != "Policy", key)):
            yield from _find_rights(value[key], f"variables of {subject}" if key == "Variables" else subject)
    elif value:
        yield _shown(str(value)), subject


def _shown(text: str) -> str:
    return printable(truncate(text, _MAX_NAME_LENGTH))
