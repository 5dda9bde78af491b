"""The problems of single agents: why an agent is not live or not ready, and its other failed polls.

If another problem already reports the failure of a poll, the problem of that poll is only implied.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace

from nomad_exporter.agents.attribution import is_rebuilt
from nomad_exporter.agents.judge.all_agents import AgentState, JudgedAgent
from nomad_exporter.agents.judge.cluster import ClusterStatus, cluster_verdict
from nomad_exporter.agents.judge.reasons import VerdictReason
from nomad_exporter.agents.judge.server_health import is_unresponsive
from nomad_exporter.agents.judge.verdict import Verdict, poll_reason
from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.base.clock import Instant
from nomad_exporter.jobs.read.model import JobKey
from nomad_exporter.nodes.judge.conditions import NodeCondition
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.nomad.failures import Failure, FailureReason, failure_remedy
from nomad_exporter.nomad.models import Role
from nomad_exporter.nomad.sources import HEALTH, SELF
from nomad_exporter.output.reports.remedy import Remedy
from nomad_exporter.problems.kinds import REBOOT, SILENCES, Kind
from nomad_exporter.problems.problem import About, Problem, Since, since_instant, since_last_change
from nomad_exporter.problems.situation.cut_off_clients import CUT_OFF_REASONS
from nomad_exporter.problems.situation.region_nodes import last_known_nodes
from nomad_exporter.problems.situation.silent_clients import Silence
from nomad_exporter.problems.situation.situation import Situation
from nomad_exporter.problems.traits import ProblemState, SymptomGroup

ELECTION_SECONDS = 30.0
"""For how long an election can make an agent not ready."""

SHORT_REST = 10.0
"""How many seconds of a client's rest count as silence if a server is monitored.

A rest of up to this length therefore delays no alert.
"""

_OUT_OF_REACH = "{names} cannot be reached by the exporter{place}"

_IS_EPHEMERAL = "Its node is ephemeral, so it is expected to vanish."

_MAY_LOSE_ANOTHER = "The cluster can lose one more server at this moment. Ask /health/quorum before you stop one."
_MAY_LOSE_NONE = "No other server may stop."
_IS_ONLY_SERVER = "The cluster has no other server."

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


def problems_of_agents(situation: Situation, earlier: Iterable[Problem] = ()) -> Iterator[Problem]:
    """Yield the problems of the agents in service. Dead agents are only a warning, unless all agents are dead.

    The problem of a silent client names the jobs that run there. Once Nomad has moved all of them away, their names
    are taken from the ``earlier`` problems.
    """
    are_all_dead = are_all_agents_dead(situation)
    earlier_jobs = {problem.about.node_id: problem.about.last_jobs for problem in earlier if problem.about.last_jobs}
    for judged in situation.agents_in_service:
        verdict = judged.first_no
        # If only the list of nodes is missing, the problem of the servers or of discovery says why.
        if verdict and verdict.reason is not VerdictReason.NOT_DISCOVERED:
            problem = _verdict_problem(judged, verdict, situation, are_all_dead=are_all_dead)
            if problem.kind in (Kind.AGENT_SILENT, Kind.CLIENT_SILENT):
                last_jobs = _find_running_jobs(problem, situation) or earlier_jobs.get(problem.about.node_id, ())
                problem = _with_last_jobs(problem, last_jobs)
            yield _as_notice(problem) if _is_vanishing(problem, situation) else problem


def are_all_agents_dead(situation: Situation) -> bool:
    """Return whether a situation has agents in service, and all of them are dead."""
    agents = situation.agents_in_service
    return bool(agents) and all(_is_dead(judged, situation) for judged in agents)


def _is_dead(judged: JudgedAgent, situation: Situation) -> bool:
    return judged.state is AgentState.NOT_LIVE and situation.silence_of(judged) is not Silence.UNREACHABLE


def _verdict_problem(judged: JudgedAgent, verdict: Verdict, situation: Situation, *, are_all_dead: bool) -> Problem:
    snapshot = judged.snapshot
    kind = _find_kind(judged, situation.silence_of(judged))
    region = situation.region_of(snapshot)

    since = since_last_change(situation.timeline_of_agent(judged), situation.now)
    silent = snapshot[HEALTH] if snapshot[HEALTH].failure else snapshot[SELF]
    if kind in SILENCES and silent.failure and silent.answered:
        # The timeline begins again when the agent goes from not ready to not live, but the fault is the same.
        # A client may have run until its rest ended. With an earlier start, a reboot would be confirmed as a fault.
        rest = min(silent.rest, silent.age(situation.now))
        if region in situation.nodes:
            rest = max(0.0, rest - SHORT_REST)
        since = since_instant(silent.answered + rest, situation.now)

    reason: VerdictReason | FailureReason = verdict.reason
    failures = [state.failure for state in snapshot.source_states if state.failure]
    if reason is VerdictReason.POLL_ERROR and failures:
        reason = failures[0].reason  # It is more specific, and has the same remedy.

    is_confirmed = None
    if reason is VerdictReason.NOT_YET_VOTER and since:
        # A new server must first receive a snapshot, which can take as long as a reboot.
        is_confirmed = situation.now.wall - since.time >= REBOOT and not _is_spare(snapshot, situation)

    # A silent server has a finding only if the other servers contradict its death.
    is_out_of_reach = bool(verdict.finding) and is_unresponsive(snapshot) and not snapshot.other_agent
    own_title = _OUT_OF_REACH if is_out_of_reach else ""

    return Problem(
        kind=kind,
        own_title=own_title,
        own_plural_title=own_title,
        own_state=ProblemState.CRITICAL if are_all_dead else None,
        region=region,
        name=snapshot.agent.name,
        about=about_agent(snapshot),
        since=since,
        message=verdict.message,
        details=_tell_about_server(verdict, region, situation) if Role.SERVER in snapshot.known_roles else "",
        remedy=verdict.remedy,
        reason=reason,
        is_confirmed=is_confirmed,
        is_excused=_is_hiccup(kind, judged, since, situation.now),
    )


def _find_running_jobs(problem: Problem, situation: Situation) -> tuple[JobKey, ...]:
    """Return the unmuted jobs that the newest read has found on an agent's node, even if that read is out of date."""
    known = next((entry.last_known for entry in situation.jobs if entry.region == problem.region), None)
    if known is None:
        return ()
    keys = known.jobs.by_node.get(problem.about.node_id, ())
    return tuple(sorted(key for key in keys if key in known.by_key and not known.by_key[key].is_muted))


