"""Backdating: the times that the exporter would have seen itself if it had been started earlier."""

from __future__ import annotations

from dataclasses import replace

from nomad_exporter.nodes.judge.conditions import GONE
from nomad_exporter.nodes.judge.verdict import JudgedNode
from nomad_exporter.nodes.read.history import NodeHistory


def backdate(judged: JudgedNode, history: NodeHistory | None) -> JudgedNode:
    """Return a node with the times of its ``history`` in place of the time of the exporter's first list.

    A time after that list is ignored, because it comes from a server whose clock is wrong.
    """
    if history is None:
        return judged
    if not judged.is_first_seen_exact and history.oldest_event <= judged.first_seen:
        judged = replace(judged, first_seen=history.oldest_event, is_first_seen_exact=history.is_complete)
    was_gone_at_start = judged.condition in GONE and not judged.is_since_exact
    if not was_gone_at_start:
        return judged
    if 0 < history.loss_index <= judged.loss_index:
        judged = replace(judged, loss_index=history.loss_index)
    if history.loss_time is not None and history.loss_time <= judged.since:
        judged = replace(judged, since=history.loss_time, is_since_exact=True)
    return judged
