"""Runs incidents: single steps on request, or all steps with their durations.

A step builds on what the previous step has caused, such as the removal of a server. So a step can run only when the
previous step is over: when the exporter has shown everything that the step expects, or has had the time to show it.
"""

from __future__ import annotations

import asyncio
import math
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass, replace

from nomad_sim import faults, layout
from nomad_sim.api.routes import NomadApi
from nomad_sim.faults import ConflictError
from nomad_sim.incidents.api_client import call_api
from nomad_sim.incidents.describe import describe_action, describe_actions, describe_step, fill_roles
from nomad_sim.incidents.observer import Fetch, Observer
from nomad_sim.incidents.requirements import cluster_shape, missing_requirements
from nomad_sim.incidents.roles import RoleAgent, RoleMap, assign_roles, role_agent
from nomad_sim.incidents.scenario import ADD, BOOTSTRAP, Action, ApiCall, Incident, Role, Step
from nomad_sim.job_faults import JOB_FAULTS
from nomad_sim.model.agents import Agent
from nomad_sim.options import FAST_INTERVAL
from nomad_sim.repair import faults_of_nodes_and_jobs, repair_everything
from nomad_sim.runtime import ClusterServer
from nomad_sim.sockets import ListenError

Print = Callable[[str], None]

MAX_WAIT_POLLS = 10
"""For how many polls the runner waits for the exporter after the duration of a step."""

COMPLETE = "complete"
UNCONFIRMED = "ended without all checks ticked"
STOPPED = "stopped"


@dataclass(frozen=True, slots=True)
class Progress:
    """The progress of an incident: its roles, and the number of steps whose actions have all run."""

    incident: Incident
    role_map: RoleMap
    steps_done: int = 0
    stop_reason: str = ""
    """Why no further step can run, as a clause. Empty unless the incident has stopped."""

    @property
    def step(self) -> Step:
        """The step that ran last."""
        return self.incident.steps[self.steps_done - 1]

    @property
    def is_at_last_step(self) -> bool:
        return self.steps_done == len(self.incident.steps)

    @property
    def position(self) -> str:
        """``leader-killed, step 2 of 3``, or only the name before the first step."""
        if self.steps_done == 0:
            return self.incident.name
        return f"{self.incident.name}, step {self.steps_done} of {len(self.incident.steps)}"

    @property
    def stop_notice(self) -> str:
        """Why the incident has stopped, and what to do now. Empty unless the incident has stopped."""
        if not self.stop_reason:
            return ""
        return f"{self.incident.name} stopped: {self.stop_reason}. Repair everything, and start the incident again."

    def describe(self) -> list[str]:
        """Return the description of the step that ran last, and a line for each of its actions."""
        return list(describe_actions(self.step, self.role_map)) if self.steps_done else []

    def title(self, outcome: str) -> str:
        """Return the position, and the ``outcome`` of the incident unless it is empty."""
        return f"{self.position}, {outcome}" if outcome else self.position


