"""The *rollout* of a job: its newest version, and how far its allocations have got there.

Only ``check deployment`` reads a rollout, after a read of jobs.
"""

from __future__ import annotations

from dataclasses import dataclass

from msgspec.structs import replace

from nomad_exporter.jobs.read.answers import Answers
from nomad_exporter.jobs.read.endpoints.allocations import Allocation, Allocations, allocations_request
from nomad_exporter.jobs.read.endpoints.versions import Version, version_request
from nomad_exporter.jobs.read.model import Job, JobKey, Jobs
from nomad_exporter.jobs.read.session import JobSession
from nomad_exporter.nomad.failures import Failure


@dataclass(frozen=True, slots=True)
class Rollout:
    """The newest version of a job, and the job's allocations of all versions."""

    version: Version
    allocations: Allocations
    ineligible_nodes: frozenset[str] = frozenset()
    """The IDs of the nodes on which Nomad does not update a system job. They are read only for such a job."""

    @property
    def new(self) -> list[Allocation]:
        """The allocations of the newest version, including those that have ended."""
        return [allocation for allocation in self.allocations if allocation.version == self.version.number]

    @property
    def old(self) -> list[Allocation]:
        """The live allocations of other versions that Nomad has yet to replace."""
        return [each for each in self._of_other_versions if each.origin.node_id not in self.ineligible_nodes]

    @property
    def left_behind(self) -> list[Allocation]:
        """The live allocations of other versions that Nomad leaves as they are."""
        return [each for each in self._of_other_versions if each.origin.node_id in self.ineligible_nodes]

    @property
    def _of_other_versions(self) -> list[Allocation]:
        return [each for each in self.allocations if each.is_live and each.version != self.version.number]


def read_rollout(session: JobSession, jobs: Jobs, key: JobKey, known: Version | None) -> Rollout | Failure:
    """Read the rollout of one of the ``jobs``. The ``known`` version is not read again while it is the newest."""
    answers: Answers = jobs.memory.answers
    listed = answers.job_list.jobs[key]
    version = known
    if version is None or version.spec_index != listed.spec_index:
        outcome = session.get(version_request(listed))
        if isinstance(outcome, Failure):
            return outcome
        version = outcome
    allocations = session.get(allocations_request(listed))
    if isinstance(allocations, Failure):
        return allocations
    return Rollout(version, allocations)


def without_old_troubles(job: Job, version: int) -> Job:
    """Return a job without the troubles of the allocations that are older than a ``version``."""
    groups = []
    for group in job.groups:
        troubles = tuple(trouble for trouble in group.troubles if trouble.version >= version)
        groups.append(replace(group, troubles=troubles))
    return replace(job, groups=tuple(groups))
