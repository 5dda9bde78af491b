"""The task groups of a job, joined from the summaries, the counts of ``/scale`` and the allocations."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Sequence

from msgspec.structs import replace

from nomad_exporter.jobs.causes import Cause, PlacementReason
from nomad_exporter.jobs.read.answers import Answers
from nomad_exporter.jobs.read.endpoints.allocations import Allocation
from nomad_exporter.jobs.read.endpoints.fields import shown
from nomad_exporter.jobs.read.endpoints.job_list import ListedJob, Summary
from nomad_exporter.jobs.read.endpoints.scale import GroupScale, Scale
from nomad_exporter.jobs.read.evidence import with_evidence
from nomad_exporter.jobs.read.model import Group, JobKind
from nomad_exporter.jobs.read.troubles import Trouble

_NO_ALLOCATIONS = Summary()


def counted_groups(job: ListedJob, scale: Scale, answers: Answers) -> tuple[Group, ...]:
    """Return the task groups of a service or a system job."""
    is_running = any(counts.running for counts in scale.groups.values())
    # The names come from the counts, because the summaries keep groups that the job no longer has.
    counts_by_name = sorted(scale.groups.items())
    if job.kind is JobKind.SYSTEM and is_running:
        counts_by_name = [
            (name, counts) for name, counts in counts_by_name if counts.running or not _is_unused(job, name, answers)
        ]
    return tuple(_counted_group(job, name, counts, answers) for name, counts in counts_by_name)


def _is_unused(job: ListedJob, name: str, answers: Answers) -> bool:
    """Return whether the group of a system job is for a kind of client that the cluster lacks, or has retired."""
    summary = job.summaries.get(name)
    if summary is None or replace(summary, complete=0) != _NO_ALLOCATIONS:
        return False
    if summary == _NO_ALLOCATIONS:
        return True
    # As long as Nomad has the allocations that have ended, they show whether a drain was the reason.
    listed = answers.facts.allocations.last_known(job)
    return listed is not None and all(allocation.group != shown(name) for allocation in listed)


def uncounted_groups(job: ListedJob, answers: Answers) -> tuple[Group, ...]:
    """Return the task groups of a service or a system job whose counts were not read."""
    return tuple(replace(_from_summary(job, name, answers), running=None) for name in sorted(job.summaries))


def with_present_groups(job: ListedJob, answers: Answers) -> ListedJob:
    """Return a batch job whose summaries count only what its newest version wants.

    Nomad keeps the summary of a removed group. If a new version places anything, Nomad also keeps the number of queued
    allocations of each group that needs no more.
    """
    specification = answers.facts.specifications.of(job)
    if specification is None or not specification.counts:
        return job
    newest = [each for each in answers.allocations_of(job) if each.version == specification.version]
    placed = Counter(each.group for each in newest if each.is_live or each.has_finished)
    summaries = {}
    for name, summary in job.summaries.items():
        count = specification.counts.get(shown(name))
        if count is None:
            continue
        # The count of a sysbatch job is for each node.
        needs_more = count > (0 if job.type == "sysbatch" else placed[shown(name)])
        summaries[name] = summary if needs_more else replace(summary, queued=0)
    return replace(job, summaries=summaries)


def batch_groups(owners: Iterable[ListedJob], answers: Answers) -> tuple[Group, ...]:
    """Return the task groups of one batch job, or the sums of the task groups of a job's active runs."""
    by_name: dict[str, list[Group]] = {}
    for owner in owners:
        for name in owner.summaries:
            group = _with_allocations(_from_summary(owner, name, answers), owner, answers)
            by_name.setdefault(name, []).append(group)
    return tuple(_sum(by_name[name]) for name in sorted(by_name))


def missing_nodes(job: ListedJob, answers: Answers) -> tuple[str, ...]:
    """Return the names of the nodes on which the allocation of a system job has ended and was not replaced."""
    names = {}
    for allocation in answers.allocations_of(job):
        # What has ended in an older version may no longer be wanted, for example because of a new constraint.
        if allocation.is_outdated:
            continue
        has_failed = allocation.status == "failed" and allocation.desired_status == "run"
        was_stopped = allocation.is_migrated and not allocation.is_live
        # Only the node shows whether a drain has made the allocation needless.
        if (has_failed or was_stopped) and _is_eligible(allocation, answers):
            names[allocation.origin.node_id] = allocation.origin.node_name
    return tuple(sorted(names.values()))


def is_drain_in_doubt(job: ListedJob, groups: Iterable[Group], answers: Answers) -> bool:
    """Return whether the verdict must wait for a list of nodes that shows if a drain has stopped an allocation."""
    stopped = list(filter(answers.may_hide_drain, answers.allocations_of(job)))
    if answers.eligible_nodes is None:
        return bool(stopped)
    # Every drain raises this doubt for a moment, which does not matter while the group runs on other nodes.
    drained = {group.name for group in groups if group.is_drained}
    return any(each.group in drained and each.origin.node_id in answers.eligible_nodes for each in stopped)


def _counted_group(job: ListedJob, name: str, counts: GroupScale, answers: Answers) -> Group:
    group = _from_summary(job, name, answers)
    starting = max(group.starting, _count_newly_pending(group, counts))
    group = replace(group, wanted=counts.desired, running=counts.running, starting=starting, unhealthy=counts.unhealthy)
    specification = answers.facts.specifications.of(job)
    if specification:
        group = replace(group, check_providers=specification.check_providers.get(group.name, frozenset()))
    if job.kind is JobKind.SYSTEM:
        group = _of_system_job(job, group, counts, answers)
    return _with_allocations(group, job, answers)


