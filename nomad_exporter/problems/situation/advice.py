"""The advice about clients, for which a client's own answers are compared with what the servers say."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from nomad_exporter.agents.judge.evaluate import Evaluation
from nomad_exporter.base.clock import Instant
from nomad_exporter.cluster.nodes.judge.verdict import JudgedNodes
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.problems.situation.cut_off_clients import ServersOf, advise_cut_off, find_cut_off_clients
from nomad_exporter.problems.situation.silent_clients import advise_silent, find_silent_clients


def with_advice(
    evaluations: Sequence[Evaluation], nodes: Mapping[RegionKey, JudgedNodes], servers_of: ServersOf, now: Instant
) -> list[Evaluation]:
    """Return the evaluations with the texts that fit each silent or cut-off client. All answers and reasons stay."""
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
