"""A problem as a value, and which part of a cluster it shows to be at fault."""

from __future__ import annotations

from collections.abc import Container, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import NamedTuple

from nomad_exporter.agents.judge.reasons import VerdictReason
from nomad_exporter.base.clock import Instant
from nomad_exporter.base.text import format_list, truncate
from nomad_exporter.drain.room.model import Room
from nomad_exporter.jobs.causes import FaultyPart
from nomad_exporter.jobs.judge.region import RegionJobs
from nomad_exporter.jobs.judge.verdict import JudgedJob
from nomad_exporter.jobs.read.model import JobKey, Meta
from nomad_exporter.jobs.states import JobState
from nomad_exporter.nodes.read.node import Node
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.nomad.failures import FailureReason
from nomad_exporter.nomad.job_meta import meta_label
from nomad_exporter.output.reports.remedy import Remedy
from nomad_exporter.problems.kinds import Kind
from nomad_exporter.problems.situation.timeline import Timeline
from nomad_exporter.problems.traits import Area, ProblemState, Severity, SymptomGroup

MAX_NAME_LENGTH = 100
"""The maximum length of a name in a notification."""

MAX_JOBS = 20
"""The maximum number of jobs that a notification about another subject names. Further jobs are only counted."""

_OUTDATED = "This was last seen in a read that is out of date."


class Since(NamedTuple):
    """When a problem began."""

    time: float
    """A Unix time by the exporter's clock."""

    is_exact: bool = True
    """False if the problem may be older, because it was already there when the exporter first looked."""


def since_instant(began: Instant, now: Instant, *, is_exact: bool = True) -> Since:
    """Return the start of a problem by today's wall clock, which may have been set since the problem ``began``."""
    # The two clocks are not read at quite the same moment. Without rounding, a problem would differ in each step.
    return Since(round(now.wall - now.since(began), 3), is_exact)


def since_last_change(timeline: Timeline, now: Instant) -> Since | None:
    """Return when the present state of a timeline began, or None if no state has been seen."""
    if timeline.since is None:
        return None
    return since_instant(timeline.since, now, is_exact=timeline.has_known_beginning)


class About(NamedTuple):
    """What is known about the subject of a problem, beside its name."""

    member: str = ""
    """Nomad's name for an agent."""

    is_only_client: bool = False
    node_id: str = ""
    """The node ID of an agent that is a client."""

    node: Node | None = None
    driver: str = ""
    affected_jobs: frozenset[JobKey] = frozenset()
    """The jobs whose allocations show the fault of a node, or the critical jobs that have a shortage of ``room``."""

    last_jobs: tuple[JobKey, ...] = ()
    """The jobs that last ran on a client that does not respond, sorted and without the muted jobs."""

    missing: tuple[str, ...] = ()
    """The servers or the regions that gossip has lost."""

    job_key: JobKey | None = None
    job: JudgedJob | None = None
    """None if the problem is about no job, or about a job that is missing."""

    last_meta: Meta = ()
    """The ``meta`` that a missing job had when the exporter last saw it."""

    is_muted: bool = False
    """Whether ``--verdict.muted-jobs`` selects the job."""

    room: Room | None = None
    """The shortages of a region that has no room for the loss of a client."""

    @property
    def meta_labels(self) -> Mapping[str, str]:
        """The labels ``meta_KEY`` of a job."""
        return {meta_label(key): value for key, value in (self.job.job.meta if self.job else self.last_meta)}

    def tell_last_jobs(self) -> str:
        """Return the sentence that names the ``last_jobs``, or an empty text if there are none."""
        if not self.last_jobs:
            return ""
        names = [truncate(str(key), MAX_NAME_LENGTH) for key in self.last_jobs[:MAX_JOBS]]
        listed = format_list(names, omitted=len(self.last_jobs) - len(names), limit=MAX_JOBS)
        return f"Jobs that last ran there: {listed}."


ProblemKey = tuple[Kind, RegionKey, str, str]
"""What tells a problem from all others, for as long as it lasts."""

