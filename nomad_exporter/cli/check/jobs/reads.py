"""The reads of ``check jobs``: the selected jobs of one region, read from its leader through one of its agents."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import AbstractContextManager
from dataclasses import dataclass, replace
from functools import partial

from nomad_exporter.agents.poller import PollTransport
from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.base.clock import Clock, Instant
from nomad_exporter.cli.check.jobs.regions import RegionAccess, is_server
from nomad_exporter.jobs.checks.source import Checks
from nomad_exporter.jobs.read.endpoints.copies import region_request
from nomad_exporter.jobs.read.endpoints.job_list import ListedJob
from nomad_exporter.jobs.read.model import Job, JobKind, Jobs
from nomad_exporter.jobs.read.options import JobOptions
from nomad_exporter.jobs.read.session import JobSession, is_token_at_fault
from nomad_exporter.jobs.read.source import read_jobs
from nomad_exporter.jobs.report.doubt import NO_DOUBT, Doubt
from nomad_exporter.jobs.report.selection import JobSelection
from nomad_exporter.nodes.judge.all_nodes import judge_nodes
from nomad_exporter.nodes.read.history_source import read_nodes
from nomad_exporter.nodes.read.source import read_node_list
from nomad_exporter.nomad.agent import Agent
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.parallel import ParallelRequests
from nomad_exporter.nomad.reply import Send
from nomad_exporter.nomad.session import Session

OpenFurther = Callable[[Agent], AbstractContextManager[Send]]
"""Returns a further connection to an agent, for parallel requests. The end of the block closes the connection."""

MAX_AGENTS = 3
"""How many agents of a region are asked in turn."""

READ_SECONDS = 10.0
"""The timeout of one read. An agent that hangs then leaves time for the next agent."""

MIN_READ_SECONDS = 0.5
"""The time that must be left to go on with another read."""

OUT_OF_TIME = Failure(
    FailureReason.TIMEOUT,
    "the check had too little time to read all jobs",
    remedy="Raise --timeout, add --wait, or check fewer jobs with --namespace or --job.",
)

_TIMEOUT_REMEDY = "Check the load of the agent and of its leader, or raise --timeout."


@dataclass(frozen=True, slots=True)
class JobsRead:
    """The jobs of a region, the agent that was asked, and when the newest read ended by Nomad's clock."""

    jobs: Jobs
    agent: Snapshot
    options: JobOptions
    ended: Instant
    oldest_check: Instant | None = None
    """When the oldest known result of a service check was read."""
    checks: Checks | None = None
    """The newest read of service checks, if it has succeeded."""
    doubt: Doubt = NO_DOUBT
    """What an election leaves open about the clients of the selected jobs."""

    @property
    def selected(self) -> list[ListedJob]:
        """The selected jobs, as Nomad lists them."""
        keys = filter(self.options.selects, self.jobs.by_key)
        return [self.jobs.memory.answers.job_list.jobs[key] for key in keys]


