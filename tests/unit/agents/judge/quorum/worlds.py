"""Small clusters that get one lasting fault, and what their agents answer at each second.

The simulator has no slow or hanging disks, and is too slow to play each fault with each failed poll.
"""

from __future__ import annotations

from dataclasses import dataclass, replace

from nomad_exporter.nomad.models import AgentSelf, Members, Role
from nomad_exporter.nomad.sources import AUTOPILOT, HEALTH, MEMBERS, SELF, enabled_sources
from tests.support.answers import HEALTHY, REFUSED, health
from tests.support.fleets import TIMED_OUT, autopilot, member, raft, self_answer

FAULT_BEGINS = 30
GOSSIP_NOTICES = FAULT_BEGINS + 35

LEADER = 1
WEST = 8
"""The only server of a second region."""


@dataclass(frozen=True)
class World:
    """The voters s1, s2 and so on, which take a write every second. Each tuple has the servers that get a fault."""

    voters: int
    safe: str
    """The agents that may be stopped once the exporter has seen the fault."""
    dead: tuple = ()
    frozen: tuple = ()
    full: tuple = ()
    """These store nothing. If the leader is among them, its disk hangs."""
    slow: tuple = ()
    stuck: tuple = ()
    """Their state machines hang."""
    with_old_name: tuple = ()
    """Their gossip has the last voter under a second name."""
    is_committing: bool = True
    """Whether the leader commits what a majority has stored."""
    has_client: bool = False
    """Whether gossip forgets the last voter, and a client with its name is monitored in place of all followers."""
    has_west: bool = False

    @property
    def numbers(self):
        return range(1, self.voters + 1)

    @property
    def monitored(self):
        own_region = [LEADER, self.voters] if self.has_client else list(self.numbers)
        return [*own_region, WEST] if self.has_west else own_region

    def sources_of(self, number, thresholds):
        return (HEALTH, SELF) if self._is_client(number) else enabled_sources(autopilot=thresholds.autopilot)

    def answer(self, number, source, second):
        """Return the outcome of a poll."""
        if self._is_client(number):
            return _CLIENT_ANSWERS[source]
        if second >= FAULT_BEGINS and number in self.dead:
            return REFUSED
        if second >= FAULT_BEGINS and number in self.frozen:
            return TIMED_OUT
        if source is HEALTH:
            return health({Role.SERVER: HEALTHY})
        if number == WEST:
            return _WEST_ANSWERS[source]
        if source is SELF:
            return self._self_answer(number, second)
        failed = (*self.dead, *self.frozen) if second >= GOSSIP_NOTICES else ()
        if source is MEMBERS:
            return self._members(number, second, failed)
        # Autopilot tolerates a follower that is up to 250 entries behind.
        return autopilot(*(each for each in self.numbers if each not in failed), unhealthy=failed)

    def _is_client(self, number):
        return self.has_client and number == self.voters

    def _members(self, number, second, failed):
        members = [member(each, "failed" if each in failed else "alive", region="global") for each in self.numbers]
        if second >= FAULT_BEGINS and number in self.with_old_name:
            members.append(replace(members[-1], name="old.global", status="left"))
        if second >= FAULT_BEGINS and self.has_client:
            members.pop()
        return Members(tuple(members))

    def _self_answer(self, number, second):
        stored = self._stored(number, second)
        committed = min(stored, self._committed(second))
        is_stuck = second >= FAULT_BEGINS and number in self.stuck
        numbers = {
            "nomad.leader": int(number == LEADER),
            "raft.term": 2,
            "raft.last_log_index": stored,
            "raft.commit_index": committed,
            "raft.applied_index": committed,
            "raft.fsm_pending": 128 if is_stuck else 0,
        }
        return self_answer(number, raft(*self.numbers), numbers=numbers, region="global")

    def _stored(self, number, second):
        """Return the index of a server's newest entry. Each entry has the second of its write as its index."""
        storing_nothing = {*self.dead, *self.frozen, *self.full, *self.stuck}
        if second <= FAULT_BEGINS:
            return second
        if number in storing_nothing or LEADER in storing_nothing:
            return FAULT_BEGINS
        if not self.is_committing:
            return FAULT_BEGINS + 1
        if number in self.slow:
            return FAULT_BEGINS + (second - FAULT_BEGINS) // 4
        return second

    def _committed(self, second):
        if not self.is_committing:
            return min(second, FAULT_BEGINS)
        indexes = sorted(self._stored(number, second) for number in self.numbers)
        return indexes[self.voters // 2]


_CLIENT_ANSWERS = {HEALTH: health({Role.CLIENT: HEALTHY}), SELF: AgentSelf(frozenset({Role.CLIENT}), region="global")}

_WEST_MEMBER = member(WEST, name="s8.west", region="west")
_WEST_ANSWERS = {
    SELF: self_answer(WEST, raft(WEST), WEST, member=_WEST_MEMBER, region="west"),
    MEMBERS: Members((_WEST_MEMBER,)),
    AUTOPILOT: autopilot(WEST),
}

WORLDS = {
    "dead follower": World(3, safe="s3", dead=(3,)),
    "frozen follower": World(3, safe="s3", frozen=(3,)),
    "full disk": World(3, safe="s3", full=(3,)),
    "slow disk": World(3, safe="s3", slow=(3,)),
    "hanging follower": World(3, safe="s3", stuck=(3,)),
    "stalled leader": World(3, safe="", full=(2, 3)),
    "leader's disk hangs": World(3, safe="s1", full=(1,)),
    "leader's state machine hangs": World(3, safe="s1", stuck=(1,)),
    "leader does not commit": World(3, safe="s1", is_committing=False),
    "leader does not commit, full disk": World(3, safe="", is_committing=False, full=(3,)),
    "old name at the leader": World(3, safe="s3", with_old_name=(1,)),
    "old name everywhere": World(3, safe="s3", with_old_name=(1, 2, 3)),
    "client": World(3, safe="", has_client=True),
    "client, two regions": World(3, safe="", has_client=True, has_west=True),
    "five, dead and frozen": World(5, safe="s4 s5", dead=(4,), frozen=(5,)),
    "five, dead and full disk": World(5, safe="s4 s5", dead=(4,), full=(5,)),
    "five, dead and slow disk": World(5, safe="s4 s5", dead=(4,), slow=(5,)),
    "five, dead and hanging": World(5, safe="s4 s5", dead=(4,), stuck=(5,)),
    "five, dead and old name": World(5, safe="s4 s5", dead=(4,), with_old_name=(1,)),
    "five, two full disks": World(5, safe="s4 s5", full=(4, 5)),
    "five, stalled leader": World(5, safe="", full=(3, 4, 5)),
    "five, dead and stalled leader": World(5, safe="", dead=(4,), full=(3, 5)),
    "five, leader's disk hangs": World(5, safe="s1", full=(1,)),
    "five, leader's state machine hangs": World(5, safe="s1", stuck=(1,)),
    "five, leader does not commit": World(5, safe="s1", is_committing=False),
}
