"""The service checks of ``check jobs``, which are read until each result is known or the time is up."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, replace
from typing import NamedTuple

from nomad_exporter.agents.poller import PollTransport
from nomad_exporter.base.clock import Clock, Instant
from nomad_exporter.cli.check.jobs.lost_polls import answer_or_ask_again
from nomad_exporter.cli.check.jobs.reads import MIN_READ_SECONDS, READ_SECONDS, JobsRead
from nomad_exporter.config.jobs import ChecksConfig
from nomad_exporter.jobs.checks.options import CheckOptions, may_have_acls
from nomad_exporter.jobs.checks.source import Checks, read_checks, without_results
from nomad_exporter.jobs.checks.summary import SummedChecks, sum_checks
from nomad_exporter.jobs.read.check_results import JobChecks, Omission, RegionChecks
from nomad_exporter.nomad.agent import Agent
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.reply import Send
from nomad_exporter.nomad.session import Session
from nomad_exporter.nomad.sources import SELF

PAUSE_SECONDS = 2.0
"""The pause between two reads while a service check that has failed once has not run again."""

_SELF_SHARE = 0.2
"""The share of the remaining time that a second poll of ``self`` may take."""

_SELF_REMEDY = (
    "Check that the agent responds, and that any proxy passes on /v1/agent/self and Nomad's errors unchanged. "
    "To skip Nomad's own service checks, add --no-poll.nomad-checks."
)

_OUT_OF_TIME = Failure(
    FailureReason.TIMEOUT,
    "too little time to read all checks, or to see a failed check run again",
    remedy="Raise --timeout, or check fewer jobs with --namespace or --job.",
)


class _Read(NamedTuple):
    checks: Checks
    summed: SummedChecks


@dataclass(frozen=True, slots=True)
class CheckReader:
    """Reads the service checks of the selected jobs. ``connect`` returns the transport to an agent or to Consul."""

    config: ChecksConfig
    connect: Callable[[Agent], PollTransport]
    clock: Clock
    sleep: Callable[[float], None]

    def add_to(self, read: JobsRead, deadline: Instant, previous: Checks | None = None) -> JobsRead:
        """Return a read of jobs with the results of their checks, which are read through the same agent.

        ``previous`` has the checks of the previous attempt. None of its results counts.
        """
        if read.jobs.obstacle:
            return read
        outcome = self._read_checks(read, deadline, without_results(previous) if previous else None)
        if isinstance(outcome, Failure):
            unknown = RegionChecks(is_current=False, failure=outcome.at(read.agent.agent.name))
            return replace(read, jobs=replace(read.jobs, checks=unknown))
        checks, summed = outcome
        jobs = replace(read.jobs, checks=_blame_time(summed.region))
        return replace(read, jobs=jobs, oldest_check=summed.oldest, checks=checks)

    def _read_checks(self, read: JobsRead, deadline: Instant, start: Checks | None) -> _Read | Failure:
        """Read the checks. Return a failure if Nomad's checks are left out although nothing has shown ACLs.

        Only the answer to ``self``, or Nomad's denial of that poll, shows ACLs. A token may be a leftover.
        """
        agent = read.agent.agent
        send = self.connect(agent).get
        seconds = _SELF_SHARE * deadline.since(self.clock())
        own = answer_or_ask_again(read.agent, SELF, Session(send, self.clock, round(seconds, 2)))
        options = CheckOptions(
            jobs=read.options,
            wants_nomad=self.config.nomad,
            may_have_acls=may_have_acls(agent, None if isinstance(own, Failure) else own),
            consul=self.connect(self.config.consul).get if self.config.consul else None,
        )
        outcome = self._read_all(send, options, deadline, start)
        if isinstance(outcome, Failure):
            return outcome
        are_checks_left_out = Omission.ACLS in outcome.checks.omissions.values()
        if are_checks_left_out and isinstance(own, Failure) and not own.is_denied_by_nomad:
            return replace(own, detail=f"{SELF.path}: {own.detail}", remedy=_SELF_REMEDY)
        return outcome

    def _read_all(self, send: Send, options: CheckOptions, deadline: Instant, start: Checks | None) -> _Read | Failure:
        """Repeat the read while further reads can tell more. A failure of a later read leaves the earlier results."""
        before = None
        newest = None
        while True:
            session = Session(send, self.clock, min(READ_SECONDS, deadline.since(self.clock())))
            checks = read_checks(session, options, before or start)
            if isinstance(checks, Failure):
                return newest or checks
            summed = sum_checks(checks)
            newest = _Read(checks, summed)
            has_got_further = _count_answers(checks) > (_count_answers(before) if before else 0)
            pause = 0.0 if has_got_further else PAUSE_SECONDS
            if not _needs_more_reads(summed.region) or deadline.since(self.clock()) < pause + MIN_READ_SECONDS:
                return newest
            self.sleep(pause)
            before = checks


def _count_answers(checks: Checks) -> int:
    return len(checks.details.by_id) + sum(len(results.by_id) for results in checks.results.values())


def _needs_more_reads(checks: RegionChecks) -> bool:
    return any(job.unknown and not job.failure for job in checks.by_job.values())


def _blame_time(checks: RegionChecks) -> RegionChecks:
    """Return the results with a timeout as the failure of those that are still unknown, because the command ends."""
    by_job = {key: JobChecks(job.groups, job.failure or _OUT_OF_TIME) for key, job in checks.by_job.items()}
    return replace(checks, by_job=by_job)