SymptomGroupKey = tuple[SymptomGroup | Kind, RegionKey, str, str]
"""What the problems have in common that are symptoms of one fault."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Problem:
    """Something that is wrong with a cluster, an agent, a node, a job, or with what the exporter can see of them."""

    kind: Kind
    region: RegionKey
    """Its name is ``unknown`` if the problem concerns all regions of the cluster, or if the region is not known."""

    name: str = ""
    """The agent, the node or the job. Empty if the problem is about the whole region."""

    about: About = field(default_factory=About)

    since: Since | None = None
    """None if the start is not known."""

    message: str
    """What was measured, in whole sentences."""

    details: str = ""
    """What a notification adds to the title. Unlike the message, it has neither an age nor free text from Nomad."""

    remedy: Remedy | None
    """None if there is nothing to do."""

    reason: VerdictReason | FailureReason | None = None
    """The reason of the verdict or of the failed poll that shows the problem, if there is such a reason."""

    own_state: ProblemState | None = None
    """None if the usual state of the kind applies."""

    own_wait: float | None = None
    """None if the usual wait of the kind applies."""

    own_title: str = ""
    """The title with its placeholders, in lower case. Empty if the usual title of the kind applies."""

    own_plural_title: str = ""
    """The title for several such problems together. Empty if the usual title of the kind applies."""

    cause: Problem | None = None
    """The problem of which this problem is an effect, if there is evidence for that."""

    is_confirmed: bool | None = None
    """Whether normal work cannot explain the problem. None if only its kind and its start can tell."""

    last_seen: float | None = None
    """The Unix time of the outdated read that showed the problem. Time that passes without a read proves nothing.

    For a recurring problem that pauses, it is the time at which the pause began.
    """

    is_excused: bool = False
    """Whether this observation may be normal work, such as a deployment, or a hiccup, such as a single time-out."""

    is_implied: bool = False
    """Whether a listed problem says the same, as a dead server does about failed gossip. Only alerts read it."""

    returns: int = 0
    """How often a recurring problem has come back. 0 for any other problem."""

    is_pausing: bool = False
    """Whether the status page has worded a recurring problem for a pause. The record never sets this."""

    has_ended: bool = False
    """Whether the problem has left the list, and is only exported until its all-clear is due."""

    @property
    def key(self) -> ProblemKey:
        """The identity of the problem. An agent can have several failed polls, and a node several drivers."""
        return self.kind, self.region, self.name, self._distinction

    @property
    def symptom_group_key(self) -> SymptomGroupKey:
        """The identity of the fault of which the problem is a symptom."""
        symptom_group = self.kind.value.symptom_group
        if symptom_group is SymptomGroup.ALONE:
            return self.kind, self.region, self.name, self._distinction
        # The region of an agent becomes known with its first answer.
        region = RegionKey(self.region.cluster, "") if symptom_group is SymptomGroup.AGENT else self.region
        return symptom_group, region, self.name, ""

    @property
    def _distinction(self) -> str:
        return str(self.reason) if self.kind is Kind.POLL_FAILING else self.about.driver

    @property
    def state(self) -> ProblemState:
        """How bad the problem is."""
        return self.own_state or self.kind.value.state

    @property
    def wait(self) -> float | None:
        """The seconds for which normal work can look like this problem. None if its finder decides by the evidence."""
        return self.kind.value.wait if self.own_wait is None else self.own_wait

    def as_kind(self, kind: Kind) -> Problem:
        """Return a problem of another kind about the same subject, by whose keys such a problem can be looked up."""
        return replace(self, kind=kind)

    def title_template(self, *, is_plural: bool, is_first: bool) -> str:
        """Return the title with its placeholders. ``is_first`` says that the title begins a sentence."""
        row = self.kind.value
        template = self.own_title or row.of_one
        if is_plural:
            template = self.own_plural_title or row.of_several or template
        # The capital is set before a name is filled in, because a name must keep its case.
        return template[0].upper() + template[1:] if is_first else template

    @property
    def repeats_its_cause(self) -> bool:
        """Whether the problem is only another view of its cause, as the silence of a client whose node is lost."""
        if self.kind is Kind.AGENT_NOT_READY:
            return self.cause is not None and self.cause.about.node is not None
        return self.kind is Kind.CLIENT_SILENT and self.cause is not None

    def repeats_one_of(self, faults: Container[SymptomGroupKey]) -> bool:
        """Return whether the problem is only another view of one of the ``faults``."""
        return self.cause is not None and self.repeats_its_cause and self.cause.symptom_group_key in faults

    @property
    def awaits_heartbeats(self) -> bool:
        """Whether the problem is that a job is unknown until Nomad has noticed whether its silent clients are dead."""
        return self.about.job is not None and self.about.job.verdict.state is JobState.ON_SILENT_CLIENT

    @property
    def arose_on(self) -> str:
        """The ID of the node whose allocation shows why a job is broken. Empty if there is no such allocation."""
        trouble = self.about.job.trouble if self.about.job else None
        return trouble.origin.node_id if trouble else ""

    @property
    def is_urgent(self) -> bool:
        """Whether somebody must act now. For a job, that requires ``--verdict.critical-jobs`` to select the job."""
        if self.about.job is None:
            return self.state is ProblemState.CRITICAL
        return self.about.job.is_critical and self.kind not in (Kind.DEPLOYMENT_WAITS, Kind.JOB_UNREAD)

    @property
    def severity(self) -> Severity:
        """Who is notified of the problem."""
        if self.state is ProblemState.NOTICE:
            return Severity.NOTICE
        return Severity.CRITICAL if self.is_urgent else Severity.WARNING

    @property
    def areas(self) -> Sequence[Area]:
        """Whether the problem concerns servers, clients or jobs."""
        if self.about.node or self.about.is_only_client:
            return (Area.CLIENTS,)
        return self.kind.value.areas

    @property
    def root_cause(self) -> Problem:
        """The last problem in the chain of causes. That is this problem if it has no cause."""
        return self.cause.root_cause if self.cause else self

    def with_causes(self) -> Iterator[Problem]:
        """Yield this problem, its cause, the cause of that cause, and so on."""
        problem: Problem | None = self
        while problem:
            yield problem
            problem = problem.cause


class PendingAllClear(NamedTuple):
    """A problem of which somebody may have been notified, and whose all-clear is not due yet."""

    problem: Problem
    """The problem as it was last listed."""

    fault: FaultyPart
    """The fault at the time of the confirmation. An alert stays in that group even if its cause changes."""

    is_listed: bool = True

    repaired_at: Instant | None = None
    """None while the subject has this problem, or another symptom that may be a part of the recovery."""


class ExportedProblem(NamedTuple):
    """A problem that gets a series in ``/metrics``."""

    problem: Problem
    """Neither its ``since`` nor its ``is_confirmed`` is None."""

    fault: FaultyPart
    summary: str
    """Sentences that name the subject, the cause and the effects. They have no age, so they rarely change."""

    remedy: Remedy | None


def with_causes_from(causes: Mapping[ProblemKey, Problem], problems: Iterable[Problem]) -> list[Problem]:
    """Return the ``problems``, each with the cause that ``causes`` has under the key of its present cause, or none."""
    return [_with_cause_from(causes, problem) for problem in problems]


def _with_cause_from(causes: Mapping[ProblemKey, Problem], problem: Problem) -> Problem:
    if problem.cause is None:
        return problem
    cause = causes.get(problem.cause.key)
    return replace(problem, cause=_with_cause_from(causes, cause) if cause else None)


def as_last_seen(problems: Iterable[Problem], read_at: float) -> Iterator[Problem]:
    """Yield the faults that an outdated read has shown. A fault does not end because the exporter cannot see it."""
    for problem in problems:
        if problem.last_seen is not None:
            yield problem
        elif problem.is_confirmed or problem.state in (ProblemState.CRITICAL, ProblemState.WARNING):
            yield replace(
                problem,
                message=f"{problem.message} {_OUTDATED}",
                details=f"{problem.details} {_OUTDATED}".lstrip(),
                last_seen=read_at,
            )


def as_read(problem: Problem, evidence: Iterable[RegionJobs], now: Instant) -> Iterable[Problem]:
    """Return the problem, marked as last seen if one of the reads of jobs that show it is out of date."""
    outdated = [entry.read_at(now) for entry in evidence if entry.outdated]
    return as_last_seen([problem], min(outdated)) if outdated else [problem]


def fault_of(problem: Problem) -> FaultyPart:
    """Return the part that is at fault. For an effect, that is the part of its cause."""
    if problem.cause:
        return fault_of(problem.cause)
    usual = problem.kind.value.fault
    if usual is FaultyPart.SERVERS and problem.about.is_only_client:
        return FaultyPart.CLIENTS
    if usual is FaultyPart.JOB and problem.about.job:
        return _of_job(problem.about.job)
    return usual


def _of_job(judged: JudgedJob) -> FaultyPart:
    """Return what the job's own evidence shows. That holds even if the nodes are not monitored."""
    trouble = judged.verdict.trouble
    return trouble.to_repair.cause.row.fault if trouble else FaultyPart.JOB
