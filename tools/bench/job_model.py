"""Made-up jobs for the benchmark.

What differs between real jobs differs here, too: the ID, the namespace, the groups, the counts, the indexes and the
time of the submission.
"""

from __future__ import annotations

import random
from dataclasses import dataclass, replace
from enum import Enum, StrEnum, auto


class Kind(Enum):
    """What a made-up job is and does."""

    SERVICE = auto()
    DEGRADED_SERVICE = auto()
    QUEUED_SERVICE = auto()
    SYSTEM = auto()
    ENDED_BATCH = auto()
    QUEUED_BATCH = auto()
    PERIODIC = auto()
    PARAMETERIZED = auto()


class Task(StrEnum):
    """The name of a task. Only a job whose sidecar crashes has a sidecar."""

    MAIN = "app"
    SIDECAR = "proxy"


_KINDS = (
    *[Kind.SERVICE] * 79,
    *[Kind.DEGRADED_SERVICE] * 1,
    *[Kind.SYSTEM] * 1,
    *[Kind.ENDED_BATCH] * 7,
    *[Kind.PERIODIC] * 10,
    *[Kind.PARAMETERIZED] * 2,
)
"""The kinds of a hundred jobs. Each periodic job also has one ended run in the list."""

_TYPES = {
    Kind.SERVICE: "service",
    Kind.DEGRADED_SERVICE: "service",
    Kind.QUEUED_SERVICE: "service",
    Kind.SYSTEM: "system",
}
"""The scheduler of each kind that is no batch job."""

_NAMESPACES = ("default", "billing", "data", "platform", "shop")
_WORDS = ("api", "auth", "cache", "checkout", "gateway", "indexer", "mailer", "reports", "search", "worker")

SYSTEM_NODES = 50
"""The usual number of clients, and so of the allocations of a system job."""

NANOSECONDS = 10**9

_HOUR = 3600
_SUBMIT_SPREAD_SECONDS = 90 * 86400

_LOOP_PHASES = 8
"""A task in a crash loop runs at one of so many moments, and waits for its restart at the others."""


@dataclass(frozen=True, kw_only=True)
class Loop:
    """The crash loop of one task in all allocations of a job."""

    task: Task
    crashes: int
    last_crash: int
    """In nanoseconds."""
    index: int
    """The Raft index of the last crash."""


@dataclass(frozen=True, kw_only=True)
class Job:
    """A job or a run."""

    id: str
    namespace: str
    kind: Kind
    groups: tuple[str, ...]
    count: int
    """The wanted allocations of each group."""
    create_index: int
    modify_index: int
    submit_time: int
    """In nanoseconds."""
    launch: int
    """When a periodic job, which runs daily, was last launched."""
    parent_id: str = ""
    launches: int = 0
    """The runs of a periodic or parameterized job, which have all ended except for the ``queued_launches``."""
    queued_launches: int = 0
    loop: Loop | None = None
    version: int = 0
    """Each version has allocations of its own."""
    nodes: int = SYSTEM_NODES
    """The number of clients on which the job can run."""

    @property
    def key(self) -> tuple[str, str]:
        """The namespace and the ID, by which Nomad sorts jobs."""
        return self.namespace, self.id

    @property
    def type(self) -> str:
        """The scheduler."""
        return _TYPES.get(self.kind, "batch")

    @property
    def placed(self) -> int:
        """The live allocations of each group."""
        if self.kind is Kind.SERVICE:
            return self.count
        if self.kind is Kind.DEGRADED_SERVICE:
            return self.count - 1
        if self.kind is Kind.SYSTEM:
            return self.nodes
        return 0

    @property
    def queued(self) -> int:
        """The allocations of each group that find no client."""
        return {Kind.QUEUED_SERVICE: self.count, Kind.QUEUED_BATCH: 1}.get(self.kind, 0)

    @property
    def running(self) -> int:
        """The allocations of each group in which any task runs."""
        if not self.is_main_task_looping:
            return self.placed
        return sum(self.is_between_crashes(position) for position in range(self.placed))

    @property
    def is_main_task_looping(self) -> bool:
        """Whether the job has a crash loop that moves its counts. That of a sidecar does not."""
        return self.loop is not None and self.loop.task is Task.MAIN

    def is_between_crashes(self, position: int) -> bool:
        """Return whether the looping task of an allocation runs at the moment."""
        assert self.loop
        return (self.create_index + self.loop.crashes + position) % _LOOP_PHASES == 0


def make_job(number: int, now: float) -> Job:
    """Return the job with this number, as it is at the Unix time ``now``."""
    rng = random.Random(number)  # noqa: S311  # Made-up data, not a secret.
    kind = _KINDS[number % len(_KINDS)]
    has_second_group = kind is Kind.SERVICE and number % 10 == 0
    create_index = rng.randrange(1_000_000)
    submitted = int(now) - 86400 - rng.randrange(_SUBMIT_SPREAD_SECONDS)
    return Job(
        id=f"{rng.choice(_WORDS)}-{rng.choice(_WORDS)}-{number}",
        namespace=rng.choice(_NAMESPACES),
        kind=kind,
        groups=tuple(rng.sample(_WORDS, 2 if has_second_group else 1)),
        count=rng.randint(2, 9),
        create_index=create_index,
        modify_index=create_index + rng.randrange(900_000),
        submit_time=submitted * NANOSECONDS + rng.randrange(NANOSECONDS),
        launch=(int(now) - rng.randrange(_HOUR, 4 * _HOUR)) // 60 * 60,
        launches=int(kind is Kind.PERIODIC),
    )


def make_queued_service(number: int, now: float) -> Job:
    """Return the job with this number as a service that finds no client."""
    return replace(make_job(number, now), kind=Kind.QUEUED_SERVICE, launches=0)


def last_run(job: Job) -> Job:
    """Return the ended run of a periodic job."""
    return replace(
        _run(job, Kind.ENDED_BATCH, job.modify_index + 1000),
        id=f"{job.id}/periodic-{job.launch}",
        submit_time=job.launch * NANOSECONDS + job.create_index,
    )


def dispatched_run(job: Job, kind: Kind, launch: int, index: int) -> Job:
    """Return a run of a parameterized job that was dispatched at the Unix time ``launch``."""
    suffix = random.Random(index).randbytes(4).hex()  # noqa: S311  # Made-up data, not a secret.
    return replace(_run(job, kind, index), id=f"{job.id}/dispatch-{launch}-{suffix}", submit_time=launch * NANOSECONDS)


def _run(job: Job, kind: Kind, index: int) -> Job:
    return replace(
        job, parent_id=job.id, kind=kind, create_index=index, modify_index=index, launches=0, queued_launches=0
    )
