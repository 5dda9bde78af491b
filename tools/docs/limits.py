"""The fixed limits of the exporter, for the manual's pages about sizing and about the benchmarks."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any

from nomad_exporter.agents import snapshot
from nomad_exporter.agents.metrics import page, render
from nomad_exporter.app import open_files
from nomad_exporter.base import backoff, credential_files, durations, log_queue, repeats
from nomad_exporter.cluster import pace
from nomad_exporter.cluster.discovery import client_search, discoverer
from nomad_exporter.cluster.jobs.checks import consul
from nomad_exporter.cluster.jobs.checks import nomad as nomad_checks
from nomad_exporter.cluster.jobs.judge import cron, cron_dialect
from nomad_exporter.cluster.jobs.metrics import JOBS_PER_HOUR
from nomad_exporter.cluster.jobs.read.endpoints import allocations, dispatched, job_list
from nomad_exporter.cluster.jobs.read.endpoints.fields import NAME_LIMIT
from nomad_exporter.cluster.jobs.read.facts import MAX_UNSETTLED
from nomad_exporter.cluster.jobs.read.session import BODY_LIMIT, MAX_SINGLE_REQUESTS
from nomad_exporter.cluster.nodes.metrics import NODES_PER_HOUR
from nomad_exporter.cluster.nodes.read import source as nodes
from nomad_exporter.cluster.nodes.read.decoding import DRIVERS_LIMIT
from nomad_exporter.cluster.nodes.read.history import HISTORIES_LIMIT
from nomad_exporter.config import load, yaml
from nomad_exporter.http_server import connection_limit, protocol, request_limits
from nomad_exporter.nomad import raft_configuration, stats
from nomad_exporter.nomad.client import ages, credentials, exchange, resolver, retry_budget, sockets
from nomad_exporter.nomad.decoding import TEXT_LIMIT
from nomad_exporter.nomad.session import Request
from nomad_exporter.nomad.sources import agent_self, autopilot, format_size, health, members
from nomad_exporter.output.events import limits as log_limits
from nomad_exporter.problems.record import record, recurrence
from nomad_exporter.schedule import timetable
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
_PROTOCOL = "the poll fails with `protocol`"


def _body_limit(request: Request[Any]) -> Limit:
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
        f"{dispatched.RUNS_LIMIT} ended and {dispatched.RUNS_LIMIT} active",
        "the older ended runs and the newer active runs are left out",
    ),
    Limit(
        "[ended problems](problems.md#when-a-problem-ends) of the last day",
        f"{record.MAX_ENDED:,}",
        "the oldest are forgotten, first those that were never confirmed",
    ),
    Limit(
        "problems that are remembered because they may [come back](problems.md#faults-that-keep-coming-back)",
        f"{recurrence.MAX_ABSENT:,}",
        "those that have been away longest are forgotten",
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
)
"""The limits that a large installation can reach, in the order of their table."""

INTERNAL_LIMITS = (
    Limit("size of a configuration file", format_size(yaml.MAX_BYTES), "the file is refused"),
    Limit("size of a credential file", format_size(credential_files.MAX_BYTES), "the file cannot be used"),
    Limit(
        "size of the headers and framing of a response from Nomad",
        format_size(exchange.OVERHEAD_BYTES),
        _PROTOCOL,
    ),
    Limit("different headers in a response from Nomad", str(exchange.MAX_HEADERS), _PROTOCOL),
    Limit("bytes of an ID, an address or any other text", str(TEXT_LIMIT), _INVALID),
    Limit("characters of a health message", str(health.MESSAGE_LIMIT), "the message is truncated"),
    Limit(
        "servers in a Raft configuration",
        str(raft_configuration.RAFT_SERVERS_LIMIT),
        f"{_INVALID}; the same happens if IDs or addresses are empty or duplicate",
    ),
    Limit("servers in one response to `/v1/agent/members`", str(members.LISTED_LIMIT), _TOO_LARGE),
    Limit(
        "servers of that response that are exported",
        str(members.MEMBERS_LIMIT),
        f"{_OMITTED}; alive servers are exported first",
    ),
    Limit("regions in `nomad_agent_members` of one agent", str(members.REGIONS_LIMIT), _OMITTED),
    Limit(
        "nodes of a region whose events are "
        "[read after a start](../reference/nodes.md#after-a-restart-of-the-exporter)",
        f"{HISTORIES_LIMIT:,}",
        "the nodes that changed longest ago are left out",
    ),
    Limit("cron expressions of a periodic job", str(cron.MAX_EXPRESSIONS), "a missed launch is not detected"),
    Limit("characters of a cron expression", str(cron_dialect.MAX_LENGTH), "a missed launch is not detected"),
    Limit(
        "repeated requests of one kind in one read, about jobs that can change without moving an index",
        f"{MAX_UNSETTLED:,}",
        "the next read sends the others, and the jobs keep their last answers",
    ),
    Limit(
        "size of a list of allocations, before and after decompression",
        format_size(BODY_LIMIT),
        "the poll fails with `too_large`, and the jobs that need the list are `unread` unless they show a fault",
    ),
    Limit("task drivers of a node", str(DRIVERS_LIMIT), "the rest is left out; unhealthy drivers are exported first"),
    Limit(
        "time for one discovery of a cluster",
        durations.text(discoverer.ROUND_SECONDS),
        "this discovery fails, and the next discovery continues its work",
    ),
    Limit("servers in autopilot's health report", str(autopilot.SERVERS_LIMIT), _TOO_LARGE),
    Limit(
        "statistics in one response that the exporter does not know, as from a newer Nomad",
        str(agent_self.UNKNOWN_LIMIT),
        _OMITTED,
    ),
    Limit(
        "unknown statistics of one agent whose type, such as duration, is remembered",
        str(stats.KINDS_LIMIT),
        "the others count as numbers",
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
        "different regions that one agent reports in an hour",
        str(snapshot.REGIONS_PER_HOUR),
        "the agent keeps the last accepted region",
    ),
    Limit(
        "log lines about one agent and kind of change in a minute",
        str(log_limits.MAX_LINES),
        "one line says how many lines were left out",
    ),
    Limit(
        "size of the URL and headers of a request to the exporter",
        format_size(request_limits.MAX_HEAD_BYTES),
        "the exporter answers 431, and closes the connection",
    ),
    Limit(
        "number of headers in a request to the exporter",
        str(request_limits.MAX_HEADERS),
        "the exporter answers 431, and closes the connection",
    ),
    Limit(
        "time that an HTTP client has for its TLS handshake, and for sending its headers",
        durations.text(protocol.ConnectionLimits().header_seconds),
        "the connection is closed",
    ),
    Limit(
        "pipelined requests on one connection to the exporter",
        str(request_limits.MAX_PIPELINED),
        "the connection is closed",
    ),
    Limit(
        "time that an HTTP client has to read a response",
        durations.text(protocol.ConnectionLimits().write_seconds),
        "the connection is closed, unless at most 64 KiB are left",
    ),
    Limit(
        "large responses that wait for HTTP clients to read them, without TLS",
        str(protocol.MAX_UNREAD),
        "the connection that has waited longest is closed",
    ),
    Limit(
        "share of these connections for `--web.probe-listen-address`, if it is set",
        "a third",
        "as above, but only connections to that address are closed",
    ),
    Limit("parameters in a query", str(responder.MAX_PARAMETERS), "the exporter answers 400"),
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
        "mean age of a connection to an agent",
        durations.text(ages.MIN_AGE),
        "the exporter reconnects, but less often if the handshakes with all agents would take more than "
        f"{ages.MAX_SHARE:.0%} of a core".replace("%", " %"),
    ),
    Limit(
        "host names that are looked up at the same time",
        str(resolver.MAX_LOOKUPS),
        "the poll fails with `dns`",
    ),
    Limit(
        "credential files that are read at the same time",
        str(credentials.MAX_READS),
        "the last valid content stays in use, or the poll fails with `credentials`",
    ),
    Limit("polls that run at the same time", f"{timetable.CAPACITY:,}", "the other polls start late"),
    Limit(
        "concurrent polls of the clients of a large fleet, and of endpoints whose previous poll has timed out",
        str(timetable.CAPACITY - timetable.RESERVE),
        "the other polls start late",
    ),
    Limit(
        "pause between polls of an endpoint that times out",
        durations.text(backoff.MAX_BACKOFF_SECONDS),
        "the pause stops growing; a longer configured interval still applies",
    ),
    Limit(
        "first polls that start in a second; a discovered client has two",
        str(timetable.RAMP_PER_SECOND),
        "the others start later",
    ),
    Limit(
        "clients with trouble that a [large fleet](../reference/discovery.md#very-large-fleets) polls at the "
        "usual intervals",
        str(pace.MAX_TROUBLED),
        "their intervals double whenever their number does, up to the intervals of a healthy client",
    ),
    Limit(
        "clients whose [closed connections](../reference/health.md#agents-that-lock-the-exporter-out) "
        "are retried without success within one minute",
        str(retry_budget.MAX_CLIENTS),
        "the others are checked for the connection limit once, and retried when it is their turn",
    ),
    Limit(
        "clients of a large fleet that are polled in a second because the servers report a change",
        str(pace.CHANGES_PER_SECOND),
        "the others wait for their turn, or for their next regular poll",
    ),
    Limit(
        "open files that are reserved for the web server, the log and the configuration",
        str(open_files.RESERVED_FILES),
        "a poll that would need one of these files fails with `internal`",
    ),
    Limit(
        "log lines about one internal error",
        f"1 in {repeats.QUIET_SECONDS:g} s",
        "the next line says how many lines were left out",
    ),
    Limit(
        "log lines that wait to be written",
        f"{log_queue.MAX_LINES:,}",
        "the line is dropped, and counted by `nomad_exporter_log_lines_dropped_total`",
    ),
)
"""All other limits, in the order of their table."""
