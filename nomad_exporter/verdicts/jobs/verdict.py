"""The verdict about one job, and the verdicts about all jobs of a region."""

from __future__ import annotations

import math
from collections.abc import Mapping
from dataclasses import dataclass

from nomad_exporter.base.text import printable
from nomad_exporter.regions.jobs.model import Job, JobKey, Jobs
from nomad_exporter.verdicts.jobs.remedy import JobRemedy
from nomad_exporter.verdicts.jobs.states import Condition, JobState
from nomad_exporter.verdicts.jobs.tally import Tally
from nomad_exporter.verdicts.jobs.texts import join_causes


@dataclass(frozen=True, slots=True, kw_only=True)
class JobVerdict:
    """The state of a job, with texts for people. The texts contain no age, so they stay true as time passes."""

    state: JobState
    condition: Condition
    finding: str
    """What was measured, as a fragment without the job's name: ``0 of 2 running``."""
    cause: str = ""
    """Why that is so, as a fragment: ``Nomad has given up``. Empty if there is nothing to add."""
    next_step: JobRemedy | None = None
    """What to do. None if there is nothing to do."""
    due: float | None = None
    """When the next launch of a periodic job is due, as a Unix timestamp. It is in the past if it was missed."""
    valid_until: float = math.inf
    """The Unix timestamp at which the same facts may lead to another verdict."""

    @property
    def ok(self) -> bool:
        """Whether the job needs no attention. That includes a job that was stopped on purpose."""
        return self.condition is Condition.OK

    @property
    def summary(self) -> str:
        """The finding and the cause, as a fragment: ``0 of 2 running; Nomad has given up``."""
        return join_causes(self.finding, self.cause)

    @property
    def remedy(self) -> str:
        """What to do, in sentences, with a command that is ready to paste. Empty if there is nothing to do."""
        return self.remedy_in(region="")

    def remedy_in(self, region: str) -> str:
        """Return the ``remedy`` with commands that name the job's region, unless ``region`` is empty."""
        return self.next_step.text(region) if self.next_step else ""


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class JudgedJob:
    """A job and its verdict. It stays the same object while neither changes, and equals only itself."""

    job: Job
    verdict: JobVerdict
    is_critical: bool = False
    """Whether ``--verdict.critical-jobs`` selects the job."""
    since: float
    """The Unix timestamp of the first read that showed the job in its present condition.

    The conditions ``DOWN`` and ``STARTING`` count as one, so that a failed start does not reset the age of an outage.
    """
    is_since_first_read: bool = False
    """Whether the job was in this condition when the exporter first read it, so the condition may be older."""

    @property
    def message(self) -> str:
        """The verdict as a sentence, such as "shop/payments: 0 of 2 running; Nomad has given up"."""
        return f"{printable(str(self.job.key))}: {self.verdict.summary}."


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class JudgedJobs:
    """The verdicts about all jobs of a region, as of one read. It stays the same object while nothing changes."""

    jobs: Jobs
    by_key: Mapping[JobKey, JudgedJob]
    tally: Tally
    tally_by_namespace: Mapping[str, Tally]
    """The tally of each namespace that has a job, in the order of the names."""
    critical: tuple[str, ...] = ()
    """The patterns that have selected the critical jobs."""
    judged_at: float = -math.inf
    """The Unix timestamp at which the verdicts were last examined one by one."""
    valid_until: float = math.inf
    """The Unix timestamp at which the first verdict expires."""

    @property
    def not_ok(self) -> tuple[JudgedJob, ...]:
        """The jobs whose condition is not ``OK``, in the order of ``Condition`` and then of their keys."""
        return self.tally.not_ok

    @property
    def counts(self) -> Mapping[Condition, int]:
        """The number of jobs in each condition, zeros included."""
        return self.tally.counts
