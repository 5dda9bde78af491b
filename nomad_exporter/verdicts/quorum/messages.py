"""The description of the voters in the messages of quorum verdicts."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator

from nomad_exporter.base.text import format_list
from nomad_exporter.nomad.models import RaftServer
from nomad_exporter.verdicts.quorum.count import (
    is_unhealthy,
)
from nomad_exporter.verdicts.quorum.evidence import Loss
from nomad_exporter.verdicts.quorum.state import QuorumState


def describe_voters(state: QuorumState, effect: str = "") -> str:
    """Format a message such as "1 of 3 voters healthy, 2 needed (s1, s2 are not responding)."."""
    count, expected = state.count, state.expected or 0
    numbers = f"{count.healthy} of {count.total} voters healthy, {count.quorum_size} needed"
    if expected > count.total:
        numbers += f", {expected} expected"
    causes = "; ".join(describe_causes(state))
    return f"{numbers}{f'; {effect}' if effect else ''}{f' ({causes})' if causes else ''}."


def describe_causes(state: QuorumState) -> Iterator[str]:
    """Yield why some voters are not healthy, with the voters' names."""
    unhealthy = {voter for voter, evidence in state.evidence.items() if is_unhealthy(evidence)}
    for loss in Loss:
        yield from _cause(state, [voter for voter in unhealthy if state.lost.get(voter) is loss], loss)
    yield from _cause(state, unhealthy - state.lost.keys(), "not ready")
    for doubt in dict.fromkeys(state.unknown.values()):
        voters = [voter for voter in state.unknown if state.unknown[voter] == doubt]
        yield f"{format_names(state, voters)} unknown: {doubt}"


def _cause(state: QuorumState, voters: Collection[RaftServer], condition: str) -> Iterator[str]:
    if voters:
        yield f"{format_names(state, voters)} {'is' if len(voters) == 1 else 'are'} {condition}"


def format_names(state: QuorumState, voters: Iterable[RaftServer]) -> str:
    return format_list(sorted(state.names[voter] for voter in voters))
