"""The demo in simulated time: its own cluster, runner of incidents and exporter configuration, but no sockets."""

from __future__ import annotations

import json
from collections.abc import Coroutine, Mapping, Sequence
from pathlib import Path

from nomad_exporter.app.exporter import Exporter
from nomad_exporter.config.model import Config
from nomad_exporter.problems.record.record import Record
from nomad_sim import layout
from nomad_sim.faults import EXPORTER_TOKEN, inject, inject_job_fault
from nomad_sim.incidents.runner import IncidentRunner
from nomad_sim.incidents.scenario import Incident, Role
from nomad_sim.model.agents import Agent
from nomad_sim.model.cluster import Cluster
from nomad_sim.model.timing import Timing
from nomad_sim.options import ROOM_PAUSE, Options
from nomad_sim.processes import Credentials, write_exporter_config
from nomad_sim.run import CLUSTER_AGE_SECONDS
from nomad_sim.runtime import ClusterServer
from nomad_sim.setup import Setup
from tests.simulation.configuration import load_file
from tests.simulation.datacenter import Datacenter
from tests.simulation.exporter import respond, simulated_runtime
from tests.simulation.history import History
from tests.simulation.incidents.check import run_check
from tests.simulation.loop import Loop
from tests.support.clusters import FEWER_MESSAGES
from tests.support.incident_checks import Findings, Names
from tests.support.sim_requests import JOB_READER, MONITOR


class SimulatedDemo:
    """A demo with these ``options``, from its start until ``stop``. The exporter's files are written to ``folder``.

    ``more_config`` has further sections of the exporter's configuration file. ``start`` is a Unix time.
    """

    def __init__(
        self,
        options: Options,
        folder: Path,
        timing: Timing = FEWER_MESSAGES,
        more_config: Mapping[str, object] | None = None,
        start: float = 0.0,
    ) -> None:
        self.options = options
        self._more_config = more_config or {}
        self._folder = folder
        self.cluster = Cluster(layout.setups(options, None), timing, options.seed, start)
        self.cluster.advance(start + CLUSTER_AGE_SECONDS)
        self.datacenter = Datacenter(History(chance=options.seed), self.cluster)
        self._api = self.datacenter.api

        self._server = _ServerWithoutSockets(self._api, lambda: self.now, {EXPORTER_TOKEN: MONITOR})
        self._server.on_change = self._reload_exporter
        self._runner = IncidentRunner(self._server, self._api, options.pace, print)
        self._start_exporter()

    @property
    def now(self) -> float:
        """The simulated time in seconds."""
        return self.cluster.world.now

    @property
    def agents(self) -> Mapping[str, Agent]:
        """The true state of each monitored agent, by its name in the exporter."""
        has_regions = self.options.regions > 1
        return {layout.exporter_name(agent.setup, has_regions): agent for agent in self._runner.agents.values()}

    def run_step(self, incident: Incident, number: int) -> Mapping[Role, Names]:
        """Apply the faults of a step, and return the agent in each role. No time passes."""
        _run_without_waiting(self._runner.run_step(incident, number))
        assert self._runner.progress
        role_map = self._runner.progress.role_map
        return {role: Names(holder.agent, holder.member) for role, holder in role_map.items()}

    def do(self, name: str, fault: str) -> None:
        """Apply a fault to an agent, or to ``jobs``, as a request to the demo's control page does. No time passes."""
        if name == "jobs":
            inject_job_fault(self.cluster, fault)
        else:
            _run_without_waiting(inject(self._server, self.agents[name].name, fault))

    def repair(self) -> None:
        """Repair everything, as the button of the control page does. No time passes."""
        _run_without_waiting(self._runner.repair())

    def pass_time(self, seconds: float) -> None:
        """Let the cluster and the exporter run."""
        self._loop.run_until(self.now + seconds)

    def get(self, target: str, **headers: str) -> tuple[int, str]:
        """Return the status and the body of the exporter's response to a path and a query."""
        response = respond(self._exporter, self._loop.clock, target, **headers)
        # The real server counts each request.
        self._exporter.self_metrics.requests.count(target.partition("?")[0], response.status_code, 0.0)
        return response.status_code, response.body.decode()

    def update_record(self) -> None:
        """Let the exporter find its problems now, instead of at its next tick. No time passes."""
        self._exporter._tick()  # Only the schedule calls this otherwise.

    def record(self) -> Record:
        """Return the exporter's record of problems."""
        return self._exporter.app_state.record(self._loop.clock())

    def check(self, question: str) -> Findings:
        """Return what the command ``check`` finds with the exporter's configuration. No time passes."""
        return run_check(self._api, self._load_config(), question)

    def restart_exporter(self) -> None:
        """End the exporter, and start one that knows nothing of the past. No time passes."""
        self.stop()
        self._start_exporter()

    def stop(self) -> None:
        """End the exporter with all its requests."""
        self._loop.close()

    def _start_exporter(self) -> None:
        self._loop = Loop(self.now, self.datacenter.advance)
        runtime = simulated_runtime(self._loop, self.datacenter)
        self._exporter = Exporter(self._load_config(), self._load_config, runtime=runtime, room_pause=ROOM_PAUSE)
        self._exporter.start()

    def _load_config(self) -> Config:
        credentials = Credentials()
        if self.options.acl:
            token_file = self._folder / "token"
            token_file.write_text(MONITOR)
            jobs_token_file = self._folder / "jobs-token"
            jobs_token_file.write_text(JOB_READER)
            credentials = Credentials(token_file=str(token_file), jobs_token_file=str(jobs_token_file))
        file = write_exporter_config(self.options, self._server.monitored, credentials, self._folder)
        file.write_text(json.dumps({**json.loads(file.read_text()), **self._more_config}))
        return load_file(file)

    def _reload_exporter(self, monitored: Sequence[Setup]) -> None:
        self._exporter.reload()


class _NoListener:
    """Stands in for the HTTP server of an agent. The simulated transport calls the agent's API directly."""

    async def start(self) -> None:
        pass

    async def stop(self) -> None:
        pass


class _ServerWithoutSockets(ClusterServer):
    def _create_listener(self, setup: Setup) -> _NoListener:
        return _NoListener()


def _run_without_waiting(coroutine: Coroutine[object, None, None]) -> None:
    """Run a coroutine to its end. There is no event loop, so the coroutine cannot wait for real time or a socket."""
    try:
        coroutine.send(None)
    except StopIteration:
        return
    coroutine.close()
    raise AssertionError("an action of an incident must not wait")
