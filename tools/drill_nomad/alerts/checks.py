"""The table of the scenarios about service checks, with Nomad's own checks and with Consul's."""

from __future__ import annotations

from dataclasses import replace
from http import HTTPStatus

from tools.drill_nomad.agents import CONSUL_SERVER
from tools.drill_nomad.alerts.expectations import (
    check_jobs,
    expect,
    forwarded_requests,
    metrics,
    page,
    paste_remedy,
    probe,
)
from tools.drill_nomad.alerts.machines import freeze, power_off, power_on, reboot, thaw
from tools.drill_nomad.alerts.notifications import TICKETS, ExpectedMessages
from tools.drill_nomad.alerts.scenario import AlertIncident, Scenario
from tools.drill_nomad.consul import agent_of
from tools.drill_nomad.specs import HTTP_PORT, SECOND, Spec, checked_app, group, job, service, update
from tools.drill_nomad.steps import Stage, Step, break_job, deploy, mend_job, pause, submit

SLOW_START_SECONDS = 75

_RESTART_AT = 150
"""The seconds into a scenario at which the exporter restarts. By then, the alerts fire."""

_OUTAGE_AT = 120
"""The seconds into a scenario at which results become unknown. By then, the first failing check is a problem."""

_FAILING = ("checks_failing",)
_UNREAD = ("unread", "outdated")
_FLAG = ("--poll.nomad-checks",)

_NAMES = "check alive of service web"
_UNKNOWN = r"^nomad_job_allocations_unknown_checks\{.*\} 2"


def _at(seconds: float) -> Step:
    """Return the step that waits until the fault has lasted so long."""
    return lambda stage: stage.pause_until(stage.began + seconds)


def _web(app: Spec, count: int = 2) -> Spec:
    return service(app, Count=count, **HTTP_PORT)


def _fault(name: str, app: Spec, condition: str, failing: int) -> AlertIncident:
    """Return the incident in which so many of two allocations fail their check, until they are repaired."""
    return AlertIncident(
        name,
        ExpectedMessages({TICKETS: (name, f"is {condition}", "check")}, subject=name, cause="check"),
        before=deploy(_web(app)),
        steps=(break_job,),
        after=(
            expect(probe, f"^503 checks_failing: .*fails in {failing} of 2 allocations.*{_NAMES}", within=75),
            expect(page, f"{name}.*{_NAMES}", within=45),
            expect(metrics, rf"^nomad_job_allocations_failing_checks\{{.*\}} {failing}"),
            paste_remedy,
            expect(check_jobs, f"^exit 2 .*CRITICAL.*{_NAMES}"),
        ),
        repair=(mend_job, expect(probe, "^200 ok", within=45)),
    )


def _no_fault(name: str, spec: Spec, *steps: Step) -> AlertIncident:
    """Return the incident in which something happens to a service, which stays ok."""
    after = (_at(60), expect(probe, "^200 ok"), expect(check_jobs, "^exit 0 .*OK"))
    return AlertIncident(name, ExpectedMessages(), before=deploy(spec), steps=steps, after=after, never=_FAILING)


def _slow_jobs(provider: str, count: int, version: int) -> tuple[Step, ...]:
    """Return the steps that submit three jobs which answer late."""
    app = checked_app(provider, start_seconds=SLOW_START_SECONDS) | {"Meta": {"version": str(version)}}
    by_tasks = update(HealthCheck="task_states") | {"Migrate": {"HealthCheck": "task_states"}}
    return (
        submit(_web(app, count)),
        submit(service(app, Count=count, **HTTP_PORT, **by_tasks), "-task-states"),
        submit(job("system", group(app, **HTTP_PORT)), "-system"),
    )


def _restart_allocations(stage: Stage) -> None:
    for allocation in stage.cluster.get("/v1/allocations"):
        if allocation["JobID"] in stage.subjects:
            stage.cluster.shell(f"nomad alloc restart {allocation['ID']}")


def _drain_and_return(stage: Stage) -> None:
    stage.cluster.put(stage.node_path("/drain"), {"DrainSpec": {"Deadline": 150 * SECOND}})
    stage.wait_until("the client is drained", lambda: not stage.cluster.get(stage.node_path(""))["DrainStrategy"])
    stage.pause(10)
    stage.cluster.put(stage.node_path("/eligibility"), {"Eligibility": "eligible"})


