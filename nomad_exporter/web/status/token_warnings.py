"""The warnings on the status page about tokens that clients receive, and that may do too much."""

from __future__ import annotations

from collections.abc import Iterable
from typing import NamedTuple

from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.nomad.token_excess import EXCESS_TEXTS


class TokenWarning(NamedTuple):
    """What is wrong with a token, and what to do about it."""

    text: str
    remedy: str


def find_token_warnings(snapshots: Iterable[Snapshot]) -> tuple[TokenWarning, ...]:
    """Return one warning for each kind of excess in each cluster, sorted by the name of the cluster."""
    warnings = set()
    for snapshot in snapshots:
        excess = snapshot.token_excess
        if excess:
            words = EXCESS_TEXTS[excess]
            text = f"In the cluster {snapshot.agent.cluster}, {words.finding}. {words.risk}"
            warnings.add(TokenWarning(text, words.remedy))
    return tuple(sorted(warnings))
