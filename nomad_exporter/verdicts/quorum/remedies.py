"""The specific remedies of quorum verdicts."""

from __future__ import annotations

import shlex

from nomad_exporter.nomad.models import RaftServer
from nomad_exporter.verdicts.quorum.count import (
    EvidenceSource,
)
from nomad_exporter.verdicts.quorum.evidence import NO_RESPONSE_YET, Loss
from nomad_exporter.verdicts.quorum.messages import format_names
from nomad_exporter.verdicts.quorum.state import QuorumState

LIST_EVERY_SERVER = (
    "List every server in --config.file, or set --poll.autopilot. Until then, check that every server responds (nomad "
    "server members) before you stop this one."
)
"""The remedy if the exporter monitors only one server of a cluster."""


REPAIR_EACH_SERVER = (
    "Stop no server that works. Check the disk (df -h) and the log of each server. Repair those that store or apply "
    "nothing, one after the other."
)
"""The remedy if every server responds, and too few acknowledge entries."""


def evidence_remedy(state: QuorumState) -> str:
    """Return a specific remedy for too little evidence, or an empty text if the general one applies."""
    sources = [source for evidence in state.evidence.values() for source in evidence]
    is_alone = sources.count(EvidenceSource.DIRECT) <= 1 and EvidenceSource.AUTOPILOT not in sources
    return LIST_EVERY_SERVER if is_alone else silent_voters_remedy(state)


def silent_voters_remedy(state: QuorumState) -> str:
    """Return the remedy for discovered voters that have never answered; an empty text if there are none."""
    silent = [voter for voter, doubt in state.unknown.items() if doubt == NO_RESPONSE_YET]
    if not silent:
        return ""
    return (
        f"Stop no server. Check that Nomad runs on {format_names(state, silent)} (systemctl status nomad), because "
        "gossip needs up to a minute to notice a failure. If Nomad runs there, list the address of its HTTP API under "
        "agents in --config.file."
    )


def shortage_remedy(state: QuorumState) -> str:
    """Return a remedy if another one helps than to bring back voters that are down; else an empty text."""
    forgotten = [voter for voter, loss in state.lost.items() if loss is Loss.FORGOTTEN]
    if forgotten:
        commands = "; ".join(f"nomad operator raft remove-peer {_peer_option(voter)}" for voter in forgotten)
        return f"Do not stop the server. Remove the voters that gossip does not know any more: {commands}."
    stuck = [voter for voter, loss in state.lost.items() if loss in (Loss.LAGGING, Loss.HANGING)]
    if stuck:
        names = format_names(state, stuck)
        return f"Do not stop the server. Check the disk (df -h) and the log of {names}, then restart {names} first."
    if state.count.healthy == state.count.total:
        return "Do not stop the server. Every voter is healthy, but there are too few: add servers, for three at least."
    return ""


def _peer_option(voter: RaftServer) -> str:
    # Below raft protocol 3, the ID is the address.
    return shlex.quote(f"-peer-address={voter.address}" if voter.id == voter.address else f"-peer-id={voter.id}")