def _fail_once(stage: Stage) -> None:
    hiccup = stage.folder / "hiccup"
    hiccup.touch()
    stage.wait_until("the check has failed once", lambda: not hiccup.exists())


def _maintain_service(stage: Stage) -> None:
    [allocation] = stage.allocations()
    services = stage.cluster.ask_consul(stage.clients[-1], "GET", "/v1/agent/services")
    [service_id] = [each for each in services if allocation["ID"] in each]
    stage.cluster.ask_consul(stage.clients[-1], "PUT", f"/v1/agent/service/maintenance/{service_id}?enable=true")


def _maintain_node(stage: Stage) -> None:
    stage.cluster.ask_consul(stage.clients[-1], "PUT", "/v1/agent/maintenance?enable=true")


def _faults(provider: str) -> tuple[AlertIncident, ...]:
    return (
        _fault(f"{provider}-all-fail", checked_app(provider), "down", failing=2),
        _fault(f"{provider}-one-fails", checked_app(provider, spared=1), "degraded", failing=1),
    )


def _normal_work(provider: str) -> tuple[AlertIncident, ...]:
    """Return the incidents in which checks fail although nothing is broken."""
    until_answering = pause(SLOW_START_SECONDS + 15)

    def slow(name: str, count: int, *steps: Step) -> AlertIncident:
        before = (*_slow_jobs(provider, count, version=0), until_answering)
        after = (pause(30), expect(check_jobs, "^exit 2 .*starting: .*no allocation passes its checks yet"))
        return AlertIncident(name, ExpectedMessages(), before=before, steps=steps, after=after, never=_FAILING)

    return (
        slow("slow-deployment", 1, *_slow_jobs(provider, 1, version=1)),
        slow("slow-restart", 1, _restart_allocations),
        replace(slow("slow-drain", 2), after=(_drain_and_return,), clients=("shared", "drained")),
        _no_fault("single-runs-fail", _web(checked_app(provider), 1), _fail_once, pause(35), _fail_once),
        _no_fault("ignored-check", _web(checked_app(provider, OnUpdate="ignore")), break_job),
    )


def _with_consul(*incidents: AlertIncident) -> tuple[AlertIncident, ...]:
    return tuple(replace(each, needs_consul=True) for each in incidents)


def _around_outage(provider: str, client: str) -> tuple[AlertIncident, ...]:
    """Return what happens to three services while the results from one client become unknown."""
    web = deploy(_web(checked_app(provider)))
    return (
        AlertIncident(
            "failed-before",
            ExpectedMessages({TICKETS: ("failed-before", "is down", "check")}),
            before=web,
            steps=(break_job,),
            after=(_at(_OUTAGE_AT + 420), expect(probe, "^503 checks_failing")),
            repair=(mend_job,),
            clients=(client,),
            never=_UNREAD,
        ),
        AlertIncident(
            "passed-before",
            ExpectedMessages(),
            before=web,
            steps=(pause(_OUTAGE_AT),),
            after=(
                expect(probe, "^503 checks_unknown", within=120),
                expect(metrics, _UNKNOWN),
                expect(page, "checks of .* cannot be read", within=60),
                expect(check_jobs, "^exit 3 .*UNKNOWN"),
            ),
            clients=(client,),
            never=(*_FAILING, *_UNREAD),
        ),
        _fails_later("fails-elsewhere", provider, _OUTAGE_AT + 5),
    )


def _fails_later(name: str, provider: str, seconds: float) -> AlertIncident:
    return AlertIncident(
        name,
        ExpectedMessages({TICKETS: (name, "is down", "check")}, subject=name, cause="check"),
        before=deploy(_web(checked_app(provider))),
        steps=(pause(seconds), break_job),
        repair=(mend_job,),
        never=_UNREAD,
    )


# The exporter is away for long enough to miss a scrape.
_EXPORTER_RESTARTS = AlertIncident(
    "exporter-restarts", ExpectedMessages(), (pause(_RESTART_AT),), after=(reboot("exporter", 35),)
)

