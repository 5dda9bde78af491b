"""The fixed limits of the exporter, for the manual's page about sizing."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any

from nomad_exporter.agents.metrics import page, render
from nomad_exporter.base import backoff, credential_files, durations
from nomad_exporter.config import load, yaml
from nomad_exporter.discovery import client_search, discoverer
from nomad_exporter.http_server import connection_limit, protocol, request_limits
from nomad_exporter.jobs.checks import consul
from nomad_exporter.jobs.checks import nomad as nomad_checks
from nomad_exporter.jobs.judge import cron
from nomad_exporter.jobs.metrics import JOBS_PER_HOUR
from nomad_exporter.jobs.read import run_lists
from nomad_exporter.jobs.read.endpoints import allocations, job_list
from nomad_exporter.jobs.read.endpoints.fields import NAME_LIMIT
from nomad_exporter.jobs.read.session import BODY_LIMIT, MAX_SINGLE_REQUESTS
from nomad_exporter.nodes.metrics import NODES_PER_HOUR
from nomad_exporter.nodes.read import source as nodes
from nomad_exporter.nodes.read.history import HISTORIES_LIMIT
from nomad_exporter.nodes.read.source import DRIVERS_LIMIT
from nomad_exporter.nomad import bounded
from nomad_exporter.nomad.client import sockets, stream
from nomad_exporter.nomad.decoding import TEXT_LIMIT
from nomad_exporter.nomad.session import NomadRequest
from nomad_exporter.nomad.sources import agent_self, format_size, members
from nomad_exporter.problems.record.record import MAX_ENDED
from nomad_exporter.web import management, responder
from tools.catalogue import ALL_SOURCES, MAIN_REQUESTS


@dataclass(frozen=True, slots=True)
class Limit:
    """A fixed limit: what is limited, its value, and what happens beyond it."""

    subject: str
    value: str
    beyond: str


_INVALID = "the value is left out, and counted in `nomad_exporter_poll_invalid_fields`"
_OMITTED = "the rest is left out, and counted in `nomad_exporter_poll_omitted_values`"
_TOO_LARGE = "the poll fails with `too_large`"


def _body_limit(request: NomadRequest[Any]) -> Limit:
    subject = f"body of a response to `{request.path}`"
    if request.accepts_gzip:
        subject += ", before and after decompression"
    return Limit(subject, format_size(request.body_limit), _TOO_LARGE)


LIMITS = (
    Limit(
        "agents in a configuration file",
        f"{load.MAX_AGENTS:,}",
        "the file is refused; divide the agents among several exporters",
    ),
    *(_body_limit(MAIN_REQUESTS[source]) for source in ALL_SOURCES),
    Limit(
        "characters of the name of an agent, or of a node's datacenter, pool or class",
        str(TEXT_LIMIT),
        "the name is [shortened](discovery.md#names), and counted in `nomad_exporter_poll_invalid_fields`",
    ),
    Limit("nodes of a region", f"{nodes.NODES_LIMIT:,}", _TOO_LARGE),
    Limit("distinct nodes of a region in an hour", f"{NODES_PER_HOUR:,}", _OMITTED),
    Limit("jobs of a region", f"{job_list.JOBS_LIMIT:,}", _TOO_LARGE),
    Limit("jobs and periodic runs of a region", f"{job_list.ENTRIES_LIMIT:,}", _TOO_LARGE),
    Limit("task groups in the list of jobs", f"{job_list.GROUPS_LIMIT:,}", _TOO_LARGE),
    Limit(
        "entries of the lists and maps in another response about jobs or checks",
        f"{bounded.LARGE_BODY_ENTRIES:,}",
        "the request fails with `too_large`",
    ),
    Limit(
        "task groups and `meta` keys of one job",
        f"{bounded.SMALL_BODY_ENTRIES:,}",
        "the job is left out, and `nomad_cluster_jobs_incomplete` says so",
    ),
    Limit("distinct jobs of a region in an hour", f"{JOBS_PER_HOUR:,}", _OMITTED),
    Limit(
        "characters of a job's ID",
        f"{NAME_LIMIT:,}",
        "the job is left out, and `nomad_cluster_jobs_incomplete` says so",
    ),
    Limit("requests about single jobs in one read", f"{MAX_SINGLE_REQUESTS:,}", "the next read sends the others"),
    Limit(
        "requests for [Nomad's own checks](jobs.md#limits-of-checks) in one read",
        f"{nomad_checks.MAX_REQUESTS:,}",
        "the next reads ask about the other allocations in turn",
    ),
    Limit(
        "body of a response from Consul, before and after decompression",
        format_size(consul.BODY_LIMIT),
        "the results of Consul's checks are unknown",
    ),
    Limit(
        "live allocations of a job whose tasks are read",
        f"{allocations.DETAILED_LIMIT:,}",
        "crash loops of the job are not detected",
    ),
    Limit(
        "dispatched runs of a job that are judged",
        f"{run_lists.RUNS_LIMIT} ended and {run_lists.RUNS_LIMIT} active",
        "the older ended runs and the newer active runs are left out",
    ),
    Limit(
        "[ended problems](problems.md#when-a-problem-ends) of the last day",
        f"{MAX_ENDED:,}",
        "the oldest are forgotten, first those that were never confirmed",
    ),
    Limit(
        "lost nodes of a region that discovery polls",
        f"{client_search.MAX_LOST_NODES:,}",
        "the nodes that were lost first are not polled",
    ),
    Limit(
        "connections to the exporter",
        str(connection_limit.MAX_CONNECTIONS),
        "the oldest idle connection of the HTTP client with the most connections is closed",
    ),
    Limit(
        "connections to the exporter from one HTTP client",
        str(round(connection_limit.MAX_CONNECTIONS * connection_limit.MAX_SHARE)),
        "the oldest idle connection of this HTTP client is closed",
    ),
    Limit(
        "share of all connections that `--web.probe-listen-address` gets, if it is set",
        "a third",
        "as above, but only connections to that address are closed",
    ),
)
"""The limits that a large installation can reach, in the order of their table."""

INTERNAL_LIMITS = (
    Limit("size of a configuration file", format_size(yaml.MAX_BYTES), "the file is refused"),
    Limit(
        "keys and values of a configuration file, with each alias written out",
        f"{yaml.MAX_VALUES:,}",
        "the file is refused",
    ),
    Limit("size of a credential file", format_size(credential_files.MAX_BYTES), "the file cannot be used"),
    Limit(
        "headers of a response from Nomad",
        f"99 headers, and {format_size(stream.OVERHEAD_BYTES)}",
        "the poll fails with `protocol`",
    ),
    Limit("servers in a Raft configuration", str(agent_self.RAFT_SERVERS_LIMIT), _INVALID),
    Limit("task drivers of a node", str(DRIVERS_LIMIT), "the rest is left out; unhealthy drivers are exported first"),
    Limit("parameters in a query", str(responder.MAX_PARAMETERS), "the exporter answers 400"),
    Limit("bytes of an ID, an address or any other text", str(TEXT_LIMIT), _INVALID),
    Limit("servers in one response to `/v1/agent/members`", str(members.LISTED_LIMIT), _TOO_LARGE),
    Limit(
        "servers of that response that are exported",
        str(members.MEMBERS_LIMIT),
        f"{_OMITTED}; alive servers are exported first",
    ),
    Limit(
        "nodes of a region whose events are "
        "[read after a start](../reference/nodes.md#after-a-restart-of-the-exporter)",
        f"{HISTORIES_LIMIT:,}",
        "the nodes that changed longest ago are left out",
    ),
    Limit("cron expressions of a periodic job", str(cron.MAX_EXPRESSIONS), "a missed launch is not detected"),
    Limit("characters of a cron expression", str(cron.MAX_EXPRESSION_LENGTH), "a missed launch is not detected"),
    Limit(
        "size of a list of allocations, before and after decompression",
        format_size(BODY_LIMIT),
        "the poll fails with `too_large`, and the jobs that need the list are `unread` unless they show a fault",
    ),
    Limit(
        "time for one discovery of a cluster",
        durations.text(discoverer.ROUND_SECONDS),
        "this discovery fails, and the next discovery continues its work",
    ),
    Limit(
        "statistics in one response that the exporter does not know, as from a newer Nomad",
        str(agent_self.UNKNOWN_LIMIT),
        _OMITTED,
    ),
    Limit(
        "metrics for unknown statistics in one `/metrics` response",
        str(page.UNKNOWN_LIMIT),
        "the rest is left out, and counted in `nomad_exporter_omitted_families`",
    ),
    Limit(
        "distinct series of one agent in an hour, counting only unknown statistics and series with labels other than "
        "`agent` and `nomad_cluster`",
        str(render.SERIES_PER_HOUR),
        _OMITTED,
    ),
    Limit(
        "URL and headers of a request to the exporter",
        f"{format_size(request_limits.MAX_HEAD_BYTES)}, and {request_limits.MAX_HEADERS} headers",
        "the exporter answers 431, and closes the connection",
    ),
    Limit(
        "time that an HTTP client has for its TLS handshake, and for sending its headers",
        durations.text(protocol.ConnectionLimits().header_seconds),
        "the connection is closed",
    ),
    Limit(
        "time that an HTTP client has to read a response",
        durations.text(protocol.ConnectionLimits().write_seconds),
        "the connection is closed, unless at most 64 KiB are left",
    ),
    Limit(
        "time that a request to `/-/reload` waits",
        durations.text(management.RELOAD_SECONDS),
        "the exporter answers 503, and the reload goes on",
    ),
    Limit(
        "time to connect to an agent",
        f"half of the poll's timeout, but at least {durations.text(sockets.MIN_CONNECT_SECONDS)}, and never more than "
        "the whole timeout",
        "the poll fails with `timeout`",
    ),
    Limit(
        "pause between polls of an endpoint that times out",
        durations.text(backoff.MAX_BACKOFF_SECONDS),
        "the pause stops growing; a longer configured interval still applies",
    ),
)
"""The limits that unusual input or a slow network can reach, in the order of their table."""
