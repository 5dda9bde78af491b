"""The steps of ``check jobs``: find an agent of each region, read the jobs and their checks, judge them, and report."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from functools import partial

from nomad_exporter.agents.judge.reasons import Question
from nomad_exporter.agents.poller import PollTransport
from nomad_exporter.app.open_files import raise_file_limit
from nomad_exporter.base import logs
from nomad_exporter.base.clock import Clock, Instant, skewed
from nomad_exporter.cli.check.budget import plan_budget, run_until
from nomad_exporter.cli.check.collect import Collector
from nomad_exporter.cli.check.jobs.checks import CheckReader
from nomad_exporter.cli.check.jobs.proofs import Prover
from nomad_exporter.cli.check.jobs.reads import OUT_OF_TIME, JobReader, JobsRead, OpenFurther
from nomad_exporter.cli.check.jobs.regions import (
    SOURCES,
    RegionAccess,
    choose_candidates,
    find_access,
    find_unplaced,
    is_server,
)
from nomad_exporter.cli.check.polls import GRACE_SECONDS
from nomad_exporter.cli.check.search import Search
from nomad_exporter.cli.check.selection import Selection
from nomad_exporter.jobs.judge.all_jobs import judge_jobs
from nomad_exporter.jobs.judge.region import GapReason, JobsGap, RegionJobs, failure_gap, obstacle_gap
from nomad_exporter.jobs.judge.verdict import LASTING_KINDS
from nomad_exporter.jobs.read.model import JobKey, Obstacle
from nomad_exporter.jobs.report.answer import JobsReport, report_jobs
from nomad_exporter.jobs.report.doubt import explain_jobs
from nomad_exporter.jobs.report.selection import JobSelection
from nomad_exporter.nomad.agent import UNKNOWN_REGION, Agent, RegionKey
from nomad_exporter.nomad.client.credentials import Warn
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.mistakes import RUN_INIT
from nomad_exporter.output.reports.remedy import NO_REMEDY, Remedy
from nomad_exporter.regions.skew import find_skew

JUDGING_SHARE = 0.05
"""The share of an attempt's time that is kept for judging the jobs, of which there can be thousands."""

JOBS_TOKEN_REMEDY = Remedy(
    "Set --nomad.jobs-token-file to a file with a valid token that has list-jobs and read-job. Only servers receive "
    f"that token, so if you have given the address of a client, give that of a server. {RUN_INIT}"
)

_OBSTACLE_REMEDIES: Mapping[Obstacle, Remedy] = {
    Obstacle.PERMISSION: JOBS_TOKEN_REMEDY,
    Obstacle.VERSION: Remedy("Upgrade the servers to Nomad 1.4 or later."),
}
"""The remedies for a check. Those of the exporter name settings that a check does not have."""

_NOT_SELECTED = JobsGap(GapReason.UNREAD, "the region is not selected", NO_REMEDY)

_log = logs.get_logger(__name__)

SEARCH_SHARE = 0.5
"""The largest share of an attempt's time that finding the agents may take. The reads get the rest."""


def explain_obstacle(obstacle: Obstacle) -> JobsGap:
    """Return the gap that an obstacle causes, with the remedy for a check."""
    return replace(obstacle_gap(obstacle), remedy=_OBSTACLE_REMEDIES[obstacle])


