"""What operators do to a job, and what breaks. An action raises ``DrillError`` if it is not possible at the moment."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from functools import partial
from typing import NamedTuple

from tools.drill_nomad import steps
from tools.drill_nomad.agents import CLIENT_MEMORY_MB
from tools.drill_nomad.cluster import DrillError
from tools.drill_nomad.histories.shapes import MAIN_GROUP, TAGGED_CLIENT, UNFIT
from tools.drill_nomad.histories.world import Harm, World
from tools.drill_nomad.specs import Spec, on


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


def _rename_group(subject: Subject) -> None:
    """Submit the first specification with another name for its main group, which no fault then affects."""
    main, *others = subject.spec["TaskGroups"]
    groups = [main | {"Name": "renamed"}, *others]
    _update(subject._replace(spec=subject.spec | {"TaskGroups": groups}))


def _add_group(subject: Subject) -> None:
    job = _current(subject)
    job["TaskGroups"].append(subject.spec["TaskGroups"][0] | {"Name": "added", "Count": 1})
    subject.stage.cluster.put("/v1/jobs", {"Job": job})


def _remove_group(subject: Subject) -> None:
    job = _current(subject)
    del job["TaskGroups"][0]
    subject.stage.cluster.put("/v1/jobs", {"Job": job})


def _constrain(selection: slice, subject: Subject) -> None:
    """Allow only a ``selection`` of the job's clients."""
    clients = subject.stage.clients[selection] or [UNFIT]
    job = _current(subject)
    job["Constraints"][:1] = on(*clients)
    subject.stage.cluster.put("/v1/jobs", {"Job": job})


def _tag_client(subject: Subject, *, is_fit: bool) -> None:
    stage = subject.stage
    node = stage.cluster.get(stage.node_path("", TAGGED_CLIENT))
    value = "fit" if is_fit else UNFIT
    stage.cluster.shell(f"nomad node meta apply -node-id {node['ID']} {stage.name}={value}")
    subject.world.unfit_clients = frozenset() if is_fit else frozenset({TAGGED_CLIENT})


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
    """Return the IDs of the running allocations of the main group, beginning with those on the job's last client."""

    def rank(allocation: Spec) -> tuple[bool, str, int]:
        return allocation["NodeName"] != subject.stage.clients[-1], allocation["Name"], allocation["CreateIndex"]

    running = [
        each["ID"]
        for each in sorted(subject.stage.allocations(), key=rank)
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
    "rename-group": _rename_group,
    "add-group": _add_group,
    "remove-group": _remove_group,
    "allow-no-client": partial(_constrain, slice(0)),
    "allow-one-client": partial(_constrain, slice(1)),
    "allow-all-clients": partial(_constrain, slice(None)),
    "make-client-unfit": partial(_tag_client, is_fit=False),
    "make-client-fit": partial(_tag_client, is_fit=True),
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
