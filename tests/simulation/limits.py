"""The delays of the verdicts, in seconds, with the default intervals. Nothing else excuses a verdict.

The manual repeats those that a user must allow for.
"""

from __future__ import annotations

HEALTH_INTERVAL = 5.0
POLL_INTERVAL = 15.0
TIMEOUT = 4.0
MAX_BACKOFF = 30.0

OBSERVATION_INTERVAL = 1.0
"""The time between two looks at the truth. Each limit is that much longer, as a fault may begin between two looks."""

DEAD_SERVER_COUNTS = HEALTH_INTERVAL + TIMEOUT
"""How long a dead, paused or partitioned server may still count as a healthy voter, or an agent as ready."""

OLD_CONFIGURATION_COUNTS = POLL_INTERVAL
"""How long the exporter may still go by the voters from before a change of the Raft configuration."""

REPLACED_AGENT_COUNTS = POLL_INTERVAL
"""How long the answers of another agent at the same address may pass for those of the agent that is gone."""

FULL_DISK_COUNTS = POLL_INTERVAL + 2.0
"""How long a server may still count as a healthy voter after the first Raft entry that it could not store."""

START_IS_NOTICED = HEALTH_INTERVAL + TIMEOUT
"""How long a known agent that has started again may still be "not live". Its first poll may wait for a leader."""

END_OF_HANG_IS_NOTICED = MAX_BACKOFF + TIMEOUT
"""How long a known agent may still be "not live" after a hang, because polls that time out are put off."""

NEW_AGENT_IS_FOUND = 45.0
"""How long a new agent or a moved client may be unknown or "not live" after the servers have learned its address."""

MOVED_SERVER_IS_FOUND = POLL_INTERVAL + 1.0
"""How long a known server may be "not live" after gossip has learned its new address."""

ALL_IS_YES_AGAIN = 90.0
"""The time from the moment at which the cluster is whole again until every verdict is yes."""

RETURNED_ID_IS_TRUSTED = 20 * POLL_INTERVAL
"""How much longer that takes if another ID has answered at the address of an agent for a while."""


def is_within(limit: float, since: float, now: float) -> bool:
    """Return whether the time ``since`` is at most ``limit`` seconds ago, as far as observations can tell."""
    return now - since <= limit + OBSERVATION_INTERVAL
