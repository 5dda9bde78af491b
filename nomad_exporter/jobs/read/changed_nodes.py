"""Finds the allocations of a system job that have ended on a client which the job does not want any more.

Nomad leaves no record of that, and does not even evaluate a job when a client leaves its node pool. So a node that has
changed since it got such an allocation is read, and compared with the job's specification.

Only an operator's choice excludes a client. A client that has lost a driver, a volume, Consul or Vault gets no
allocation either, but there the job is missing. So is a job whose specification or node could not be read.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import NamedTuple

from nomad_exporter.jobs.read.constraints import is_in_datacenters, is_in_pool, meets
from nomad_exporter.jobs.read.endpoints.allocations import Allocation
from nomad_exporter.jobs.read.endpoints.node import Client, client_request
from nomad_exporter.jobs.read.endpoints.specification import Specification
from nomad_exporter.jobs.read.fact_kinds import JobFacts
from nomad_exporter.jobs.read.model import JobKind
from nomad_exporter.jobs.read.options import EligibleNodes
from nomad_exporter.jobs.read.session import JobSession
from nomad_exporter.nomad.failures import Failure
from nomad_exporter.nomad.sources.node import concerns_only_one_node

_CHOSEN = ("${node.", "${meta.", "${attr.unique.hostname}", "${attr.kernel.", "${attr.os.")
"""The beginnings of the attributes that an operator chooses, and that no fault of the client changes."""


class ChangedNode(NamedTuple):
    """A node as it was after the change with this Raft index."""

    modify_index: int
    client: Client | None
    """None if Nomad's answer about the node is of no use."""


ChangedNodes = Mapping[str, ChangedNode]
"""The nodes by their IDs."""


def read_changed_nodes(
    session: JobSession, facts: JobFacts, eligible: EligibleNodes, previous: ChangedNodes
) -> ChangedNodes:
    """Return the nodes that a system job may not want any more. Each node is requested once after each change."""
    needed = set(_changed_ids(facts, eligible))
    nodes = {key: node for key, node in previous.items() if key in needed and node.modify_index == eligible[key]}
    for node_id in sorted(needed - nodes.keys()):
        if not session.can_get_single:
            break
        outcome = session.get_with_agent_token(client_request(node_id))
        if not isinstance(outcome, Failure):
            nodes[node_id] = ChangedNode(eligible[node_id], outcome)
        elif concerns_only_one_node(outcome):
            nodes[node_id] = ChangedNode(eligible[node_id], None)
        else:
            break
    return nodes


def _changed_ids(facts: JobFacts, eligible: EligibleNodes) -> Iterator[str]:
    for job in facts.examined:
        specification = facts.specifications.of(job)
        if job.kind is not JobKind.SYSTEM or specification is None:
            continue
        for allocation in facts.allocations.last_known(job) or ():
            node_id = allocation.origin.node_id
            if _has_ended_in(specification, allocation) and eligible.get(node_id, 0) > allocation.create_index:
                yield node_id


def _has_ended_in(specification: Specification, allocation: Allocation) -> bool:
    """Return whether an allocation of this very version has ended.

    Only such an allocation proves that its client once suited the version. Otherwise, a mistake in a new constraint
    would look like a change of the client.
    """
    return not allocation.is_live and allocation.version == specification.version


def is_obsolete(allocation: Allocation, specification: Specification, nodes: ChangedNodes) -> bool:
    """Return whether the allocation of a system job has ended, and its client has left those that the job wants."""
    node = nodes.get(allocation.origin.node_id)
    wanted = specification.wanted_clients
    if node is None or node.client is None or wanted is None or not _has_ended_in(specification, allocation):
        return False
    if not is_in_datacenters(wanted.datacenters, node.client) or not is_in_pool(wanted.node_pool, node.client):
        return True
    chosen = [each for each in wanted.constraints.get(allocation.group, ()) if each.left.startswith(_CHOSEN)]
    return any(meets(constraint, node.client) is False for constraint in chosen)
