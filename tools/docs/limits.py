"""The fixed limits that a large installation can reach, for the manual's page about sizing.

The limits against faulty input are explained only in the modules that enforce them.
"""

from __future__ import annotations

from nomad_exporter.config.load import MAX_AGENTS
from nomad_exporter.http_server.connection_limit import MAX_CONNECTIONS
from nomad_exporter.jobs.checks import consul
from nomad_exporter.jobs.read.endpoints import allocations, job_list
from nomad_exporter.jobs.read.session import BODY_LIMIT
from nomad_exporter.nodes.read.source import NODES_LIMIT
from nomad_exporter.nomad.sources import format_size
from tools.docs.markdown import format_table

_TOO_LARGE = "the poll fails with `too_large`"

_LIMITS = (
    ("agents in a configuration file", f"{MAX_AGENTS:,}", "the file is refused"),
    ("nodes of a region", f"{NODES_LIMIT:,}", _TOO_LARGE),
    ("jobs of a region", f"{job_list.JOBS_LIMIT:,}", _TOO_LARGE),
    ("jobs and periodic runs of a region", f"{job_list.ENTRIES_LIMIT:,}", _TOO_LARGE),
    ("a list of jobs or allocations", format_size(BODY_LIMIT), _TOO_LARGE),
    ("live allocations of one job", f"{allocations.DETAILED_LIMIT:,}", "crash loops of the job are not detected"),
    ("a response from Consul", format_size(consul.BODY_LIMIT), "the results of Consul's checks are unknown"),
    ("connections to the exporter", str(MAX_CONNECTIONS), "idle connections are closed"),
)


def limits() -> str:
    """Return the table of the limits."""
    return format_table(("What is limited", "Limit", "What happens beyond the limit"), _LIMITS)
