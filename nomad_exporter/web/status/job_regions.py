"""The rows about all jobs of a region on the status page: how many there are, and what is not known about them."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from nomad_exporter.base.text import format_count, format_list
from nomad_exporter.jobs.judge.region import GapReason, JobsGap, RegionJobs
from nomad_exporter.jobs.judge.states import Condition, JobState
from nomad_exporter.jobs.judge.verdict import JudgedJob, JudgedJobs
from nomad_exporter.jobs.read.model import Capability, JobKind, Jobs
from nomad_exporter.nomad.failures import FailureReason, failure_remedy
from nomad_exporter.verdicts.tone import Tone
from nomad_exporter.verdicts.verdict import describe_failure
from nomad_exporter.web.status.names import region_name

MAX_NAMESPACES = 20
"""How many of the namespaces that are seen are named. The rest are only counted."""

_PERIODIC = "periodic"

COUNTED_AS: Mapping[JobState, str] = {
    JobState.RUNNING: "running",
    JobState.DEPLOYING: "being deployed",
    JobState.AWAITING_PROMOTION: "being deployed",
    JobState.DEPLOYMENT_PAUSED: "being deployed",
    JobState.ROLLED_BACK: "rolled back",
    JobState.SCHEDULED: _PERIODIC,
    JobState.PARAMETERIZED: "parameterized",
    JobState.SUCCEEDED: "succeeded",
    JobState.ENDED: "ended",
    JobState.DISABLED: "disabled",
    JobState.SCALED_TO_ZERO: "scaled to 0",
    JobState.STOPPED: "stopped",
}
"""The word under which a job that needs no attention is counted, in the order of the page."""

_INACTIVE = frozenset({JobState.STOPPED, JobState.DISABLED})

_GAP_TEXTS: Mapping[GapReason, str] = {
    GapReason.NOT_MONITORED: "not monitored",
    GapReason.UNREAD: "unread",
    GapReason.OUTDATED: "outdated",
}


class Note(NamedTuple):
    """Something that is not known about the jobs of a region, and what to do about it."""

    tone: Tone | None
    """None if the note is no reason for concern."""
    text: str
    remedy: str


class _Loss(NamedTuple):
    """What the lack of a capability hides, and how to grant the capability."""

    tone: Tone | None
    undetected: str
    remedy: str


_LOSSES: Mapping[Capability, _Loss] = {
    Capability.READ_JOB_SCALING: _Loss(
        Tone.UNKNOWN,
        "whether services and system jobs run",
        "To detect that, the token in --nomad.jobs-token-file must have read-job, which includes this capability.",
    ),
    Capability.READ_JOB: _Loss(
        None,
        "deployments, reasons for failed placements, overdue and disabled periodic jobs, "
        "and system jobs that are missing on a node",
        "To detect them, the token in --nomad.jobs-token-file must have read-job.",
    ),
}


@dataclass(frozen=True, slots=True, kw_only=True)
class RegionRow:
    """The row about the jobs of a region."""

    name: str
    full_name: str
    """The cluster and the region, even if the two are equal."""
    gap: GapReason | None = None
    """Why the region has no verdicts. None if it has."""
    summary: str
    """The numbers of jobs and their namespaces, or the cause of the gap."""
    remedy: str = ""
    """What to do about the gap."""
    notes: tuple[Note, ...] = ()

    @property
    def gap_text(self) -> str:
        """The gap in words. Empty if there is no gap."""
        return _GAP_TEXTS[self.gap] if self.gap else ""

    @property
    def is_unknown(self) -> bool:
        """Whether the jobs should be known, and are not."""
        return self.gap in (GapReason.UNREAD, GapReason.OUTDATED)


def region_row(entry: RegionJobs) -> RegionRow:
    """Return the row about the jobs of a region."""
    name = region_name(entry.region)
    full_name = "/".join(entry.region)
    known = entry.known
    if isinstance(known, JobsGap):
        return RegionRow(
            name=name, full_name=full_name, gap=known.reason, summary=known.cause, remedy=str(known.remedy)
        )
    notes = (*_failure_notes(known.jobs), *_unread_notes(known), *_capability_notes(known.jobs))
    return RegionRow(name=name, full_name=full_name, summary=_summary(known), notes=notes)


def count_problems(judged: JudgedJobs) -> int:
    """Return how many jobs need attention. Unread jobs do not count."""
    return len(judged.not_ok) - judged.counts[Condition.UNKNOWN]


def _summary(judged: JudgedJobs) -> str:
    """Return the numbers of jobs, as in ``3 jobs in the namespace shop: 1 needs attention, 2 running``."""
    if not judged.by_key:
        return "no job in any namespace that the token may list"
    problems = count_problems(judged)
    words = Counter(_counted_as(job) for job in judged.by_key.values() if job.verdict.ok)
    numbers = {
        "needs attention" if problems == 1 else "need attention": problems,
        "unread": judged.counts[Condition.UNKNOWN],
        **{word: words[word] for word in COUNTED_AS.values()},
    }
    parts = ", ".join(f"{number} {word}" for word, number in numbers.items() if number)
    return f"{format_count(len(judged.by_key), 'job')} in {_name_namespaces(sorted(judged.jobs.namespaces))}: {parts}"


def _counted_as(judged: JudgedJob) -> str:
    state = judged.verdict.state
    if judged.job.kind is JobKind.PERIODIC and state not in _INACTIVE:
        return _PERIODIC
    return COUNTED_AS[state]


def _name_namespaces(names: Sequence[str]) -> str:
    noun = "namespace" if len(names) == 1 else "namespaces"
    return f"the {noun} {format_list(names, limit=MAX_NAMESPACES)}"


def _failure_notes(jobs: Jobs) -> Iterator[Note]:
    if jobs.failure:
        yield Note(Tone.WARN, f"Read only in part ({describe_failure(jobs.failure)}).", failure_remedy(jobs.failure))


def _unread_notes(judged: JudgedJobs) -> Iterator[Note]:
    names = [str(job.job.key) for job in judged.not_ok if job.verdict.condition is Condition.UNKNOWN]
    if names:
        yield Note(Tone.UNKNOWN, f"Unread: {format_list(names)}.", "")


def _capability_notes(jobs: Jobs) -> Iterator[Note]:
    # If a token was rejected, a new capability would not help. The note about the failure has the right remedy.
    is_refused = jobs.failure is not None and jobs.failure.reason is FailureReason.UNAUTHORIZED
    for capability, loss in _LOSSES.items():
        namespaces = sorted(name for name, denied in jobs.namespaces.items() if capability in denied)
        if not namespaces:
            continue
        is_everywhere = len(namespaces) == len(jobs.namespaces)
        where = "" if is_everywhere else f" in {_name_namespaces(namespaces)}"
        text = f"The capability {capability} is missing{where}. Not detected: {loss.undetected}."
        yield Note(loss.tone, text, "" if is_refused else loss.remedy)
