"""Adds up the results of single allocations for each task group. All is pure."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import takewhile
from typing import NamedTuple

from msgspec import structs

from nomad_exporter.base.clock import Instant
from nomad_exporter.jobs.checks.allocations import CheckedAllocation
from nomad_exporter.jobs.checks.results import CheckOutcome, CheckStreak, Result, Targets
from nomad_exporter.jobs.checks.source import Checks
from nomad_exporter.jobs.read.check_results import FailingCheck, GroupChecks, JobChecks, Provider, RegionChecks
from nomad_exporter.jobs.read.model import JobKey
from nomad_exporter.nomad.failures import Failure, FailureReason

MAX_RESULT_AGE = 600.0
"""For how many seconds a result counts if its allocation has not had another turn."""

_LASTING_SECONDS = 25.0
"""For how long a check must be seen failing until its problem is confirmed. That takes three reads by default."""

_TOO_OLD = Failure(
    FailureReason.TOO_LARGE,
    "too many allocations have Nomad's checks to ask about each every ten minutes",
    remedy="Lower --poll.jobs-interval, or check the latency between the exporter, the servers and the clients. "
    "To read none of these checks, set --no-poll.nomad-checks.",
)


@dataclass(frozen=True, slots=True, kw_only=True)
class SummedChecks:
    """The checks of a region after one read."""

    region: RegionChecks
    providers: frozenset[Provider] = frozenset()
    """The monitored providers that run checks in the region."""
    oldest: Instant | None = None
    """When the oldest of the known results was read. None if no result is known."""
    targets: Mapping[Provider, Targets] = field(default_factory=dict, compare=False, repr=False)
    """The targets of the read, whose identity shows whether the next read is about the same allocations."""
    unsettled: frozenset[JobKey] = field(default=frozenset(), compare=False, repr=False)
    """The jobs whose sums do not consist of plain results alone."""


class _Seen(NamedTuple):
    """What one provider has shown of one allocation. The provider is None if the allocation's job was not read."""

    provider: Provider | None
    result: Result | None
    is_unknown: bool
    failure: Failure | None = None

    def has_outcome(self, *outcomes: CheckOutcome) -> bool:
        return self.result is not None and self.result.outcome in outcomes


class _CheckFault(NamedTuple):
    """A check that keeps failing in an allocation."""

    allocation: CheckedAllocation
    provider: Provider
    streak: CheckStreak
    seconds: float
    """For how long the check was seen failing."""

    @property
    def is_warning(self) -> bool:
        return self.streak.newest.is_warning


class _Member(NamedTuple):
    """An allocation of a task group, with what each of its monitored providers has shown."""

    allocation: CheckedAllocation
    seen: Sequence[_Seen]
    faults: Sequence[_CheckFault]


def sum_checks(checks: Checks, previous: SummedChecks | None = None) -> SummedChecks:
    """Return the results of each task group that has monitored checks, or that may have some.

    While the allocations stay the same, a job whose results stay plain keeps its sum of the ``previous`` read.
    """
    kept: Mapping[tuple[str, str], JobChecks] = {}
    allocations: Iterable[CheckedAllocation] = checks.allocations.by_id.values()
    if previous and previous.targets is checks.targets and previous.region.monitored == checks.results.keys():
        kept = previous.region.by_job
        changed = previous.unsettled.union(_find_notable_jobs(checks))
        allocations = [each for each in allocations if each.job in changed] if changed else ()

    members: dict[JobKey, dict[str, list[_Member]]] = defaultdict(lambda: defaultdict(list))
    providers = {provider for provider in checks.results if checks.targets[provider].by_id}
    for allocation in allocations:
        seen = _look_up(allocation, checks)
        member = _Member(allocation, seen, list(_find_faults(allocation, seen)))
        members[allocation.job][allocation.group].append(member)
        providers.update(each.provider for each in seen if each.provider)
    summed = {key: _sum_job(groups) for key, groups in members.items()}
    region = RegionChecks(
        by_job={**kept, **{key: job for key, job in summed.items() if job.groups}},
        monitored=frozenset(checks.results),
        omissions=checks.omissions,
        is_token_passed_on=checks.is_token_passed_on,
    )
    oldest = (_find_oldest_known(checks, provider) for provider in checks.results)
    return SummedChecks(
        region=region,
        providers=frozenset(providers),
        oldest=min(filter(None, oldest), key=lambda instant: instant.monotonic, default=None),
        targets=checks.targets,
        unsettled=frozenset(key for key, job in summed.items() if not _is_settled(job)),
    )


def _find_notable_jobs(checks: Checks) -> Iterator[JobKey]:
    """Yield the job of each result that is not plain, or is too old."""
    for provider, results in checks.results.items():
        targets = checks.targets[provider].by_id
        too_old = takewhile(lambda item: _is_too_old(item[1], checks.began), results.by_id.items())
        for id_, _ in (*results.notable.items(), *too_old):
            if id_ in targets:
                yield targets[id_].allocation.job