def _count_newly_pending(listed: Group, counts: GroupScale) -> int:
    """Return how many allocations ran when the jobs were listed, and are pending in the newer ``counts``.

    An allocation is pending for a moment between its prestart task and its main tasks.
    """
    connected = counts.placed - listed.disconnected
    return max(0, min(listed.running or 0, connected) - counts.running)


def _of_system_job(job: ListedJob, group: Group, counts: GroupScale, answers: Answers) -> Group:
    allocations = _of_group(answers.allocations_of(job), group)
    if answers.facts.allocations.of(job) is not None:
        # The summary still counts a disconnected allocation that nobody waits for.
        group = replace(group, disconnected=sum(allocation.status == "unknown" for allocation in allocations))
    if any(allocation.awaits_promotion for allocation in allocations):
        counts = _with_canaries(counts, allocations)
        # Nomad also counts the allocations as queued whose update only waits for the promotion.
        group = replace(group, queued=group.queued if group.placement_reason else 0)
    return replace(
        group,
        # The count of a system job is for each node, and only the scheduler knows the number of suitable nodes.
        wanted=0 if counts.desired == 0 else None,
        running=counts.running,
        unhealthy=counts.unhealthy,
        # Each starting allocation of a system job is a missing one, so a summary that has drifted must not count.
        starting=min(group.starting, max(0, counts.placed - counts.running)),
        is_drained=counts.placed == 0 and _was_drained(job, group, answers),
    )


def _with_canaries(counts: GroupScale, allocations: Sequence[Allocation]) -> GroupScale:
    """Return the counts of a system job together with its canaries, each of which has replaced an allocation."""
    live = [allocation for allocation in allocations if allocation.is_live]
    running = sum(allocation.status == "running" for allocation in live)
    unhealthy = sum(allocation.is_unhealthy for allocation in live)
    return replace(counts, placed=len(live), running=running, unhealthy=unhealthy)


def _was_drained(job: ListedJob, group: Group, answers: Answers) -> bool:
    """Return whether a drain has ended the newest allocation of a group, and none of its other clients is eligible."""
    allocations = _of_group(answers.allocations_of(job), group)
    if group.queued or group.disconnected or not allocations:
        return False
    if any(_is_eligible(allocation, answers) and not allocation.is_outdated for allocation in allocations):
        return False
    newest = max(allocations, key=lambda allocation: allocation.changed)
    return newest.is_migrated and newest.status != "lost" and newest.changed >= job.submitted


def _is_eligible(allocation: Allocation, answers: Answers) -> bool:
    """Return whether the node of an allocation can get allocations.

    Without a list of nodes, a node counts as eligible unless a drain has stopped the allocation.
    """
    if answers.eligible_nodes is None:
        return not allocation.is_migrated
    return allocation.origin.node_id in answers.eligible_nodes and not answers.may_hide_drain(allocation)


def _with_allocations(group: Group, owner: ListedJob, answers: Answers) -> Group:
    """Return a group with what the allocations of its job or its run show, if they were read."""
    allocations = answers.allocations_of(owner)
    if not allocations:
        return group
    examined = with_evidence(group, _of_group(allocations, group), answers.facts.specifications.of(owner))
    examined = replace(examined, troubles=tuple(_with_eligibility(each, answers) for each in examined.troubles))
    if answers.facts.allocations.of(owner) is None:
        # An old answer must not correct new counts. But a crash loop has not ended just because a read was late.
        return replace(group, troubles=examined.troubles)
    return examined


def _with_eligibility(trouble: Trouble, answers: Answers) -> Trouble:
    if trouble.cause is not Cause.STOPPED or answers.eligible_nodes is None:
        return trouble
    return replace(trouble, is_client_ineligible=trouble.origin.node_id not in answers.eligible_nodes)


def _of_group(allocations: Iterable[Allocation], group: Group) -> list[Allocation]:
    return [allocation for allocation in allocations if allocation.group == group.name]


def _from_summary(owner: ListedJob, name: str, answers: Answers) -> Group:
    summary = owner.summaries.get(name, _NO_ALLOCATIONS)
    queued = 0 if owner.is_stopped else max(0, summary.queued)
    group = Group(
        name=shown(name),
        running=max(0, summary.running),
        starting=max(0, summary.starting),
        queued=queued,
        disconnected=max(0, summary.unknown),
    )
    failure = answers.details.placement_reasons.get((owner.key, name)) if queued else None
    if failure is None:
        return group
    return replace(
        group,
        placement_reason=failure.reason,
        placement_error=failure.error,
        csi_plugin=failure.csi_plugin,
        drivers=_drivers(owner, name, answers) if failure.reason is PlacementReason.DRIVER else (),
    )


def _drivers(owner: ListedJob, name: str, answers: Answers) -> tuple[str, ...]:
    specification = answers.facts.specifications.of(owner)
    if specification is None:
        return ()
    return specification.drivers.get(shown(name), ())


def _sum(groups: Sequence[Group]) -> Group:
    unplaced = next((group for group in reversed(groups) if group.placement_reason), groups[0])
    return Group(
        name=groups[0].name,
        running=sum(group.running or 0 for group in groups),
        starting=sum(group.starting for group in groups),
        queued=sum(group.queued for group in groups),
        disconnected=sum(group.disconnected for group in groups),
        placement_reason=unplaced.placement_reason,
        placement_error=unplaced.placement_error,
        csi_plugin=unplaced.csi_plugin,
        drivers=unplaced.drivers,
        troubles=tuple(trouble for group in groups for trouble in group.troubles),
    )
