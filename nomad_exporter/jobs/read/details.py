"""The details that need ``read-job`` and are read for a whole region: deployments, and why placements fail."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import dataclass, field, replace

from nomad_exporter.jobs.read.access import Access, check_access
from nomad_exporter.jobs.read.endpoints.deployments import DEPLOYMENTS_INDEX, Deployments, deployments_request
from nomad_exporter.jobs.read.endpoints.evaluations import PLACEMENT_REASONS, PlacementReasons
from nomad_exporter.jobs.read.session import JobSession, is_token_at_fault
from nomad_exporter.nomad.failures import Failure

_DENIAL_REMEDY = (
    "Check that the file of --nomad.jobs-token-file has a token that exists, has not expired, and has the capability "
    "read-job; see docs/jobs.md. Until then, deployments, schedules and reasons for failed placements are not "
    "monitored."
)

_NO_DEPLOYMENTS = Deployments()


@dataclass(frozen=True, slots=True, kw_only=True)
class Details:
    """What ``read-job`` shows about all jobs of a region."""

    access: Mapping[str, Access] = field(default_factory=dict)
    """The access by namespace. A namespace is missing until it has been checked."""
    deployments: Deployments = _NO_DEPLOYMENTS
    placement_reasons: PlacementReasons = field(default_factory=dict)
    is_token_accepted: bool = False
    """Whether the token has ``read-job`` in any namespace."""

    def covers(self, namespace: str) -> bool:
        """Return whether the details of the jobs in a namespace can be read."""
        return namespace in self.deployments.namespaces


def read_details(
    session: JobSession, namespaces: Collection[str], previous: Details, *, is_anything_queued: bool
) -> Details | Failure:
    """Read the details about the jobs in these namespaces, as far as the token allows.

    If the token is at fault, return no details. If the deployments cannot be read for any other reason, return the
    failure, because a job with a failed deployment would otherwise look healthy.
    """
    index = session.get(DEPLOYMENTS_INDEX)
    if isinstance(index, Failure):
        if not is_token_at_fault(index):
            return index
        if session.has_jobs_token:
            session.report(replace(index, detail=f"jobs token: {index.detail}", remedy=_DENIAL_REMEDY))
        return Details(access=dict.fromkeys(namespaces, Access(is_granted=False, checked=session.began)))

    access = check_access(session, namespaces, previous.access if previous.is_token_accepted else {})
    granted = frozenset(namespace for namespace, known in access.items() if known.is_granted)
    deployments = _read_deployments(session, index, granted, previous.deployments)
    if isinstance(deployments, Failure):
        return deployments
    placement_reasons = _read_placement_reasons(session) if is_anything_queued else {}
    return Details(access=access, deployments=deployments, placement_reasons=placement_reasons, is_token_accepted=True)


def _read_deployments(
    session: JobSession, index: int | None, namespaces: frozenset[str], previous: Deployments
) -> Deployments | Failure:
    now = session.began.wall
    is_unchanged = index is not None and index == previous.index and namespaces == previous.namespaces
    if is_unchanged and now < previous.valid_until:
        return previous
    return session.get(deployments_request(namespaces, previous, now))


def _read_placement_reasons(session: JobSession) -> PlacementReasons:
    """Return the reasons, or none after a failure. The counts alone still show that allocations are queued."""
    reasons = session.get(PLACEMENT_REASONS)
    if isinstance(reasons, Failure):
        session.report(reasons)
        return {}
    return reasons
