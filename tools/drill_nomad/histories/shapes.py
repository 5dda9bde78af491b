"""The shapes of jobs, and their specifications."""

from __future__ import annotations

from dataclasses import dataclass, fields
from enum import StrEnum

from tools.drill_nomad import specs
from tools.drill_nomad.specs import SECOND, Spec

STEADY_CLIENTS = ("c1", "c2", "c3")
DRAINED_CLIENT = "drained"
MOVED_CLIENT = "moved"
TAGGED_CLIENT = "tagged"
"""The client whose meta a history can change, so that it does not suit the job of that history."""

UNFIT = "unfit"
"""A datacenter, node pool, class or value of meta that no job accepts."""

MAIN_GROUP = "main"
"""The task group that faults and scaling affect."""


class Role(StrEnum):
    """The name of a task, which says what the task is for."""

    APP = "app"
    SIDECAR = "sidecar"
    PRESTART = "prestart"
    POSTSTART = "poststart"
    POSTSTOP = "poststop"


_LIFECYCLES = {
    Role.APP: None,
    Role.SIDECAR: specs.SIDECAR,
    Role.PRESTART: specs.PRESTART,
    Role.POSTSTART: {"Hook": "poststart"},
    Role.POSTSTOP: {"Hook": "poststop"},
}

RESTARTS: dict[str, Spec] = {
    "default": {},
    "never": specs.NO_RESTART,
    "delay": specs.restart_for_ever(attempts=2, delay=10, interval=60),
    "quick": specs.restart_for_ever(attempts=3, delay=1, interval=90),
}
RESCHEDULES: dict[str, Spec] = {"default": {}, "never": specs.NO_RESCHEDULE, "constant": specs.reschedule_after(20)}

# The other end of this connection is in tasks.py. Without braces, Nomad leaves the variables to the shell.
_SCRIPT = """exec 3<>/dev/tcp/127.0.0.1/$NOMAD_META_desk
echo $NOMAD_META_incident,$NOMAD_GROUP_NAME,$NOMAD_TASK_NAME,$NOMAD_SHORT_ALLOC_ID,$NOMAD_META_release,\
$CLIENT,$NOMAD_PORT_http >&3
read -r code <&3
exit $code"""


@dataclass(frozen=True, slots=True)
class Shape:
    """What a job looks like when it is first submitted. Times are in seconds."""

    kind: str
    """One of ``service``, ``system``, ``batch`` and ``periodic``."""
    clients: tuple[str, ...] = STEADY_CLIENTS[:1]
    count: int = 1
    has_second_group: bool = False
    helpers: tuple[Role, ...] = ()
    restart: str = "default"
    reschedule: str = "default"
    check: str = ""
    """Whether the ``group`` or the ``task`` has a service with a check. Empty for a job without checks."""
    has_check_restart: bool = False
    has_template: bool = False
    shutdown_delay: int = 0
    healthy_deadline: int = 300
    health_check: str = "checks"
    max_parallel: int = 1
    canaries: int = 0
    has_auto_promote: bool = False
    has_auto_revert: bool = False
    can_overlap: bool = True
    is_short: bool = False
    """Whether the main task ends by itself. Other batch jobs work for longer than the history lasts."""

    @property
    def is_lasting(self) -> bool:
        """Whether the job is meant to serve until it is stopped."""
        return self.kind in ("service", "system")

    def __str__(self) -> str:
        words = []
        for field in fields(self):
            value = getattr(self, field.name)
            if value != field.default:
                words.append(f"{field.name}={'+'.join(value) if isinstance(value, tuple) else value}")
        return " ".join(words)


def datacenter_of(client: str) -> str:
    """Return the usual datacenter of a client.

    After each change of a client, Nomad evaluates all system jobs in its datacenter, which repairs many of their
    faults. So each client that changes often has a datacenter of its own.
    """
    return client if client in (MOVED_CLIENT, TAGGED_CLIENT) else "dc1"


def job_spec(shape: Shape, name: str, desk_port: int) -> Spec:
    """Return the release 0 of a job, whose tasks report at ``desk_port``."""
    groups = [_group(shape, name, MAIN_GROUP, shape.count)]
    if shape.has_second_group:
        groups.append(_group(shape, name, "second", 1))
    kind = shape.kind if shape.is_lasting else "batch"
    spec = specs.job(kind, *groups, Meta={"desk": str(desk_port), "release": "0"})
    spec["Datacenters"] = sorted(set(map(datacenter_of, shape.clients)))
    spec["Constraints"] = specs.on(*shape.clients)
    for target in ("${node.class}", "${meta." + name + "}"):
        spec["Constraints"].append({"LTarget": target, "Operand": "!=", "RTarget": UNFIT})
    if shape.kind != "system" and shape.clients[-1] not in STEADY_CLIENTS:
        spec["Affinities"] = [each | {"Weight": 100} for each in specs.on(shape.clients[-1])]
    if shape.kind == "periodic":
        return specs.periodic(spec, "* * * * *", ProhibitOverlap=not shape.can_overlap)
    return spec


def _group(shape: Shape, job: str, name: str, count: int) -> Spec:
    app = _task(Role.APP) | {"ShutdownDelay": shape.shutdown_delay * SECOND}
    group = specs.group(app, *map(_task, shape.helpers), name=name, Count=count)
    group |= RESTARTS[shape.restart] | RESCHEDULES[shape.reschedule]
    if shape.has_template:
        app["Templates"] = specs.variable_template(f"nomad/jobs/{job}")
    if shape.check:
        group |= specs.HTTP_PORT
        owner = group if shape.check == "group" else app
        owner["Services"] = [_service(shape, f"{job}-{name}")]
    if shape.is_lasting:
        group |= specs.update(
            shape.healthy_deadline,
            HealthCheck=shape.health_check,
            MaxParallel=shape.max_parallel,
            Canary=shape.canaries,
            AutoPromote=shape.has_auto_promote,
            AutoRevert=shape.has_auto_revert,
        )
    return group


def _task(role: Role) -> Spec:
    config = {"command": "/bin/bash", "args": ["-c", _SCRIPT]}
    task = specs.task(name=role, memory_mb=20, Config=config, Lifecycle=_LIFECYCLES[role])
    task["Env"] = {"CLIENT": "${node.unique.name}"}
    task["LogConfig"]["Disabled"] = True  # Nomad would start another process for the logs of each task.
    return task


def _service(shape: Shape, name: str) -> Spec:
    check: Spec = {"Name": "alive", "Type": "http", "Path": "/", "Interval": 10 * SECOND, "Timeout": 8 * SECOND}
    if shape.has_check_restart:
        check["CheckRestart"] = {"Limit": 3, "Grace": 20 * SECOND}
    return {"Name": name, "Provider": "nomad", "PortLabel": "http", "Checks": [check]}
