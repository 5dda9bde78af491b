"""The ready verdict: whether the agent can do its work."""

# An agent may be not ready during an election.

from __future__ import annotations

from collections.abc import Iterator
from functools import cache, partial

from nomad_exporter.agents.attribution import OTHER_AGENT
from nomad_exporter.agents.replication import Replication
from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.base.clock import Instant
from nomad_exporter.base.text import format_list
from nomad_exporter.nomad.failures import Failure, FailureReason, failure_remedy
from nomad_exporter.nomad.models import AgentSelf, Health, Role, find_own_server, is_nonvoter
from nomad_exporter.nomad.sources import HEALTH, SELF
from nomad_exporter.verdicts.live import failed_poll_verdict
from nomad_exporter.verdicts.reasons import Question, VerdictReason
from nomad_exporter.verdicts.thresholds import Thresholds
from nomad_exporter.verdicts.verdict import Verdict, humanize, in_brackets

HEALTH_MESSAGES = {
    Role.SERVER: (("leader", VerdictReason.NO_LEADER),),
    Role.CLIENT: (("no known servers", VerdictReason.SERVERS_UNREACHABLE),),
}
"""The reasons for phrases in Nomad's messages about an unhealthy role, in lower case."""

NOT_STORING = (
    "Check the server's disk first (df -h), then its log. Free the disk or repair it, then restart the server. Stop no "
    "other server before."
)
"""The remedy if a server stores no new entries."""

NOT_APPLYING = "Save the server's log, then restart the server. Stop no other server before."
"""The remedy if the state machine of a server hangs."""

SHORT_ID = 8
"""The length of an ID in a message, in characters, as in Nomad's own output."""


_SHOWN_BY_SELF = {
    Role.SERVER: (VerdictReason.NOT_YET_VOTER, VerdictReason.LEADER_CONTACT_LOST, VerdictReason.RAFT_APPLY_LAG),
    Role.CLIENT: (VerdictReason.NOT_REGISTERED, VerdictReason.SERVERS_UNREACHABLE),
}
"""The problems of each role that Nomad's own health check does not show."""

_HEARTBEAT_TTL = "client.heartbeat_ttl"

_not_ready = partial(Verdict, Question.READY)


def ready(snapshot: Snapshot, now: Instant, thresholds: Thresholds) -> Verdict:
    """Return whether the agent can do its work in each of its roles; the first problem decides.

    A fault of the exporter is no problem of the agent: what it hides is assumed to be as before, for a limited time, or
    as Nomad's own health check says.
    """
    if problem := next(_problems(snapshot, now, thresholds), None):
        return problem
    health, agent_self = snapshot[HEALTH], snapshot[SELF]
    if health.failure or health.age(now) > thresholds.max_health_age:
        message = f"Ready {humanize(health.age(now))} ago; no poll has succeeded since{in_brackets(health.failure)}."
        return Verdict(Question.READY, VerdictReason.OK, message)
    if agent_self.age(now) > thresholds.max_age:
        message = f"Ready by Nomad's own health check; the exporter can check no more{in_brackets(agent_self.failure)}."
        not_checked = tuple(reason for role in sorted(snapshot.roles) for reason in _SHOWN_BY_SELF[role])
        return Verdict(Question.READY, VerdictReason.OK, message, not_checked=not_checked)
    if agent_self.answer and _lacks_heartbeat_ttl(agent_self.answer):
        message = "Ready by Nomad's own health check; the client does not report its heartbeat TTL."
        return Verdict(Question.READY, VerdictReason.OK, message, not_checked=_SHOWN_BY_SELF[Role.CLIENT])
    return _ready(snapshot.roles)


def _lacks_heartbeat_ttl(agent_self: AgentSelf) -> bool:
    """Return whether a client leaves open if it is registered. A TTL of ``0s`` says that it is not."""
    is_reported = _HEARTBEAT_TTL in agent_self.numbers or _HEARTBEAT_TTL in agent_self.null_paths
    return Role.CLIENT in agent_self.roles and not is_reported


@cache
def _ready(roles: frozenset[Role]) -> Verdict:
    message = f"The {' and '.join(sorted(roles))} {'is' if len(roles) == 1 else 'are'} ready."
    return Verdict(Question.READY, VerdictReason.OK, message)


def _problems(snapshot: Snapshot, now: Instant, thresholds: Thresholds) -> Iterator[Verdict]:
    yield from _health_poll_problems(snapshot, now, thresholds)
    yield from identity_problems(Question.READY, snapshot)
    health, agent_self = snapshot[HEALTH].answer, snapshot[SELF].answer
    if health:
        yield from _health_problems(health)
    yield from _self_poll_problems(snapshot, now, thresholds)
    if agent_self and Role.SERVER in agent_self.roles:
        yield from _server_problems(agent_self, thresholds, _has_reached_leader_since(snapshot))
        yield from _replication_problems(snapshot.replication, thresholds)
    if agent_self and Role.CLIENT in agent_self.roles:
        yield from _client_problems(agent_self, thresholds)


