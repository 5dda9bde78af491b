"""The table of the scenarios with faults."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace

from tools.drill_nomad.agents import CLIENT_MEMORY_MB
from tools.drill_nomad.alerts import machines
from tools.drill_nomad.alerts.machines import power_off, power_on, reboot
from tools.drill_nomad.alerts.notifications import PAGER, TEAM, TICKETS, ExpectedMessages
from tools.drill_nomad.alerts.scenario import THREE_SERVERS, AlertIncident, Scenario
from tools.drill_nomad.incidents import INCIDENTS
from tools.drill_nomad.specs import Spec, batch, group, job, parameterized, periodic, service, task, variable_template
from tools.drill_nomad.steps import (
    Stage,
    Step,
    change_variable,
    deploy,
    dispatch,
    launch,
    mend_job,
    nomad,
    pause,
    stop_runs,
    submit,
    until_ended,
)

REBOOT_OR_FAULT_SECONDS = 300.0
"""The deadline for a fault that at first looks like normal work, such as a reboot."""

SLOW_OR_STUCK_SECONDS = 540.0
"""The deadline for work that does not end. Nothing but the time tells such work from slow work."""

OUTAGE_OR_RESTART_SECONDS = 360.0
"""The deadline for an outage of the exporter. The rule waits for five minutes."""

_SPARE_CLIENTS = ("spare-1", "spare-2", "spare-3")
"""With these, one dead client is not a large part of the cluster."""

_INCIDENTS = {incident.name: incident for incident in INCIDENTS}

_FIXED_TASK = task(Env={"VERSION": "fixed"})
_SUBMIT_FIX = submit(service(_FIXED_TASK))
_FIXED_BATCH = batch(task("true"))


def _of_job(
    name: str, cause: str, *until_fault: Step, within: float = 180.0, repair: tuple[Step, ...] = (_SUBMIT_FIX,)
) -> AlertIncident:
    """Return an incident of the scenario ``reports``, whose notification names the job and matches ``cause``."""
    incident = _INCIDENTS[name]
    return AlertIncident(
        name,
        ExpectedMessages({TICKETS: (name, cause)}, within, subject=name, cause=cause),
        steps=(*incident.steps, *until_fault),
        before=incident.before,
        repair=repair,
        clients=incident.clients,
        min_version=incident.min_version,
    )


def _of_no_fault(name: str) -> AlertIncident:
    """Return an incident of the scenario ``reports`` that notifies nobody."""
    return replace(_of_job(name, "", repair=()), expected_messages=ExpectedMessages())


def _many(spec: Spec, count: int) -> tuple[Step, ...]:
    """Return the steps that submit so many jobs, of which one is critical and one belongs to a team."""
    jobs: Mapping[str, Spec] = {
        "-critical": spec,
        "-team": spec | {"Meta": {"team": TEAM}},
        **{f"-{number:02}": spec for number in range(1, count - 1)},
    }
    return tuple(submit(each, suffix) for suffix, each in jobs.items())


def _told_about_many(name: str, count: int, cause: str, within: float = 180.0) -> ExpectedMessages:
    """Return that each receiver hears of its own jobs among ``_many``, and of their common cause."""
    others = (f"{name}-{number:02}" for number in range(1, count - 1))
    texts = {TICKETS: (cause, *others), PAGER: (cause, f"{name}-critical"), TEAM: (cause, f"{name}-team")}
    return ExpectedMessages(texts, within)


def _until_all_run(stage: Stage) -> None:
    jobs = stage.subjects.difference(stage.clients)
    stage.wait_until("all jobs run", lambda: all(stage.state_of(name) == "running" for name in jobs))


_EXITS = "exited with code 1"

_LASTING_FAULTS = (
    _of_job("exit-code", "code 3"),
    _of_job("crash-and-reschedule", "code 2"),
    _of_job("one-of-three-allocations", _EXITS, repair=(submit(service(_FIXED_TASK, Count=3)),)),
    _of_job("new-version-too-big", "memory"),
    _of_job("run-fails", _EXITS, repair=(mend_job, launch)),
)
"""Faults with different alerts, which must outlast a gap in the monitoring."""

_NEEDS_VARIABLE = service(_FIXED_TASK | {"Templates": variable_template("nomad/jobs/variable-missing")})
"""The repair needs a new version as well as the variable, because the first deployment has failed by then."""

JOBS = Scenario(
    "jobs",
    (
        *_LASTING_FAULTS,
        _of_job("crash-every-40s", _EXITS, pause(40)),
        _of_job("crash-every-40s-in-place", _EXITS, pause(40), repair=(mend_job,)),
        _of_job("port-in-use", _EXITS),
        _of_job("artifact-missing", "could not download an artifact"),
        _of_job("one-of-two-groups", _EXITS, repair=(submit(job("service", group(name="web"), group(name="worker"))),)),
        _of_job("leader-ends", "code 0"),
        _of_job("sidecar-crashes", "proxy"),
        _of_job("check-restart", "check failed", pause(30)),  # The third failed check restarts the task.
        _of_job("typo-in-new-version", "driver could not start"),
        replace(
            _of_job("system-fails-on-one-node", _EXITS, repair=(submit(job("system", group())),)),
            expected_messages=ExpectedMessages(
                {TICKETS: ("system-fails-on-one-node", "second")}, subject="system-fails-on-one-node", cause=_EXITS
            ),
        ),
        _of_job(
            "variable-missing",
            "task app on shared waits",
            repair=(change_variable, submit(_NEEDS_VARIABLE)),
        ),
        _of_job("prestart-hangs", "migrate", within=SLOW_OR_STUCK_SECONDS),
        _of_job("volume-missing", "provide the volumes"),
        _of_job("node-pool-empty", "node pool"),
        _of_job("canary-never-healthy", "was not healthy in time"),
        _of_job("batch-fails", _EXITS, until_ended, repair=(submit(_FIXED_BATCH),)),
        _of_job(
            "run-hangs",
            "has not ended",
            within=SLOW_OR_STUCK_SECONDS,
            repair=(submit(periodic(_FIXED_BATCH, "* * * * *", ProhibitOverlap=True)), stop_runs),
        ),
        _of_job("dispatched-run-fails", _EXITS, repair=(submit(parameterized(_FIXED_BATCH)), dispatch)),
        AlertIncident(
            "critical-job-stopped",
            ExpectedMessages({PAGER: ("critical-job-stopped", "has stopped it")}),
            before=deploy(service()),
            steps=(nomad("job stop -detach {job}"),),
            repair=(submit(service()),),
        ),
        _of_no_fault("stopped"),
        _of_no_fault("crash-heals"),
        _of_no_fault("healthy"),
    ),
    critical_jobs=("critical-job-stopped",),
)

PREEMPTION = Scenario(
    "preemption", (_of_job("preempted", "higher priority", repair=(nomad("job stop -detach {job}-rival"),)),)
)


def _stranded(count: int) -> AlertIncident:
    """Return the incident in which a client dies, and so many jobs can run nowhere else."""
    # The pager and the team get only the alert about their job, so that job is their subject.
    subject = "(?i)client doomed|stranded-critical|stranded-team"
    return AlertIncident(
        "stranded",
        replace(_told_about_many("stranded", count, "doomed"), subject=subject, cause="doomed"),
        before=(*_many(service(), count), _until_all_run),
        steps=(power_off("doomed"),),
        repair=(power_on("doomed"),),
        clients=("doomed",),
    )


DEAD_CLIENT = Scenario(
    "dead-client", (_stranded(20),), other_clients=_SPARE_CLIENTS, critical_jobs=("stranded-critical",)
)

_FILL_CLIENT = deploy(service(task(memory_mb=CLIENT_MEMORY_MB - 200)))
_NEEDS_ROOM = service(task(memory_mb=500))
_MAKE_ROOM = submit(service(task(memory_mb=64)))

FULL_CLUSTER = Scenario(
    "full-cluster",
    (
        AlertIncident(
            "no-room",
            _told_about_many("no-room", 6, "memory"),
            before=_FILL_CLIENT,
            steps=_many(_NEEDS_ROOM, 6),
            repair=(_MAKE_ROOM,),
        ),
    ),
    critical_jobs=("no-room-crit*",),  # Without the wildcard, the job would be missed before it is submitted.
)

BROKEN_DRIVER = Scenario(
    "broken-driver",
    (
        AlertIncident(
            "no-driver",
            _told_about_many("no-driver", 6, "docker"),
            before=(
                # With preemption, Nomad's evaluations do not say that a driver is missing.
                nomad("operator scheduler set-config -preempt-service-scheduler=false"),
                machines.until_docker_is_healthy,
            ),
            steps=(machines.break_docker,),
            after=(
                machines.until_docker_is_unhealthy,
                *_many(service(task(Driver="docker", Config={"image": "app"})), 6),
            ),
            # The stand-in for Docker runs no container, so the jobs also get another driver.
            repair=(*_many(service(), 6), machines.mend_docker),
        ),
    ),
    docker_clients=("shared",),
    critical_jobs=("no-driver-crit*",),
)

_IDLE_CLIENT_DIES = AlertIncident(
    "idle-client-dies",
    ExpectedMessages({TICKETS: ("doomed",)}, REBOOT_OR_FAULT_SECONDS, subject="doomed"),
    steps=(power_off("doomed"),),
    repair=(power_on("doomed"),),
    clients=("doomed",),
)

IDLE_CLIENT = Scenario("idle-client", (_IDLE_CLIENT_DIES,), other_clients=_SPARE_CLIENTS)

_SERVER_DIES = AlertIncident(
    "server-dies",
    ExpectedMessages({TICKETS: ("server-3", "no other server may stop")}, REBOOT_OR_FAULT_SECONDS, subject="server-3"),
    before=(machines.until_servers_are_healthy,),
    steps=(power_off("server-3"),),
    repair=(power_on("server-3"),),
)

DEAD_SERVER = Scenario(
    "dead-server",
    (replace(_SERVER_DIES, name="leader-dies", before=(machines.make_leader("server-3"),)),),
    minutes=22,  # The slowest alerts about the same fault wait for 20 minutes.
    servers=THREE_SERVERS,
)

_UNTIL_JOBS_ARE_NOTIFIED = pause(200)
_UNTIL_CLIENT_IS_MISSED = 45
_OUTAGE_SECONDS = 420

NO_LEADER = Scenario(
    "no-leader",
    (
        *_LASTING_FAULTS,
        AlertIncident(
            "two-servers-die",
            ExpectedMessages({TICKETS: ("server-2", "server-3")}, REBOOT_OR_FAULT_SECONDS),
            steps=(_UNTIL_JOBS_ARE_NOTIFIED, power_off("server-2", "server-3")),
            repair=(power_on("server-2", "server-3"),),
            lasts=_OUTAGE_SECONDS,
        ),
        AlertIncident(
            "quorum-lost",
            ExpectedMessages({PAGER: ("no quorum",)}, subject="quorum"),
            steps=(_UNTIL_JOBS_ARE_NOTIFIED,),
            repair=(machines.until_servers_are_healthy,),
            lasts=_OUTAGE_SECONDS,
        ),
    ),
    minutes=15,  # The jobs stay broken until the all-clear about the quorum has come.
    servers=THREE_SERVERS,
)

RESTARTS = Scenario(
    "restarts",
    (
        *_LASTING_FAULTS,
        _IDLE_CLIENT_DIES,
        # The server may be the leader. A new leader would notice the dead client only after five minutes.
        replace(_SERVER_DIES, steps=(pause(_UNTIL_CLIENT_IS_MISSED), *_SERVER_DIES.steps)),
        AlertIncident(
            "monitoring-restarts",
            ExpectedMessages(),
            steps=(pause(_UNTIL_CLIENT_IS_MISSED + REBOOT_OR_FAULT_SECONDS),),
            # Each program is away for long enough to miss a scrape.
            after=(reboot("prometheus", 35), pause(150), reboot("exporter", 35)),
        ),
    ),
    minutes=15,  # By then, the restarted exporter has confirmed every problem again.
    servers=THREE_SERVERS,
    other_clients=_SPARE_CLIENTS[:2],
)

PAUSED_SCHEDULER = Scenario(
    "paused-scheduler",
    (
        AlertIncident(
            "work-waits",
            ExpectedMessages({TICKETS: ("waits for the scheduler",)}, REBOOT_OR_FAULT_SECONDS),
            before=deploy(service()),
            steps=(
                nomad("operator scheduler set-config -pause-eval-broker=true"),
                submit(service(task(Env={"VERSION": "2"}))),
                submit(service(), "-new"),
            ),
            repair=(nomad("operator scheduler set-config -pause-eval-broker=false"),),
        ),
    ),
)

EXPORTER_OUTAGE = Scenario(
    "exporter-outage",
    (
        *_LASTING_FAULTS,
        AlertIncident(
            "exporter-dies",
            ExpectedMessages({PAGER: ("exporter",)}, OUTAGE_OR_RESTART_SECONDS, subject="exporter"),
            steps=(_UNTIL_JOBS_ARE_NOTIFIED, power_off("exporter")),
            repair=(power_on("exporter"),),
            lasts=_OUTAGE_SECONDS,
        ),
    ),
    minutes=15,  # The jobs stay broken until the all-clear about the exporter has come.
)

PARTIAL_REPAIR = Scenario(
    "partial-repair",
    (
        AlertIncident(
            "no-room",
            ExpectedMessages(
                {TICKETS: ("memory", "no-room-1", "no-room-2", "no-room-3", "no-room-4")}, still_broken=("no-room-4",)
            ),
            before=_FILL_CLIENT,
            steps=tuple(submit(_NEEDS_ROOM, f"-{number}") for number in (1, 2, 3, 4)),
            after=(
                _UNTIL_JOBS_ARE_NOTIFIED,
                nomad("job stop -detach {job}-1"),
                pause(30),
                nomad("job stop -detach {job}-2"),
                pause(30),
                nomad("job stop -detach {job}-3"),
            ),
            repair=(nomad("job stop -detach {job}-4"),),
        ),
    ),
    minutes=10,
)


def _returning(incident: AlertIncident) -> AlertIncident:
    """Return the incident with a first repair that holds only for a moment, about which nobody may be told."""
    relapse = (_UNTIL_JOBS_ARE_NOTIFIED, *incident.repair, _until_all_run, pause(20), *incident.steps)
    return replace(incident, after=relapse)


FAULT_RETURNS = replace(
    DEAD_CLIENT,
    name="fault-returns",
    incidents=(_returning(_of_job("exit-code", "code 3")), _returning(_stranded(3))),
    minutes=9,
    other_clients=_SPARE_CLIENTS[:2],
)

REDUNDANT = replace(
    DEAD_CLIENT,
    name="redundant",
    incidents=(
        *_LASTING_FAULTS,
        _stranded(4),
        AlertIncident(
            "one-exporter-restarts", ExpectedMessages(), (_UNTIL_JOBS_ARE_NOTIFIED,), after=(reboot("exporter-2", 35),)
        ),
    ),
    minutes=8,
    other_clients=_SPARE_CLIENTS[:2],
    is_redundant=True,
)

FAULT_SCENARIOS = (
    DEAD_SERVER,
    NO_LEADER,
    RESTARTS,
    EXPORTER_OUTAGE,
    JOBS,
    DEAD_CLIENT,
    IDLE_CLIENT,
    FULL_CLUSTER,
    PREEMPTION,
    BROKEN_DRIVER,
    PAUSED_SCHEDULER,
    PARTIAL_REPAIR,
    FAULT_RETURNS,
    REDUNDANT,
)
"""The longest scenarios start first."""
