"""The ready verdict: whether the agent can do its work.

Unlike the live verdict, this verdict depends on the cluster. For example, a server is not ready during an election.

Nomad's own health check is not enough. A client still passes it an hour after all servers have died. A server that
returns at a new address, or after autopilot has removed it, passes it about ten seconds before it votes again.

An agent that has closed an idle connection may have restarted. If a server has restarted with an empty disk, it rejects
valid tokens. So after a closed connection, a rejected token does not count as a fault of the exporter.
"""

from __future__ import annotations

from functools import cache, partial

from nomad_exporter.agents.attribution import OTHER_AGENT, is_rebuilt
from nomad_exporter.agents.judge.live import failed_poll_verdict
from nomad_exporter.agents.judge.reasons import Question, VerdictReason
from nomad_exporter.agents.judge.thresholds import Thresholds
from nomad_exporter.agents.judge.verdict import Verdict, humanize, in_brackets
from nomad_exporter.agents.outdated import Outdated, find_outdated
from nomad_exporter.agents.replication import Replication
from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.base.clock import Instant
from nomad_exporter.base.text import format_list
from nomad_exporter.nomad.agent import Registration
from nomad_exporter.nomad.failures import Failure, FailureReason, failure_remedy
from nomad_exporter.nomad.models import AgentSelf, Health, Role, find_own_server, is_nonvoter
from nomad_exporter.nomad.sources import HEALTH, SELF
from nomad_exporter.output.reports.remedy import Remedy

HEALTH_MESSAGES = {
    Role.SERVER: (("leader", VerdictReason.NO_LEADER),),
    Role.CLIENT: (("no known servers", VerdictReason.SERVERS_UNREACHABLE),),
}
"""For each role, the lower-case phrases in Nomad's message about a failed health check, and the reasons they mean."""

NOT_STORING = Remedy(
    "Check the server's disk first (df -h), then its log. If the disk is full or broken, repair it, then restart the "
    "server. Otherwise check whether the network loses large packets (MTU). Stop no other server until this one is "
    "ready."
)
"""The remedy if a server stores no new entries."""

NOT_APPLYING = Remedy(
    "Save the server's log. Then restart the server if /health/quorum allows that, or if the quorum is lost. Stop no "
    "other server until this one is ready."
)
"""The remedy if the state machine of a server hangs."""

NOT_COMMITTING = Remedy(
    "Check whether the leader's disk hangs (dmesg). Restart the leader, and no other server, so that the other voters "
    "can elect a new leader."
)
"""The remedy if the commit index of a leader stands still."""

COMPARE_WITH_LEADER = Remedy(
    "Stop no follower. Compare commit_index on each server's own machine (nomad agent-info). If the leader's does not "
    "rise within 75 seconds, check the leader's disk first. Otherwise check the follower that is behind."
)
"""The remedy if the commit index of a follower stands still, and the exporter does not see the leader."""

STORED_KEY = "Nomad ignores a corrected key until you move server/serf.keyring in data_dir aside."

JOIN_THE_SERVER = Remedy(
    "Check the server's gossip key (encrypt), its addresses to join (server_join), and the gossip port (4648, TCP and "
    f"UDP). Its log says why the join fails (journalctl -u nomad). {STORED_KEY}"
)
"""The remedy if a new or rebuilt server has not joined the other servers."""

REGISTER_THE_CLIENT = Remedy(
    "Check the client's addresses of servers (nomad node config -servers), its region, its TLS certificate, and the "
    "servers' RPC port (4647). Its log says why it cannot join (journalctl -u nomad)."
)
"""The remedy if a rebuilt client has not registered."""

_SERVERS_OR_TOKEN = Remedy(
    "Do not restart the client. Check that the servers have a leader (nomad server members), then the network from the "
    "client to their RPC port (4647). If both work, check the exporter's token. An invalid token looks the same."
)
"""The remedy if a client runs, but its task API does not accept the exporter's requests."""

_LIST_THE_NODES = Remedy(
    "Do not restart the client. Check that the servers have a leader (nomad server members), and that the status page "
    "names no failure of discovery."
)
"""The remedy if nothing shows whether a client without a token sends heartbeats."""

_PROBABLY_NO_SERVER = "probably because the client reaches no server to validate the exporter's token"

SHORT_ID = 8
"""The length of an ID in a message, in characters, as in Nomad's own output."""


_SHOWN_BY_SELF = {
    Role.SERVER: (VerdictReason.NOT_YET_VOTER, VerdictReason.LEADER_CONTACT_LOST, VerdictReason.RAFT_APPLY_LAG),
    Role.CLIENT: (VerdictReason.NOT_REGISTERED, VerdictReason.SERVERS_UNREACHABLE),
}
"""The problems of each role that the exporter finds in ``self``, and that Nomad's own health check may miss."""

