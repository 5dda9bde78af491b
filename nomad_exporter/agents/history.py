"""The history of one agent: its counted transitions, and what its next answer is compared with."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Set
from dataclasses import dataclass, field, replace
from enum import StrEnum
from itertools import permutations, product

from nomad_exporter.base.clock import Instant
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.models import MEMBER_STATUSES, AgentSelf, Health, Members, Role
from nomad_exporter.nomad.sources.members import MEMBERS_LIMIT

MAX_ELECTIONS = 50
"""Of how many elections a server's history keeps the time."""


class Transition(StrEnum):
    """A kind of change that is counted. The value is the middle part of the metric's name."""

    LEADER_CHANGES = "leader_changes"
    LEADER_LOSSES = "leader_losses"
    RAFT_STATE_TRANSITIONS = "raft_state_transitions"
    RAFT_TERM_INCREASES = "raft_term_increases"
    MEMBER_TRANSITIONS = "member_transitions"
    MEMBERS_APPEARED = "members_appeared"
    MEMBERS_VANISHED = "members_vanished"
    RESTARTS = "restarts"
    HEALTH_TRANSITIONS = "health_transitions"
    VERSION_CHANGES = "version_changes"


TransitionKey = tuple[Transition, tuple[str, ...]]
"""What identifies a counter: the kind of transition and its label values, such as from and to."""

Counts = Mapping[Transition, Mapping[tuple[str, ...], int]]
"""The number of transitions by kind and label values."""


@dataclass(frozen=True, slots=True)
class LastLeader:
    """The last leader that a server reported."""

    address: str = ""
    is_lost: bool = False
    """Whether the server has reported since then that it has no leader."""
    is_from_before_restart: bool = False
    """Whether the server has restarted, and has not reported a leader since."""

    def after(self, reported: str | None, has_restarted: bool) -> LastLeader:
        """Return the state after the next answer.

        ``reported`` is the leader's address. It is empty if the server reported no leader, and None if the answer lacks
        the field.
        """
        if reported is None:
            return self
        if reported:
            return LastLeader(reported)
        if has_restarted:
            # A server that has just started does not know its leader yet. That is not a loss of the leader.
            return replace(self, is_from_before_restart=not self.is_lost)
        return replace(self, is_lost=bool(self.address))


@dataclass(frozen=True, slots=True)
class Gossip:
    """The members of gossip that a server is known to see."""

    members: Mapping[str, str] = field(default_factory=dict)
    """The status of every known member, by name."""
    missing: frozenset[str] = frozenset()
    """The names of the known members that the newest answer lacks."""

    def after(self, answer: Members) -> Gossip:
        """Return the state after the next answer. Forget a member that two answers in a row lack.

        A member whose status could not be decoded keeps its previous status.
        """
        reported = {member.name: member.status or self.members.get(member.name, "") for member in answer.members}
        if reported == self.members and not self.missing:
            return self
        missing = self._still_known(self.members.keys() - reported.keys(), answer)
        kept = {name: self.members[name] for name in missing}
        return Gossip(kept | reported, frozenset(missing))

    def _still_known(self, absent: Set[str], answer: Members) -> Collection[str]:
        """Return the members that stay known although they are ``absent`` from the answer."""
        if answer.is_partial:
            # The decoder has left members out, so this answer does not prove that any member is gone.
            return sorted(absent)[:MEMBERS_LIMIT]
        # One answer is not enough to forget a member: a server that has just started knows no members for a moment.
        return absent - self.missing


