"""``/v1/jobs``: the jobs of all namespaces and the runs of periodic jobs, each with the summary of its allocations."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial

import msgspec
from msgspec import Struct
from msgspec.json import Decoder

from nomad_exporter.base.clock import Instant
from nomad_exporter.base.text import printable
from nomad_exporter.jobs.read.endpoints.fields import (
    NAME_LIMIT,
    Count,
    Name,
    Nanoseconds,
    escape,
    job_key,
    shown,
    to_seconds,
)
from nomad_exporter.jobs.read.model import JobKey, JobKind
from nomad_exporter.jobs.read.session import JobRequest, JobSession
from nomad_exporter.nomad.bounded import SMALL_BODY_ENTRIES, BoundedDecoder, TooMany
from nomad_exporter.nomad.decoding import ERRORS, TEXT_LIMIT
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.reply import Reply
from nomad_exporter.regions.headers import REPLAYING, decode_index, is_replaying

JOBS_LIMIT = 20_000
"""The maximum number of jobs in a region, without runs. A longer list is rejected."""

ENTRIES_LIMIT = 50_000
"""The maximum number of jobs and periodic runs together."""

GROUPS_LIMIT = 400_000
"""The maximum number of task groups of all jobs and runs. A real list reaches the limit of its body first."""

MAX_LIST_AGE = 600.0
"""After this many seconds, the list is read even if its index has not moved. A changed ACL policy moves no index."""

PATH = "/v1/jobs"

_INDEX = JobRequest(f"{PATH}?namespace=*&per_page=1", decode_index)

# The list is not read in pages, because Nomad's pages repeat for ever if there are namespaces like team and team-a.
_WHOLE_LIST = f"{PATH}?namespace=*&filter={escape('Dispatched == false')}"

_TOO_LARGE_REMEDY = (
    "Remove dead jobs, including failed ones (nomad system gc), limit the jobs token's policy to some namespaces, or "
    "set --no-poll.jobs. Agents are still monitored."
)

_KINDS = {"service": JobKind.SERVICE, "system": JobKind.SYSTEM, "batch": JobKind.BATCH, "sysbatch": JobKind.BATCH}


class Summary(Struct, frozen=True, gc=False, rename="pascal"):
    """Nomad's counts for a task group. They include canaries, and the counts of ended allocations only grow."""

    queued: Count = 0
    starting: Count = 0
    running: Count = 0
    unknown: Count = 0
    complete: Count = 0
    failed: Count = 0
    lost: Count = 0


class ListedJob(Struct, frozen=True, kw_only=True, gc=False):
    """A job or a run, as the list has it."""

    key: JobKey
    namespace: str
    id: str
    """The ID for requests. Unlike ``key.id``, it can have control characters."""
    name: str = ""
    """The name, if it differs from the ID."""
    parent_id: str
    kind: JobKind
    type: str
    status: str
    is_stopped: bool
    node_pool: str
    meta: tuple[tuple[str, str], ...]
    submitted: float
    summaries: Mapping[str, Summary]
    """The summary of each group by its name. Groups that a new version has removed stay in it."""
    launches: int
    """How many runs the job has ever had. ``nomad system reconcile summaries`` lowers it to the runs that exist."""
    active_launches: int
    """How many of its runs have not ended."""
    has_schedule: bool
    """Whether the job has the block ``periodic``, as a parameterized job can, too."""
    create_index: int
    spec_index: int
    """The Raft index of the newest change of the specification. Scaling and stopping count as changes."""
    summary_index: int
    """The Raft index at which the status of an allocation last changed."""

    @property
    def has_ended(self) -> bool:
        """Whether nothing runs, and Nomad will place nothing."""
        return self.status == "dead"

    @property
    def has_failures(self) -> bool:
        """Whether an allocation has ever failed or was lost."""
        return any(summary.failed > 0 or summary.lost > 0 for summary in self.summaries.values())

    @property
    def is_queued(self) -> bool:
        """Whether an allocation waits for a client."""
        return not self.is_stopped and any(summary.queued > 0 for summary in self.summaries.values())


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class JobList:
    """The list of the jobs that the token can see."""

    jobs: Mapping[JobKey, ListedJob]
    """The jobs without their runs, sorted by key."""
    runs: Mapping[JobKey, Sequence[ListedJob]]
    """The runs of each periodic job that has any."""
    invalid_entries: int
    """The number of entries that could not be decoded."""
    index: int | None
    meta_keys: tuple[str, ...]
    requested: Instant


def read_job_list(session: JobSession, meta_keys: tuple[str, ...], previous: JobList | None) -> JobList | Failure:
    """Return the list of jobs. Return the ``previous`` list if its index shows that nothing has changed."""
    if previous and previous.meta_keys == meta_keys and session.began.since(previous.requested) < MAX_LIST_AGE:
        index = session.get(_INDEX)
        if isinstance(index, Failure):
            return index
        if index is not None and index == previous.index:
            return previous
    outcome = session.get(job_list_request(meta_keys, session.began, previous))
    if isinstance(outcome, Failure) and outcome.reason is FailureReason.TOO_LARGE:
        return replace(outcome, remedy=_TOO_LARGE_REMEDY, has_partial_response=True)
    if isinstance(outcome, Failure) or previous is None:
        return outcome
    if is_replaying(outcome.index, previous.index, partial(session.get_from_leader, _INDEX)):
        return REPLAYING
    return outcome


