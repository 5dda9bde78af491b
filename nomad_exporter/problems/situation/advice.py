"""The advice about agents, for which an agent's own answers are compared with what the servers say."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from nomad_exporter.agents.judge.evaluate import Evaluation
from nomad_exporter.agents.judge.thresholds import Thresholds
from nomad_exporter.base.clock import Instant
from nomad_exporter.cluster.nodes.judge.verdict import JudgedNodes
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.problems.situation.cut_off_clients import (
    ServersOf,
    advise_cut_off,
    find_cut_off_clients,
    is_cut_off,
)
from nomad_exporter.problems.situation.cut_off_servers import advise_servers, may_be_cut_off
from nomad_exporter.problems.situation.silent_clients import advise_silent, find_silent_clients


def needs_advice(evaluation: Evaluation) -> bool:
    """Return whether ``with_advice`` may change the texts about an agent."""
    return evaluation.is_silent or is_cut_off(evaluation) or may_be_cut_off(evaluation)


def with_advice(
    evaluations: Sequence[Evaluation],
    nodes: Mapping[RegionKey, JudgedNodes],
    servers_of: ServersOf,
    now: Instant,
    thresholds: Thresholds,
) -> list[Evaluation]:
    """Return the evaluations with the texts that fit each silent or cut-off agent. All answers and reasons stay."""
    evaluations = advise_servers(evaluations, servers_of, now, thresholds)
    silent = find_silent_clients(evaluations, nodes, now)
    cut_off = find_cut_off_clients(evaluations, nodes, servers_of)

    def advise(evaluation: Evaluation) -> Evaluation:
        key = evaluation.snapshot.agent.key
        if key in silent:
            return advise_silent(evaluation, silent[key])
        if key in cut_off:
            return advise_cut_off(cut_off[key])
        return evaluation

    return [advise(evaluation) for evaluation in evaluations]
