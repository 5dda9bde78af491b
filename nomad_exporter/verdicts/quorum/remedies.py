"""The remedies of quorum verdicts that fit the situation better than the general remedy of the reason.

Each function returns an empty text if the general remedy in ``VERDICT_REASONS`` applies.
"""

from __future__ import annotations

import shlex

from nomad_exporter.nomad.models import RaftServer
from nomad_exporter.verdicts.quorum.count import EvidenceSource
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
    """Return a specific remedy for a verdict that lacks evidence, or an empty text."""
    all_evidence = state.evidence.values()
    monitored_voters = [evidence for evidence in all_evidence if EvidenceSource.DIRECT in evidence]
    has_autopilot = any(EvidenceSource.AUTOPILOT in evidence for evidence in all_evidence)
    if len(monitored_voters) <= 1 and not has_autopilot:
        return LIST_EVERY_SERVER
    return silent_voters_remedy(state)


def silent_voters_remedy(state: QuorumState) -> str:
    """Return the remedy for discovered voters that have never answered, or an empty text if there are none."""
    silent = [voter for voter, doubt in state.unknown.items() if doubt == NO_RESPONSE_YET]
    if not silent:
        return ""
    return (
        f"Stop no server. Check that Nomad runs on {format_names(state, silent)} (systemctl status nomad), because "
        "gossip needs up to a minute to notice a failure. If Nomad runs there, list the address of its HTTP API under "
        "agents in --config.file."
    )


def shortage_remedy(state: QuorumState) -> str:
    """Return a specific remedy for too few healthy voters, or an empty text if starting the dead voters is enough."""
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
    """Return the option of ``nomad operator raft remove-peer`` that selects ``voter``, quoted for a shell."""
    if voter.id == voter.address:  # Below Raft protocol 3, the ID is the address.
        return shlex.quote(f"-peer-address={voter.address}")
    return shlex.quote(f"-peer-id={voter.id}")
