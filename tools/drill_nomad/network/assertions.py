"""The four assertions about every round, and their exceptions. Nothing here reads a clock.

The exporter's delays are those of "Delays and limits" in ``docs/reference/health.md``.
"""

from __future__ import annotations

from tools.drill_nomad.network.faults import EXPORTER, Traffic
from tools.drill_nomad.network.record import WRITE_SECONDS, Record
from tools.drill_nomad.tally import Demands, Excuse

STEADY_SECONDS = 20
"""For how long a server must have taken writes: one ``--poll.interval``, its timeout, and the search for problems."""

BACK_OFF_SECONDS = 35
"""For how long the path to a server must have been open, because the exporter polls a hanging agent less often."""

HEALTH_POLL_SECONDS = 10
"""One ``--poll.health-interval``, its timeout, and the search for problems."""

OUTAGE_SECONDS = 300

ELECTION_SECONDS = 45
"""The time for a write after a stop. It allows for several elections, and for Raft's timeout of ten seconds."""

RECOVERY_SECONDS = 90
"""The time in which the exporter must see that Nomad has recovered."""

RECURRING_SECONDS = 600
"""For how long a recurring problem can outlast its fault."""

_STOPS_RAFT = (Traffic.ALL, Traffic.RPC, Traffic.NEW_RPC)


def working_cluster_is_not_critical(record: Record) -> bool | None:
    """Demand no critical problem while a majority of the servers takes writes, and the exporter reaches one of them.

    A server takes writes if every write through it has succeeded, from ``STEADY_SECONDS`` before the look up to the
    first write after the look. A majority is more than half of all servers, even if some are stopped or no longer vote.
    The exporter reaches a server if no fault has touched the traffic between the two for ``BACK_OFF_SECONDS``.
    """
    look = record.looks[-1]
    writers = record.writers(look.at - STEADY_SECONDS, look.at + WRITE_SECONDS)
    faulty_links = [
        {each.source, each.target} for past in record.recent_looks(BACK_OFF_SECONDS) for each in past.blocks
    ]
    is_any_reached = any({EXPORTER, server} not in faulty_links for server in writers)
    if len(writers) <= len(record.servers) / 2 or not is_any_reached:
        return None
    return not look.critical_problems


def outage_is_not_ok(record: Record) -> bool | None:
    """Demand that the status is not ok if no server has taken a write for five minutes."""
    look = record.looks[-1]
    start = look.at - OUTAGE_SECONDS
    if start < record.looks[0].at or record.has_write(start, look.at):
        return None
    return look.status != "ok"


def writes_survive_allowed_stop(record: Record) -> bool | None:
    """Demand that some server takes a new write within ``ELECTION_SECONDS`` of an allowed stop, before the repair."""
    look = record.looks[-1]
    stop = record.stop
    if stop is None or not look.blocks:
        return None
    deadline = stop.at + ELECTION_SECONDS
    # A write that is still under way could succeed only because of the repair.
    if record.has_write(stop.at, min(look.at, deadline) - WRITE_SECONDS):
        return True
    return None if look.at < deadline else False


def problems_end_after_repair(record: Record) -> bool | None:
    """Demand that no problem is left, not even a notice, when Nomad has been recovered for ``RECOVERY_SECONDS``."""
    look = record.looks[-1]
    if look.is_recovered and not look.problems and look.status == "ok":
        return True
    return False if has_been_recovered(record, RECOVERY_SECONDS) else None


def has_been_recovered(record: Record, seconds: float) -> bool:
    """Return whether Nomad has been recovered, and every server has taken writes, for so many seconds."""
    now = record.looks[-1].at
    is_recovered = all(look.is_recovered for look in record.recent_looks(seconds))
    return is_recovered and record.writers(now - seconds, now) == set(record.servers)


def _is_briefly_critical(record: Record, kind: str) -> bool:
    """Return whether the only critical problem has this kind, is unconfirmed, and is at most one poll old."""
    is_new = any(not past.critical_problems for past in record.recent_looks(HEALTH_POLL_SECONDS))
    return is_new and all(each.kind == kind and not each.is_confirmed for each in record.looks[-1].critical_problems)


def _awaits_proof_of_quorum(record: Record) -> bool:
    has_silent_server = any(EXPORTER in (block.source, block.target) for block in record.looks[-1].blocks)
    return has_silent_server and _is_briefly_critical(record, "quorum_lost")


def _has_seen_election(record: Record) -> bool:
    terms = {look.term for look in record.recent_looks(HEALTH_POLL_SECONDS) if look.term}
    has_election = len(terms) > 1 or _has_just_stopped_leader(record)
    return has_election and _is_briefly_critical(record, "no_leader")


def _has_just_stopped_leader(record: Record) -> bool:
    stop = record.stop
    if stop is None or stop.server != stop.raft.leader:
        return False
    return 0 <= record.looks[-1].at - stop.at <= HEALTH_POLL_SECONDS


def _cannot_elect_among_working_followers(record: Record) -> bool:
    """Return whether the leader was stopped with a quorum of working followers, none of which reaches a quorum."""
    stop = record.stop
    if stop is None or stop.server != stop.raft.leader:
        return False
    # The kill can fail a write that has begun just before it.
    writers = record.writers(stop.at - 3 * WRITE_SECONDS, stop.at - WRITE_SECONDS)
    followers = writers.intersection(stop.raft.voters) - {stop.server}
    quorum = len(stop.raft.voters) // 2 + 1
    cut_links = [{each.source, each.target} for each in record.looks[-1].blocks if each.traffic in _STOPS_RAFT]
    votes = [sum({candidate, voter} not in cut_links for voter in followers) for candidate in followers]
    return len(followers) >= quorum and max(votes) < quorum


def _counts_past_elections(record: Record) -> bool:
    return {problem.kind for problem in record.looks[-1].problems} == {"leader_flapping"}


def awaits_end_of_recurring(record: Record) -> bool:
    """Return whether recurring problems are left that still have time to end, beside ``leader_flapping`` at most."""
    problems = [problem for problem in record.looks[-1].problems if problem.kind != "leader_flapping"]
    is_overdue = has_been_recovered(record, RECOVERY_SECONDS + RECURRING_SECONDS)
    return bool(problems) and all(problem.is_recurring for problem in problems) and not is_overdue


EXCUSES = (
    Excuse(
        working_cluster_is_not_critical,
        _awaits_proof_of_quorum,
        "When servers fall silent, quorum_lost is listed unconfirmed until the next poll of another server.",
    ),
    Excuse(
        working_cluster_is_not_critical,
        _has_seen_election,
        "Nomad holds writes during a short election, and no_leader is listed unconfirmed until the next poll.",
    ),
    Excuse(
        writes_survive_allowed_stop,
        _cannot_elect_among_working_followers,
        "The exporter cannot see that followers do not reach each other, or can open no new connections.",
    ),
    Excuse(problems_end_after_repair, _counts_past_elections, "leader_flapping counts the elections of half an hour."),
    Excuse(problems_end_after_repair, awaits_end_of_recurring, "A recurring problem stays for up to ten minutes."),
)

DEMANDS = Demands(
    (working_cluster_is_not_critical, outage_is_not_ok, writes_survive_allowed_stop, problems_end_after_repair), EXCUSES
)
