"""Why Nomad may not replace an allocation of a service with a working one, although it has a place."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import NamedTuple

from nomad_exporter.drain.judge.groups import GroupState


class DroppedAllocations(NamedTuple):
    """The allocations that a drain certainly stops without a replacement."""

    number: int = 0
    cause: str = ""


_BLOCKED = "its deployment finds no place for a canary, and until it does, Nomad replaces no drained allocation"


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
