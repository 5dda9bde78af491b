"""The task groups that Nomad may evaluate during a drain: what each has, what it lacks, and which version it gets.

Nomad may also fail to replace an allocation of a service with a working one, although that has a place.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping, Sequence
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


class DroppedAllocations(NamedTuple):
    """The allocations that a drain certainly stops without a replacement."""

    number: int = 0
    cause: str = ""


_BLOCKED = "its deployment finds no place for a canary, and until it does, Nomad replaces no drained allocation"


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


def find_dropped(state: GroupState) -> DroppedAllocations:
    """Return how many allocations Nomad will not replace because of the task group's deployment, and why."""
    # Nomad places the canary first. If that fails, it skips the other placements of the task group.
    if state.is_canary_blocked and _stays_outdated(state):
        return DroppedAllocations(len(state.here), _BLOCKED)
    # Nomad does not migrate a canary, even after its promotion. It adds a new one, unless the deployment is halted.
    deployment = state.deployment
    if deployment is None or not deployment.is_halted:
        return DroppedAllocations()
    if deployment.is_active and state.progress.is_promoted:
        return DroppedAllocations()  # Even a paused deployment succeeds as soon as all its allocations are healthy.
    cause = f"the client has a canary of its {deployment.status} deployment, which Nomad stops and does not replace"
    return DroppedAllocations(sum(map(state.is_canary, state.here)), cause)


def _stays_outdated(state: GroupState) -> bool:
    """Return whether an old allocation stays on another client. Nomad places no canary for one that moves."""
    return not all(map(state.newest.is_version_of, state.elsewhere))


def find_hazard(state: GroupState) -> str:
    """Say why a task group may lose an allocation although it has a place, or return an empty text."""
    return next((text for applies, text in _HAZARDS.items() if applies(state)), "")


def _is_out_of_touch(state: GroupState) -> bool:
    return any(allocation.is_unknown for allocation in state.here)


def _has_uncertain_canary(state: GroupState) -> bool:
    canaries = sum(map(state.is_canary, state.here)) - find_dropped(state).number
    if canaries <= 0:
        return False
    progress = state.progress
    if progress.is_promoted or progress.has_auto_promote:
        return True  # The deployment may fail after the promotion, and before the move.
    # Old versions of Nomad go on counting a canary that has stopped, so they replace only the first one.
    is_first = canaries == 1 and len(progress.placed_canaries or ()) == progress.desired_canaries
    return not is_first or not _stays_outdated(state)


def _is_left_behind(state: GroupState) -> bool:
    if state.deployment is None:
        return state.is_job_outdated  # The drain's evaluation starts the update again, in all task groups.
    # Canaries are no protection, because Nomad can collect their failed deployment as garbage at any moment.
    return not state.deployment.is_active and not all(map(state.newest.is_version_of, state.here))


def _gets_unproven_version(state: GroupState) -> bool:
    old_versions = {each.job_version for each in state.here if not state.newest.is_version_of(each)}
    if not old_versions:
        return False
    health = [each.is_healthy for each in state.allocations if state.newest.is_version_of(each)]
    is_newest_proven = True in health and False not in health
    if not state.progress.awaits_promotion or state.promoted_version is None:
        return not is_newest_proven
    is_kept = any(version.version == state.promoted_version for version, _ in state.variants)
    return not is_kept or old_versions != {state.promoted_version}


def _has_troubled_canaries(state: GroupState) -> bool:
    if state.is_canary_blocked and len(state.allocations) == 1 and all(group.count == 1 for _, group in state.variants):
        return False  # While the only old allocation moves, Nomad places no canary.
    # Nomad places canaries first, and drops the migrations if a canary does not fit. New versions also cut all
    # placements down to the count. While canaries wait, no later evaluation makes up for that.
    is_failing = any(each.is_healthy is False for each in state.allocations if state.is_canary(each))
    return state.progress.awaits_promotion and (state.missing > 0 or is_failing)


_HAZARDS: Mapping[Callable[[GroupState], bool], str] = {
    _is_out_of_touch: "Nomad has lost touch with its allocation",
    _has_uncertain_canary: "the client has a canary of its unfinished deployment, which Nomad does not always replace",
    _is_left_behind: "it does not run the newest version of its job, and after a failed deployment a drain can take "
    "it down",
    _gets_unproven_version: "its replacement gets another version of the job, which is not known to be healthy",
    _has_troubled_canaries: "its deployment waits for canaries, and an allocation is missing or unhealthy",
}