HEARTBEAT_TTL = "client.heartbeat_ttl"

_READY_BEFORE_REST = Verdict(Question.READY, VerdictReason.OK, "The client was ready at its last poll.")

_LISTED_AS_READY = Verdict(
    Question.READY,
    VerdictReason.OK,
    "The client passes Nomad's health check, and the servers list it as ready. It is polled without a token.",
)

_not_ready = partial(Verdict, Question.READY)


def ready(snapshot: Snapshot, now: Instant, thresholds: Thresholds) -> Verdict:
    """Return whether the agent can do its work in each of its roles. The first no decides.

    A fault of the exporter does not make the agent unready. If such a fault makes the polls of ``health`` fail, the
    last answer stays valid for ``max_age``. If the fault makes only the polls of ``self`` fail, Nomad's own health
    check decides.
    """
    if snapshot.agent.is_token_withheld:
        return _judge_without_token(snapshot, now, thresholds)
    outdated = find_outdated(snapshot, thresholds.max_leader_contact)
    first_no = (
        _judge_health_poll(snapshot, now, thresholds)
        or judge_identity(Question.READY, snapshot)
        or _judge_health(snapshot[HEALTH].answer)
        or _judge_self_poll(snapshot, now, thresholds)
        or _judge_server(snapshot, thresholds)
        or _judge_client(snapshot[SELF].answer, thresholds)
        or _judge_outdated(snapshot, outdated)
    )
    return first_no or _ready_verdict(snapshot, outdated, now, thresholds)


def _judge_without_token(snapshot: Snapshot, now: Instant, thresholds: Thresholds) -> Verdict:
    """Return the verdict about an agent of which only the health is polled."""
    first_no = (
        _judge_health_poll(snapshot, now, thresholds)
        or judge_identity(Question.READY, snapshot)
        or _judge_health(snapshot[HEALTH].answer)
    )
    if first_no:
        return first_no
    if snapshot.agent.is_client:
        return _judge_node_status(snapshot.agent.registration)
    return _not_ready(
        VerdictReason.NOT_YET_VOTER, "A server responds at the address of this server, which has no vote."
    )


def _judge_node_status(registration: Registration | None) -> Verdict:
    """Return the verdict about a healthy client without a token. Only its servers tell whether it sends heartbeats."""
    if registration is None or not registration.status:
        message = "The client passes Nomad's health check, but no current list of nodes shows that it sends heartbeats."
        return _not_ready(VerdictReason.NOT_DISCOVERED, message, _LIST_THE_NODES)
    if registration.status == "ready":
        return _LISTED_AS_READY
    reason = VerdictReason.SERVERS_UNREACHABLE if registration.is_given_up else VerdictReason.NOT_REGISTERED
    return _not_ready(reason, f"The client responds, but the servers list it as {registration.status}.")


def _ready_verdict(snapshot: Snapshot, outdated: Outdated | None, now: Instant, thresholds: Thresholds) -> Verdict:
    """Return the verdict about an agent without a known problem. Say what the exporter could not check."""
    health = snapshot[HEALTH]
    if health.failure or health.age_without_rest(now) > thresholds.max_health_age:
        message = f"Ready {humanize(health.age(now))} ago; no poll has succeeded since{in_brackets(health.failure)}."
        return Verdict(Question.READY, VerdictReason.OK, message)
    self_state = snapshot[SELF]
    if outdated or self_state.age_without_rest(now) > thresholds.max_age:
        message = f"Ready by Nomad's own health check; the exporter can check no more{in_brackets(self_state.failure)}."
        not_checked = tuple(reason for role in sorted(snapshot.roles) for reason in _SHOWN_BY_SELF[role])
        return Verdict(Question.READY, VerdictReason.OK, message, not_checked=not_checked)
    if self_state.answer and _lacks_heartbeat_ttl(self_state.answer):
        message = "Ready by Nomad's own health check; the client does not report its heartbeat TTL."
        return Verdict(Question.READY, VerdictReason.OK, message, not_checked=_SHOWN_BY_SELF[Role.CLIENT])
    if health.age(now) > thresholds.max_health_age:
        return _READY_BEFORE_REST
    return _fully_ready(snapshot.roles)


def _lacks_heartbeat_ttl(agent_self: AgentSelf) -> bool:
    """Return whether a client reports no heartbeat TTL at all, so that it is not known whether it is registered.

    A TTL of ``0s`` is a report: it says that the client is not registered.
    """
    is_reported = HEARTBEAT_TTL in agent_self.numbers or HEARTBEAT_TTL in agent_self.null_paths
    return Role.CLIENT in agent_self.roles and not is_reported