def _health_poll_problems(snapshot: Snapshot, now: Instant, thresholds: Thresholds) -> Iterator[Verdict]:
    state, evidence = snapshot[HEALTH], snapshot[HEALTH].evidence
    failure = state.failure
    if failure and failure.is_own and evidence and now.since(evidence.ended) <= thresholds.max_age:
        # What the exporter saw last still holds, unless another process may respond by now.
        if isinstance(evidence.outcome, Failure):
            failure = evidence.outcome
        elif _is_fault_of_exporter(snapshot, failure):
            return
    if state.last is None:
        yield _not_ready(VerdictReason.STARTING, "/v1/agent/health has not been polled yet.")
    elif failure == OTHER_AGENT and snapshot.other_agent:
        yield from identity_problems(Question.READY, snapshot)
    elif failure:
        yield failed_poll_verdict(
            Question.READY, snapshot, failure, f"Poll of /v1/agent/health failed{in_brackets(failure)}."
        )
    elif state.age(now) > max(thresholds.max_health_age, thresholds.max_age):
        age = humanize(state.age(now))
        yield _not_ready(VerdictReason.EXPORTER_STALLED, f"The exporter has not polled /v1/agent/health for {age}.")


def identity_problems(question: Question, snapshot: Snapshot) -> Iterator[Verdict]:
    """Yield a verdict if several agents answer at the agent's address, or another one than the discovered agent."""
    agent = snapshot.agent
    # Health has no ID, but it shows the role.
    has_other_role = agent.is_discovered and not agent.is_client and snapshot.roles == {Role.CLIENT}
    if snapshot.other_agent or has_other_role:
        message = f"Another agent than {agent.name} answers at {agent.address}."
        yield Verdict(question, VerdictReason.SEVERAL_AGENTS, message, failure_remedy(OTHER_AGENT))
    if snapshot.identity.has_several:
        ids = format_list([agent_id[:SHORT_ID] for agent_id in reversed(snapshot.identity.ids)])
        message = f"Several agents answer at the agent's address (IDs {ids})."
        yield Verdict(question, VerdictReason.SEVERAL_AGENTS, message)


def _health_problems(health: Health) -> Iterator[Verdict]:
    for role, check in sorted(health.plain.checks.items()):
        if not check.ok:
            reason = _health_reason(health, role, check.message)
            yield _not_ready(reason, f"The {role}'s health check fails: {check.message}.")


def _health_reason(health: Health, role: Role, message: str) -> VerdictReason:
    # A server that is healthy only with ?stale does not reach its leader.
    if role is Role.SERVER and health.stale.checks[role].ok:
        return VerdictReason.LEADER_UNREACHABLE
    phrases = HEALTH_MESSAGES[role]
    return next((reason for phrase, reason in phrases if phrase in message.lower()), VerdictReason.UNHEALTHY)


def _self_poll_problems(snapshot: Snapshot, now: Instant, thresholds: Thresholds) -> Iterator[Verdict]:
    state = snapshot[SELF]
    # With ACLs enabled, a client asks its servers to validate the token. Without a server, it hangs or returns 500.
    lacks_server = state.failure and (state.failure.reason is FailureReason.TIMEOUT or state.failure.status == 500)
    if lacks_server and snapshot.roles == {Role.CLIENT} and _validates_token(snapshot):
        failed = f"The client could not validate the exporter's token{in_brackets(state.failure)}"
        yield _not_ready(VerdictReason.SERVERS_UNREACHABLE, f"{failed}: it cannot reach a server.")
    elif state.last is None:
        yield _not_ready(VerdictReason.STARTING, "/v1/agent/self has not been polled yet.")
    elif snapshot.history.refused_at:
        yield _refused_problem(snapshot, snapshot.history.refused_at)
    elif state.age(now) > thresholds.max_age and not (state.answer and _is_fault_of_exporter(snapshot, state.failure)):
        since = f"for {humanize(state.age(now))}" if state.answered else "yet"
        # Otherwise, a fault of the exporter would be no problem.
        restart = (
            "; the agent may have restarted since" if state.answered and state.failure and state.failure.is_own else ""
        )
        message = f"No valid response from /v1/agent/self {since}{in_brackets(state.failure)}{restart}."
        yield failed_poll_verdict(Question.READY, snapshot, state.failure, message)


def _validates_token(client: Snapshot) -> bool:
    """Return whether the exporter sends a token to a client, and nothing shows that the client has ACLs off."""
    credentials = client.agent.credentials
    has_token = credentials.token is not None or credentials.token_file is not None
    answer = client[SELF].answer
    return has_token and (answer is None or answer.acl_enabled is not False)


