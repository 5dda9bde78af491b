"""A run of ``check deployment`` without sockets, and the allocations of the job that it follows."""

from __future__ import annotations

from nomad_exporter.cli.check.jobs.deployment import DeploymentCheck
from nomad_exporter.cli.check.run import wait
from nomad_exporter.config.jobs import ChecksConfig
from nomad_exporter.jobs.report.selection import select_jobs
from nomad_sim.api.routes import NomadApi
from tests.support.job_server import START, allocation
from tests.support.sim_requests import with_clients
from tests.support.task_events import crash, running_since, task
from tests.unit.cli.check.simulated_nomad import S1, Nomad

HEALTHY = {"DeploymentStatus": {"Healthy": True}}
UNHEALTHY = {"DeploymentStatus": {"Healthy": False}}

LONG_AGO = START - 3600


class Pipeline:
    """A check of the job ``api``. Its version 0 has long been running, with one allocation."""

    def __init__(
        self, api=None, agents=(S1,), *, nomad=None, reads_checks=False, job="api", environment=None, **selected
    ):
        self.nomad = nomad or Nomad(api or NomadApi(with_clients()))
        self.nomad.checks = ChecksConfig(nomad=reads_checks)
        self.server = self.nomad.jobs
        self.server.submit("api", submitted=LONG_AGO)
        self.run(running(0, ended=LONG_AGO, **HEALTHY))
        self.progress = []
        self.check = DeploymentCheck(
            self.nomad.check(*agents, job=job, **selected),
            select_jobs(job=job, **selected),
            environment or {},
            prover=self.nomad.prover,
            connect=self.nomad.connect,
            clock=lambda: self.server.now,
            show=self.progress.append,
        )

    def run(self, *allocations):
        self.server.stir("api", *allocations)

    def ask(self):
        report = self.check.attempt(30.0)
        return report.state.name, report.reason, self.check.is_final

    def wait(self, seconds=600.0):
        """Return the last report, and the seconds until then."""
        began = self.server.now

        def sleep(pause):
            self.server.now += pause

        report = wait(
            self.check.attempt,
            lambda: self.server.now,
            sleep,
            seconds,
            is_final=lambda: self.check.is_final,
            is_doubt_passing=self.nomad.prover.is_doubt_passing,
        )
        return report, self.server.now.since(began)

    def roll_back(self):
        """Let the deployment of version 1 fail, and revert the job in the same Raft entry."""
        self.server.deploy("api", "failed", JobVersion=1, StatusDescription="Failed - rolling back to job version 0")
        self.server.submit("api", submitted=LONG_AGO)
        self.server.deployments[-1]["ModifyIndex"] = self.server.index
        self.run(looping(1, "failed", **UNHEALTHY), running(2, **HEALTHY))


def running(version, **fields):
    return allocation("running", version=version, created=version + 1, TaskStates={"main": running_since(0)}, **fields)


def looping(version, status="pending", since=0, **fields):
    main = task("pending", *crash(since, since + 1), *crash(since + 16, since + 17))
    main["Restarts"] = 2
    if status == "failed":
        main.update(State="dead", Failed=True)
    fields = {"ended": START + since + 17, **fields}
    return allocation(status, version=version, created=version + 1, TaskStates={"main": main}, **fields)