NOMAD_CHECKS = Scenario(
    "nomad-checks",
    (
        *_faults("nomad"),
        *_normal_work("nomad"),
        replace(_EXPORTER_RESTARTS, before=(pause(60), expect(forwarded_requests, "some", within=30))),
    ),
    minutes=4,
    flags=_FLAG,
)

_WARNS = checked_app("consul", broken_status=HTTPStatus.TOO_MANY_REQUESTS)
_WARNS_IGNORED = checked_app("consul", broken_status=HTTPStatus.TOO_MANY_REQUESTS, OnUpdate="ignore_warnings")

CONSUL_CHECKS = Scenario(
    "consul-checks",
    _with_consul(
        *_faults("consul"),
        AlertIncident(
            "warning",
            ExpectedMessages({TICKETS: ("warning", "is degraded")}),
            before=deploy(_web(_WARNS)),
            steps=(break_job,),
            repair=(mend_job,),
        ),
        *_normal_work("consul"),
        _no_fault("ignored-warning", _web(_WARNS_IGNORED), break_job),
        _no_fault("service-maintenance", _web(checked_app("consul"), 1), _maintain_service),
        replace(_no_fault("node-maintenance", _web(checked_app("consul")), _maintain_node), clients=("maintained",)),
        _EXPORTER_RESTARTS,
    ),
    minutes=4,
)

FROZEN_CLIENT = Scenario(
    "frozen-client",
    (
        *_around_outage("nomad", "frozen"),
        AlertIncident(
            "client-freezes",
            ExpectedMessages({TICKETS: ("frozen does not respond",)}, within=300.0),
            (pause(_OUTAGE_AT), freeze("frozen")),
            repair=(thaw("frozen"),),
        ),
    ),
    minutes=10,
    flags=_FLAG,
    # By default, the servers give up on the client within half a minute, which is the scenario dead-client.
    heartbeat_grace="1h",
)

_CONSUL_FREEZES_AT = 270

DEAD_CONSUL = Scenario(
    "dead-consul",
    _with_consul(
        *_around_outage("consul", "lonely"),
        _fails_later("fails-without-consul", "nomad", _CONSUL_FREEZES_AT + 5),
        AlertIncident(
            "consul-dies",
            ExpectedMessages(),
            before=deploy(_web(checked_app("consul"))),
            steps=(pause(_OUTAGE_AT), power_off(agent_of("lonely")), pause(_CONSUL_FREEZES_AT - _OUTAGE_AT)),
            after=(
                expect(probe, "^200 ok"),
                freeze(CONSUL_SERVER),
                expect(probe, "^503 checks_unknown", within=120),
                expect(metrics, _UNKNOWN),
                _at(180),
                power_off(CONSUL_SERVER),
                pause(45),
                expect(probe, "^503 checks_unknown"),
                expect(check_jobs, "^exit 3 .*UNKNOWN"),
            ),
            repair=(power_on(CONSUL_SERVER, agent_of("lonely")),),
            never=(*_FAILING, *_UNREAD),
        ),
    ),
    minutes=10,
    flags=_FLAG,
)

CHECKS_OFF = Scenario(
    "checks-off",
    (
        AlertIncident(
            "not-monitored",
            ExpectedMessages(),
            before=deploy(_web(checked_app("nomad"))),
            steps=(break_job,),
            after=(
                pause(60),
                expect(probe, "^200 ok: .*checks"),
                expect(page, "--poll.nomad-checks"),
                expect(check_jobs, "^exit 0 .*OK.*checks"),
                expect(forwarded_requests, "none"),
            ),
            never=_FAILING,
        ),
    ),
    minutes=3,
)

WITHOUT_ACLS = Scenario(
    "checks-without-acls", (*_faults("nomad"), *_with_consul(*_faults("consul"))), minutes=4, has_acls=False
)
"""Every user of the machine can run commands through this cluster, so it is played only if it is named."""

CHECK_SCENARIOS = (NOMAD_CHECKS, CONSUL_CHECKS, FROZEN_CLIENT, DEAD_CONSUL, CHECKS_OFF)