def _find_oldest_known(checks: Checks, provider: Provider) -> Instant | None:
    """Return when the oldest known result of a provider was read, or None if no result is known."""
    targets = checks.targets[provider].by_id
    for id_, result in checks.results[provider].by_id.items():
        if id_ in targets and not _judge_age(provider, result, checks.began).is_unknown:
            return result.answered
    return None


def _is_settled(job: JobChecks) -> bool:
    return all(group.passing == group.allocations and not group.recovered for group in job.groups)


def _look_up(allocation: CheckedAllocation, checks: Checks) -> list[_Seen]:
    definition = checks.details.definition_of(allocation)
    if definition is None:
        # After an update in place, the results of the previous version are the best that is known.
        earlier = [(provider, results.by_id.get(allocation.id)) for provider, results in checks.results.items()]
        seen = [_Seen(provider, result, True, checks.failure) for provider, result in earlier if result]
        return seen or [_Seen(None, None, is_unknown=True, failure=checks.failure)]
    return [
        _judge_age(provider, results.by_id.get(allocation.id), checks.began)
        for provider, results in checks.results.items()
        if provider in definition.providers
    ]


def _judge_age(provider: Provider, result: Result | None, now: Instant) -> _Seen:
    if result is None:
        return _Seen(provider, None, is_unknown=True)
    failure = result.failure
    if failure is None and _is_too_old(result, now):
        failure = _TOO_OLD
    return _Seen(provider, result, failure is not None or result.outcome is CheckOutcome.UNDECIDED, failure)


def _is_too_old(result: Result, now: Instant) -> bool:
    return now.since(result.asked) > MAX_RESULT_AGE


def _find_faults(allocation: CheckedAllocation, seen: Sequence[_Seen]) -> Iterator[_CheckFault]:
    for provider, result, *_ in seen:
        if provider and result and result.answered and result.outcome is CheckOutcome.FAILING:
            for streak in result.streaks:
                if streak.is_repeated:
                    yield _CheckFault(allocation, provider, streak, result.answered.since(streak.began))


def _sum_job(groups: dict[str, list[_Member]]) -> JobChecks:
    checked = {name: members for name, members in sorted(groups.items()) if any(member.seen for member in members)}
    failures = (each.failure for members in checked.values() for member in members for each in member.seen)
    return JobChecks(
        tuple(_sum_group(name, members) for name, members in checked.items()), next(filter(None, failures), None)
    )


def _sum_group(name: str, members: Sequence[_Member]) -> GroupChecks:
    group = GroupChecks(
        name=name,
        allocations=len(members),
        is_defined=any(each.provider for member in members for each in member.seen),
        passing=sum(map(_is_passing, members)),
        starting=sum(map(_is_starting, members)),
        unknown=sum(any(each.is_unknown for each in member.seen) for member in members),
        recovered=sum(map(_has_recovered, members)),
    )
    failing = [member.faults for member in members if member.faults]
    if not failing:
        return group
    faults = [fault for of_allocation in failing for fault in of_allocation]
    oldest = min(faults, key=lambda fault: (fault.is_warning, fault.streak.began.monotonic))
    is_lasting = any(fault.seconds >= _LASTING_SECONDS for fault in faults)
    return structs.replace(
        group,
        failing=len(failing),
        warning=sum(all(fault.is_warning for fault in of_allocation) for of_allocation in failing),
        oldest_failure=FailingCheck(
            provider=oldest.provider,
            service=oldest.streak.newest.service,
            name=oldest.streak.newest.name,
            origin=oldest.allocation.origin,
            began=oldest.streak.began.wall,
        ),
        was_healthy=any(member.allocation.is_healthy or _has_recovered(member) for member in members if member.faults),
        is_confirmed=is_lasting and not _may_soon_be_down(members),
    )


def _is_passing(member: _Member) -> bool:
    return bool(member.seen) and all(
        each.has_outcome(CheckOutcome.PASSING) and not each.is_unknown for each in member.seen
    )


def _is_starting(member: _Member) -> bool:
    return not member.faults and any(
        each.has_outcome(CheckOutcome.STARTING) and not each.is_unknown for each in member.seen
    )


def _has_recovered(member: _Member) -> bool:
    if member.allocation.is_healthy is not False or not member.seen:
        return False
    return all(each.result and each.result.has_recovered for each in member.seen)


def _may_soon_be_down(members: Sequence[_Member]) -> bool:
    """Return whether all other allocations have just failed once. An alert now would be followed by a second one."""
    others = [member for member in members if not member.faults]
    return bool(others) and all(any(map(_has_just_failed, member.seen)) for member in others)


def _has_just_failed(seen: _Seen) -> bool:
    has_failed = seen.result is not None and bool(seen.result.streaks) and seen.failure is None
    return has_failed and seen.has_outcome(CheckOutcome.FAILED_ONCE, CheckOutcome.UNDECIDED)
