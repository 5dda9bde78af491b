"""The problems of polls that fail. If another problem already reports the failure, they are only implied."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence

from nomad_exporter.agents.attribution import is_rebuilt
from nomad_exporter.agents.judge.all_agents import AgentState, JudgedAgent
from nomad_exporter.agents.judge.cluster import ClusterStatus
from nomad_exporter.agents.judge.reasons import VerdictReason
from nomad_exporter.agents.judge.server_health import is_unresponsive
from nomad_exporter.agents.judge.verdict import poll_reason
from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.base.clock import Instant
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.nomad.failures import Failure, FailureReason, failure_remedy
from nomad_exporter.nomad.models import Role
from nomad_exporter.nomad.sources import HEALTH, SELF
from nomad_exporter.output.reports.remedy import Remedy
from nomad_exporter.problems.finders.agents import about_agent
from nomad_exporter.problems.kinds import Kind
from nomad_exporter.problems.problem import Problem, since_last_change
from nomad_exporter.problems.situation.situation import Situation
from nomad_exporter.problems.traits import SymptomGroup

UNREADABLE_SECONDS = 20.0
"""A region is unreadable after this time without any answer. Verdicts expire soon after, at ``--poll.max-age``."""

DOUBT_SECONDS = 180.0
"""For how long failures that keep the servers live, such as a connection limit, can hold back a page."""

LIMIT_SECONDS = 60.0
"""For how long a connection limit still counts. At that limit, polls succeed whenever they get a connection."""

_NOT_OF_ONE_AGENT = frozenset(
    {
        FailureReason.CERTIFICATE_EXPIRED,
        FailureReason.CREDENTIALS,
        FailureReason.DNS,
        FailureReason.INTERNAL,
        FailureReason.PROXY,
        FailureReason.TLS,
        FailureReason.UNAUTHORIZED,
    }
)
"""The reasons with which one fault can fail the polls of all agents, although these run."""


def with_failed_polls(problems: Sequence[Problem], situation: Situation) -> list[Problem]:
    """Return the ``problems``, and one more for each agent and each reason with which its polls fail."""
    return [*problems, *_failed_polls(problems, situation)]


def _failed_polls(problems: Sequence[Problem], situation: Situation) -> Iterator[Problem]:
    of_agents = {(each.region, each.name): each for each in problems if _is_about_verdict(each)}
    # A failed read of the room can have the same remedy as a failed poll, but says far less.
    about_regions = [each for each in problems if not each.name and each.kind is not Kind.ROOM_NOT_JUDGED]
    of_regions = {(each.region, each.remedy): each for each in about_regions}
    unreadable_regions = find_unreadable_regions(situation)
    for judged in situation.agents_in_service:
        snapshot = judged.snapshot
        region = situation.region_of(snapshot)
        own = of_agents.get((region, snapshot.agent.name))
        reported = _failures_behind(own, snapshot)
        for failure, sources in _failures(snapshot, situation.now).items():
            is_in_verdict = own is not None and own.reason in (failure.reason, poll_reason(failure))
            is_silence = is_in_verdict and judged.is_silent and failure.reason not in _NOT_OF_ONE_AGENT
            if failure.reason in reported or is_silence:
                continue
            reported.add(failure.reason)
            remedy = Remedy(failure_remedy(failure))
            implied_by = own if is_in_verdict else of_regions.get((region, remedy))
            yield Problem(
                kind=Kind.POLL_FAILING,
                region=region,
                name=snapshot.agent.name,
                about=about_agent(snapshot),
                message=f"Poll of {', '.join(sources)} failed ({failure.detail}).",
                remedy=remedy,
                reason=failure.reason,
                cause=implied_by,
                is_implied=implied_by is not None,
                is_confirmed=True if region in unreadable_regions else None,
            )


def _is_about_verdict(problem: Problem) -> bool:
    return problem.kind.value.symptom_group is SymptomGroup.AGENT


def _failures_behind(problem: Problem | None, snapshot: Snapshot) -> set[FailureReason]:
    """Return the reasons of the failed polls that an agent's problem explains, although it has another reason."""
    if problem is None:
        return set()
    if is_rebuilt(snapshot):
        return {FailureReason.OTHER_AGENT}
    if problem.reason is VerdictReason.SERVERS_UNREACHABLE:
        # Without a server, a client cannot validate the token.
        failures = (snapshot[HEALTH].failure, snapshot[SELF].failure)
        return {failure.reason for failure in failures if failure and not failure.is_own}
    return set()


def _failures(snapshot: Snapshot, now: Instant) -> Mapping[Failure, list[str]]:
    """Return the distinct failures of the agent's newest polls, each with the names of the sources that had it."""
    sources = defaultdict(list)
    for state in snapshot.source_states:
        if state.failure:
            sources[state.failure].append(state.source.name)
        elif state.last_failure and snapshot.may_be_server:
            failure, at = state.last_failure
            if failure.reason is FailureReason.CONNECTION_LIMIT and now.since(at) < LIMIT_SECONDS:
                sources[failure].append(state.source.name)
    return sources


def find_unreadable_regions(situation: Situation) -> frozenset[RegionKey]:
    """Return the regions whose state is unknown, because polls fail for a reason that need not be an agent's death."""
    return frozenset(_find_locked_regions(situation) | _find_doubtful_regions(situation))


def _find_locked_regions(situation: Situation) -> set[RegionKey]:
    """Return the regions in which all agents have stopped answering, for a reason that can be common to all."""
    locked_out = set()
    once_read = set()
    answering = set()
    for judged in situation.agents:
        region = situation.region_of(judged.snapshot)
        health = judged.snapshot[HEALTH]
        if health.answered:
            once_read.add(region)
        if health.failure is None or health.age(situation.now) <= UNREADABLE_SECONDS:
            answering.add(region)
        elif health.failure.reason in _NOT_OF_ONE_AGENT:
            locked_out.add(region)
    return (locked_out & once_read) - answering


def _find_doubtful_regions(situation: Situation) -> set[RegionKey]:
    """Return the regions in which an outage would go unnoticed: no server answers, and no client is ready."""
    doubtful = set()
    working = set()
    for judged in situation.agents:
        snapshot = judged.snapshot
        region = situation.region_of(snapshot)
        if not snapshot.may_be_server:
            if judged.state is AgentState.READY:
                working.add(region)
        elif _has_answered_lately(snapshot, situation.now):
            working.add(region)
        elif _is_in_lasting_doubt(judged, situation):
            doubtful.add(region)
    noticed = {cluster.key for cluster in situation.clusters if cluster.status is ClusterStatus.QUORUM_LOST}
    return doubtful - working - noticed


def _has_answered_lately(server: Snapshot, now: Instant) -> bool:
    health = server[HEALTH]
    return health.failure is None or health.age(now) <= DOUBT_SECONDS


def _is_in_lasting_doubt(judged: JudgedAgent, situation: Situation) -> bool:
    """Return whether a server without recent answers may be dead, although it does not count as silent."""
    health = judged.snapshot[HEALTH]
    if health.failure is None or is_unresponsive(judged.snapshot):
        return False
    if health.answered:
        return True
    # Other failures from the start are mistakes in the configuration, but these can stand for a dead agent.
    may_hide_death = health.failure.reason is FailureReason.CONNECTION_LIMIT or health.failure.is_foreign
    if not may_hide_death or Role.SERVER not in judged.snapshot.known_roles:
        return False
    since = since_last_change(situation.timeline_of_agent(judged), situation.now)
    return since is not None and situation.now.wall - since.time > DOUBT_SECONDS
