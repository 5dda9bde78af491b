"""The answers of all endpoints in one read."""

from __future__ import annotations

from dataclasses import dataclass, field

from nomad_exporter.jobs.read.changed_nodes import ChangedNodes, is_obsolete
from nomad_exporter.jobs.read.details import RegionDetails
from nomad_exporter.jobs.read.endpoints.allocations import Allocation, Allocations
from nomad_exporter.jobs.read.endpoints.job_list import JobList, ListedJob
from nomad_exporter.jobs.read.evidence import needs_specification
from nomad_exporter.jobs.read.fact_kinds import JobFacts, to_examine
from nomad_exporter.jobs.read.model import JobKind
from nomad_exporter.jobs.read.options import EligibleNodes
from nomad_exporter.jobs.read.run_lists import RunLists
from nomad_exporter.jobs.read.silent_nodes import SilentJobs

_NODES_LAG = 5.0
"""By how many seconds the list of nodes may be older than it seems, because servers and their clocks differ."""


@dataclass(frozen=True, slots=True)
class Answers:
    """What one read knows about the jobs of a region."""

    job_list: JobList
    run_lists: RunLists
    details: RegionDetails
    facts: JobFacts
    eligible_nodes: EligibleNodes | None
    """None if the nodes are not known."""
    expected_nodes: frozenset[str] | None
    """The IDs of the nodes that run or may return. None if the nodes are not known."""
    nodes_read: float
    """The Unix time at which the nodes were requested. Infinity if they were read after the allocations."""
    changed_nodes: ChangedNodes = field(default_factory=dict)
    silent_jobs: SilentJobs = field(default_factory=SilentJobs)

    def differs_from(self, old: Answers) -> bool:
        """Return whether any job may have changed since the previous read."""
        return (
            self.job_list is not old.job_list
            or self.run_lists.has_changed
            or self.facts.has_changed
            or self.eligible_nodes != old.eligible_nodes
            or self.expected_nodes != old.expected_nodes
            or self.changed_nodes != old.changed_nodes
            or self.silent_jobs != old.silent_jobs
            or self.details.deployments is not old.details.deployments
            or self.details.unstable.fingerprints != old.details.unstable.fingerprints
            or self.details.unstable.is_current != old.details.unstable.is_current
            or self.details.placement_reasons != old.details.placement_reasons
            or self.details.access.keys() != old.details.access.keys()
            or self.details.postponed_checks != old.details.postponed_checks
            or self.details.deleted_namespaces != old.details.deleted_namespaces
            or old.awaits_nodes
        )

    def allocations_of(self, job: ListedJob) -> Allocations:
        """Return the last known allocations of a job, except those that a change of their client has made obsolete."""
        allocations = self.facts.allocations.last_known(job) or ()
        if job.kind is JobKind.SYSTEM:
            allocations = tuple(each for each in allocations if not self._is_abandoned(each))
        specification = self.facts.specifications.of(job)
        if specification is None or not self.changed_nodes:
            return allocations
        return tuple(each for each in allocations if not is_obsolete(each, specification, self.changed_nodes))

    def _is_abandoned(self, allocation: Allocation) -> bool:
        """Return whether an allocation is disconnected, and was either told to stop or has a node that is gone."""
        if allocation.status != "unknown":
            return False
        is_node_gone = self.expected_nodes is not None and allocation.origin.node_id not in self.expected_nodes
        return is_node_gone or allocation.desired_status != "run"

    def may_hide_drain(self, allocation: Allocation) -> bool:
        """Return whether the list of nodes may be older than a drain that has stopped an allocation."""
        return allocation.is_migrated and self.nodes_read < allocation.changed + _NODES_LAG

    @property
    def awaits_nodes(self) -> bool:
        """Whether the next list of nodes can change the verdict about a system job, even if no node changes."""
        return any(map(self._awaits_nodes, self.facts.examined))

    @property
    def needs_nodes_now(self) -> bool:
        """Whether only a newer list of nodes can show if a system job is drained or down."""
        scales = (self.facts.scales.of(job) for job in self.facts.examined if self._awaits_nodes(job))
        return any(scale and scale.has_outage for scale in scales)

    def _awaits_nodes(self, job: ListedJob) -> bool:
        return job.kind is JobKind.SYSTEM and any(
            map(self.may_hide_drain, self.facts.allocations.last_known(job) or ())
        )

    def has_evidence(self, job: ListedJob) -> bool:
        """Return whether the allocations that the verdict about a job needs were read since the job last changed."""
        if not self.details.unstable.is_current:
            return False
        return all(map(self._is_examined, to_examine(job, self.run_lists, self.details, self.facts.scales.of(job))))

    def _is_examined(self, job: ListedJob) -> bool:
        allocations = self.facts.allocations.of(job)
        if allocations is None:
            return False
        if self.facts.specifications.of(job) is not None:
            return True
        may_be_stuck = job.kind is JobKind.SYSTEM and any(each.is_live and each.is_outdated for each in allocations)
        return not may_be_stuck and not needs_specification(allocations)
