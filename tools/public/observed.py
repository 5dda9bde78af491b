"""The public names that only the behaviour shows: what the paths and the command ``check`` return.

The agents are recorded ones. A name that none of them causes is not found.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import cache
from itertools import product
from typing import Any

from msgspec import structs

from nomad_exporter.agents.judge.reasons import DEPLOYMENT_QUESTION, DRAIN_QUESTION
from nomad_exporter.agents.judge.thresholds import Thresholds
from nomad_exporter.agents.metrics.render import Rendered, render_agent
from nomad_exporter.agents.store import Store
from nomad_exporter.cli.check.command import AGENT_QUESTIONS
from nomad_exporter.cli.check.reports import check
from nomad_exporter.cli.check.result import CommandResult, format_json, format_text
from nomad_exporter.cluster.drain.output import format_drain_json
from nomad_exporter.cluster.jobs.read.endpoints.versions import Version
from nomad_exporter.cluster.jobs.read.rollout import Rollout
from nomad_exporter.cluster.jobs.report.answer import JobsReport, report_jobs
from nomad_exporter.cluster.jobs.report.deployment import report_deployment
from nomad_exporter.cluster.jobs.report.output import format_jobs_json, format_jobs_lines
from nomad_exporter.cluster.jobs.report.progress import DeploymentProgress
from nomad_exporter.cluster.jobs.report.selection import find_job, select_jobs
from nomad_exporter.http_server.http import JSON, Response
from nomad_exporter.nomad.failures import FailureReason
from nomad_exporter.nomad.sources import HEALTH, SELF, SOURCES
from nomad_exporter.output.reports.lines import report_lines
from nomad_exporter.output.reports.remedy import Remedy
from nomad_exporter.output.reports.report import OK_REASON, CheckState, Report
from nomad_exporter.web.middleware import PUBLIC_KEYS
from nomad_exporter.web.routes import PROBE_ROUTES, ROUTES
from tests.support.answers import agent
from tests.support.drain_layouts import report_on_stranded_job
from tests.support.job_reports import MIXED_REGIONS, ask_jobs
from tests.support.pages import NOW, failed, fleet, get, handle, recorded, site_of, store_of

HEALTHY = [f"2.0.5/healthy/{name}" for name in ("s1-follower", "s2-leader", "s3-follower", "c1-client")]
OTHERS = ["2.0.5/no-leader/s3-follower", "2.0.5/frozen/s1-follower"]
FLEETS = (*([name] for name in (*HEALTHY, *OTHERS)), HEALTHY, [*HEALTHY, *OTHERS])
"""Recorded agents: each alone, those of one cluster, and those of several clusters."""

NAMED_JOBS = ("frontend", "payments", "web", "backup", "unknown")
JOB_QUERIES = ("", "job=", *(f"job={job}" for job in NAMED_JOBS))


@cache
def stores() -> list[Store[Rendered]]:
    """Return a store for each fleet, one of an agent that was not polled yet, and one of an agent without a token."""
    follower = HEALTHY[0]
    old = structs.replace(recorded(SELF, follower), began=NOW + -60.0)
    denied = store_of(old, recorded(HEALTH, follower), failed(SELF, FailureReason.UNAUTHORIZED, "HTTP 403"))
    return [*map(_store, FLEETS), fleet("unpolled"), denied]


def _store(names: Iterable[str]) -> Store[Rendered]:
    """Return a store of recorded agents after three polls of each source, as many as a dead agent needs."""
    agents = [replace(agent(name), cluster=name.split("/")[1]) for name in names]
    store = Store(agents, render_agent)
    store.record_activity(NOW)
    for each, source in product(agents, [*SOURCES] * 3):
        store.record(each, recorded(source, each.name))
    return store


# Paths.


@cache
def _responses() -> list[tuple[str, Response]]:
    """Return path and response of requests without a selection, with every agent selected, and with an unknown one."""
    about_jobs = [("/health/jobs", ask_jobs(MIXED_REGIONS, query)) for query in JOB_QUERIES]
    return about_jobs + [
        (route.path, handle(site_of(store), get(f"{route.path}?{query}"), NOW))
        for store in stores()
        for route in PROBE_ROUTES
        for query in ("", "&".join(f"agent={entry.snapshot.agent.name}" for entry in store.entries()), "agent=unknown")
    ]


def responses() -> Iterator[str]:
    """Yield the status codes and the headers of each path for probes."""
    for path, response in _responses():
        yield f"{path} {response.status_code}"
        yield from (f"{path} {header}" for header in response.headers)


def json_keys() -> Iterator[str]:
    for path, response in _responses():
        if response.media_type == JSON:
            yield from (f"{path} {key}" for key in _keys(json.loads(response.body)))
    for question, result in _results():
        yield from (f"check --json {key}" for key in _keys(json.loads(format_json(question, result))))
    for report in _job_reports():
        yield from (f"check jobs --json {key}" for key in _keys(json.loads(format_jobs_json(report))))
    yield from (f"check drain --json {key}" for key in _keys(json.loads(format_drain_json(report_on_stranded_job()))))
    for answer in _deployment_reports():
        document = json.loads(format_json(DEPLOYMENT_QUESTION, CommandResult([answer])))
        yield from (f"check deployment --json {key}" for key in _keys(document))
    yield from (f"--web.probe-listen-address {key}" for key in PUBLIC_KEYS)


def _keys(values: Mapping[str, Any], prefix: str = "") -> Iterator[str]:
    """Yield the keys of a JSON object, such as ``details.voters`` and ``failing[].agent``."""
    for key, value in values.items():
        yield f"{prefix}{key}"
        if isinstance(value, dict):
            yield from _keys(value, f"{prefix}{key}.")
        elif isinstance(value, list):
            yield from (f"{prefix}{key}[].{name}" for item in value if isinstance(item, dict) for name in item)


class _Asked(Mapping[str, list[str]]):
    """The parameters of a request without any; ``names`` are those that were read nevertheless."""

    def __init__(self) -> None:
        self.names: set[str] = set()

    def __getitem__(self, name: str) -> list[str]:
        self.names.add(name)
        raise KeyError(name)

    def __iter__(self) -> Iterator[str]:
        return iter(())

    def __len__(self) -> int:
        return 0


def parameters() -> Iterator[str]:
    """Yield the parameters that each path reads from the query of a request."""
    site = site_of(fleet("s1"))
    for route in ROUTES:
        request, asked = get(route.path, accept="text/html"), _Asked()
        vars(request)["query_params"] = asked  # A cached property.
        handle(site, request, NOW)
        yield from (f"{route.path}?{name}" for name in asked.names)


# The command check.


def _results() -> Iterator[tuple[str, CommandResult]]:
    """Yield the results of a check of each fleet for each question, with and without names of agents."""
    for store, question in product(stores(), AGENT_QUESTIONS):
        snapshots = [entry.snapshot for entry in store.entries()]
        for names in ((), [snapshot.agent.name for snapshot in snapshots]):
            yield question, check(question, snapshots, names, NOW, Thresholds())


def _job_reports() -> list[JobsReport]:
    """Return reports on all jobs, and on single jobs in several states."""
    return [report_jobs(MIXED_REGIONS, select_jobs(job=job)) for job in ("", *NAMED_JOBS)]


def _deployment_reports() -> Iterator[Report]:
    """Yield reports on the deployments of single jobs in several states."""
    version = Version(number=1, spec_index=1, submitted=0.0)
    for job in NAMED_JOBS:
        for region, judged in find_job(MIXED_REGIONS, job):
            progress = DeploymentProgress(
                region=region, followed=version, rollout=Rollout(version, ()), judged=judged, read_at=0
            )
            yield report_deployment(progress).report


STATES: Mapping[bool, Sequence[CheckState]] = {
    True: [CheckState.OK],
    False: [CheckState.WARNING, CheckState.CRITICAL, CheckState.UNKNOWN],
}
"""The possible states of an agent or a cluster that passes, or does not pass, a check."""


def check_lines() -> Iterator[str]:
    """Yield the lines of ``check`` about one agent or cluster and about two, with placeholders in capitals."""
    for question, result in _results():
        for found in result.reports:
            name = "CLUSTER" if result.clusters else "AGENT"
            report = found._replace(name=name, message="MESSAGE", remedy=Remedy("REMEDY"))
            for state, number in product(STATES[report.ok], (1, 2)):
                reports = [report._replace(state=state)] * number
                lines = format_text(question, CommandResult(reports, clusters=reports if result.clusters else ()))
                lines = lines.replace(f": {report.reason}: ", ": REASON: ")
                yield from re.sub(r"=\d+", "=NUMBER", lines).splitlines()
    for question, state, reason in product((DEPLOYMENT_QUESTION, DRAIN_QUESTION), CheckState, (OK_REASON, "REASON")):
        is_explained_yes = question == DRAIN_QUESTION and state is CheckState.OK
        if is_explained_yes or (state is CheckState.OK) == (reason == OK_REASON):
            yield from report_lines(question, [Report("NAME", state, reason, "MESSAGE")])
    for jobs_report in _job_reports():
        answer = jobs_report.answer._replace(name="NAME", message="MESSAGE", remedy=Remedy("REMEDY"))
        failing = [
            entry._replace(name="NAME", message="MESSAGE", remedy=Remedy("REMEDY")) for entry in jobs_report.failing
        ]
        lines = format_jobs_lines(replace(jobs_report, answer=answer, failing=failing))
        lines = re.sub(r"jobs: \w+: ", "jobs: REASON: ", lines)
        yield from re.sub(r"=\d+", "=NUMBER", lines).splitlines()
