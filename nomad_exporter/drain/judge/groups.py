"""The task groups that Nomad may evaluate during a drain: what each has, what it lacks, and which version it gets."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import NamedTuple

from nomad_exporter.drain.read.allocations import PlacedAllocation
from nomad_exporter.drain.read.deployments import DeployedGroup, DeploymentEntry
from nomad_exporter.drain.read.layout import Layout
from nomad_exporter.drain.read.specifications import GroupDemand, JobDemand
from nomad_exporter.jobs.read.model import JobKey


class Variant(NamedTuple):
    """A task group in one version of its job."""

    specification: JobDemand
    group: GroupDemand


@dataclass(frozen=True, kw_only=True, eq=False)
class GroupState:
    """A task group of a job that is not stopped, with the allocations that are meant to stay."""

    job: JobKey
    name: str
    versions: Sequence[JobDemand]
    """The versions of the job, the newest first."""
    deployments: Sequence[DeploymentEntry]
    """The deployments of the job, the newest first."""
    here: Sequence[PlacedAllocation]
    """The allocations on the client that the question is about."""
    elsewhere: Sequence[PlacedAllocation]
    """The allocations on the other clients that are connected."""
    is_job_outdated: bool
    """Whether an allocation of any task group of the job does not have the newest version."""

    @property
    def newest(self) -> JobDemand:
        """The newest version of the job."""
        return self.versions[0]

    @property
    def allocations(self) -> list[PlacedAllocation]:
        """The allocations ``here`` and ``elsewhere``."""
        return [*self.here, *self.elsewhere]

    @cached_property
    def deployment(self) -> DeploymentEntry | None:
        """The deployment that the scheduler obeys. A failed deployment stays in force until the next version."""
        if not self.deployments:
            return None
        latest = self.deployments[0]
        is_current = latest.job_version == self.newest.version and latest.status != "successful"
        return latest if is_current else None

    @cached_property
    def progress(self) -> DeployedGroup:
        """The state of the task group in the ``deployment``."""
        progress = self.deployment.progress_of(self.name) if self.deployment else None
        return progress or DeployedGroup()

    @property
    def is_halted(self) -> bool:
        """Whether the ``deployment`` keeps Nomad from updating allocations, and from adding missing ones."""
        return self.deployment is not None and self.deployment.is_halted

    @property
    def has_one_try(self) -> bool:
        """Whether an allocation stays missing if Nomad does not place its replacement at the first attempt."""
        return self.is_halted or self.progress.awaits_promotion

    @property
    def is_canary_blocked(self) -> bool:
        """Whether the running ``deployment`` has found no place for any canary, so that each evaluation tries again."""
        is_running = self.deployment is not None and self.deployment.status == "running"
        return is_running and self.progress.awaits_promotion and not self.progress.placed_canaries

    def may_update(self, allocation: PlacedAllocation) -> bool:
        """Return whether Nomad may replace an allocation with another version, if nobody resumes or promotes."""
        if self.deployment and self.deployment.status == "paused":
            return False
        if self.rollback and not self.rollback.is_version_of(allocation):
            return True
        # A failed deployment is no obstacle, because the update starts again once Nomad has collected it as garbage.
        return not self.progress.awaits_manual_promotion and not self.newest.is_version_of(allocation)

    def is_canary(self, allocation: PlacedAllocation) -> bool:
        """Return whether the ``deployment`` has placed an allocation as a canary, even if it was promoted since."""
        return allocation.id in (self.progress.placed_canaries or ())

    def is_extra(self, allocation: PlacedAllocation) -> bool:
        """Return whether an allocation runs on top of the count, as a canary does until its promotion."""
        return self.progress.awaits_promotion and self.is_canary(allocation)

    @cached_property
    def outdated(self) -> list[PlacedAllocation]:
        """The allocations that do not have the newest version."""
        return [each for each in self.allocations if not self.newest.is_version_of(each)]

    @cached_property
    def rollback(self) -> JobDemand | None:
        """The version to which ``auto_revert`` may yet take the job."""
        may_fail = self.deployment.is_active if self.deployment else self.is_job_outdated
        if not may_fail or not any(group.update.has_auto_revert for group in self.newest.task_groups):
            return None
        return next((version for version in self.versions if version.is_stable), None)

    @cached_property
    def promoted_version(self) -> int | None:
        """The version with which Nomad replaces an old allocation while canaries wait, if a deployment shows it."""
        for deployment in self.deployments:
            progress = deployment.progress_of(self.name)
            if progress and not progress.awaits_promotion:
                return deployment.job_version
        return None

    @cached_property
    def variants(self) -> list[Variant]:
        """The task group in each version that a new allocation may get, the newest first."""
        numbers: set[int | None] = {self.newest.version}
        if self.rollback:
            numbers.add(self.rollback.version)
        if self._needs_canaries:
            numbers.add(self.promoted_version)
            numbers.update(each.job_version for each in self.outdated)
        groups = ((version, version.group(self.name)) for version in self.versions if version.version in numbers)
        return [Variant(version, group) for version, group in groups if group]

    @property
    def missing(self) -> int:
        """How many allocations Nomad may add to those that exist, including canaries."""
        peak = max((group.count for _, group in self.variants), default=0)
        if self._needs_canaries or self.rollback:
            peak += max((group.update.canary for _, group in self.variants), default=0)
        return max(0, peak - len(self.allocations))

    @property
    def has_surplus(self) -> bool:
        """Whether there are more allocations than the newest version asks for."""
        group = self.newest.group(self.name)
        if group and group.count and self.newest.is_on_each_client:
            return False
        return sum(not self.is_extra(each) for each in self.allocations) > (group.count if group else 0)

    @property
    def _needs_canaries(self) -> bool:
        group = self.newest.group(self.name)
        is_about_to = bool(group and group.update.canary and self.outdated) and not self.progress.is_promoted
        return self.progress.awaits_promotion or is_about_to


def find_groups(layout: Layout) -> Iterator[GroupState]:
    """Yield the task groups that the jobs of a layout have in any of their versions."""
    by_job: dict[JobKey, list[PlacedAllocation]] = defaultdict(list)
    for allocation in layout.allocations:
        if allocation.is_wanted and (allocation.node_id == layout.drained.id or layout.is_connected(allocation)):
            by_job[allocation.job].append(allocation)
    for job, versions in sorted(layout.jobs.items()):
        if not versions or versions[0].is_stopped:
            continue
        newest = versions[0]
        # The deployments of a job that was purged can outlive it.
        listed = layout.activity.deployments.get(job, ())
        deployments = [each for each in listed if each.job_create_index == newest.create_index]
        is_outdated = not all(map(newest.is_version_of, by_job[job]))
        for name in sorted({group.name for version in versions for group in version.task_groups}):
            allocations = [each for each in by_job[job] if each.task_group == name]
            yield GroupState(
                job=job,
                name=name,
                versions=versions,
                deployments=deployments,
                here=[each for each in allocations if each.node_id == layout.drained.id],
                elsewhere=[each for each in allocations if each.node_id != layout.drained.id],
                is_job_outdated=is_outdated,
            )