@cache
def _fully_ready(roles: frozenset[Role]) -> Verdict:
    subject = " and ".join(sorted(roles))
    verb = "is" if len(roles) == 1 else "are"
    return Verdict(Question.READY, VerdictReason.OK, f"The {subject} {verb} ready.")


def _judge_health_poll(snapshot: Snapshot, now: Instant, thresholds: Thresholds) -> Verdict | None:
    """Return a no if ``health`` was not polled, or if its poll failed in a way that counts against the agent."""
    state = snapshot[HEALTH]
    if state.last is None:
        return _not_ready(VerdictReason.STARTING, "/v1/agent/health has not been polled yet.")

    failure = state.failure
    last_conclusive = state.evidence
    max_age = thresholds.max_age + state.rest
    if failure and failure.is_own and last_conclusive and now.since(last_conclusive.ended) <= max_age:
        # The exporter is at fault, so the last poll that proved anything still holds. A good answer holds only while
        # nothing suggests that the agent has restarted.
        if isinstance(last_conclusive.outcome, Failure):
            failure = last_conclusive.outcome
        elif _is_only_fault_of_exporter(snapshot, failure):
            return None

    if failure == OTHER_AGENT and snapshot.other_agent:
        return judge_identity(Question.READY, snapshot)
    if failure and _waits_for_server(snapshot, failure):
        message = f"Poll of /v1/agent/health failed{in_brackets(failure)}, {_PROBABLY_NO_SERVER}."
        return _not_ready(VerdictReason.SERVERS_UNREACHABLE, message, _SERVERS_OR_TOKEN)
    if failure:
        message = f"Poll of /v1/agent/health failed{in_brackets(failure)}."
        return failed_poll_verdict(Question.READY, snapshot, failure, message)
    if state.age_without_rest(now) > max(thresholds.max_health_age, thresholds.max_age):
        message = f"The exporter has not polled /v1/agent/health for {humanize(state.age(now))}."
        return _not_ready(VerdictReason.EXPORTER_STALLED, message)
    return None


def _waits_for_server(snapshot: Snapshot, failure: Failure) -> bool:
    """Return whether a client has failed a poll through its task API, where it asks a server even about its health."""
    if snapshot.agent.address.scheme != "unix" or not failure.proves_life:
        return False
    if Role.SERVER in snapshot.roles:  # It validates the token itself.
        return False
    return failure.reason is FailureReason.TIMEOUT or failure.status == 500


def judge_identity(question: Question, snapshot: Snapshot) -> Verdict | None:
    """Return a no if an agent other than the discovered one answers at the address, or several agents do."""
    agent = snapshot.agent
    if is_rebuilt(snapshot):
        return _rebuilt_verdict(question, snapshot)
    if snapshot.is_address_taken:
        message = f"Another agent than {agent.name} answers at {agent.address}."
        return Verdict(question, VerdictReason.SEVERAL_AGENTS, message, Remedy(failure_remedy(OTHER_AGENT)))
    if snapshot.identity.has_several:
        ids = format_list([agent_id[:SHORT_ID] for agent_id in reversed(snapshot.identity.ids)])
        message = f"Several agents answer at the agent's address (IDs {ids})."
        return Verdict(question, VerdictReason.SEVERAL_AGENTS, message)
    return None


def _rebuilt_verdict(question: Question, snapshot: Snapshot) -> Verdict:
    agent = snapshot.agent
    message = "The machine was rebuilt, and has not joined the cluster with its new ID."
    remedy = REGISTER_THE_CLIENT if agent.is_client else JOIN_THE_SERVER
    if question is Question.QUORUM:
        return Verdict(question, VerdictReason.SEVERAL_AGENTS, message, remedy)
    reason = VerdictReason.NOT_REGISTERED if agent.is_client else VerdictReason.NOT_YET_VOTER
    return Verdict(question, reason, message, remedy, finding=message)


def _judge_health(health: Health | None) -> Verdict | None:
    """Return a no if Nomad's own health check fails for a role."""
    if health is None:
        return None
    for role, check in sorted(health.plain.checks.items()):
        if not check.ok:
            reason = _health_reason(health, role, check.message)
            return _not_ready(reason, f"The {role}'s health check fails: {check.message}.")
    return None