def job_list_request(meta_keys: tuple[str, ...], requested: Instant, previous: JobList | None) -> JobRequest[JobList]:
    """Return the request for the whole list."""
    path = f"{_WHOLE_LIST}&meta=true" if meta_keys else _WHOLE_LIST
    decode = partial(decode_job_list, meta_keys, requested, previous=previous)
    return JobRequest(path, decode, accepts_gzip=True)


class _Children(Struct, gc=False, rename="pascal"):
    pending: Count = 0
    running: Count = 0
    dead: Count = 0


class _JobSummary(Struct, gc=False, rename="pascal"):
    summary: dict[Name, Summary] | None = None
    children: _Children | None = None
    modify_index: int = 0


class _JobEntry(Struct, gc=False, kw_only=True, rename="pascal"):
    id: Name = msgspec.field(name="ID")
    parent_id: Name = msgspec.field(name="ParentID", default="")
    name: str = ""  # A long name must not make the job unreadable.
    namespace: Name
    type: Name
    status: Name
    stop: bool = False
    periodic: bool = False
    parameterized_job: bool = False
    node_pool: Name = ""
    meta: dict[str, str] | None = None
    submit_time: Nanoseconds = 0
    job_summary: _JobSummary | None = None
    create_index: int = 0
    job_modify_index: int = 0


_BODY = BoundedDecoder(Decoder(list[msgspec.Raw]), ENTRIES_LIMIT, "jobs and periodic runs")
_ENTRY = BoundedDecoder(Decoder(_JobEntry), SMALL_BODY_ENTRIES)


def decode_job_list(
    meta_keys: tuple[str, ...], requested: Instant, reply: Reply, previous: JobList | None = None
) -> JobList:
    """Decode the list. An entry that equals its entry in the ``previous`` list stays the same object, to save memory.

    Raises TooMany beyond the limits, and ValueError or a msgspec error if the body is no list.
    """
    jobs: dict[JobKey, ListedJob] = {}
    runs: dict[JobKey, list[ListedJob]] = {}
    invalid_entries = 0
    old_entries = _entries_by_key(previous) if previous else {}
    for listed in decode_entries(reply, meta_keys):
        if listed is None:
            invalid_entries += 1
            continue
        old = old_entries.get(listed.key)
        entry = old if old is not None and old == listed else listed
        if not entry.parent_id:
            jobs[entry.key] = entry
        else:
            runs.setdefault(job_key(entry.namespace, entry.parent_id), []).append(entry)
    if len(jobs) > JOBS_LIMIT:
        raise TooMany(f"more than {JOBS_LIMIT} jobs")
    return JobList(
        jobs={key: jobs[key] for key in sorted(jobs)},
        runs={key: own_runs for key, own_runs in runs.items() if key in jobs and jobs[key].kind is JobKind.PERIODIC},
        invalid_entries=invalid_entries,
        index=decode_index(reply),
        meta_keys=meta_keys,
        requested=requested,
    )


def decode_entries(reply: Reply, meta_keys: tuple[str, ...]) -> Iterator[ListedJob | None]:
    """Yield each entry of a list of jobs, or None if the entry cannot be decoded. Raises TooMany beyond the limits."""
    groups = 0
    for raw in _BODY.decode(reply.body):
        listed = _decode_entry(raw, meta_keys)
        if listed:
            groups += len(listed.summaries)
        if groups > GROUPS_LIMIT:
            raise TooMany(f"more than {GROUPS_LIMIT} task groups")
        yield listed


def _entries_by_key(job_list: JobList) -> dict[JobKey, ListedJob]:
    runs = {run.key: run for own_runs in job_list.runs.values() for run in own_runs}
    return {**job_list.jobs, **runs}


def _decode_entry(raw: msgspec.Raw, meta_keys: tuple[str, ...]) -> ListedJob | None:
    """Decode one entry. Return None if it has no ID, an unknown type, an invalid value, or too many values."""
    try:
        entry = _ENTRY.decode(raw)
    except ERRORS:
        return None
    if not entry.id or entry.type not in _KINDS:
        return None
    summary = entry.job_summary or _JobSummary()
    children = summary.children or _Children()
    return ListedJob(
        key=job_key(entry.namespace, entry.id),
        namespace=entry.namespace,
        id=entry.id,
        name="" if entry.name == entry.id else shown(entry.name[:NAME_LIMIT]),
        parent_id=entry.parent_id,
        kind=_kind(entry),
        type=entry.type,
        status=printable(entry.status),
        is_stopped=entry.stop,
        node_pool=shown(entry.node_pool),
        meta=_chosen_meta(entry.meta, meta_keys),
        submitted=to_seconds(entry.submit_time),
        summaries=summary.summary or {},
        launches=children.pending + children.running + children.dead,
        active_launches=children.pending + children.running,
        has_schedule=entry.periodic,
        create_index=entry.create_index,
        spec_index=entry.job_modify_index,
        summary_index=summary.modify_index,
    )


def _kind(entry: _JobEntry) -> JobKind:
    # A job that is both parameterized and periodic launches nothing itself. Only its dispatched copies do.
    if entry.parameterized_job:
        return JobKind.PARAMETERIZED
    if entry.periodic:
        return JobKind.PERIODIC
    return _KINDS[entry.type]


def _chosen_meta(meta: Mapping[str, str] | None, keys: tuple[str, ...]) -> tuple[tuple[str, str], ...]:
    if not meta:
        return ()
    return tuple((key, printable(meta[key][:TEXT_LIMIT])) for key in keys if meta.get(key))
