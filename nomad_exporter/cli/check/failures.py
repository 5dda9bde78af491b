"""The failed polls of a check, and how they change the message and the remedy of a verdict."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from itertools import islice

from nomad_exporter.agents.judge.reasons import VERDICT_REASONS, Question, VerdictReason
from nomad_exporter.agents.judge.verdict import Verdict, in_brackets
from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.base.text import MAX_LISTED, format_list, shorten
from nomad_exporter.cli.check.polls import NOT_POLLED
from nomad_exporter.nomad.failures import Failure, failure_remedy
from nomad_exporter.nomad.models import Role
from nomad_exporter.output.reports.remedy import Remedy

NO_TIME_REMEDY = Remedy("Raise --timeout, or check fewer agents at a time, so that every poll has enough time.")

OUT_OF_TIME = Verdict(Question.QUORUM, VerdictReason.UNKNOWN, "The check had too little time to poll every server.")


@dataclass(frozen=True, slots=True)
class Failures:
    """A summary of the failed polls of several agents. It is made once, and then used for the report on each agent."""

    names: Mapping[str, str] = field(default_factory=dict)
    """The agents that failed, as a formatted list, by the text of their first failure as ``in_brackets`` gives it."""
    kinds: Sequence[Failure] = ()
    """One failure of each kind, which is enough to decide the state of a report.

    Failures are of the same kind if they agree in three things: whether the cause is on our side, whether another
    service responded, and whether the check ran out of time.
    """
    has_server_cut_short: bool = False
    """Whether a poll of a known server was cut short."""

    def describe(self, omit: Failure | None = None) -> str:
        """Return the first few agents with their failures. Leave out the failures that read like ``omit``."""
        omitted = in_brackets(omit)
        described = (f"{names}{failure}" for failure, names in self.names.items() if failure != omitted)
        first_few = list(islice(described, MAX_LISTED + 1))
        return ", ".join(shorten(first_few))


NO_FAILURES = Failures()


def failures_of(snapshot: Snapshot) -> list[Failure]:
    """Return the failures of the newest polls of an agent."""
    return [state.failure for state in snapshot.source_states if state.failure]


def find_failures(snapshots: Iterable[Snapshot]) -> Failures:
    """Return the summary of the failures of the newest polls of these agents."""
    names_by_failure: dict[str, list[str]] = defaultdict(list)
    first_of_kind: dict[tuple[bool, ...], Failure] = {}
    has_server_cut_short = False
    for snapshot in snapshots:
        failures = failures_of(snapshot)
        if not failures:
            continue
        if Role.SERVER in snapshot.known_roles and any(failure.is_cut_short for failure in failures):
            has_server_cut_short = True
        names_by_failure[in_brackets(failures[0])].append(snapshot.agent.name)
        for failure in failures:
            kind = (failure.is_own, failure.is_foreign, is_lack_of_time(failure))
            first_of_kind.setdefault(kind, failure)
    return Failures(
        names={failure: format_list(names) for failure, names in names_by_failure.items()},
        kinds=list(first_of_kind.values()),
        has_server_cut_short=has_server_cut_short,
    )


def depends_on_poll_cut_short(verdict: Verdict, servers: Failures) -> bool:
    """Return whether a verdict about the quorum might differ if the polls of all ``servers`` had had enough time."""
    if not servers.has_server_cut_short:
        return False
    # A yes is in doubt, because the server whose poll was cut short may hang while gossip or autopilot call it healthy.
    if verdict.ok:
        return True
    # A no is in doubt, too, because the server whose poll was cut short may be the leader that seems to be missing.
    # The no stands only if the poll of another server has failed for a cause that is not on our side.
    return all(failure.is_own for failure in servers.kinds)


def with_failed_servers(verdict: Verdict, servers: Failures) -> Verdict:
    """Return the verdict with the failed ``servers`` added to its message, unless its reason is explanation enough."""
    is_explained = VERDICT_REASONS[verdict.reason].is_conclusive and verdict.reason is not VerdictReason.NO_LEADER
    if verdict.ok or is_explained:
        return verdict
    description = servers.describe(omit=verdict.named_failure)
    if not description:
        return verdict
    return replace(verdict, message=f"{verdict.message} Not reporting: {description}.")


def with_remedy_for_failures(verdict: Verdict, failures: Sequence[Failure]) -> Verdict:
    """Return the verdict with the remedy for the failed polls, if these ``failures`` are why nothing is known."""
    if not failures:
        return verdict
    if verdict.is_proven(failures) and verdict.reason is not VerdictReason.UNKNOWN:
        return verdict
    if any(map(is_lack_of_time, failures)):
        return replace(verdict, own_remedy=NO_TIME_REMEDY)
    return replace(verdict, own_remedy=Remedy(failure_remedy(failures[0])))


def is_lack_of_time(failure: Failure) -> bool:
    """Return whether a poll has failed only because the check ran out of time."""
    return failure == NOT_POLLED or failure.is_cut_short
