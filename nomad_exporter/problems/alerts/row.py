"""The columns of an alert's row. All times are in seconds, unless a column says otherwise."""

# All functions for one column take the same arguments.
# ruff: noqa: ARG001

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import KW_ONLY, dataclass
from enum import StrEnum, auto
from typing import Literal, NamedTuple

from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.nomad.models import Role
from nomad_exporter.problems.alerts.context import Context
from nomad_exporter.problems.alerts.premises import Lack
from nomad_exporter.problems.alerts.texts import OF_PROBLEM, Texts
from nomad_exporter.problems.kinds import Kind
from nomad_exporter.problems.problem import Problem
from nomad_exporter.problems.traits import NEVER, Area, Severity

Predicate = Callable[[Problem, Context], bool]

Beginning = Callable[[Problem, Context, float], bool]
"""Returns whether an alert begins. The number is the seconds for which its subject has had such a problem."""

CanSee = Callable[[Context, RegionKey], bool]

# fmt: off
Needs = Literal[
    "servers", "servers of another region", "agent", "agent with HTTPS",
    "nodes", "nodes or agent", "nodes and agent", "nodes and jobs", "jobs",
    "discovery", "discovery and one scrape job", "exporters in one scrape job", "a scrape within the last day",
    "telemetry", "telemetry with node metrics", "telemetry and agent", "nothing else",
]
"""What an alert depends on, in the words that docs/runbooks.md explains above its table."""
# fmt: on


class Topic(StrEnum):
    """What the exporter must see to judge an alert. The value is the label ``topic``."""

    SERVERS = auto()
    AGENTS = auto()
    NODES = auto()
    JOBS = auto()
    ROOM = auto()


def can_always_see(context: Context, region: RegionKey) -> bool:
    """Return True."""
    return True


_CAN_SEE: Mapping[Topic, CanSee] = {
    Topic.SERVERS: Context.can_see_servers,
    Topic.AGENTS: can_always_see,  # Even a failed poll says something about an agent.
    Topic.NODES: Context.can_see_nodes,
    Topic.JOBS: Context.can_see_jobs,
    Topic.ROOM: Context.can_see_room,
}


WARNING = (Severity.WARNING,)
CRITICAL = (Severity.CRITICAL,)
WARNING_OR_CRITICAL = (Severity.WARNING, Severity.CRITICAL)
"""The ``severities`` of an alert with two rules, which have the same times."""


class Causes(NamedTuple):
    """The alerts that hold back a symptom in their own region."""

    names: tuple[str, ...]
    same: tuple[str, ...] = ()
    """The further labels that a cause and its symptom must both have, with equal values."""


class AlertSubject(NamedTuple):
    """What an alert is about."""

    name: str = ""
    """Tells the alerts of one name and region apart. Empty if the alert is about the whole region."""

    labels: Mapping[str, str] = {}
    """The labels of the alert. They can replace ``nomad_region``, ``nomad_fault`` and ``severity``."""

    part: str = ""
    """Tells the members of one alert apart, such as the clients with the same broken driver. Each has its own wait."""


def always(problem: Problem, context: Context) -> bool:
    """Return True."""
    return True


def never(problem: Problem, context: Context) -> bool:
    """Return False."""
    return False


def whole_region(problem: Problem, context: Context) -> Iterator[AlertSubject]:
    """Yield the region of a problem."""
    yield AlertSubject()


@dataclass(frozen=True, slots=True, eq=False)
class RuleRow:
    """What the manual, ``init`` and the tests know about the rule of an alert."""

    name: str
    _: KW_ONLY
    needs: Needs
    severities: Sequence[str]
    """The severity of each rule that the row stands for. The first applies unless the subject has its own."""

    wait: float = 0.0
    """How long the fault must last before the rule has a result. A ``for`` adds to this time.

    The exporter waits for this time. If Prometheus judges the alert, this only states what the expression does.
    """

    latest_end: float = 0.0
    """How long the alert outlasts its fault. If Prometheus judges the alert, this is the most that its ranges allow."""

    look_back: str = ""
    """How long the rule sees one fault, as a duration of Prometheus. It is empty if there is no limit."""


