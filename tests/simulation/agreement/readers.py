"""The two readers of jobs that must agree: that of a running exporter, and that of ``check jobs``.

A read takes no simulated time, so both readers see the same moment. If ``check jobs`` waits for a service check to run
again, the time passes only in a copy of the cluster.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from typing import Any, NamedTuple, cast
from unittest.mock import patch

from nomad_exporter.base.clock import Instant
from nomad_exporter.cli.check.jobs.checks import CheckReader
from nomad_exporter.cli.check.jobs.reads import READ_SECONDS, JobReader, JobsRead
from nomad_exporter.cli.check.jobs.regions import RegionAccess
from nomad_exporter.config.jobs import ChecksConfig
from nomad_exporter.jobs.checks.options import CheckOptions
from nomad_exporter.jobs.checks.source import Checks, read_checks
from nomad_exporter.jobs.checks.summary import sum_checks
from nomad_exporter.jobs.judge.all_jobs import judge_jobs
from nomad_exporter.jobs.judge.verdict import JudgedJobs
from nomad_exporter.jobs.read import fact_kinds
from nomad_exporter.jobs.read.model import Jobs
from nomad_exporter.jobs.read.options import JobOptions
from nomad_exporter.jobs.read.source import read_jobs
from nomad_exporter.jobs.report.selection import JobSelection
from nomad_exporter.nodes.read.history_source import read_nodes
from nomad_exporter.nodes.read.model import Nodes
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.nomad.reply import Reply
from nomad_exporter.nomad.session import Session
from nomad_sim.api.routes import NomadApi
from nomad_sim.model.cluster import Cluster
from tests.support import fleets
from tests.support.clusters import copied
from tests.support.sim_requests import respond

SERVER = "s1.global"


class Finding(NamedTuple):
    """What a reader says about a job."""

    state: str
    condition: str
    cause: str

    def __str__(self) -> str:
        return f"{self.state} ({', '.join(filter(None, (self.condition, self.cause)))})"


Findings = Mapping[str, Finding]
"""The findings by ``namespace/ID``."""


class Readers:
    """Reads the jobs of a cluster from its server ``SERVER``."""

    def __init__(self, cluster: Cluster) -> None:
        self._api = NomadApi(cluster)
        self._version = cluster.world.agents[SERVER].setup.version.build
        self._jobs: Jobs | None = None
        self._checks: Checks | None = None
        self._judged: JudgedJobs | None = None

    def read_as_exporter(self) -> Findings:
        """Return what the exporter finds, with all that its earlier reads have left."""
        nodes = read_nodes(self._session(), None)
        assert isinstance(nodes, Nodes), nodes
        options = JobOptions(eligible_nodes=nodes.eligible, version=self._version)
        # Each read refreshes the oldest counts. With a few jobs that would be all of them, and hide an outdated cache.
        with patch.object(fact_kinds, "SCALE_REFRESHES", 0):
            jobs = read_jobs(self._session(), options, self._jobs)
        assert isinstance(jobs, Jobs), jobs
        self._jobs = jobs
        # The exporter asks about each allocation in every second read of checks, and so as often as it reads jobs.
        check_options = CheckOptions(jobs=options, wants_nomad=True, refresh_seconds=0.0)
        checks = read_checks(self._session(), check_options, self._checks)
        assert isinstance(checks, Checks), checks
        self._checks = checks
        jobs = replace(jobs, checks=sum_checks(checks).region)
        self._judged = judge_jobs((), jobs, self._judged, self._clock().wall)
        return _findings(self._judged)

    def read_as_check(self) -> Findings:
        """Return what ``check jobs`` finds, which knows nothing of the past."""
        reader = JobReader(JobSelection(), lambda _: cast(Any, self), self._clock)
        access = RegionAccess(RegionKey("", "global"), [fleets.cluster(1)["s1"]])
        read = reader.read(access, None, self._clock() + READ_SECONDS)
        assert isinstance(read, JobsRead), read
        read = Readers(copied(self._api.cluster)).add_checks(read)
        return _findings(judge_jobs((), read.jobs, None, self._clock().wall))

    def add_checks(self, read: JobsRead) -> JobsRead:
        """Return a read with the results that ``check jobs`` finds. Time passes while it waits for a second run."""

        def sleep(seconds: float) -> None:
            # The clients run their checks again, but no event takes place, so the jobs stay as they were read.
            self._api.cluster.world.now += seconds

        reader = CheckReader(ChecksConfig(nomad=True), lambda _: cast(Any, self), self._clock, sleep)
        return reader.add_to(read, self._clock() + READ_SECONDS)

    def get(self, path: str, *_limits: object, **_options: object) -> Reply:
        """Stand in for the transport to the server."""
        response = respond(self._api, SERVER, f"GET {path}")
        headers = {name.lower().encode(): value.encode() for name, value in response.headers.items()}
        return Reply(response.status, response.body, headers)

    def _clock(self) -> Instant:
        now = self._api.cluster.world.now
        return Instant(now, now)

    def _session(self) -> Session:
        return Session(self.get, self._clock, READ_SECONDS)


def _findings(judged: JudgedJobs) -> Findings:
    assert judged.jobs.failure is None, judged.jobs.failure
    verdicts = {str(key): job.verdict for key, job in judged.by_key.items()}
    return {key: Finding(each.state, each.condition, each.cause or "") for key, each in verdicts.items()}
