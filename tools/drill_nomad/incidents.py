"""The table of incidents. Unless a job says otherwise, Nomad restarts and reschedules it with the default delays."""

from __future__ import annotations

from functools import partial

from tools.drill_nomad import steps
from tools.drill_nomad.agents import CLIENT_MEMORY_MB, MEMORY_HOG
from tools.drill_nomad.incident import Incident, Phase
from tools.drill_nomad.reports import Expected
from tools.drill_nomad.specs import (
    CRASH_WHEN_BROKEN,
    HTTP_PORT,
    IS_OK,
    NO_RESCHEDULE,
    NO_RESTART,
    ONE_ATTEMPT,
    PRESTART,
    PYTHON,
    SECOND,
    SECRET,
    SIDECAR,
    UNTIL_BROKEN,
    WORK,
    batch,
    checked_app,
    group,
    job,
    on,
    parameterized,
    periodic,
    reschedule_after,
    restart_for_ever,
    service,
    task,
    template,
    update,
    variable_template,
    web_server,
)
from tools.drill_nomad.steps import (
    break_job,
    deploy,
    dispatch,
    drain,
    launch,
    mend_job,
    nomad,
    pause,
    submit,
    until_deployment,
    until_ended,
    until_reported,
    until_restarted,
    until_running,
)

_loop = partial(Expected, "crash_looping", task="app", within=60)
_given_up = partial(Expected, "given_up", task="app", condition="down")
_failed = partial(Expected, "failed", "exited", task="app", condition="faulty")
_interrupted = Expected("interrupted", "stopped", condition="faulty")
_fine = partial(Expected, condition="ok", detours=())

_NEW = ("unknown_job", "unread")
"""The states of a job that the exporter has not read yet."""

_STARTING = ("starting", "replacing", "deploying")

_CRASH_AFTER_40S = f"{UNTIL_BROKEN}; sleep 40; exit 1"
_CRASH_ONCE = f'{UNTIL_BROKEN}; touch "$NOMAD_META_folder/ok"; exit 1'
_CRASH_ON_SECOND_CLIENT = f"[ ${{node.unique.name}} = second ] || {WORK}; {CRASH_WHEN_BROKEN}"
_BIND_TAKEN_PORT = (
    f"""exec {PYTHON} -c "import socket; socket.socket().bind(('127.0.0.1', $NOMAD_META_closed_port))" """
)
_SECRET_URL = "http://127.0.0.1:${NOMAD_META_closed_port}/app.tgz?token=" + SECRET

