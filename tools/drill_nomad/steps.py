"""The steps of which incidents consist: what an operator does, what goes wrong, and what to wait for."""

from __future__ import annotations

import json
import signal
import threading
import time
from collections.abc import Callable, Sequence
from concurrent.futures import CancelledError
from datetime import UTC, datetime, timedelta
from typing import Any
from urllib.parse import quote

from tools.drill_nomad.cluster import Cluster, DrillError
from tools.drill_nomad.outputs import READ_SECONDS
from tools.drill_nomad.specs import SECOND, SECRET, Spec, on, periodic

STEP_SECONDS = 200.0
"""How long a step waits at most."""


class Stage:
    """What the steps of one incident act on. The incident's job has the incident's ``name``."""

    def __init__(
        self, name: str, clients: Sequence[str], cluster: Cluster, state_of: Callable[[str], str], stop: threading.Event
    ) -> None:
        self.name = name
        self.clients = clients
        self.cluster = cluster
        self.state_of = state_of
        """Returns the state that the exporter reports for a job."""
        self.subjects: set[str] = set()
        """The jobs that the incident has submitted, and the agents that it has harmed."""
        self.current = name
        """The job, or its child that was launched or dispatched last."""
        self.began = 0.0
        """When the fault has begun, in a scenario with notifications."""
        self.repaired: float | None = None
        """When the repair has begun."""
        self.seen_repaired: float | None = None
        """When the exporter was first found without a problem of the incident, after the repair had begun."""
        self.seen: list[tuple[float, str]] = []
        """When the steps have seen what they expected, and its text."""
        self.misses: list[str] = []
        """What the steps have expected in vain."""
        self.folder = cluster.folder / "incidents" / name
        self.folder.mkdir(parents=True)
        (self.folder / "ok").touch()
        self._stop = stop

    def path(self, rest: str = "") -> str:
        """Return a path of Nomad's API about the current job."""
        return f"/v1/job/{quote(self.current, safe='')}{rest}"

    def allocations(self) -> list[dict[str, Any]]:
        """Return the allocations of the current job."""
        return list(self.cluster.get(self.path("/allocations")))

    def node_path(self, rest: str, client: str = "") -> str:
        """Return a path of Nomad's API about a client, by default the last of the incident's clients."""
        name = client or self.clients[-1]
        [node_id] = [node["ID"] for node in self.cluster.get("/v1/nodes") if node["Name"] == name]
        return f"/v1/node/{node_id}{rest}"

    def pause(self, seconds: float) -> None:
        """Wait. Raise ``CancelledError`` if the drill is stopped."""
        if self._stop.wait(seconds):
            raise CancelledError

    def pause_until(self, moment: float) -> None:
        """Wait until a time of the monotonic clock."""
        self.pause(moment - time.monotonic())

    def wait_until(self, what: str, condition: Callable[[], object]) -> None:
        """Wait until the condition is true. Raise ``DrillError`` if that takes too long."""
        deadline = time.monotonic() + STEP_SECONDS
        while not condition():
            if time.monotonic() > deadline:
                raise DrillError(f"waited {STEP_SECONDS:g}s in vain until {what}")
            self.pause(1.0)


Step = Callable[[Stage], object]


def submit(spec: Spec, suffix: str = "") -> Step:
    """Return the step that submits the incident's job, or with a ``suffix`` another job on the same clients."""

    def step(stage: Stage) -> None:
        meta = {"incident": stage.name, "folder": str(stage.folder), "closed_port": str(stage.cluster.ports.closed)}
        own_fields = {"ID": stage.name + suffix, "Constraints": on(*stage.clients)}
        stage.subjects.add(stage.name + suffix)
        stage.cluster.put("/v1/jobs", {"Job": own_fields | spec | {"Meta": meta | spec.get("Meta", {})}})

    return step


def submit_daily(spec: Spec) -> Step:
    """Return the step that submits a job which is due in a few seconds, and then not for a day."""

    def step(stage: Stage) -> None:
        due = datetime.now(UTC) + timedelta(seconds=15)
        submit(periodic(spec, f"{due.second} {due.minute} {due.hour} * * * *"))(stage)

    return step


def launch(stage: Stage) -> None:
    """Force a run of a periodic job, or of the dispatched schedule that the run before belongs to."""
    stage.pause(1.1)  # The ID of a run has its time in whole seconds.
    stage.current = stage.current.partition("/periodic-")[0]
    evaluation = stage.cluster.put(stage.path("/periodic/force"))["EvalID"]
    stage.current = stage.cluster.get(f"/v1/evaluation/{evaluation}")["JobID"]


def stop_runs(stage: Stage) -> None:
    """Stop the runs of a periodic job that have not ended."""
    for run in stage.cluster.get(f"/v1/jobs?prefix={stage.name}/"):
        if run["Status"] != "dead":
            stage.cluster.shell(f"nomad job stop -detach {run['ID']}")


