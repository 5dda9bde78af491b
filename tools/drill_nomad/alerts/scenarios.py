"""The table of the scenarios with faults."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace

from tools.drill_nomad.agents import CLIENT_MEMORY_MB
from tools.drill_nomad.alerts import machines
from tools.drill_nomad.alerts.machines import power_off, power_on, reboot
from tools.drill_nomad.alerts.notifications import PAGER, TEAM, TICKETS, Told
from tools.drill_nomad.alerts.scenario import THREE_SERVERS, AlertIncident, Scenario
from tools.drill_nomad.incidents import INCIDENTS
from tools.drill_nomad.specs import Spec, service, task
from tools.drill_nomad.steps import Stage, Step, deploy, nomad, pause, submit, until_ended

REBOOT_OR_FAULT_SECONDS = 300.0
"""The deadline for a fault that at first looks like normal work, such as a reboot."""

SLOW_OR_STUCK_SECONDS = 540.0
"""The deadline for work that does not end. Nothing but the time tells such work from slow work."""

_SPARE_CLIENTS = ("spare-1", "spare-2", "spare-3")
"""With these, one dead client is not a large part of the cluster."""

_INCIDENTS = {incident.name: incident for incident in INCIDENTS}


def _of_job(name: str, cause: str, *until_fault: Step, within: float = 180.0) -> AlertIncident:
    """Return an incident of the scenario ``reports``, whose notification names the job and matches ``cause``."""
    incident = _INCIDENTS[name]
    return AlertIncident(
        name,
        Told({TICKETS: (name, cause)}, within),
        steps=(*incident.steps, *until_fault),
        before=incident.before,
        clients=incident.clients,
        min_version=incident.min_version,
    )


def _of_no_fault(name: str) -> AlertIncident:
    """Return an incident of the scenario ``reports`` that notifies nobody."""
    return replace(_of_job(name, ""), told=Told())


def _many(spec: Spec, count: int) -> tuple[Step, ...]:
    """Return the steps that submit so many jobs, of which one is critical and one belongs to a team."""
    jobs: Mapping[str, Spec] = {
        "-critical": spec,
        "-team": spec | {"Meta": {"team": TEAM}},
        **{f"-{number:02}": spec for number in range(1, count - 1)},
    }
    return tuple(submit(each, suffix) for suffix, each in jobs.items())


def _told_about_many(name: str, count: int, cause: str, within: float = 180.0) -> Told:
    """Return that each receiver hears of its own jobs among ``_many``, and of their common cause."""
    others = (f"{name}-{number:02}" for number in range(1, count - 1))
    texts = {TICKETS: (cause, *others), PAGER: (cause, f"{name}-critical"), TEAM: (cause, f"{name}-team")}
    return Told(texts, within)


def _until_all_run(stage: Stage) -> None:
    stage.wait_until("all jobs run", lambda: all(stage.state_of(job) == "running" for job in stage.subjects))


_EXITS = "exited with code 1"

_LASTING_FAULTS = (
    _of_job("exit-code", "code 3"),
    _of_job("crash-and-reschedule", "code 2"),
    _of_job("one-of-three-allocations", _EXITS),
    _of_job("new-version-too-big", "memory"),
    _of_job("run-fails", _EXITS),
)
"""Faults with different alerts, which must outlast a gap in the monitoring."""

JOBS = Scenario(
    "jobs",
    (
        *_LASTING_FAULTS,
        _of_job("crash-every-40s", _EXITS, pause(40)),
        _of_job("crash-every-40s-in-place", _EXITS, pause(40)),
        _of_job("port-in-use", _EXITS),
        _of_job("artifact-missing", "could not be downloaded"),
        _of_job("one-of-two-groups", _EXITS),
        _of_job("leader-ends", "code 0"),
        _of_job("sidecar-crashes", "proxy"),
        _of_job("check-restart", "check failed", pause(30)),  # The third failed check restarts the task.
        _of_job("typo-in-new-version", "driver could not start"),
        _of_job("system-fails-on-one-node", "second"),
        _of_job("variable-missing", "template of task app waits"),
        _of_job("prestart-hangs", "migrate", within=SLOW_OR_STUCK_SECONDS),
        _of_job("volume-missing", "provide the volumes"),
        _of_job("node-pool-empty", "node pool"),
        _of_job("canary-never-healthy", "did not become healthy"),
        _of_job("batch-fails", _EXITS, until_ended),
        _of_job("run-hangs", "has not ended", within=SLOW_OR_STUCK_SECONDS),
        _of_job("dispatched-run-fails", _EXITS),
        AlertIncident(
            "critical-job-stopped",
            Told({PAGER: ("critical-job-stopped", "has stopped it")}),
            before=deploy(service()),
            steps=(nomad("job stop -detach {job}"),),
        ),
        _of_no_fault("stopped"),
        _of_no_fault("crash-heals"),
        _of_no_fault("healthy"),
    ),
    critical_jobs=("critical-job-stopped",),
)

PREEMPTION = Scenario("preemption", (_of_job("preempted", "higher priority"),))

DEAD_CLIENT = Scenario(
    "dead-client",
    (
        AlertIncident(
            "stranded",
            _told_about_many("stranded", 20, "doomed"),
            before=(*_many(service(), 20), _until_all_run),
            steps=(power_off("doomed"),),
            clients=("doomed",),
        ),
    ),
    other_clients=_SPARE_CLIENTS,
    critical_jobs=("stranded-critical",),
)

FULL_CLUSTER = Scenario(
    "full-cluster",
    (
        AlertIncident(
            "no-room",
            _told_about_many("no-room", 6, "memory"),
            before=deploy(service(task(memory_mb=CLIENT_MEMORY_MB - 200))),
            steps=_many(service(task(memory_mb=500)), 6),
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
        ),
    ),
    docker_clients=("shared",),
    critical_jobs=("no-driver-crit*",),
)

_IDLE_CLIENT_DIES = AlertIncident(
    "idle-client-dies",
    Told({TICKETS: ("doomed",)}, REBOOT_OR_FAULT_SECONDS),
    steps=(power_off("doomed"),),
    clients=("doomed",),
)

IDLE_CLIENT = Scenario("idle-client", (_IDLE_CLIENT_DIES,), other_clients=_SPARE_CLIENTS)

_SERVER_DIES = AlertIncident(
    "server-dies",
    Told({TICKETS: ("server-3", "no other server may stop")}, REBOOT_OR_FAULT_SECONDS),
    before=(machines.until_servers_are_healthy,),
    steps=(power_off("server-3"),),
)

DEAD_SERVER = Scenario(
    "dead-server",
    (replace(_SERVER_DIES, name="leader-dies", before=(machines.make_leader("server-3"),)),),
    minutes=26,  # The slowest alerts about the same fault wait for 20 minutes.
    servers=THREE_SERVERS,
)

_UNTIL_JOBS_ARE_NOTIFIED = pause(200)
_UNTIL_CLIENT_IS_MISSED = 45

NO_LEADER = Scenario(
    "no-leader",
    (
        *_LASTING_FAULTS,
        AlertIncident(
            "two-servers-die",
            Told({TICKETS: ("server-2", "server-3")}, REBOOT_OR_FAULT_SECONDS, is_mended=True),
            steps=(_UNTIL_JOBS_ARE_NOTIFIED, power_off("server-2", "server-3")),
            # That is longer than any alert about a job would keep firing by itself.
            after=(pause(400), power_on("server-2", "server-3")),
        ),
        AlertIncident("quorum-lost", Told({PAGER: ("no quorum",)}, is_mended=True), steps=(_UNTIL_JOBS_ARE_NOTIFIED,)),
    ),
    minutes=19,  # The alerts about the quorum end during this time.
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
            Told(),
            steps=(pause(_UNTIL_CLIENT_IS_MISSED + REBOOT_OR_FAULT_SECONDS),),
            # Each program is away for long enough to miss a scrape.
            after=(reboot("prometheus", 35), pause(150), reboot("exporter", 35)),
        ),
    ),
    minutes=18,
    servers=THREE_SERVERS,
    other_clients=_SPARE_CLIENTS[:2],
)

PAUSED_SCHEDULER = Scenario(
    "paused-scheduler",
    (
        AlertIncident(
            "work-waits",
            Told({TICKETS: ("waits for the scheduler",)}, REBOOT_OR_FAULT_SECONDS),
            before=deploy(service()),
            steps=(
                nomad("operator scheduler set-config -pause-eval-broker=true"),
                submit(service(task(Env={"VERSION": "2"}))),
                submit(service(), "-new"),
            ),
        ),
    ),
)

FAULT_SCENARIOS = (
    DEAD_SERVER,
    NO_LEADER,
    RESTARTS,
    JOBS,
    DEAD_CLIENT,
    IDLE_CLIENT,
    FULL_CLUSTER,
    PREEMPTION,
    BROKEN_DRIVER,
    PAUSED_SCHEDULER,
)
"""The longest scenarios start first."""
