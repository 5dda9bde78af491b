"""The problem of a region that has no room for the loss of a client, and the notice that this was not judged."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Container, Iterable, Iterator
from dataclasses import replace

from nomad_exporter.base import durations
from nomad_exporter.base.clock import Instant
from nomad_exporter.base.text import format_count, format_list, truncate
from nomad_exporter.drain.room.model import MAX_CLIENTS, Exemption, LossShortage, Room
from nomad_exporter.jobs.judge.patterns import is_selected
from nomad_exporter.jobs.judge.verdict import JudgedJobs
from nomad_exporter.jobs.read.model import JobKey
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.nomad.failures import FailureReason, failure_remedy
from nomad_exporter.output.reports.remedy import Remedy, nomad_command
from nomad_exporter.problems.kinds import Kind
from nomad_exporter.problems.problem import MAX_NAME_LENGTH, About, Problem, since_instant
from nomad_exporter.problems.situation.situation import Situation

_ADVICE = "Add a client, or lower the resources that a job reserves."

_TOO_LARGE = f"The region has more than {MAX_CLIENTS} eligible clients."
_ASK_FOR_ONE = Remedy("To judge a single client, run nomad-exporter check drain.")

_DENIED = "The exporter may not read the jobs of all namespaces."
_WIDEN_TOKEN = Remedy('If you want this judgement, give the jobs token the capability read-job in the namespace "*".')


def problems_of_room(situation: Situation) -> Iterator[Problem]:
    """Yield a problem for each region with a shortage, and a notice for each region that cannot be judged."""
    for entry in situation.jobs:
        room = situation.rooms.get(entry.region)
        if room is None:
            continue
        if room.shortages:
            yield _of_shortages(entry.region, room, _find_critical_jobs(room, entry.last_known), situation.now)
        if room.exemption is Exemption.TOO_LARGE:
            yield Problem(kind=Kind.ROOM_NOT_JUDGED, region=entry.region, message=_TOO_LARGE, remedy=_ASK_FOR_ONE)
        if room.failure and room.failure.reason is FailureReason.UNAUTHORIZED:
            yield Problem(kind=Kind.ROOM_NOT_JUDGED, region=entry.region, message=_DENIED, remedy=_WIDEN_TOKEN)
        elif room.failure:
            message = f"The last read from {room.server} has failed ({room.failure.detail})."
            remedy = Remedy(failure_remedy(room.failure))
            yield Problem(kind=Kind.ROOM_NOT_JUDGED, region=entry.region, message=message, remedy=remedy)


def room_of_job(problems: Iterable[Problem], region: RegionKey, job: JobKey, now: Instant) -> Iterator[Problem]:
    """Yield the problem about room with only the shortages of a job, if the job has any."""
    return _narrowed((each for each in problems if each.region == region), lambda shortage: job in shortage.needs, now)


def room_of_namespace(problems: Iterable[Problem], namespace: str, now: Instant) -> Iterator[Problem]:
    """Yield the problems about room with only the shortages of the jobs in a namespace, if there are any."""
    return _narrowed(problems, lambda shortage: any(job.namespace == namespace for job in shortage.needs), now)


def room_of_clients(problems: Iterable[Problem], node_ids: Container[str], now: Instant) -> Iterator[Problem]:
    """Yield the problems about room with only the shortages after the loss of these clients, if there are any."""
    return _narrowed(problems, lambda shortage: shortage.node_id in node_ids, now)


def _narrowed(
    problems: Iterable[Problem], is_wanted: Callable[[LossShortage], bool], now: Instant
) -> Iterator[Problem]:
    for problem in problems:
        room = problem.about.room
        shortages = list(filter(is_wanted, room.shortages)) if room else []
        if room is None or not shortages:
            continue
        part = _of_shortages(problem.region, replace(room, shortages=shortages), problem.about.affected_jobs, now)
        # A part without a critical job is only a notice, even if the whole problem is confirmed.
        yield replace(problem, message=part.message, remedy=part.remedy) if part.kind is problem.kind else part


def _find_critical_jobs(room: Room, jobs: JudgedJobs | None) -> frozenset[JobKey]:
    if jobs is None or not jobs.critical:
        return frozenset()
    short_jobs = {job for shortage in room.shortages for job in shortage.needs}
    return frozenset(job for job in short_jobs if is_selected(job, jobs.critical) and not is_selected(job, jobs.muted))


def _of_shortages(region: RegionKey, room: Room, critical: frozenset[JobKey], now: Instant) -> Problem:
    """Return the problem, which describes the worst client. Shortages of ``critical`` jobs come first."""
    by_client: dict[str, list[LossShortage]] = defaultdict(list)
    for shortage in sorted(room.shortages, key=lambda shortage: not shortage.is_certain_for(critical)):
        by_client[shortage.node_id].append(shortage)

    def rank(node_id: str) -> tuple[bool, int, str]:
        jobs = {job for shortage in by_client[node_id] for job in shortage.needs}
        return not by_client[node_id][0].is_certain_for(critical), -len(jobs), room.names[node_id]

    worst, *others = sorted(by_client, key=rank)
    lacks = format_list(list(dict.fromkeys(map(_describe, by_client[worst]))), limit=3)
    details = f"if {_shorten(room.names[worst])} is lost, the other clients have no room for {lacks}."
    if others:
        names = format_list([_shorten(room.names[node_id]) for node_id in others])
        details += f" Other clients whose loss would leave a service short: {names}."
    judged_at = room.judged_at or now
    is_critical = by_client[worst][0].is_certain_for(critical)
    return Problem(
        kind=Kind.NO_ROOM_FOR_CRITICAL_JOB if is_critical else Kind.NO_ROOM_FOR_LOSS,
        region=region,
        about=About(room=room, affected_jobs=critical),
        message=f"{details[0].upper()}{details[1:]} This was judged {_describe_age(now.since(judged_at))} ago.",
        details=details,
        remedy=Remedy(_ADVICE, nomad_command("node status", worst, region=region.name)),
        # The region may have been repaired since, so the time after its change does not count towards the wait.
        last_seen=since_instant(room.outdated_at, now).time if room.outdated_at else None,
    )


def _describe(shortage: LossShortage) -> str:
    names = format_list([_shorten(str(job)) for job in sorted(shortage.needs)], limit=3)
    if len(shortage.needs) == 1:
        return f"{names} (needs at least {shortage.amounts})"
    return f"{format_count(len(shortage.needs), 'job')} together ({names} need at least {shortage.amounts})"


def _describe_age(seconds: float) -> str:
    # With seconds, the problem would differ in each step of the record.
    return durations.text(seconds // 60 * 60) if seconds >= 60 else "less than a minute"


def _shorten(name: str) -> str:
    return truncate(name, MAX_NAME_LENGTH)