def _health_reason(health: Health, role: Role, message: str) -> VerdictReason:
    # With ?stale, a server passes the check if it merely knows a leader. The plain check must reach that leader.
    if role is Role.SERVER and health.stale.checks[role].ok:
        return VerdictReason.LEADER_UNREACHABLE
    for phrase, reason in HEALTH_MESSAGES[role]:
        if phrase in message.lower():
            return reason
    return VerdictReason.UNHEALTHY


def _judge_self_poll(snapshot: Snapshot, now: Instant, thresholds: Thresholds) -> Verdict | None:
    """Return a no if the newest answer to ``self`` is missing, too old, or from before a restart."""
    state = snapshot[SELF]
    if _cannot_validate_token(snapshot):
        message = f"Poll of /v1/agent/self failed{in_brackets(state.failure)}, {_PROBABLY_NO_SERVER}."
        return _not_ready(VerdictReason.SERVERS_UNREACHABLE, message)
    if state.last is None:
        return _not_ready(VerdictReason.STARTING, "/v1/agent/self has not been polled yet.")
    if snapshot.history.refused_at:
        return _refused_connection_verdict(snapshot, snapshot.history.refused_at)
    if state.age_without_rest(now) <= thresholds.max_age:
        return None
    if state.answer and _is_only_fault_of_exporter(snapshot, state.failure):
        return None

    period = f"for {humanize(state.age(now))}" if state.answered else "yet"
    message = f"No valid response from /v1/agent/self {period}{in_brackets(state.failure)}"
    if state.answered and state.failure and state.failure.is_own:
        # The exporter's own failure counts here only because the agent may have restarted, so the message says that.
        message += "; the agent may have restarted since"
    return failed_poll_verdict(Question.READY, snapshot, state.failure, f"{message}.")


def _cannot_validate_token(snapshot: Snapshot) -> bool:
    """Return whether the poll of ``self`` failed because a client found no server to validate the exporter's token."""
    # With ACLs enabled, a client asks its servers to validate a token. Without a server, it hangs or returns 500.
    state = snapshot[SELF]
    failure = state.failure
    if failure is None or snapshot.roles != {Role.CLIENT}:
        return False
    if failure.reason is not FailureReason.TIMEOUT and failure.status != 500:
        return False
    if failure.rpc_error:
        return True
    credentials = snapshot.agent.credentials
    has_token = credentials.token is not None or credentials.token_file is not None
    has_acls_disabled = state.answer is not None and state.answer.acl_enabled is False
    return has_token and not has_acls_disabled


def _is_only_fault_of_exporter(snapshot: Snapshot, failure: Failure | None) -> bool:
    """Return whether a poll failed because of the exporter, and a restart of the agent cannot explain the failure."""
    if failure is None or not failure.is_own:
        return False
    if failure.reason is FailureReason.PROXY:
        # When the exporter's proxy ends, the connections to all agents close. That is no sign of a restart.
        return True
    # A restart can look like a fault of the exporter. The agent may return with another certificate, and a server with
    # an empty disk rejects valid tokens until it has caught up.
    return not snapshot.history.may_have_restarted


def _refused_connection_verdict(snapshot: Snapshot, refused_at: Instant) -> Verdict:
    """Return the verdict about an agent that has refused a connection since its newest answer to ``self``."""
    # The agent is down or has restarted, so that answer is no longer valid.
    self_state = snapshot[SELF]
    if self_state.failure and self_state.last and self_state.last.began.since(refused_at) > 0:
        cause = in_brackets(self_state.failure)
        message = f"The agent may have restarted, and no poll of /v1/agent/self has succeeded since{cause}."
        return failed_poll_verdict(Question.READY, snapshot, self_state.failure, message)
    health_answered_at = snapshot[HEALTH].answered
    if health_answered_at and health_answered_at.since(refused_at) > 0:
        message = "The agent may have restarted, and /v1/agent/self has not been polled since."
        return _not_ready(VerdictReason.STARTING, message)
    message = "The agent refused a connection after its last response from /v1/agent/health."
    return _not_ready(VerdictReason.UNRESPONSIVE, message)


def _judge_server(snapshot: Snapshot, thresholds: Thresholds) -> Verdict | None:
    """Return a no if the agent is a server that does not vote or does not follow its leader."""
    agent_self = snapshot[SELF].answer
    if agent_self is None or Role.SERVER not in agent_self.roles:
        return None

    is_configured_as_nonvoter = agent_self.member is not None and agent_self.member.nonvoter
    if is_nonvoter(agent_self) and not is_configured_as_nonvoter:
        server = find_own_server(agent_self)
        membership = f"is a {server.suffrage} in" if server else "is not in"
        return _not_ready(VerdictReason.NOT_YET_VOTER, f"The server {membership} its own Raft configuration.")

    last_contact = agent_self.leader_contact_age
    # If the server has reached its leader since it reported last_contact, that value is out of date.
    if last_contact > thresholds.max_leader_contact and not _has_reached_leader_since_self(snapshot):
        limit = humanize(thresholds.max_leader_contact)
        message = f"The server last heard from its leader {humanize(last_contact)} ago (maximum {limit})."
        return _not_ready(VerdictReason.LEADER_CONTACT_LOST, message)

    lag = apply_lag(agent_self) or 0
    if lag > thresholds.max_apply_lag:
        message = f"The server has {lag} committed entries left to apply (maximum {thresholds.max_apply_lag})."
        return _not_ready(VerdictReason.RAFT_APPLY_LAG, message)
    return _judge_replication(snapshot.replication, thresholds)


