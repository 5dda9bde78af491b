"""Finds out in which namespaces the token has ``read-job``.

A list of all namespaces silently leaves out those that the token may not read. So an empty list of failed deployments
proves nothing about a namespace until a request for that namespace alone has been answered.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from typing import NamedTuple

from nomad_exporter.base.clock import Instant
from nomad_exporter.cluster.jobs.read.endpoints.deployments import access_request
from nomad_exporter.cluster.jobs.read.session import JobSession, is_denied
from nomad_exporter.nomad.failures import Failure

RECHECK_SECONDS = 300.0
"""How long the result for a namespace is used before it is checked again."""


class Access(NamedTuple):
    """Whether the token has ``read-job`` in a namespace."""

    is_granted: bool
    checked: Instant


def check_access(session: JobSession, namespaces: Collection[str], previous: Mapping[str, Access]) -> dict[str, Access]:
    """Return the access to each namespace. Leave out a namespace that could never be checked."""
    access = {namespace: previous[namespace] for namespace in namespaces if namespace in previous}
    unchecked = [namespace for namespace in namespaces if namespace not in access]
    expired = [
        namespace for namespace, known in access.items() if session.began.since(known.checked) >= RECHECK_SECONDS
    ]
    for namespace in unchecked + expired:
        if not session.can_get_single:
            break
        outcome = session.get_single(access_request(namespace))
        if is_denied(outcome):
            access[namespace] = Access(is_granted=False, checked=session.began)
        elif not isinstance(outcome, Failure):
            access[namespace] = Access(is_granted=True, checked=session.began)
    return access
