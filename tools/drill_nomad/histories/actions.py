"""What operators do to a job, and what breaks. An action raises ``DrillError`` if it is not possible at the moment."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from functools import partial
from typing import NamedTuple

from tools.drill_nomad import steps
from tools.drill_nomad.agents import CLIENT_MEMORY_MB
from tools.drill_nomad.cluster import DrillError
from tools.drill_nomad.histories.shapes import MAIN_GROUP
from tools.drill_nomad.histories.world import Harm, World
from tools.drill_nomad.specs import Spec


class Subject(NamedTuple):
    """The job that the actions of one history act on."""

    stage: steps.Stage
    world: World
    spec: Spec
    releases: Iterator[int]
    """The numbers that no release has had yet."""


def _submit(subject: Subject) -> None:
    steps.change_variable(subject.stage)
    steps.submit(subject.spec)(subject.stage)


def _update(subject: Subject, fault: str = "") -> None:
    release = next(subject.releases)
    if fault:
        subject.world.harms += (Harm(fault, release=release),)
    meta = subject.spec["Meta"] | {"release": str(release)}
    steps.submit(subject.spec | {"Meta": meta})(subject.stage)


def _update_too_large(subject: Subject) -> None:
    job = _current(subject)
    job["Meta"]["release"] = str(next(subject.releases))
    job["TaskGroups"][0]["Tasks"][0]["Resources"]["MemoryMB"] = 2 * CLIENT_MEMORY_MB
    subject.stage.cluster.put("/v1/jobs", {"Job": job})


def _update_in_place(subject: Subject) -> None:
    job = _current(subject)
    job["Priority"] += 1
    subject.stage.cluster.put("/v1/jobs", {"Job": job})


def _stop(subject: Subject) -> None:
    subject.stage.cluster.delete(subject.stage.path())


def _start(subject: Subject) -> None:
    subject.stage.cluster.put("/v1/jobs", {"Job": _current(subject) | {"Stop": False}})


def _revert(subject: Subject) -> None:
    _put(subject, "/revert", JobVersion=_current(subject)["Version"] - 1)


def _scale(subject: Subject, count: str) -> None:
    _put(subject, "/scale", Count=int(count), Target={"Group": MAIN_GROUP})


def _reschedule(subject: Subject) -> None:
    _put(subject, "/evaluate", EvalOptions={"ForceReschedule": True})


def _steer_deployment(verb: str, subject: Subject, **fields: object) -> None:
    stage = subject.stage
    deployment = stage.cluster.get(stage.path("/deployment"))
    if not deployment:
        raise DrillError("the job has no deployment")
    stage.cluster.put(f"/v1/deployment/{verb}/{deployment['ID']}", {"DeploymentID": deployment["ID"], **fields})


def _restart(subject: Subject) -> None:
    for allocation in _running_allocations(subject):
        subject.stage.cluster.put(f"/v1/client/allocation/{allocation}/restart", {})


def _stop_allocation(subject: Subject) -> None:
    subject.stage.cluster.put(f"/v1/allocation/{_running_allocations(subject)[0]}/stop")


def _break(subject: Subject, fault: str) -> None:
    subject.world.harms += (Harm(fault),)


def _break_one(subject: Subject, fault: str) -> None:
    short_id, _, _ = _running_allocations(subject)[0].partition("-")
    subject.world.harms += (Harm(fault, allocation=short_id),)


def _repair(subject: Subject) -> None:
    subject.world.harms = ()


def _current(subject: Subject) -> Spec:
    return dict(subject.stage.cluster.get(subject.stage.path()))


def _put(subject: Subject, rest: str, **fields: object) -> None:
    subject.stage.cluster.put(subject.stage.path(rest), {"JobID": subject.stage.name, **fields})


def _running_allocations(subject: Subject) -> list[str]:
    running = [
        each["ID"]
        for each in sorted(subject.stage.allocations(), key=lambda each: (each["Name"], each["CreateIndex"]))
        if (each["TaskGroup"], each["DesiredStatus"], each["ClientStatus"]) == (MAIN_GROUP, "run", "running")
    ]
    if not running:
        raise DrillError("no allocation runs")
    return running


ACTIONS: dict[str, Callable[..., None]] = {
    "submit": _submit,
    "update": _update,
    "update-in-place": _update_in_place,
    "update-too-large": _update_too_large,
    "promote": partial(_steer_deployment, "promote", All=True),
    "pause": partial(_steer_deployment, "pause", Pause=True),
    "fail": partial(_steer_deployment, "fail"),
    "revert": _revert,
    "scale": _scale,
    "stop": _stop,
    "start": _start,
    "restart": _restart,
    "reschedule": _reschedule,
    "stop-allocation": _stop_allocation,
    "change-template": lambda subject: steps.change_variable(subject.stage),
    "break": _break,
    "break-one": _break_one,
    "repair": _repair,
}
"""Each action takes the subject, and the further words of a step's command."""
