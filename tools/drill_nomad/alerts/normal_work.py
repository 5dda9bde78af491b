"""The scenario in which operators do their normal work, and nobody may be notified."""

from __future__ import annotations

import itertools
import time
from collections.abc import Iterator

from tools.drill_nomad.alerts.machines import reboot, until_servers_are_healthy
from tools.drill_nomad.alerts.notifications import TEAM, ExpectedMessages
from tools.drill_nomad.alerts.scenario import THREE_SERVERS, AlertIncident, Scenario
from tools.drill_nomad.specs import (
    PRESTART,
    SECOND,
    Spec,
    batch,
    group,
    job,
    parameterized,
    periodic,
    service,
    task,
    update,
)
from tools.drill_nomad.steps import Stage, Step, nomad, pause, submit

NORMAL_WORK = "normal-work"

QUIET_SECONDS = 300.0
"""No new chore begins so shortly before the end, so that a false notification has the time to arrive."""

REBOOT_SECONDS = (150, 60, 105)

_BUSY_CLIENTS = ("client-1", "client-2", "client-3")
_IDLE_CLIENT = "client-idle"

_FAILS_ONCE = '[ -e "$NOMAD_ALLOC_DIR/tried" ] && exit 0; touch "$NOMAD_ALLOC_DIR/tried"; exit 1'

Chore = tuple[Step, ...]


def normal_work(minutes: float) -> Scenario:
    """Return the scenario with this length."""

    def work(stage: Stage) -> None:
        end = time.monotonic() + 60 * minutes - QUIET_SECONDS
        for chore in itertools.takewhile(lambda _: time.monotonic() < end, _chores()):
            for step in chore:
                step(stage)

    before = (
        *(submit(spec, suffix) for suffix, spec in _services(0).items()),
        submit(periodic(batch(task("sleep 10")), "* * * * *", ProhibitOverlap=True), "-every-minute"),
        submit(parameterized(batch(task("sleep 20"))), "-on-demand"),
        _until_deployed,
    )
    incident = AlertIncident(
        "work", ExpectedMessages(), before=before, after=(work,), clients=_BUSY_CLIENTS, is_normal_work=True
    )
    return Scenario(
        NORMAL_WORK,
        (incident,),
        minutes,
        servers=THREE_SERVERS,
        other_clients=(_IDLE_CLIENT,),
        critical_jobs=("work-web", "work-single"),
    )


def _services(version: int) -> dict[str, Spec]:
    """Return a version of the jobs that always run, by the suffixes of their names."""
    app = task(Env={"VERSION": str(version)})
    warm_up = task("sleep 30", "warm-up", Lifecycle=PRESTART)
    return {
        "-web": service(app, Count=3, **update(MinHealthyTime=10 * SECOND)),
        "-api": service(app, Count=2, **update(Canary=1, AutoPromote=True)) | {"Meta": {"team": TEAM}},
        "-by-hand": service(app, **update(Canary=1)),
        "-single": service(app, warm_up),
        "-logs": job("system", group(app)),
    }


def _chores() -> Iterator[Chore]:
    """Yield the chores without end. Each round deploys all services, and reboots all agents."""
    for number in itertools.count(1):
        yield _deploy(number)
        for position, (server, client) in enumerate(zip(THREE_SERVERS, _BUSY_CLIENTS, strict=True)):
            seconds = REBOOT_SECONDS[(number - 1 + position) % len(REBOOT_SECONDS)]
            yield reboot(server, seconds), until_servers_are_healthy, pause(15)
            yield *_run_batch_jobs(f"-batch-{number}-{position}"), *_drain_and_reboot(client, seconds)
        yield reboot(_IDLE_CLIENT, max(REBOOT_SECONDS)), _until_ready(_IDLE_CLIENT)
        yield _scale_and_stop(f"-trial-{number}")


def _deploy(version: int) -> Chore:
    return (
        *(submit(spec, suffix) for suffix, spec in _services(version).items()),
        pause(75),
        nomad("job promote -detach {job}-by-hand"),
        _until_deployed,
    )


def _run_batch_jobs(suffix: str) -> Chore:
    return submit(batch(task(_FAILS_ONCE)), suffix), nomad("job dispatch -detach {job}-on-demand"), pause(5)


def _drain_and_reboot(client: str, seconds: float) -> Chore:
    def drain(stage: Stage) -> None:
        stage.cluster.put(stage.node_path("/drain", client), {"DrainSpec": {"Deadline": 150 * SECOND}})
        path = stage.node_path("", client)
        stage.wait_until(f"{client} is drained", lambda: not stage.cluster.get(path)["DrainStrategy"])

    def make_eligible(stage: Stage) -> None:
        stage.cluster.put(stage.node_path("/eligibility", client), {"Eligibility": "eligible"})

    return drain, pause(5), reboot(client, seconds), _until_ready(client), pause(10), make_eligible


def _scale_and_stop(suffix: str) -> Chore:
    return (
        submit(service(), suffix),
        nomad("job scale -detach {job}-web 5"),
        pause(5),
        _until_deployed,
        nomad("job scale -detach {job}-web 3"),
        nomad("job stop -detach {job}" + suffix),
        pause(5),
        _until_deployed,
    )


def _until_ready(client: str) -> Step:
    def step(stage: Stage) -> None:
        path = stage.node_path("", client)
        stage.wait_until(f"{client} is ready", lambda: stage.cluster.get(path)["Status"] == "ready")

    return step


def _until_deployed(stage: Stage) -> None:
    def is_over() -> bool:
        return all(each["Status"] in ("successful", "cancelled") for each in stage.cluster.get("/v1/deployments"))

    stage.pause(2)  # The scheduler creates the deployments.
    stage.wait_until("all deployments have succeeded", is_over)
