"""The rights of an ACL token, as its policies state them. Every token may read its own roles and policies.

Nomad's list of a token's policies is not used, because early versions leave out the policies of its roles.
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
from nomad_exporter.nomad.failures import Failure
from nomad_exporter.nomad.reply import Reply
from nomad_exporter.nomad.session import NomadRequest, Session
from nomad_exporter.nomad.sizes import KIB
from nomad_exporter.nomad.statuses import classify_status
from nomad_exporter.nomad.token_validity import PATH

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


def read_rights(session: Session, *, with_jobs_token: bool = False) -> TokenRights | Failure:
    """Read the rights of the token that ``session`` sends, from its own policies and from those of its roles.

    No request needs a leader. A workload identity has no description, so its rights are a failure.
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