@dataclass(frozen=True, slots=True, eq=False)
class AlertRow(RuleRow):
    """An alert that the exporter judges.

    It begins when a problem of one of its ``kinds`` has lasted for the ``wait``. Without a ``wait``, it begins when the
    problem is confirmed. By default, it ends with the problem.

    No default keeps the alert from firing. A row that could never fire raises ValueError.
    """

    topic: Topic
    kinds: Sequence[Kind]
    subjects: Callable[[Problem, Context], Iterable[AlertSubject]] = whole_region
    _: KW_ONLY
    texts: Texts = OF_PROBLEM
    fault: str = ""
    """The label ``nomad_fault``, unless the subject has its own."""

    only_if: Predicate = always
    """Which problems of these kinds the alert is about. The answer must be equal for all problems of one subject."""

    begins: Beginning | None = None
    """What must hold beside the ``wait``, in the place of the problem's confirmation."""

    wait_at_start: float | None = None
    """A shorter ``wait`` for a fault that a new exporter finds at once, because the fault is probably older."""

    confirmed_after: Sequence[float] = ()
    """The shortest and the longest time until the alert begins, if neither a ``wait`` nor its kinds have that number.

    This only states what the finders and the predicates do, for the runbooks and the comments of the rules.
    """

    lasts: Predicate | None = None
    """Whether the alert still awaits its all-clear, although it has no problem now. None if it has no all-clear.

    The predicate gets the last problem.
    """

    has_worsened: Predicate = never
    """Whether the last problem has only given way to a worse fault, so that the end of the alert would be false."""

    held_by: Sequence[Causes] = ()
    """The alert does not begin while one of these alerts is due. None of them may have a lower severity."""

    premise: Lack | None = None
    """What the alert may conclude from silence alone, so that a partner can refute it."""

    may_lose_region: bool = False
    """Whether a restarted exporter may not know the region. The held alert with the region then stands for both."""

    can_see: CanSee | None = None
    """What the exporter must see, if that differs from the topic."""

    is_about_job: bool = False
    """Whether each subject is one job. The fault of a job can change its kind, and the job can become unknown."""

    pages_only_for: Area | None = None
    """The area of the problems that a critical alert reports, if problems of other areas are only its occasion."""

    reports_death_of: Role | None = None
    """The role of the agents that the alert reports as dead, if that is what it is about."""

    may_hide_death: Predicate = never
    """Whether a predecessor may have reported the subject as a dead agent of any role, while this alert still waits."""

    counts_over: float = 0.0
    """For how long the exporter counts the events that make up the fault, if the fault is that they keep recurring."""

    is_fallback: bool = False
    """Whether the alert is only about those problems for which no other alert stands."""

    vague_kinds: Sequence[Kind] = ()
    """The kinds of a fallback that say less than any alert about the servers or the polls of the same cluster."""

    def __post_init__(self) -> None:
        if not self.severities:
            raise ValueError(f"{self.name} must have a severity (got none)")
        if not self.kinds:
            raise ValueError(f"{self.name} must have a kind (got none)")
        for kind in self.kinds:
            if kind.value.wait == NEVER:
                raise ValueError(f"{self.name} must have only kinds that can be confirmed (got {kind.name})")
        if not self.possible_waits:
            raise ValueError(f"{self.name} must have wait or confirmed_after, because a kind has no fixed wait")

    @property
    def possible_waits(self) -> Sequence[float]:
        """The times after which the alert can begin. They include the shortest and the longest."""
        if self.wait:
            return [self.wait]
        if self.confirmed_after:
            return self.confirmed_after
        of_kinds = [kind.value.wait for kind in self.kinds if kind.value.wait is not None]
        return of_kinds if len(of_kinds) == len(self.kinds) else []

    def can_be_seen(self, context: Context, region: RegionKey) -> bool:
        """Return whether the exporter would notice the beginning and the end of such an alert in a region."""
        can_see = self.can_see or _CAN_SEE[self.topic]
        return can_see(context, region)
