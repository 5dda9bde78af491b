"""The kinds of events that the exporter logs."""

from nomad_exporter.agents.events import AgentChange
from nomad_exporter.jobs.events import JobChange
from nomad_exporter.nodes.events import NodeChange
from nomad_exporter.output.events.event import EventKind
from nomad_exporter.output.events.limits import TRUNCATED
from nomad_exporter.problems.recorder import ProblemChange
from nomad_exporter.problems.watch import CLUSTER_EVENT, VERDICT_KINDS


def kinds_in(table):
    """Return the kinds of events that are the attributes of a class."""
    return [value for value in vars(table).values() if isinstance(value, EventKind)]


def event_names():
    """Return every value of the log's field ``event``."""
    kinds = [TRUNCATED, *VERDICT_KINDS.values()]
    for table in (AgentChange, JobChange, NodeChange, ProblemChange):
        kinds += kinds_in(table)
    return {CLUSTER_EVENT, *(kind.name for kind in kinds)}