def _judge_replication(replication: Replication, thresholds: Thresholds) -> Verdict | None:
    if replication.lagging_answers >= thresholds.lagging_answers:
        message = "The server responds, but does not store the entries that its leader commits."
        return _not_ready(VerdictReason.RAFT_APPLY_LAG, message, NOT_STORING)
    if replication.is_still:
        message = "The server responds, but has gone more than a minute without committing a Raft entry."
        remedy = NOT_COMMITTING if replication.is_leader else COMPARE_WITH_LEADER
        return _not_ready(VerdictReason.RAFT_APPLY_LAG, message, remedy)
    if replication.is_hanging:
        message = "The server responds, but its state machine applies nothing."
        return _not_ready(VerdictReason.RAFT_APPLY_LAG, message, NOT_APPLYING)
    return None


def _judge_outdated(snapshot: Snapshot, outdated: Outdated | None) -> Verdict | None:
    """Return a no if the newest answer to ``self`` shows no fault, but is too outdated to prove anything."""
    if outdated is None:
        return None
    if outdated is Outdated.FROM_DISK:
        message = "The server has not caught up with its leader since its start, so it may have lost its vote."
        return _not_ready(VerdictReason.NOT_YET_VOTER, message)
    failure = snapshot[SELF].failure
    if _is_only_fault_of_exporter(snapshot, failure):
        return None
    if outdated is Outdated.WITHOUT_LEADER and not _has_reached_leader_since_self(snapshot):
        return _not_ready(VerdictReason.NO_LEADER, "The server knew no leader at the last poll of /v1/agent/self.")
    message = "The agent may have restarted or rejoined, and /v1/agent/self has not confirmed its state yet"
    if failure:
        return failed_poll_verdict(Question.READY, snapshot, failure, f"{message}{in_brackets(failure)}.")
    return _not_ready(VerdictReason.STARTING, f"{message}.")


def _has_reached_leader_since_self(snapshot: Snapshot) -> bool:
    """Return whether a server has passed its health check through the leader since its newest answer to ``self``."""
    health = snapshot[HEALTH]
    self_answered_at = snapshot[SELF].answered
    if health.answer is None or health.answered is None or self_answered_at is None:
        return False
    check = health.answer.server_check
    return check is not None and check.ok and health.answered.since(self_answered_at) > 0


def apply_lag(agent_self: AgentSelf) -> int | None:
    """Return the number of committed entries that a server has not applied yet, or None if it is not known."""
    commit_index = agent_self.numbers.get("raft.commit_index")
    applied_index = agent_self.numbers.get("raft.applied_index")
    if commit_index is None or applied_index is None:
        return None
    return max(0, int(commit_index - applied_index))


def _judge_client(agent_self: AgentSelf | None, thresholds: Thresholds) -> Verdict | None:
    """Return a no if the agent is a client that is not registered or has missed its heartbeat."""
    if agent_self is None or Role.CLIENT not in agent_self.roles:
        return None
    if HEARTBEAT_TTL in agent_self.null_paths:  # Nomad reports a TTL of 0s, which is decoded as null.
        return _not_ready(VerdictReason.NOT_REGISTERED, "The client has not registered with a server since it started.")
    ttl = agent_self.numbers.get(HEARTBEAT_TTL)
    heartbeat_age = agent_self.numbers.get("client.last_heartbeat")
    grace = thresholds.heartbeat_grace
    # The age of the answer is not added to the age of the heartbeat. A client sends its next heartbeat only when the
    # TTL ends, so the sum would make a healthy client seem late.
    if ttl is not None and heartbeat_age is not None and heartbeat_age > ttl + grace:
        limits = f"TTL {humanize(ttl)}, grace {humanize(grace)}"
        message = f"The client's last heartbeat was {humanize(heartbeat_age)} ago ({limits})."
        return _not_ready(VerdictReason.SERVERS_UNREACHABLE, message)
    return None