def _is_fault_of_exporter(snapshot: Snapshot, failure: Failure | None) -> bool:
    """Return whether a poll failed because of the exporter, and the agent is the one that answered ``self`` before."""
    if failure is None or not failure.is_own:
        return False
    # An agent can restart with another certificate, and a server with an empty disk rejects valid tokens until it has
    # caught up. But a proxy that ends closes the connections to all agents.
    return failure.reason is FailureReason.PROXY or not snapshot.history.may_have_restarted


def _refused_problem(snapshot: Snapshot, refused: Instant) -> Verdict:
    # An agent that refused a connection is down or has restarted, so its last self answer is no longer valid.
    health, agent_self = snapshot[HEALTH].answered, snapshot[SELF]
    if agent_self.failure and agent_self.last and agent_self.last.began.since(refused) > 0:
        message = (
            f"The agent restarted, and no poll of /v1/agent/self has succeeded since{in_brackets(agent_self.failure)}."
        )
        return failed_poll_verdict(Question.READY, snapshot, agent_self.failure, message)
    if health and health.since(refused) > 0:
        return _not_ready(VerdictReason.STARTING, "The agent restarted; /v1/agent/self has not been polled since.")
    message = "The agent refused a connection after its last response from /v1/agent/health."
    return _not_ready(VerdictReason.UNRESPONSIVE, message)


def _server_problems(agent_self: AgentSelf, thresholds: Thresholds, has_reached_leader: bool) -> Iterator[Verdict]:
    is_voter_expected = not (agent_self.member and agent_self.member.nonvoter)
    if is_voter_expected and is_nonvoter(agent_self):
        server = find_own_server(agent_self)
        state = f"is a {server.suffrage} in" if server else "is not in"
        yield _not_ready(VerdictReason.NOT_YET_VOTER, f"The server {state} its own Raft configuration.")
    contact, limit = agent_self.numbers.get("raft.last_contact", 0.0), thresholds.max_leader_contact
    # A healthy answer through the leader is newer evidence than an old last contact.
    if contact > limit and not has_reached_leader:
        message = f"The server last heard from its leader {humanize(contact)} ago (maximum {humanize(limit)})."
        yield _not_ready(VerdictReason.LEADER_CONTACT_LOST, message)
    lag = apply_lag(agent_self) or 0
    if lag > thresholds.max_apply_lag:
        message = f"The server has {lag} committed entries left to apply (maximum {thresholds.max_apply_lag})."
        yield _not_ready(VerdictReason.RAFT_APPLY_LAG, message)


def _replication_problems(replication: Replication, thresholds: Thresholds) -> Iterator[Verdict]:
    if replication.lagging_answers >= thresholds.lagging_answers:
        message = "The server responds, but does not store the entries that its leader commits."
        yield _not_ready(VerdictReason.RAFT_APPLY_LAG, message, NOT_STORING)
    if replication.is_hanging:
        message = "The server responds, but its state machine applies nothing."
        yield _not_ready(VerdictReason.RAFT_APPLY_LAG, message, NOT_APPLYING)


def _has_reached_leader_since(snapshot: Snapshot) -> bool:
    """Return whether the newest health answer is newer than the newest self answer, and came through the leader."""
    health, agent_self = snapshot[HEALTH], snapshot[SELF].answered
    check = health.answer.plain.checks.get(Role.SERVER) if health.answer else None
    is_newer = health.answered and agent_self and health.answered.since(agent_self) > 0
    return bool(is_newer and check and check.ok)


def apply_lag(agent_self: AgentSelf) -> int | None:
    """Return the number of committed entries that a server has not applied yet, or None if it is not known."""
    committed, applied = agent_self.numbers.get("raft.commit_index"), agent_self.numbers.get("raft.applied_index")
    return None if committed is None or applied is None else max(0, int(committed - applied))


def _client_problems(agent_self: AgentSelf, thresholds: Thresholds) -> Iterator[Verdict]:
    ttl = agent_self.numbers.get(_HEARTBEAT_TTL)
    heartbeat = agent_self.numbers.get("client.last_heartbeat")
    grace = thresholds.heartbeat_grace
    if _HEARTBEAT_TTL in agent_self.null_paths:
        yield _not_ready(VerdictReason.NOT_REGISTERED, "The client has not registered with a server since it started.")
    # Both numbers are from one answer, and the answer's age is not added: a client sends its heartbeat as the TTL ends.
    elif ttl is not None and heartbeat is not None and heartbeat > ttl + grace:
        limits = f"TTL {humanize(ttl)}, grace {humanize(grace)}"
        message = f"The client's last heartbeat was {humanize(heartbeat)} ago ({limits})."
        yield _not_ready(VerdictReason.SERVERS_UNREACHABLE, message)