class RegionFinder:
    """Discovers and polls the agents of a ``selection``. ``connect`` returns an agent's transport."""

    def __init__(
        self,
        selection: Selection,
        poll_timeout: float,
        connect: Callable[[Agent], PollTransport],
        clock: Clock,
        warn: Warn,
    ) -> None:
        self._seeds = [replace(seed, servers_only=True) for seed in selection.seeds]
        self._search = Search(selection.listed, self._seeds, Question.READY, names=())
        self._poll_timeout = poll_timeout
        self._connect = connect
        self._clock = clock
        self._warn = warn

    def find(self, attempt_seconds: float) -> Sequence[RegionAccess]:
        """Return the way to each region, within a part of the time of an attempt. Discovery may fail."""
        seconds = min(self._poll_timeout, attempt_seconds * SEARCH_SHARE)
        seconds_left = self._search.run(seconds, self._warn)
        for warning in self._search.warnings:
            self._warn(warning)
        candidates = choose_candidates(self._search.agents, self._seeds)
        collector = Collector(self._connect, self._clock, plan_budget(seconds, len(candidates), raise_file_limit()))
        collector.poll(candidates, SOURCES, seconds_left)
        collector.poll(find_unplaced(self._search.agents, collector.snapshots()), SOURCES, seconds)
        return find_access(collector.snapshots())


