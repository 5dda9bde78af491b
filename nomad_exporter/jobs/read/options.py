"""The options of a read of jobs."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import NamedTuple

from nomad_exporter.jobs.read.model import JobKey
from nomad_exporter.nomad.parallel import ONE_BY_ONE, ParallelRequests

EligibleNodes = Mapping[str, int]
"""The IDs of the nodes on which Nomad places allocations, each with the Raft index of the node's last change."""


class SilentNode(NamedTuple):
    """A node whose client does not respond, and may be dead."""

    name: str
    is_given_up: bool = False
    """Whether Nomad has noticed the silence. Its allocations then count as running only until they are evaluated."""


SilentNodes = Mapping[str, SilentNode]
"""The silent nodes by their IDs."""


@dataclass(frozen=True, slots=True, kw_only=True)
class JobOptions:
    """What to read, and what is known about the server that is asked."""

    meta_keys: tuple[str, ...] = ()
    """The keys of ``meta`` to keep."""
    is_required: bool = False
    """Whether the user has asked for jobs, so that it is a failure if they cannot be read."""
    only_id: str = ""
    """If set, jobs with another ID are only listed, and count as not read."""
    only_namespace: str = ""
    """If set, jobs in other namespaces are only listed, and count as not read."""
    eligible_nodes: EligibleNodes | None = None
    """None if the nodes are not known. No job is missing on a node that is not eligible."""
    expected_nodes: frozenset[str] | None = None
    """The IDs of the nodes that run or may return. None if the nodes are not known."""
    nodes_age: float = 0.0
    """How many seconds ago the ``eligible_nodes`` were requested. Infinity if their first list is still expected."""
    read_eligible_nodes: Callable[[], EligibleNodes | None] | None = None
    """Reads the ``eligible_nodes`` anew, if a verdict cannot wait for their next list. Returns None after a failure."""
    silent_nodes: SilentNodes | None = None
    """None if the caller polls no clients. The read then does not ask where the jobs run."""
    faulty_namespaces: frozenset[str] = frozenset()
    """The namespaces in which a job has a fault that was seen with ``read-job``."""
    follows_outage: bool = False
    """Whether the previous read is out of date."""
    is_continuation: bool = False
    """Whether the read only finishes a read that has just ended, so that it spends no time on unchanged jobs."""
    allows_stale: bool = True
    """Whether the server may answer from its own copy of the state. Otherwise it asks its leader."""
    has_jobs_token: bool = False
    """Whether the jobs token may be sent to the server."""
    version: str = ""
    """The server's version of Nomad. Empty if it is not known."""
    parallel: ParallelRequests = ONE_BY_ONE
    """Sends the requests about single jobs, allocations and clients."""

    def selects(self, key: JobKey) -> bool:
        """Return whether the job is to be read."""
        return self.only_id in ("", key.id) and self.only_namespace in ("", key.namespace)