_MOST_MEMORY = task(memory_mb=CLIENT_MEMORY_MB * 2 // 3)
_NEEDS_VOLUME = service(Volumes={"data": {"Name": "data", "Type": "host", "Source": "database"}})
_UNIMPORTANT = {"Priority": 20}
_CANARY = update(Canary=1, AutoPromote=True, MinHealthyTime=15 * SECOND) | NO_RESTART | reschedule_after(3600)
_MANUAL_CANARY = _CANARY | update(Canary=1)

LOOPS = (
    Incident(
        "crash-every-40s",
        _loop("exited", within=130),
        before=deploy(service(task(_CRASH_AFTER_40S))),
        steps=(break_job,),
    ),
    Incident(
        "crash-every-40s-in-place",
        _loop("exited", within=130),
        before=deploy(service(task(_CRASH_AFTER_40S), **restart_for_ever(attempts=10, delay=15, interval=300))),
        steps=(break_job,),
    ),
    Incident(
        "crash-at-once-in-place",
        _loop("exited"),
        steps=(submit(service(task("sleep 1; exit 1"), **restart_for_ever(attempts=30, delay=10, interval=600))),),
    ),
    Incident(
        "crash-and-reschedule",
        _loop("exited"),
        steps=(submit(service(task("sleep 1; exit 2"), **NO_RESTART, **reschedule_after(20))),),
    ),
    Incident("port-in-use", _loop("exited"), steps=(submit(service(task(_BIND_TAKEN_PORT))),)),
    Incident(
        "artifact-missing",
        _loop("artifact"),
        steps=(submit(service(task(Artifacts=[{"GetterSource": _SECRET_URL}]))), steps.until_secret_is_in_events),
    ),
    Incident(
        "one-of-two-groups",
        _loop("exited", group="worker"),
        before=deploy(job("service", group(name="web"), group(task(CRASH_WHEN_BROKEN), name="worker"))),
        steps=(break_job,),
    ),
    Incident(
        "one-of-three-allocations",
        _loop("exited", condition="degraded"),
        before=deploy(service(task(f"[ $NOMAD_ALLOC_INDEX = 1 ] || {WORK}; {CRASH_WHEN_BROKEN}"), Count=3)),
        steps=(break_job,),
    ),
    Incident(
        "leader-ends",
        _loop("exited"),
        before=deploy(service(task(UNTIL_BROKEN, Leader=True), task(name="logs"))),
        steps=(break_job,),
    ),
    Incident(
        "sidecar-crashes",
        _loop("exited", task="proxy"),
        before=deploy(
            service(
                task(),
                task(CRASH_WHEN_BROKEN, "proxy", Lifecycle=SIDECAR),
                **restart_for_ever(attempts=3, delay=15, interval=600),
            )
        ),
        steps=(break_job,),
    ),
    Incident(
        "check-restart",
        _loop("check_restart", within=150),
        before=deploy(service(web_server("/ok", CheckRestart={"Limit": 3, "Grace": 30 * SECOND}), **HTTP_PORT)),
        steps=(break_job,),
    ),
    Incident(
        "system-loop-on-one-node",
        _loop("exited", condition="degraded"),
        clients=("shared", "second"),
        before=(
            submit(
                job(
                    "system",
                    group(task(_CRASH_ON_SECOND_CLIENT), **restart_for_ever(attempts=1, delay=5, interval=600)),
                )
            ),
            until_running(2),
            until_reported("running"),
        ),
        steps=(break_job,),
    ),
    Incident(
        "run-restarts-for-ever",
        _loop("exited", condition="faulty"),
        steps=(submit(periodic(batch(task("exit 1"), **restart_for_ever(attempts=3, delay=15, interval=60)))), launch),
    ),
    Incident(
        "dispatched-run-restarts",
        _loop("exited", condition="faulty"),
        steps=(
            submit(parameterized(batch(task("exit 1"), **restart_for_ever(attempts=3, delay=15, interval=60)))),
            dispatch,
        ),
    ),
)

FAILED_TASKS = (
    Incident("exit-code", _given_up("exited"), steps=(submit(service(task("exit 3"), **ONE_ATTEMPT)),)),
    Incident("exit-zero", _given_up("exited"), steps=(submit(service(task("sleep 1"), **ONE_ATTEMPT)),)),
    Incident("signal", _given_up("killed"), steps=(submit(service(task("sleep 1; kill -9 $$"), **ONE_ATTEMPT)),)),
    Incident(
        "out-of-memory",
        _given_up("out_of_memory"),
        needs_root=True,
        min_version=(1, 8),  # The driver exec of older releases may report only the signal.
        steps=(
            submit(
                service(
                    task(
                        Driver="exec",
                        Config={"command": MEMORY_HOG, "args": ["if=/dev/zero", "of=/dev/null", "bs=200M", "count=20"]},
                    ),
                    **ONE_ATTEMPT,
                )
            ),
        ),
    ),
    Incident(
        "missing-program",
        _given_up("driver"),
        steps=(submit(service(task(Config={"command": "/no/such/program"}), **ONE_ATTEMPT)),),
    ),
    Incident(
        "invalid-config",
        _given_up("invalid_config"),
        steps=(submit(service(task(Config={"command": "/bin/true", "no_such_key": 1}), **ONE_ATTEMPT)),),
    ),
    Incident(
        "template-error",
        _given_up("template_error"),
        steps=(
            submit(service(task(Templates=template('{{ "' + SECRET + '" | parseInt }}')), **ONE_ATTEMPT)),
            steps.until_secret_is_in_events,
        ),
    ),
    Incident(
        "prestart-fails",
        _given_up("exited", task="migrate"),
        steps=(submit(service(task(), task("exit 4", "migrate", Lifecycle=PRESTART), **ONE_ATTEMPT)),),
    ),
    Incident(
        "sibling-fails",
        _given_up("exited", task="helper"),
        steps=(submit(service(task(), task("sleep 2; exit 5", "helper"), **ONE_ATTEMPT)),),
    ),
    Incident(
        "system-fails-on-one-node",
        Expected("missing_on_node", "exited", task="app", condition="degraded", within=100),
        clients=("shared", "second"),
        before=(
            pause(120),  # Whenever another incident changes a node, Nomad replaces the failed allocation.
            submit(job("system", group(task(_CRASH_ON_SECOND_CLIENT)))),
            until_running(2),
            until_reported("running"),
        ),
        steps=(break_job,),
    ),
)

NO_START = (
    Incident(
        "variable-missing",
        Expected("not_starting", "template_waiting", task="app", within=100),
        steps=(submit(service(task(Templates=variable_template("nomad/jobs/variable-missing")))),),
    ),
    Incident(
        "variable-forbidden",
        Expected("not_starting", "template_waiting", task="app", within=100),
        # Nomad fails this task after five minutes, which must not be over before the phase is.
        before=(nomad("var put other/team value=1"), pause(120)),
        steps=(submit(service(task(Templates=variable_template("other/team")))),),
    ),
    Incident(
        "prestart-hangs",
        Expected("not_starting", "prestart_waiting", task="migrate", within=150),
        steps=(submit(service(task(), task(name="migrate", Lifecycle=PRESTART), **update(deadline=900))),),
    ),
)

NO_CLIENT = (
    Incident(
        "volume-missing",
        Expected("unplaceable", "no_volume", condition="down"),
        steps=(submit(_NEEDS_VOLUME | {"Constraints": []}),),
    ),
    Incident(
        "volume-missing-on-its-client",
        Expected("unplaceable", "no_volume", condition="down"),
        steps=(submit(_NEEDS_VOLUME),),
    ),
    Incident(
        "constraint-unmet",
        Expected("unplaceable", "constraint", condition="down"),
        steps=(submit(service(Constraints=on("lab"))),),
    ),
    Incident(
        "datacenter-empty",
        Expected("unplaceable", "no_nodes", condition="down"),
        steps=(submit(service() | {"Datacenters": ["empty"]}),),
    ),
    Incident(
        "node-pool-empty",
        Expected("unplaceable", "no_nodes", condition="down"),
        min_version=(1, 6),
        steps=(
            lambda stage: stage.cluster.put("/v1/node/pool/gpu", {"Name": "gpu"}),
            submit(service() | {"NodePool": "gpu"}),
        ),
    ),
    Incident(
        "preempted",
        Expected("unplaceable", "preempted", condition="down"),
        clients=("crowded",),
        before=deploy(service(_MOST_MEMORY) | _UNIMPORTANT),
        steps=(submit(service(_MOST_MEMORY), suffix="-rival"),),
    ),
    Incident(
        "batch-preempted",
        Expected("unplaceable", "preempted", condition="faulty"),
        clients=("crowded-too",),
        before=(submit(batch(_MOST_MEMORY) | _UNIMPORTANT), until_running()),
        steps=(submit(service(_MOST_MEMORY), suffix="-rival"),),
    ),
    Incident(
        "client-lost",
        Expected("unplaceable", "node_lost", condition="down"),
        clients=("lost",),
        before=deploy(service()),
        steps=(steps.kill_client,),
    ),
    Incident(
        "client-disconnected",
        Expected("disconnected", "node_disconnected"),
        clients=("disconnected",),
        min_version=(1, 8),
        before=deploy(service(Disconnect={"LostAfter": 3600 * SECOND, "Replace": False})),
        steps=(steps.kill_client,),
    ),
    Incident(
        "sysbatch-run-without-client",
        Expected("unplaceable", "no_match", condition="faulty"),
        clients=("ineligible",),
        before=(
            submit(periodic(job("sysbatch", group(task("true"))), ProhibitOverlap=True)),
            launch,
            until_reported("succeeded"),
        ),
        steps=(steps.make_ineligible, launch, until_ended, launch, until_ended),
    ),
)

DEPLOYMENTS = (
    Incident(
        "typo-in-new-version",
        _loop("driver", within=75),
        before=deploy(service(**update(AutoRevert=True, deadline=900))),
        steps=(submit(service(task(Config={"command": "/bin/shh"}), **update(AutoRevert=True, deadline=900))),),
    ),
    Incident(
        "new-version-too-big",
        Expected("unplaceable", "no_memory"),
        before=deploy(service()),
        steps=(submit(service(task(memory_mb=64000))),),
    ),
    Incident(
        "canary-never-healthy",
        Expected("deployment_failed", "unhealthy", condition="faulty"),
        before=deploy(service()),
        steps=(
            submit(service(web_server("/missing"), **HTTP_PORT, **update(Canary=1, deadline=30))),
            until_deployment("failed", version=1),
        ),
    ),
    Incident(
        "canary-crashes",
        Expected("deployment_failed", "exited", task="app", condition="faulty"),
        before=deploy(service()),
        steps=(
            submit(service(task("exit 1"), **update(Canary=1, deadline=25))),
            until_deployment("failed", version=1),
        ),
    ),
    Incident(
        "only-the-canary-runs",
        Expected("partly_running", "exited", condition="degraded", action="nomad job promote"),
        before=(*deploy(service(task(CRASH_WHEN_BROKEN), **_MANUAL_CANARY)), break_job, until_running(0)),
        steps=(submit(service(**_MANUAL_CANARY)), until_running(), pause(5)),
    ),
    Incident(
        "canary-promoted",
        Expected("running", condition="ok", within=20),
        before=(*deploy(service(task(CRASH_WHEN_BROKEN), **_CANARY)), break_job, until_running(0), pause(10)),
        steps=(submit(service(**_CANARY)), until_deployment("successful", version=1)),
    ),
    Incident(
        "snapshot-restored",
        Expected("running", condition="ok", within=20),
        phase=Phase.SNAPSHOT_RESTORE,
        before=deploy(service()),
        steps=(
            nomad("operator snapshot save before.snap"),
            submit(service(task("exit 1"), **ONE_ATTEMPT, **update(Canary=1, deadline=5))),
            until_reported("deployment_failed"),
            nomad("operator snapshot restore before.snap"),
            until_deployment("successful"),
        ),
    ),
)

RUNS = (
    Incident("batch-fails", _failed(within=190), steps=(submit(batch(task("sleep 2; exit 1"))),)),
    Incident(
        "run-fails",
        _failed(),
        before=(submit(periodic(batch(task(IS_OK), **ONE_ATTEMPT))), launch, until_reported("succeeded")),
        steps=(break_job, launch),
    ),
    Incident(
        "run-hangs",
        Expected("run_hangs", "blocking_run", condition="faulty", within=180),
        steps=(submit(periodic(batch(), "*/15 * * * * * *", ProhibitOverlap=True)),),
    ),
    Incident(
        "dispatched-run-fails",
        _failed(),
        steps=(submit(parameterized(batch(task("exit 1"), **ONE_ATTEMPT))), dispatch),
    ),
    Incident(
        "dispatched-run-too-big",
        Expected("unplaceable", "no_memory", condition="faulty"),
        steps=(submit(parameterized(batch(task(memory_mb=64000)))), dispatch),
    ),
    Incident(
        "dispatched-schedule-fails",
        _failed(),
        before=(submit(parameterized(periodic(batch(task("exit 1"), **ONE_ATTEMPT)))), dispatch),
        steps=(launch, until_ended, launch, until_ended),
    ),
    Incident(
        "run-drained",
        _interrupted,
        clients=("drained-1",),
        before=(submit(periodic(batch(**NO_RESCHEDULE))), launch, until_running()),
        steps=(drain,),
    ),
    Incident(
        "run-drained-after-failure",
        _interrupted,
        clients=("drained-2",),
        before=(
            submit(periodic(batch(task(f"{IS_OK} && {WORK}"), **ONE_ATTEMPT))),
            break_job,
            launch,
            until_reported("failed"),
            mend_job,
        ),
        steps=(launch, until_running(), drain),
    ),
    Incident(
        "batch-drained",
        _interrupted,
        clients=("drained-3",),
        before=(submit(batch(**NO_RESCHEDULE)), until_running()),
        steps=(drain,),
    ),
    Incident(
        "sysbatch-drained",
        _interrupted,
        clients=("drained-4",),
        before=(submit(job("sysbatch", group())), until_running()),
        steps=(drain,),
    ),
)

NO_FAULTS = (
    Incident("healthy", _fine("running"), before=deploy(service(Count=2)), steps=()),
    Incident(
        "rolling-update",
        _fine("running", detours=_STARTING),
        before=deploy(service(Count=2)),
        steps=(submit(service(task(Env={"VERSION": "2"}), Count=2)), until_deployment("successful", version=1)),
    ),
    Incident(
        "slow-prestart",
        _fine("running", detours=(*_NEW, *_STARTING)),
        steps=(
            submit(service(task(), task("sleep 45", "warm-up", Lifecycle=PRESTART))),
            until_deployment("successful"),
        ),
    ),
    Incident(
        "poststop-waits",
        _fine("running", holds=300),  # A task that waits for so long would otherwise be a job that does not start.
        before=deploy(service(task(), task("true", "clean-up", Lifecycle={"Hook": "poststop"}))),
        steps=(),
    ),
    Incident(
        "crash-heals",
        _fine("running", detours=_STARTING),
        before=deploy(service(task(_CRASH_ONCE))),
        steps=(break_job, until_restarted(1)),
    ),
    Incident(
        "crash-heals-by-reschedule",
        _fine("running", detours=("not_running", *_STARTING)),
        before=deploy(service(task(_CRASH_ONCE), **NO_RESTART, **reschedule_after(10))),
        steps=(break_job, until_running(0), until_running()),
    ),
    Incident(
        "loop-ends",
        Expected("running", condition="ok", within=110),
        before=deploy(service(task(CRASH_WHEN_BROKEN), **restart_for_ever(attempts=30, delay=10, interval=600))),
        steps=(pause(60), break_job, until_reported("crash_looping"), mend_job),
    ),
    Incident(
        "alloc-restart",
        _fine("running", detours=_STARTING),
        before=deploy(service()),
        steps=(steps.restart_allocation, pause(8)) * 3 + (until_restarted(3),),
    ),
    Incident(
        "job-restart",
        _fine("running", detours=_STARTING),
        min_version=(1, 6),
        before=deploy(service()),
        steps=(nomad("job restart -yes {job}"), pause(8)) * 3 + (until_restarted(3),),
    ),
    Incident(
        "template-changes",
        _fine("running", detours=_STARTING),
        before=(
            steps.change_variable,
            *deploy(service(task(Templates=variable_template("nomad/jobs/template-changes")))),
        ),
        steps=(steps.change_variable, until_restarted(1), steps.change_variable, until_restarted(2)),
    ),
    Incident(
        "stopped",
        _fine("stopped", detours=("running",)),
        before=deploy(service()),
        steps=(nomad("job stop -detach {job}"),),
    ),
    Incident(
        "system-group-drained",
        _fine("running"),
        clients=("shared", "office"),
        before=(
            submit(job("system", *(group(name=name, Constraints=on(name)) for name in ("shared", "office", "lab")))),
            until_running(2),
            until_reported("running"),
        ),
        steps=(drain,),
    ),
    Incident(
        "system-job-drained",
        _fine("drained", detours=("running",)),
        clients=("retired",),
        before=(submit(job("system", group())), until_running(), until_reported("running")),
        steps=(drain,),
    ),
    Incident("batch-runs-long", _fine("running", detours=_NEW), steps=(submit(batch()),)),
    Incident(
        "batch-succeeds-at-retry",
        _fine("succeeded", detours=(*_NEW, "running"), within=60),
        steps=(break_job, submit(batch(task(f"{IS_OK} && exit 0; {_CRASH_ONCE}")))),
    ),
    Incident(
        "batch-ends-its-sidecar",
        _fine("succeeded", detours=(*_NEW, "running")),
        steps=(submit(batch(task("sleep 5"), task(name="proxy", Lifecycle=SIDECAR))),),
    ),
    Incident(
        "run-succeeds",
        _fine("succeeded", detours=(*_NEW, "scheduled")),
        steps=(submit(periodic(batch(task("sleep 5")))), launch),
    ),
    Incident(
        "dispatched-run-succeeds",
        _fine("parameterized", detours=_NEW),
        steps=(submit(parameterized(batch(task("sleep 5")))), dispatch, until_ended),
    ),
    Incident(
        "summaries-reconciled",
        _fine("succeeded", state_without_memory="scheduled"),
        phase=Phase.GARBAGE_COLLECTION,
        # A launch counts as missed two minutes after its time.
        before=(steps.submit_daily(batch(task("true"))), until_reported("succeeded"), pause(125)),
        steps=(steps.collect_runs, nomad("system reconcile summaries")),
    ),
)

FAILING_CHECKS = (
    Incident(
        "all-checks-fail",
        Expected("checks_failing", "nomad_check", condition="down"),
        before=deploy(service(checked_app("nomad"), Count=2, **HTTP_PORT)),
        steps=(break_job,),
    ),
    Incident(
        "one-check-fails",
        Expected("checks_failing", "nomad_check", condition="degraded"),
        before=deploy(service(checked_app("nomad", spared=1), Count=2, **HTTP_PORT)),
        steps=(break_job,),
    ),
)

INCIDENTS = (*LOOPS, *FAILED_TASKS, *FAILING_CHECKS, *NO_START, *NO_CLIENT, *DEPLOYMENTS, *RUNS, *NO_FAULTS)
