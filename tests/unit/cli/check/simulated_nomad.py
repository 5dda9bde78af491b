"""A simulated Nomad without sockets, for the checks that read jobs."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from datetime import UTC, datetime
from email.utils import formatdate
from pathlib import Path

from nomad_exporter.base.clock import Instant
from nomad_exporter.cli.check.jobs.checks import CheckReader
from nomad_exporter.cli.check.jobs.client_health import ClientPoller
from nomad_exporter.cli.check.jobs.proofs import Prover
from nomad_exporter.cli.check.jobs.run import JobsCheck
from nomad_exporter.cli.check.selection import Selection
from nomad_exporter.config.jobs import ChecksConfig
from nomad_exporter.discovery.trust import Seed
from nomad_exporter.jobs.report.answer import JobsReport
from nomad_exporter.jobs.report.selection import select_jobs
from nomad_exporter.nomad.agent import Address, Agent, Credentials
from nomad_exporter.nomad.client.tls import Certificates
from nomad_exporter.nomad.failures import Failure
from nomad_exporter.nomad.reply import Reply
from nomad_sim.api.routes import NomadApi
from tests.support.answers import REFUSED
from tests.support.job_server import DENIED, START, JobServer, json_reply
from tests.support.sim_requests import respond

S1, S2, S3, C1 = "s1.global", "s2.global", "s3.global", "c1"

AUTOPILOT = "/v1/operator/autopilot/health"

JOBS_TOKEN = Credentials(jobs_token_file=Path("jobs.token"))


def listed(name: str, **changed: object) -> Agent:
    return replace(Agent(name, Address("http", name, 4646)), **changed)


class Nomad:
    """Simulated agents, whose requests about jobs a ``JobServer`` answers. It has the running service ``web``."""

    def __init__(self, api: NomadApi) -> None:
        self.api = api
        self.jobs = JobServer()
        self.jobs.put("web", wanted=2)
        self.faults: dict[str, Mapping[str, Reply | Failure]] = {}
        """For an agent's name, the reply or the failure for the paths that contain a text."""
        self.requests: list[tuple[str, str]] = []
        self.warnings: list[str] = []
        self.clock_ahead = 0.0
        self.checks = ChecksConfig()
        self.elected = START - 86400
        self.seeds: list[Seed] = []
        """The seeds whose rules apply to the addresses of clients."""
        self.prover = Prover(ClientPoller(self.seeds, 4.0, self.connect, self.clock), self.connect, self.clock)

    def clock(self) -> Instant:
        return self.jobs.now.skewed(self.clock_ahead)

    def check(self, *agents: Agent | str, **selected: str) -> JobsCheck:
        configured = [listed(agent) if isinstance(agent, str) else agent for agent in agents]

        return JobsCheck(
            Selection(configured, (), frozenset()),
            select_jobs(**selected),
            poll_timeout=4.0,
            checks=CheckReader(self.checks, self.connect, lambda: self.jobs.now, sleep=self._sleep),
            prover=self.prover,
            connect=self.connect,
            clock=self.clock,
            warn=self.warnings.append,
        )

    def connect(self, agent: Agent) -> _Transport:
        return _Transport(self, agent.name)

    def _sleep(self, seconds: float) -> None:
        self.jobs.now += seconds

    def ask(self, *agents: Agent | str, **selected: str) -> JobsReport:
        return self.check(*agents, **selected).attempt(30.0)

    def deny_all_but_jobs(self) -> None:
        for name in self.api.cluster.world.agents:
            self.faults[name] = {"/v1/agent/self": DENIED, "/v1/agent/members": DENIED}

    def stop(self, name: str) -> None:
        self.faults[name] = {"/": REFUSED}

    def asked_for_jobs(self) -> set[str]:
        return {name for name, path in self.requests if path.startswith("/v1/job")}


class _Transport:
    certificates = Certificates()
    closures = 0
    token = None

    def __init__(self, nomad: Nomad, name: str) -> None:
        self._nomad = nomad
        self._name = name

    def get(self, path: str, seconds: float, body_limit: int, **options: bool) -> Reply | Failure:
        self._nomad.requests.append((self._name, path))
        for text, fault in self._nomad.faults.get(self._name, {}).items():
            if text in path:
                return fault
        date = {b"date": formatdate(self._nomad.jobs.now.wall, usegmt=True).encode()}
        if path == AUTOPILOT:
            server = {"StableSince": datetime.fromtimestamp(self._nomad.elected, UTC).isoformat()}
            return replace(json_reply({"Healthy": True, "Servers": [server]}), headers=date)
        if not path.startswith(("/v1/agent/", "/v1/status/", "/v1/regions")):
            return self._nomad.jobs.send(path, seconds, body_limit, **options)
        response = respond(self._nomad.api, self._name, f"GET {path}")
        return Reply(response.status, response.body, date)

    def close(self) -> None:
        """Do nothing, because there is no socket."""
