"""The scenario in which all servers stay down for longer than Nomad's templates retry.

All incidents begin when the servers die, so their times count from that moment.
"""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

from tools.drill_nomad.alerts.expectations import (
    evaluate_as_advised,
    expect,
    expect_until,
    firing,
    health,
    probe,
    remedy,
)
from tools.drill_nomad.alerts.exporter_job import EXPORTER_JOB
from tools.drill_nomad.alerts.machines import power_off, power_on, until_servers_are_healthy
from tools.drill_nomad.alerts.notifications import PAGER, TICKETS, ExpectedMessages
from tools.drill_nomad.alerts.scenario import THREE_SERVERS, AlertIncident, Scenario
from tools.drill_nomad.alerts.scenarios import REBOOT_OR_FAULT_SECONDS
from tools.drill_nomad.specs import WORK, group, job, task, variable_template
from tools.drill_nomad.steps import Stage, change_variable, pause, submit, until_deployment, until_reported

_OUTAGE_SECONDS = 480

_CLIENT_DIES_AT = 20

_NODE_GOES_DOWN_AT = _OUTAGE_SECONDS + 300
"""The earliest time. A new leader lists every node as ready for five minutes, with or without heartbeats."""

_JOB_IS_REPAIRED_AT = _NODE_GOES_DOWN_AT - 90
"""When a node goes down, Nomad evaluates all system jobs by itself. That would hide a remedy that does not work."""

_CLIENT_RETURNS_AT = _NODE_GOES_DOWN_AT + 90
"""Before NomadNodeDown takes over. That alert is in another group of rules, so chance decides its notifications."""


def task_process(stage: Stage) -> str:
    """Return whether the process of the incident's task exists. Without servers, Nomad's API cannot tell."""
    process = (stage.folder / "pid").read_text().strip()
    return "runs" if Path("/proc", process).exists() else "ended"


def task_starts(stage: Stage) -> str:
    """Return how often Nomad has started a task of the incident's job."""
    states = [state for allocation in stage.allocations() for state in (allocation["TaskStates"] or {}).values()]
    return str(sum(1 + state["Restarts"] for state in states))


_EXPORTER_STAYS_UP = AlertIncident(
    EXPORTER_JOB,
    ExpectedMessages(),
    before=(until_deployment("successful"),),
    after=(expect_until(health, "^200$", _CLIENT_RETURNS_AT), expect(task_starts, "^1$")),
    clients=("monitor",),
)

_READS_VARIABLE = task(
    f'echo $$ >"$NOMAD_META_folder/pid"; {WORK}', Templates=variable_template("nomad/jobs/reads-variable")
)

_TEMPLATE_GIVES_UP = AlertIncident(
    "reads-variable",
    ExpectedMessages({TICKETS: ("reads-variable",)}, _OUTAGE_SECONDS + 180, subject="reads-variable"),
    before=(change_variable, submit(job("system", group(_READS_VARIABLE))), until_reported("running")),
    after=(
        # The runbook says that Nomad kills such a task after about five minutes.
        expect_until(task_process, "runs", 240),
        expect(task_process, "ended", within=150),
        lambda stage: stage.pause_until(stage.began + _OUTAGE_SECONDS),
        expect(probe, "^503 .*could not reach Nomad's servers", within=150),
        expect(remedy, "^(?!.*Correct the template)."),
    ),
    repair=(evaluate_as_advised, expect(probe, "^200 ok", within=75)),
    lasts=_JOB_IS_REPAIRED_AT,
)

_CLIENT_DIES = AlertIncident(
    "client-dies",
    ExpectedMessages({TICKETS: ("doomed",)}, _CLIENT_DIES_AT + REBOOT_OR_FAULT_SECONDS, subject="doomed"),
    after=(
        pause(_CLIENT_DIES_AT),
        power_off("doomed"),
        expect(firing, "^NomadAgentNotLive doomed", within=REBOOT_OR_FAULT_SECONDS),
        expect_until(firing, "^NomadAgentNotLive doomed", _CLIENT_RETURNS_AT),
    ),
    repair=(power_on("doomed"),),
    lasts=_CLIENT_RETURNS_AT,
    clients=("doomed",),
    never_kinds=("client_unreachable",),
)

_SERVERS_DIE = AlertIncident(
    "servers-die",
    ExpectedMessages({TICKETS: THREE_SERVERS}, REBOOT_OR_FAULT_SECONDS),
    before=(until_servers_are_healthy,),
    steps=(power_off(*THREE_SERVERS),),
    repair=(power_on(*THREE_SERVERS),),
    lasts=_OUTAGE_SECONDS,
)

_QUORUM_IS_LOST = AlertIncident(
    "quorum-lost",
    ExpectedMessages({PAGER: ("no quorum",)}, subject="quorum"),
    after=(expect(firing, "^NomadQuorumLost", within=180), expect_until(firing, "^NomadQuorumLost", _OUTAGE_SECONDS)),
    repair=(until_servers_are_healthy,),
    lasts=_OUTAGE_SECONDS,
)

_INCIDENTS = (_EXPORTER_STAYS_UP, _TEMPLATE_GIVES_UP, _CLIENT_DIES, _SERVERS_DIE, _QUORUM_IS_LOST)

LONG_OUTAGE = Scenario(
    "long-outage",
    tuple(replace(each, min_version=(1, 6)) for each in _INCIDENTS),  # The job of init needs node pools.
    minutes=_CLIENT_RETURNS_AT / 60,
    servers=THREE_SERVERS,
    other_clients=("spare",),  # With this client, the dead client is not a large part of the cluster.
    exporter_client="monitor",
)
