"""Identity: which agent answers at an address.

If the address is a load balancer, several agents answer in turn, and the differences between their answers are not
changes. So answers are compared only if they come from one agent, or from an agent and its successor.
"""

from __future__ import annotations

from dataclasses import KW_ONLY, dataclass, replace

from nomad_exporter.nomad.agent import RECOVERY_ANSWERS
from nomad_exporter.nomad.models import AgentSelf, Role

CONFIRMING_ANSWERS = 2
"""How many answers in a row must have a new ID before the new agent counts as the successor."""

MAX_IDS = 16
"""The maximum number of IDs that are remembered. No cluster has that many servers."""


def agent_id(answer: AgentSelf) -> str:
    """Return a server's ID in gossip, or a client's node ID. Return an empty text if the agent reported no ID."""
    if Role.SERVER not in answer.roles:
        return answer.node_id
    return answer.member.id if answer.member else ""


@dataclass(frozen=True, slots=True)
class Identity:
    """Which agent answers ``self`` at one address."""

    _: KW_ONLY
    confirmed: AgentSelf | None = None
    """The newest answer of the confirmed agent. None before the first answer, and while several agents answer.

    The first agent at an address is confirmed at once. A later agent is confirmed after ``CONFIRMING_ANSWERS``.
    """
    ids: tuple[str, ...] = ()
    """The IDs in recent answers, without duplicates. The newest ID is last."""
    repeats: int = 0
    """The number of answers in a row with the newest ID."""
    has_several: bool = False
    """Whether several agents answer in turn."""

    def after(self, answer: AgentSelf) -> Identity:
        """Return the identity after the next answer. An answer without an ID does not change the known IDs."""
        answered_id = agent_id(answer)
        identity = self._after_id(answered_id) if answered_id else self
        if identity.has_several:
            return replace(identity, confirmed=None)
        is_first_agent = len(identity.ids) <= 1
        if is_first_agent or identity.repeats >= CONFIRMING_ANSWERS:
            return replace(identity, confirmed=answer)
        return identity

    def _after_id(self, answered_id: str) -> Identity:
        is_repeated = bool(self.ids) and self.ids[-1] == answered_id
        repeats = self.repeats + 1 if is_repeated else 1
        # An agent that was replaced never returns. So an earlier ID proves that several agents answer in turn.
        has_returned = not is_repeated and answered_id in self.ids
        has_several = has_returned or (self.has_several and repeats < RECOVERY_ANSWERS)
        other_ids = [known_id for known_id in self.ids if known_id != answered_id]
        ids = (*other_ids, answered_id)
        return replace(self, ids=ids[-MAX_IDS:], repeats=repeats, has_several=has_several)