class IncidentRunner:
    """Runs one incident at a time, and prints each step with ``print_text``.

    ``pace`` is the speed of the cluster relative to Nomad. ``fetch`` requests the pages of the exporter, if any.
    ``alert_seconds`` is the minimum duration of a step in a complete run of an incident with alerts.
    ``interval`` is the poll interval of the exporter.
    """

    def __init__(
        self,
        server: ClusterServer,
        api: NomadApi,
        pace: float,
        print_text: Print,
        fetch: Fetch | None = None,
        alert_seconds: float = 0.0,
        interval: float = FAST_INTERVAL,
    ) -> None:
        self.server = server
        self.observer = Observer(fetch, self._print_safely)
        self.progress: Progress | None = None
        self._api = api
        self._pace = pace
        self._alert_seconds = alert_seconds
        self._max_wait = MAX_WAIT_POLLS * max(interval, FAST_INTERVAL)
        self._step_deadline = 0.0
        self._print = print_text
        self._busy = asyncio.Lock()
        self._task: asyncio.Task[None] | None = None

    @property
    def is_running(self) -> bool:
        """Whether a complete run of an incident is in progress."""
        return self._task is not None and not self._task.done()

    @property
    def seconds_to_wait(self) -> int:
        """The seconds until the step that ran last is over at the latest; 0 if it is over."""
        if self.observer.has_seen_all:
            return 0
        return max(0, math.ceil(self._step_deadline - self.server.cluster.world.now))

    @property
    def outcome(self) -> str:
        """``COMPLETE``, ``UNCONFIRMED`` or ``STOPPED``. Empty until an incident has ended."""
        if self.progress is None:
            return ""
        if self.progress.stop_reason:
            return STOPPED
        if self.is_running or self.seconds_to_wait or not self.progress.is_at_last_step:
            return ""
        return COMPLETE if self._is_confirmed else UNCONFIRMED

    @property
    def _is_confirmed(self) -> bool:
        """Whether the exporter, if there is one, has shown everything that the last step expects."""
        return self.observer.has_seen_all or not self.observer.has_exporter

    @property
    def agents(self) -> Mapping[str, Agent]:
        """The agents by name, without removed ones."""
        agents = self.server.cluster.world.agents
        return {setup.full_name: agents[setup.full_name] for setup in self.server.monitored}

    async def run_step(self, incident: Incident, number: int) -> None:
        """Run one step. Raises ConflictError if it is not the next one or the cluster is not ready for it.

        The previous step must be over.
        If the cluster refuses an action of the step, stop the incident, and raise ConflictError.
        """
        self._check_free()
        async with self._busy:
            progress = self._prepare(incident) if number == 1 else self._continue(incident, number)
            await self._run_actions(progress)

    def start(self, incident: Incident, after: float = 0.0) -> None:
        """Start to run all steps after ``after`` seconds. Raises ConflictError if the cluster is not ready for them."""
        self._check_free()
        self._prepare(incident)
        # Otherwise the previous incident would count as the one that is running.
        self.progress = None
        self._task = asyncio.create_task(self._run(incident, after), name=incident.name)

    async def stop(self) -> None:
        """Stop the run in progress, if any."""
        await self._cancel_run()
        await self.observer.stop()

    async def interrupt(self, change: str) -> None:
        """Stop an unfinished incident because of a ``change`` by hand, such as ``start s1.global``.

        The text and the checks of a step hold only for a cluster that nothing but the earlier steps has changed.
        """
        async with self._busy:
            if self.progress is None or self.outcome:
                return
            reason = f'"{change}" was done by hand, so the steps no longer describe the cluster'
            self._record_stop(self.progress, reason)
            await self._cancel_run()

    async def repair(self) -> None:
        """End the incident, if any, and every fault. Raises ConflictError if the port of an agent is in use."""
        async with self._busy:
            await self.stop()
            self.progress = None
            await repair_everything(self.server)

    async def _cancel_run(self) -> None:
        if self._task:
            self._task.cancel()
            await asyncio.gather(self._task, return_exceptions=True)

    def _record_stop(self, progress: Progress, reason: str) -> str:
        """Record and print that the incident cannot go on; return the notice."""
        self.progress = replace(progress, stop_reason=reason)
        self._print_safely(self.progress.stop_notice)
        return self.progress.stop_notice

    def _check_free(self) -> None:
        if self._task is not None and self.is_running:
            raise ConflictError(f"{self._task.get_name()} is running")
        if self._busy.locked():
            raise ConflictError("a step is running")

    def _prepare(self, incident: Incident) -> Progress:
        """Return the progress before the first step. Raises ConflictError if the cluster is unsuitable or unhealthy."""
        missing = missing_requirements(incident.requirements, cluster_shape(self.agents))
        if missing:
            raise ConflictError(f"{incident.name} requires {missing}")
        active_fault = next(self._active_faults(), "")
        if active_fault:
            raise ConflictError(f"repair the cluster first ({active_fault})")
        role_map = assign_roles(self.agents)
        if Role.LEADER not in role_map or (incident.requirements.regions > 1 and Role.REMOTE_LEADER not in role_map):
            raise ConflictError("no leader; wait for an election")
        non_voters = self._non_voters()
        if non_voters:
            raise ConflictError(f"not a voter yet: {', '.join(non_voters)}; wait for autopilot")
        return Progress(incident, role_map)

    def _non_voters(self) -> list[str]:
        """Return the servers that are no voters in the Raft configuration of their region's leader."""
        servers = [agent for agent in self.agents.values() if agent.server]
        voters: set[str] = set()
        for agent in servers:
            if agent.server and agent.server.is_leader:
                voters.update(agent.server.raft.log.configuration.voters)
        return [agent.name for agent in servers if agent.setup.raft_id not in voters]

    def _active_faults(self) -> Iterator[str]:
        """Yield a text for each kind of fault that was not repaired."""
        agents = self.agents
        down = [name for name, agent in agents.items() if not agent.is_running]
        changed = [setup.full_name for setup in self.server.monitored if agents[setup.full_name].setup != setup]
        if down:
            yield f"not running: {', '.join(down)}"
        if self.server.cluster.world.partitions or self.server.cluster.world.unstable_links:
            yield "agents are partitioned"
        for name, agent in agents.items():
            problems = (*faults.server_problems(agent), *faults.client_problems(agent))
            yield from (f"{name}: {problem}" for problem in problems)
        if changed:
            yield f"changed setup: {', '.join(changed)}"
        if self._api.acl.revoked:
            yield "a token is revoked"
        yield from faults_of_nodes_and_jobs(self.server)

    def _continue(self, incident: Incident, number: int) -> Progress:
        progress = self.progress
        if progress and progress.incident is incident and progress.stop_reason:
            raise ConflictError(progress.stop_notice)
        if progress is None or progress.incident is not incident or progress.steps_done != number - 1:
            raise ConflictError(f"{incident.name} cannot run step {number} now; run its steps in order")
        if self.seconds_to_wait:
            raise ConflictError(f"step {number - 1} is not over yet; wait for up to {self.seconds_to_wait} s")
        return progress

    async def _run(self, incident: Incident, after: float) -> None:
        await asyncio.sleep(after)
        try:
            progress = self._prepare(incident)
        except ConflictError as error:
            await self.observer.stop()
            self._record_stop(Progress(incident, {}), f"step 1 was refused ({error})")
            return
        with suppress(ConflictError):  # The refusal is recorded in the progress.
            while not progress.is_at_last_step:
                progress = await self._run_actions(progress)
                await asyncio.sleep(self._duration(progress))
                # A quick cluster is ahead of the exporter's polls.
                await self.observer.wait(self._max_wait)
            ending = f"is {COMPLETE}" if self._is_confirmed else UNCONFIRMED
            self._print_safely(f"{incident.name} {ending}.")

    def _duration(self, progress: Progress) -> float:
        """Return the seconds until the next step of a complete run."""
        seconds = progress.step.duration / self._pace
        return max(seconds, self._alert_seconds) if progress.incident.alerts else seconds

    async def _run_actions(self, previous: Progress) -> Progress:
        """Run the actions of the next step and print the step; return the progress.

        If an action is refused, stop the incident without counting the step, and raise ConflictError.
        """
        await self.observer.stop()
        if previous.steps_done == 0:
            await self.observer.begin(previous.incident)
        began = time.monotonic()
        progress = replace(previous, steps_done=previous.steps_done + 1)
        for action in progress.step.actions:
            try:
                role_map = await self._run_action(action, progress.role_map)
            except ConflictError as error:
                refused = describe_action(action, progress.role_map)
                reason = f'step {progress.steps_done} was refused at "{refused}" ({error})'
                raise ConflictError(self._record_stop(previous, reason)) from None
            progress = replace(progress, role_map=role_map)
        self.progress = progress
        self._step_deadline = self.server.cluster.world.now + progress.step.duration / self._pace
        if self.observer.has_exporter:
            self._step_deadline += self._max_wait
        self._print_safely("\n".join((f"{progress.position}:", *describe_step(progress.step, progress.role_map))))
        self.observer.observe(progress.step, progress.role_map, began)
        return progress

    def _print_safely(self, text: str) -> None:
        """Print ``text``; ignore a standard output that is closed."""
        with suppress(OSError):
            self._print(text)

    async def _run_action(self, action: Action | ApiCall, role_map: RoleMap) -> RoleMap:
        """Run an action; return the roles, which may include a new server."""
        if isinstance(action, ApiCall):
            await call_api(self._api, role_map[action.role].name, action.method, fill_roles(action.path, role_map))
        elif action.fault in faults.CLUSTER_FAULTS:
            faults.inject_cluster_fault(self.server, action.fault)
        elif action.fault in JOB_FAULTS:
            faults.inject_job_fault(self.server.cluster, action.fault)
        elif action.fault in (ADD, BOOTSTRAP):
            is_first = action.fault == BOOTSTRAP
            return {**role_map, **{role: await self._add_server(is_first) for role in action.roles}}
        else:
            for role in action.roles:
                await faults.inject(self.server, role_map[role].name, action.fault)
        return role_map

    async def _add_server(self, is_first: bool) -> RoleAgent:
        """Add a server to the first region, without servers to join; return it.

        If it ``is_first``, it bootstraps a cluster of its own.
        """
        region = self.server.setups[0].region
        setup = replace(layout.new_server_setup(self.server.setups, region), retry_join=())
        if is_first:
            setup = replace(setup, bootstrap_expect=1)
        try:
            await self.server.add(setup)
        except ListenError as error:
            raise ConflictError(str(error)) from None
        return role_agent(setup, multi_region=len({known.region for known in self.server.setups}) > 1)
