"""Finds out in which namespaces the token has ``read-job``, and which namespaces were deleted.

A list of all namespaces silently leaves out those that the token may not read. So an empty list of failed deployments
proves nothing about a namespace until a request for that namespace alone has been answered.

A namespace can be deleted once all its jobs have ended. Nomad goes on listing these jobs, and refuses to stop them.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from nomad_exporter.base.clock import Instant
from nomad_exporter.jobs.read.endpoints.deployments import access_request
from nomad_exporter.jobs.read.endpoints.fields import escape
from nomad_exporter.jobs.read.endpoints.job_list import ListedJob
from nomad_exporter.jobs.read.session import JobRequest, JobSession, is_denied
from nomad_exporter.nomad.failures import Failure
from nomad_exporter.nomad.reply import Reply

RECHECK_SECONDS = 300.0
"""How long the result for a namespace is used before it is checked again."""

SHARE_BEFORE_JOBS = 1 / 3
"""How much of what a read has left the checks may use before the jobs. Many checks would leave no time for the jobs."""


class NamespaceAccess(NamedTuple):
    """Whether the token has ``read-job`` in a namespace."""

    is_granted: bool
    checked: Instant
    deleted_after: int | None = None
    """If the namespace was deleted, the Raft index of the newest version of its jobs."""


def check_access(
    session: JobSession,
    jobs: Sequence[ListedJob],
    previous: Mapping[str, NamespaceAccess],
    turns: Sequence[str],
    *,
    share: float,
) -> tuple[dict[str, NamespaceAccess], list[str]]:
    """Return the access to the namespace of each job, and the new ``turns``. Leave out a namespace without a result.

    The checks may use this ``share`` of what the read has left. If not all checks fit, the namespaces take turns.
    Those that were never checked are missing from ``turns``, and come first. A check sends its namespace to the end of
    ``turns``. So does a failed check, because it could otherwise use up the time of every read.
    """
    newest: dict[str, int] = {}
    for job in jobs:
        newest[job.key.namespace] = max(job.spec_index, newest.get(job.key.namespace, 0))
    namespaces = sorted(newest)
    # A new version of a job shows that a deleted namespace was created again.
    access = {
        namespace: previous[namespace]
        for namespace in namespaces
        if namespace in previous and previous[namespace].deleted_after in (None, newest[namespace])
    }
    position = {namespace: number for number, namespace in enumerate(turns)}
    namespaces.sort(key=lambda namespace: position.get(namespace, -1))
    due = [namespace for namespace in namespaces if _is_due(session, namespace, access.get(namespace))]
    doubtful = _doubtful_namespaces(jobs) if due else set()
    asked = []
    left_for_jobs = session.budget_left * (1 - share)
    for namespace in due:
        if not session.can_get_single or session.budget_left <= left_for_jobs:
            break
        asked.append(namespace)
        outcome = session.get_single(access_request(namespace))
        if is_denied(outcome):
            access[namespace] = NamespaceAccess(is_granted=False, checked=session.began)
        elif not isinstance(outcome, Failure):
            is_deleted = namespace in doubtful and _is_deleted(session, namespace)
            deleted_after = newest[namespace] if is_deleted else None
            access[namespace] = NamespaceAccess(is_granted=True, checked=session.began, deleted_after=deleted_after)
    waiting = position.keys() - asked
    return access, [namespace for namespace in namespaces if namespace in waiting] + asked


def postponed_checks(session: JobSession, access: Mapping[str, NamespaceAccess]) -> frozenset[str]:
    """Return the namespaces with a fault whose ``access`` is only known from an earlier read."""
    earlier = {namespace for namespace, known in access.items() if known.checked != session.began}
    return session.faulty_namespaces & earlier


def _is_due(session: JobSession, namespace: str, known: NamespaceAccess | None) -> bool:
    if known is None:
        return True
    # If the token loses read-job in one namespace, the faults there vanish from the lists as if they were repaired.
    return namespace in session.faulty_namespaces or session.began.since(known.checked) >= RECHECK_SECONDS


def _doubtful_namespaces(jobs: Sequence[ListedJob]) -> set[str]:
    """Return the namespaces that may have been deleted, except those with only stopped jobs, which have no fault."""
    in_use = {"default"} | {job.key.namespace for job in jobs if not job.has_ended}
    return {job.key.namespace for job in jobs if not job.is_stopped} - in_use


def _is_deleted(session: JobSession, namespace: str) -> bool:
    """Return whether Nomad says that a namespace does not exist. After a failure, its jobs stay monitored."""
    path = f"/v1/namespace/{escape(namespace)}?namespace={escape(namespace)}"
    return session.get(JobRequest(path, _is_not_found, statuses=(200, 404))) is True


def _is_not_found(reply: Reply) -> bool:
    # The 404 of a proxy has another body.
    return reply.status == 404 and reply.body.startswith(b"Namespace not found")
