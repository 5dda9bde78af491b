"""A list of nodes that changes as Nomad's does, with an exporter that judges it after each change."""

from __future__ import annotations

from dataclasses import replace

from nomad_exporter.nodes.judge.all_nodes import judge_nodes
from nomad_exporter.nodes.judge.conditions import MISSING
from nomad_exporter.nodes.read.history import HistorySearch, NodeHistory, plan_search
from nomad_exporter.nodes.read.model import Nodes
from nomad_exporter.nodes.read.node import Drain, Node

MINUTE = 60.0
HOUR = 60 * MINUTE


class Fleet:
    """Nodes whose IDs are their names. The exporter starts after the first nodes have registered."""

    def __init__(self, *names):
        self.nodes = {}
        self.index = 0
        self.now = 1_000_000.0
        self.histories = {}
        self.search = HistorySearch()
        self.judged = None
        for name in names:
            self.join(name)
        self.restart_exporter()

    def join(self, node_id, **fields):
        self.index += 1
        node = Node(node_id, node_id, address=node_id, status="ready", eligible=True, has_drain_history=True)
        self.nodes[node_id] = replace(node, create_index=self.index, modify_index=self.index, **fields)
        self.histories[node_id] = NodeHistory(self.now, is_complete=True)
        self.read()

    def change(self, node_id, **fields):
        self.index += 1
        before = self.nodes[node_id]
        self.nodes[node_id] = replace(before, modify_index=self.index, **fields)
        if self.nodes[node_id].is_silent and not before.is_silent:
            self.histories[node_id] = replace(self.histories[node_id], loss_index=self.index, loss_time=self.now)
        self.read()

    def kill(self, *node_ids):
        for node_id in node_ids:
            self.change(node_id, status="down")

    def drain(self, node_id):
        self.change(node_id, eligible=False, last_drain=Drain(is_complete=True, updated_at=str(self.index)))

    def purge(self, node_id):
        del self.nodes[node_id]
        self.read()

    def wait(self, seconds):
        self.now += seconds

    def restart_exporter(self):
        self.restart_exporter_without_histories()
        self.find_histories()

    def restart_exporter_without_histories(self):
        self.judged = None
        self.search = plan_search(self.nodes.values())
        self.read()

    def find_histories(self):
        self.search = HistorySearch(found={node_id: self.histories[node_id] for node_id in self.search.pending})
        self.read()

    def read(self):
        self.judged = judge_nodes(Nodes(tuple(self.nodes.values()), history=self.search), self.judged, self.now)

    def __getitem__(self, node_id):
        return next(judged for judged in self.judged.nodes if judged.node.id == node_id)

    @property
    def missing(self):
        """The IDs of the nodes that are lost or disconnected."""
        return {judged.node.id for judged in self.judged.with_condition(*MISSING)}