@dataclass(frozen=True, slots=True)
class JobReader:
    """Reads the selected jobs. ``connect`` returns an agent's transport."""

    selection: JobSelection
    connect: Callable[[Agent], PollTransport]
    clock: Clock
    find_doubt: Callable[[Snapshot], Doubt | Failure] = lambda _: NO_DOUBT
    """Asks through an agent which clients of the selected jobs may have died unnoticed."""
    open_further: OpenFurther | None = None

    def read(self, access: RegionAccess, previous: Jobs | None, deadline: Instant) -> JobsRead | Failure:
        """Read the jobs of a region before the ``deadline``. After a failure, ask the next agent.

        Only what has changed since the ``previous`` answer is requested. If all agents fail, return the first failure.
        """
        failures = []
        for agent in access.agents[:MAX_AGENTS]:
            read = self._read_through(agent, previous, deadline)
            if isinstance(read, JobsRead):
                return read
            failures.append(read.at(agent.agent.name))
            if deadline.since(self.clock()) < MIN_READ_SECONDS:
                break
        return failures[0]

    def read_region_name(self, read: JobsRead, deadline: Instant) -> str | Failure:
        """Return the name of the region as a selected job has it. It is empty if the token may read no such job."""
        if not read.selected:
            return ""
        send = self.connect(read.agent.agent).get
        session = Session(send, self.clock, min(READ_SECONDS, deadline.since(self.clock())))
        name = JobSession(session, read.options).get(region_request(read.selected[0]))
        return "" if is_token_at_fault(name) else name

    def _read_through(self, agent: Snapshot, previous: Jobs | None, deadline: Instant) -> JobsRead | Failure:
        # If the jobs came first, the leader could notice a death in between, which would remove only the doubt.
        doubt = self.find_doubt(agent)
        if isinstance(doubt, Failure):
            return doubt
        options = replace(
            job_options(agent, self.open_further),
            only_id=self.selection.job,
            only_namespace=self.selection.namespace,
            silent_nodes=doubt.silent_nodes or None,
        )
        jobs = self._read_all(agent, options, previous, deadline)
        if isinstance(jobs, Failure):
            return jobs
        return JobsRead(self._with_nodes(agent, options, jobs, deadline), agent, options, self.clock(), doubt=doubt)

    def _with_nodes(self, agent: Snapshot, options: JobOptions, jobs: Jobs, deadline: Instant) -> Jobs:
        """Read the nodes and then the jobs again, if the verdict about a job depends on the state of nodes."""
        if not any(map(_depends_on_nodes, jobs.by_key.values())):
            return jobs
        session = Session(self.connect(agent.agent).get, self.clock, min(READ_SECONDS, deadline.since(self.clock())))
        # Only the history of a disconnected node shows whether the node was reinstalled, but that takes more requests.
        has_disconnected = any(group.disconnected for job in jobs.by_key.values() for group in job.groups)
        nodes = read_nodes(session, None) if has_disconnected else read_node_list(session, None)
        if isinstance(nodes, Failure):
            return jobs
        age = self.clock().since(session.began)
        expected = judge_nodes(nodes, None, self.clock().wall).expected
        options = replace(options, eligible_nodes=nodes.eligible, expected_nodes=expected, nodes_age=age)
        outcome = self._read_all(agent, options, jobs, deadline)
        return outcome if isinstance(outcome, Jobs) else jobs

    def _read_all(
        self, agent: Snapshot, options: JobOptions, previous: Jobs | None, deadline: Instant
    ) -> Jobs | Failure:
        """Repeat the read as long as that leaves fewer selected jobs unread, because one read has a limited size."""
        send = self.connect(agent.agent).get
        jobs = previous
        unread_before: int | None = None
        while True:
            session = Session(send, self.clock, min(READ_SECONDS, deadline.since(self.clock())))
            outcome = read_jobs(session, options, jobs)
            seconds_left = deadline.since(self.clock())
            is_out_of_time = seconds_left < MIN_READ_SECONDS
            if isinstance(outcome, Failure):
                if not is_out_of_time or outcome.reason is not FailureReason.TIMEOUT:
                    return outcome
                # A job that this attempt has already found broken is a better answer than a timeout.
                if jobs and unread_before:
                    return replace(jobs, failure=OUT_OF_TIME)
                return replace(outcome, remedy=_TIMEOUT_REMEDY)
            jobs = outcome
            unread = sum(1 for key, job in jobs.by_key.items() if not job.is_read and options.selects(key))
            if unread == 0:
                return jobs
            has_stalled = unread_before is not None and unread >= unread_before
            # A read with little time spends all of it on the lists, and gets to no single job.
            was_too_short = seconds_left < self.clock().since(session.began)
            if is_out_of_time or (has_stalled and was_too_short):
                return replace(jobs, failure=jobs.failure or OUT_OF_TIME)
            if has_stalled:
                return jobs
            unread_before = unread
            options = replace(options, is_continuation=True)


def job_options(agent: Snapshot, open_further: OpenFurther | None = None) -> JobOptions:
    """Return the options with which a check reads jobs through an agent."""
    answer = agent.server_answer
    open_connection = partial(open_further, agent.agent) if open_further else None
    return JobOptions(
        has_jobs_token=is_server(agent) and agent.agent.credentials.jobs_token_file is not None,
        version=answer.version if answer else "",
        # One poll cannot show whether a server keeps up with its leader, and a client does not say which server it
        # asks. So the leader must answer.
        allows_stale=False,
        parallel=ParallelRequests(open_connection),
    )


def _depends_on_nodes(job: Job) -> bool:
    """Return whether a system job has ended, outdated or disconnected allocations, which count only on some nodes."""
    if job.kind is not JobKind.SYSTEM:
        return False
    return bool(job.missing_nodes or job.unfinished_update) or any(group.troubles for group in job.groups)
