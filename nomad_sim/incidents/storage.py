"""Incidents in which a server passes Nomad's health check, but stores or applies no Raft entries."""

from __future__ import annotations

from nomad_sim.incidents.expectations import (
    ELECTION,
    PROMOTION,
    client_ready,
    down,
    equals,
    healthy,
    kill,
    start,
    voters,
    would_lose_quorum,
)
from nomad_sim.incidents.scenario import FOLLOWERS, SERVERS, Action, Expectation, Incident, Role, Step

NEXT_WRITE = 10.0
"""The time until a leader has written again."""

STUCK_QUEUE = 2 * NEXT_WRITE + 30.0
"""The time until two writes have reached a hung state machine and one of them has waited for half a minute."""

DISK_FULL = Incident(
    "disk-full",
    "A follower's disk is full: the follower answers, but stores no new Raft entries.",
    (
        Step(
            "The follower misses the next entry. All servers are live, and only the follower can be stopped.",
            (Action("fill-disk", (Role.FOLLOWER,)),),
            (
                Expectation((Role.FOLLOWER,), live="ok", ready="raft_apply_lag", quorum="ok", after=NEXT_WRITE),
                would_lose_quorum(Role.LEADER, Role.OTHER_FOLLOWER, after=NEXT_WRITE),
                client_ready(Role.CLIENT),
            ),
        ),
        Step(
            "The disk is freed, and the follower receives the missing entries.",
            (Action("free-disk", (Role.FOLLOWER,)),),
            (healthy(SERVERS),),
        ),
    ),
    alerts=("NomadApplyLag",),
)

STATE_MACHINE_HUNG = Incident(
    "state-machine-hung",
    "The leader's state machine hangs: the leader keeps its followers, but answers no writes. It is then killed, so "
    "that another server takes over.",
    (
        Step(
            "Writes wait in the leader's queue. Whether the leader works is unknown, so no follower can be stopped.",
            (Action("hang-state-machine", (Role.LEADER,)),),
            (
                Expectation((Role.LEADER,), live="ok", ready="ok", quorum="ok"),
                Expectation(FOLLOWERS, live="ok", ready="ok", quorum="insufficient_evidence", after=STUCK_QUEUE),
                client_ready(Role.CLIENT),
            ),
        ),
        Step(
            "The leader is stopped; another server leads within seconds and answers writes.",
            (kill(Role.LEADER),),
            (
                down(Role.LEADER, quorum="ok"),
                would_lose_quorum(*FOLLOWERS, after=ELECTION, samples=(equals("nomad_agent_leader_known"),)),
            ),
        ),
        Step(
            "The old leader is started again and follows.",
            (start(Role.LEADER),),
            (healthy(SERVERS, PROMOTION, (voters(3),)),),
        ),
    ),
)