def _with_last_jobs(problem: Problem, last_jobs: tuple[JobKey, ...]) -> Problem:
    if not last_jobs:
        return problem
    about = problem.about._replace(last_jobs=last_jobs)
    return replace(problem, about=about, message=f"{problem.message} {about.tell_last_jobs()}")


def _is_vanishing(problem: Problem, situation: Situation) -> bool:
    """Return whether the problem of a client only shows that its ephemeral machine goes away.

    A client falls silent before the servers list its node as down, and may still respond afterwards. If the node keeps
    sending heartbeats, the problem becomes ``CLIENT_UNREACHABLE``, which is a fault.
    """
    nodes = last_known_nodes(situation.nodes.get(problem.region))
    if nodes is None or not problem.about.is_only_client:
        return False
    judged = nodes.by_id.get(problem.about.node_id)
    if judged is None or not nodes.ephemeral.includes(judged.node):
        return False
    if problem.reason in CUT_OFF_REASONS:
        return judged.condition is NodeCondition.VANISHED
    return problem.kind is Kind.CLIENT_SILENT


def _as_notice(problem: Problem) -> Problem:
    message = f"{problem.message} {_IS_EPHEMERAL}"
    return replace(problem, message=message, own_state=ProblemState.NOTICE, is_confirmed=False)


def _is_hiccup(kind: Kind, judged: JudgedAgent, since: Since | None, now: Instant) -> bool:
    """Return whether an election or a few lost packets can explain the problem of an agent."""
    if kind is Kind.AGENT_NOT_READY:
        return since is None or now.wall - since.time < ELECTION_SECONDS
    has_ended = judged.snapshot.history.unavailable_at is not None  # Nothing has listened at its address.
    return judged.state is not AgentState.NOT_LIVE and not has_ended


def about_agent(snapshot: Snapshot) -> About:
    """Return what a problem says about its agent."""
    answer = snapshot[SELF].answer
    named_by = answer or snapshot.agent.registration
    return About(
        member=named_by.name if named_by else "",
        is_only_client=snapshot.known_roles == {Role.CLIENT},
        node_id=snapshot.node_id,
    )


def _tell_about_server(verdict: Verdict, region: RegionKey, situation: Situation) -> str:
    """Return what follows the title and its colon in a notification about a server."""
    sentences = f"{verdict.finding} {_tell_tolerance(region, situation)}".lstrip()
    return sentences[0].lower() + sentences[1:]


def _tell_tolerance(region: RegionKey, situation: Situation) -> str:
    """Say whether another server of a region may stop. Without evidence, none may."""
    clusters = [cluster for cluster in situation.clusters if cluster.key == region]
    if any(cluster.has_single_server for cluster in clusters):
        return _IS_ONLY_SERVER
    is_tolerant = any(cluster_verdict(cluster).ok for cluster in clusters)
    return _MAY_LOSE_ANOTHER if is_tolerant else _MAY_LOSE_NONE


def _find_kind(judged: JudgedAgent, silence: Silence | None) -> Kind:
    state = judged.state
    if silence is Silence.UNREACHABLE:
        return Kind.CLIENT_UNREACHABLE
    if state is AgentState.NOT_LIVE or judged.is_silent:
        is_only_client = judged.snapshot.known_roles == {Role.CLIENT}
        return Kind.CLIENT_SILENT if is_only_client else Kind.AGENT_SILENT
    if state is AgentState.UNKNOWN:
        return Kind.AGENT_UNKNOWN
    return Kind.AGENT_NOT_READY


def _is_spare(server: Snapshot, situation: Situation) -> bool:
    """Return whether a server may lack a vote on purpose. Nomad Enterprise keeps spare servers as non-voters."""
    answer = server[SELF].answer
    if answer is None or "+ent" not in answer.version:
        return False
    quorums = [cluster.quorum for cluster in situation.clusters if cluster.key == server.server_region]
    return any(quorum and quorum.expected and quorum.count.total >= quorum.expected for quorum in quorums)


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