@dataclass(frozen=True, slots=True, kw_only=True)
class History:
    """The transitions of an agent since its first answers, and the signs that the agent may have restarted.

    The signs are ``refused_at``, ``unavailable_at`` and ``disconnected_at``. A later answer to ``self`` resets them and
    ``outdated_until`` to None, because that answer shows which process runs now.
    """

    counts: Counts = field(default_factory=dict)
    changed: Mapping[Transition, float] = field(default_factory=dict)
    """The Unix time of the newest transition of each kind."""
    leader: LastLeader = LastLeader()
    elections: tuple[Instant, ...] = ()
    """When the newest ``MAX_ELECTIONS`` changes and losses of the leader were counted."""
    restarted_at: Instant | None = None
    """When the agent last restarted, or closed an idle connection. A quick restart leaves no other sign."""
    refused_at: Instant | None = None
    """When the agent last refused the connection for a poll of any source."""
    unavailable_at: Instant | None = None
    """When the agent last refused a connection, or a gateway last reported that the agent is unavailable."""
    disconnected_at: Instant | None = None
    """When the agent last closed a connection, or left several polls in a row without a response."""
    outdated_until: Instant | None = None
    """Set when the agent returns. The answer to a poll of ``self`` that begins before this instant is outdated."""
    gossip: Gossip = Gossip()
    has_had_telemetry: bool | None = None
    """Whether any answer has said that the agent serves its telemetry. None if the agent does not say."""

    def after_failure(self, failure: Failure, at: Instant) -> History:
        """Return the history after a failed poll that ended at this instant."""
        if not failure.may_mean_restart:
            return self
        if failure.reason is FailureReason.REFUSED:
            return replace(self, refused_at=at, unavailable_at=at)
        return replace(self, unavailable_at=at)

    def after_self(self, began: Instant) -> History:
        """Return the history after an answer to ``self`` whose poll began at this instant."""
        return replace(
            self,
            refused_at=_keep_if_later(self.refused_at, began),
            unavailable_at=_keep_if_later(self.unavailable_at, began),
            disconnected_at=_keep_if_later(self.disconnected_at, began),
            outdated_until=_keep_if_later(self.outdated_until, began),
        )

    @property
    def may_have_restarted(self) -> bool:
        """Whether the agent may no longer be the process that last answered ``self``."""
        return bool(self.refused_at or self.unavailable_at or self.disconnected_at)

    def with_zeros(self, zeros: Counts) -> History:
        """Return the history with a zero for each counter of ``zeros`` that does not exist yet."""
        extended = {}
        for kind, zeros_of_kind in zeros.items():
            counts_of_kind = self.counts.get(kind, {})
            if not zeros_of_kind.keys() <= counts_of_kind.keys():
                extended[kind] = {**zeros_of_kind, **counts_of_kind}
        if not extended:
            return self
        return replace(self, counts={**self.counts, **extended})

    def with_transitions(self, transitions: Collection[TransitionKey], at: Instant) -> History:
        """Return the history after counting ``transitions``, which were observed at this instant."""
        if not transitions:
            return self
        counts = dict(self.counts)
        changed = dict(self.changed)
        elections = self.elections
        for kind, labels in transitions:
            if kind in (Transition.LEADER_CHANGES, Transition.LEADER_LOSSES):
                elections = (*elections, at)[-MAX_ELECTIONS:]
            counts_of_kind = dict(counts.get(kind, {}))
            counts_of_kind[labels] = counts_of_kind.get(labels, 0) + 1
            counts[kind] = counts_of_kind
            changed[kind] = at.wall
        return replace(self, counts=counts, changed=changed, elections=elections)


def _keep_if_later(instant: Instant | None, limit: Instant) -> Instant | None:
    """Return ``instant`` if it is later than ``limit``, otherwise None."""
    if instant and instant.since(limit) > 0:
        return instant
    return None


def _zeros(label_values: Iterable[tuple[str, ...]]) -> Mapping[tuple[str, ...], int]:
    return dict.fromkeys(label_values, 0)


_ZERO_WITHOUT_LABELS = _zeros([()])
_AGENT_ZEROS: Counts = {
    Transition.RESTARTS: _ZERO_WITHOUT_LABELS,
    Transition.VERSION_CHANGES: _ZERO_WITHOUT_LABELS,
}
_SERVER_ZEROS: Counts = {
    **_AGENT_ZEROS,
    Transition.LEADER_CHANGES: _ZERO_WITHOUT_LABELS,
    Transition.LEADER_LOSSES: _ZERO_WITHOUT_LABELS,
    Transition.RAFT_STATE_TRANSITIONS: _zeros(permutations(("Follower", "Candidate", "Leader"), 2)),
    Transition.RAFT_TERM_INCREASES: _ZERO_WITHOUT_LABELS,
}
_MEMBER_ZEROS: Counts = {
    Transition.MEMBER_TRANSITIONS: _zeros(permutations(MEMBER_STATUSES, 2)),
    Transition.MEMBERS_APPEARED: _ZERO_WITHOUT_LABELS,
    Transition.MEMBERS_VANISHED: _ZERO_WITHOUT_LABELS,
}


def initial_counts(answer: object) -> Counts:
    """Return the counters that start at zero with the first answer of this type. Some types have no counters."""
    if isinstance(answer, AgentSelf):
        return _SERVER_ZEROS if Role.SERVER in answer.roles else _AGENT_ZEROS
    if isinstance(answer, Members):
        return _MEMBER_ZEROS
    if isinstance(answer, Health):
        label_values = product(sorted(answer.roles), ("healthy", "unhealthy"))
        return {Transition.HEALTH_TRANSITIONS: _zeros(label_values)}
    return {}