class JobsCheck:
    """The attempts of one check. While all reads succeed, an attempt reuses the agents and the answers of the last."""

    def __init__(
        self,
        selection: Selection,
        jobs: JobSelection,
        poll_timeout: float,
        *,
        checks: CheckReader,
        prover: Prover,
        connect: Callable[[Agent], PollTransport],
        clock: Clock,
        warn: Warn,
        open_further: OpenFurther | None = None,
    ) -> None:
        self._finder = RegionFinder(selection, poll_timeout, connect, clock, warn)
        self._checks = checks
        self._prover = prover
        self._jobs = jobs
        self._connect = connect
        self._clock = clock
        self._warn = warn
        self._open_further = open_further
        self._regions: list[RegionAccess] = []
        self._reads: dict[int, JobsRead | Failure] = {}
        """The outcome of the newest read of each selected region, by the region's position in ``_regions``."""

    def attempt(self, seconds: float) -> JobsReport:
        """Return the report on the jobs as they are now, within ``seconds``."""
        report = report_jobs(self.read(seconds, doubts_clients=True), self._jobs)
        doubts = [
            (self._regions[position].region, read.doubt)
            for position, read in self._reads.items()
            if isinstance(read, JobsRead) and any(job.kind in LASTING_KINDS for job in read.selected)
        ]
        return explain_jobs(report, doubts)

    def read(self, seconds: float, *, names_regions: bool = False, doubts_clients: bool = False) -> list[RegionJobs]:
        """Return the verdicts about the jobs of each region as they are now, within ``seconds``.

        With ``names_regions``, a region whose agents do not tell its name gets that name from a selected job. With
        ``doubts_clients``, a job is not ok thanks to clients that may have died unnoticed.
        """
        deadline = self._clock() + seconds * (1 - JUDGING_SHARE)
        if not self._can_reuse_agents():
            self._regions = list(self._finder.find(seconds))
            self._reads = {}
        self._reads = self._read_regions(deadline, doubts_clients=doubts_clients)
        if names_regions:
            self._name_regions(deadline)
        now = self._clock()
        return [
            self._judge(access, self._reads.get(position), now)
            for position, access in enumerate(self._regions)
            if not self._is_ruled_out(access)
        ]

    def read_of(self, region: RegionKey, key: JobKey) -> JobsRead:
        """Return the newest read of a ``region`` in which the job with this ``key`` was found."""
        # Several regions can be called "unknown", so the name of the region alone does not identify the read.
        reads = (read for position, read in self._reads.items() if self._regions[position].region == region)
        return next(read for read in reads if isinstance(read, JobsRead) and key in read.jobs.by_key)

    def access_of(self, read: JobsRead) -> RegionAccess:
        """Return the way to the region of one of the ``reads``."""
        return next(self._regions[position] for position, each in self._reads.items() if each is read)

    @property
    def reads(self) -> list[JobsRead]:
        """The newest read of each selected region, unless that read has failed."""
        return [read for read in self._reads.values() if isinstance(read, JobsRead)]

    def _is_ruled_out(self, access: RegionAccess) -> bool:
        """Return whether ``access`` stands for silent agents of an unknown region, and the check can ignore them.

        The check can ignore them if ``--region`` names a region that other agents reach.
        """
        if access.agents or access.region.name != UNKNOWN_REGION:
            return False
        selected = RegionKey(access.region.cluster, self._jobs.region)
        return any(other.region == selected and other.agents for other in self._regions)

    def _name_regions(self, deadline: Instant) -> None:
        reader = JobReader(self._jobs, self._connect, self._clock)
        for position, access in enumerate(self._regions):
            read = self._reads.get(position)
            if access.region.name != UNKNOWN_REGION or not isinstance(read, JobsRead):
                continue
            name = reader.read_region_name(read, deadline)
            if isinstance(name, Failure):
                self._reads[position] = name
            elif name:
                self._regions[position] = replace(access, region=access.region._replace(name=name))

    def _can_reuse_agents(self) -> bool:
        selected = [position for position, access in enumerate(self._regions) if self._jobs.includes(access.region)]
        return bool(selected) and all(isinstance(self._reads.get(position), JobsRead) for position in selected)

    def _read_regions(self, deadline: Instant, *, doubts_clients: bool) -> dict[int, JobsRead | Failure]:
        """Read all selected regions at the same time."""
        readable = {
            position: access
            for position, access in enumerate(self._regions)
            if access.agents and self._jobs.includes(access.region)
        }
        outcomes: dict[int, JobsRead | Failure] = dict.fromkeys(readable, OUT_OF_TIME)

        def read(position: int) -> None:
            before = self._reads.get(position)
            outcomes[position] = self._read_safely(readable[position], before, deadline, doubts_clients=doubts_clients)

        reads = [partial(read, position) for position in readable]
        run_until(deadline + GRACE_SECONDS, self._clock, reads, len(reads))
        return dict(outcomes)  # A thread that is still busy must not change the result.

    def _read_safely(
        self, access: RegionAccess, before: JobsRead | Failure | None, deadline: Instant, *, doubts_clients: bool
    ) -> JobsRead | Failure:
        """Read one region. Return an internal error as a failure, too."""
        previous = before.jobs if isinstance(before, JobsRead) else None
        previous_checks = before.checks if isinstance(before, JobsRead) else None
        nomad_clock = skewed(self._clock, find_skew(access.agents, self._clock()))
        reader = JobReader(self._jobs, self._connect, nomad_clock, open_further=self._open_further)
        if doubts_clients:
            find_doubt = partial(self._prover.doubt_jobs, access, selection=self._jobs, deadline=deadline)
            reader = replace(reader, find_doubt=find_doubt)
        checks = replace(self._checks, clock=nomad_clock)
        try:
            read = reader.read(access, previous, deadline)
            return read if isinstance(read, Failure) else checks.add_to(read, deadline, previous_checks)
        except Exception as error:  # noqa: BLE001  # An error that ended the thread would look like a timeout.
            _log.internal_error(error, during="poll", source="jobs")
            return Failure(FailureReason.INTERNAL, f"internal error: {type(error).__name__}")

    def _judge(self, access: RegionAccess, read: JobsRead | Failure | None, now: Instant) -> RegionJobs:
        """Return the verdicts about the jobs of a region, or why there are none."""
        if read is None:
            return RegionJobs(access.region, access.gap or _NOT_SELECTED)
        if isinstance(read, Failure):
            return RegionJobs(access.region, failure_gap(read))
        agent = read.agent.agent
        if agent.credentials.jobs_token_file and not is_server(read.agent):
            self._warn(f"The jobs token is not used, because {agent.address} is not a server.")
        if read.jobs.obstacle:
            return RegionJobs(access.region, explain_obstacle(read.jobs.obstacle))
        judged = judge_jobs((), read.jobs, None, read.ended.wall + now.since(read.ended))
        checks_age = now.since(read.oldest_check) if read.oldest_check else None
        return RegionJobs(access.region, judged, now.since(read.ended), checks_age=checks_age)