def dispatch(stage: Stage) -> None:
    """Dispatch a parameterized job."""
    stage.current = stage.cluster.put(f"/v1/job/{stage.name}/dispatch", {})["DispatchedJobID"]


def nomad(arguments: str) -> Step:
    """Return the step that runs ``nomad``. In the arguments, ``{job}`` stands for the incident's job."""
    return lambda stage: stage.cluster.shell("nomad " + arguments.format(job=stage.name))


def restart_allocation(stage: Stage) -> None:
    """Restart the tasks of the job's only allocation."""
    [allocation] = stage.allocations()
    stage.cluster.shell(f"nomad alloc restart {allocation['ID']}")


def change_variable(stage: Stage) -> None:
    """Give the job's own Nomad variable a new value."""
    stage.cluster.put(f"/v1/var/nomad/jobs/{stage.name}", {"Items": {"value": str(time.time())}})


def break_job(stage: Stage) -> None:
    """Remove the file ``ok``, for which the job's scripts and checks look."""
    (stage.folder / "ok").unlink()


def mend_job(stage: Stage) -> None:
    """Put the file ``ok`` back."""
    (stage.folder / "ok").touch()


def drain(stage: Stage) -> None:
    """Drain the incident's last client with a short deadline, and wait until nothing runs there."""
    stage.cluster.put(stage.node_path("/drain"), {"DrainSpec": {"Deadline": 3 * SECOND}})
    path = stage.node_path("/allocations")
    stage.wait_until(
        "the client is empty", lambda: all(each["ClientStatus"] != "running" for each in stage.cluster.get(path))
    )


def make_ineligible(stage: Stage) -> None:
    """Keep new allocations away from the incident's last client."""
    stage.cluster.put(stage.node_path("/eligibility"), {"Eligibility": "ineligible"})


def kill_client(stage: Stage) -> None:
    """Kill the agent of the incident's last client, and wait until the server has noticed."""
    stage.cluster.programs[stage.clients[-1]].stop(signal.SIGKILL)
    path = stage.node_path("")
    stage.wait_until("the client is missed", lambda: stage.cluster.get(path)["Status"] != "ready")


def collect_runs(stage: Stage) -> None:
    """Force Nomad's garbage collection until the runs of a periodic job are gone."""

    def collect() -> bool:
        stage.cluster.put("/v1/system/gc")
        return not stage.cluster.get(f"/v1/jobs?prefix={stage.name}/")

    stage.wait_until("the runs are collected", collect)


def pause(seconds: float) -> Step:
    """Return the step that waits for so long."""
    return lambda stage: stage.pause(seconds)


def until_running(count: int = 1) -> Step:
    """Return the step that waits until exactly so many allocations of the current job run."""

    def step(stage: Stage) -> None:
        def running() -> int:
            return sum(allocation["ClientStatus"] == "running" for allocation in stage.allocations())

        stage.wait_until(f"{count} allocations run", lambda: running() == count)

    return step


def until_restarted(times: int) -> Step:
    """Return the step that waits until the task ``app`` runs after so many restarts."""

    def has_restarted(stage: Stage) -> bool:
        [allocation] = stage.allocations()
        app = allocation["TaskStates"]["app"]
        return bool(app["Restarts"] == times and app["State"] == "running")

    return lambda stage: stage.wait_until(f"restart {times} is over", lambda: has_restarted(stage))


def until_ended(stage: Stage) -> None:
    """Wait until the current job is dead."""
    stage.wait_until("the job has ended", lambda: stage.cluster.get(stage.path())["Status"] == "dead")


def until_deployment(status: str, version: int = 0) -> Step:
    """Return the step that waits until the job's newest deployment has this status and version."""

    def is_reached(stage: Stage) -> bool:
        deployment = stage.cluster.get(stage.path("/deployment")) or {}
        return (deployment.get("Status"), deployment.get("JobVersion")) == (status, version)

    return lambda stage: stage.wait_until(f"deployment {version} is {status}", lambda: is_reached(stage))


def until_secret_is_in_events(stage: Stage) -> None:
    """Wait until Nomad shows the secret, because only then could the exporter pass it on."""
    stage.wait_until("an event has the secret", lambda: SECRET in json.dumps(stage.allocations()))


def until_reported(state: str) -> Step:
    """Return the step that waits until the exporter reports this state, and has read the job once more."""

    def step(stage: Stage) -> None:
        stage.wait_until(f"the exporter says {state}", lambda: stage.state_of(stage.name) == state)
        stage.pause(READ_SECONDS)

    return step


def deploy(spec: Spec) -> tuple[Step, ...]:
    """Return the steps that submit a service, and wait until Nomad and the exporter find it healthy."""
    return submit(spec), until_deployment("successful"), until_reported("running")
