"""The services of a group and the results of their checks as Nomad's JSON."""

from __future__ import annotations

from collections.abc import Mapping
from hashlib import sha256

from nomad_sim import go
from nomad_sim.api.jobs.task_states import SECRET, Json
from nomad_sim.model.jobs.checks import Outcome, has_checks, last_run
from nomad_sim.model.jobs.specs import Check, Group
from nomad_sim.model.jobs.state import Allocation, Job
from nomad_sim.model.timing import Timing

_PATH = f"/health?key={SECRET}"

_ADDRESS = "127.0.0.1:27344"

_OUTCOMES: Mapping[Outcome, Json] = {
    Outcome.NOT_RUN: {"Status": "pending", "Output": "nomad: waiting to run"},
    Outcome.PASSED: {"Status": "success", "StatusCode": 200, "Output": "nomad: http ok"},
    Outcome.REFUSED: {
        "Status": "failure",
        "Output": f'nomad: Get "http://{_ADDRESS}{_PATH}": dial tcp {_ADDRESS}: connect: connection refused',
    },
    Outcome.ERROR: {"Status": "failure", "StatusCode": 500, "Output": f"cannot reach postgres://shop:{SECRET}@db"},
}


def services(group: Group, timing: Timing) -> list[Json] | None:
    """Return the ``Services`` of a group."""
    service = group.service
    if service is None:
        return None
    checks = [_definition(check, timing) for check in service.checks]
    return [{"Name": service.name, "Provider": "nomad", "PortLabel": "http", "Checks": checks or None}]


def _definition(check: Check, timing: Timing) -> Json:
    return {
        "Name": check.name,
        "Type": "http",
        "Path": _PATH,
        "OnUpdate": "ignore" if check.is_readiness else "require_healthy",
        "Interval": go.nanoseconds(timing.check_interval),
        "Timeout": go.nanoseconds(timing.check_timeout),
    }


def results(job: Job, allocation: Allocation, now: float, timing: Timing) -> Json | None:
    """Return the newest result of each check by its ID, or None if the allocation has no checks or has ended."""
    service = job.spec.group(allocation.group).service
    if service is None or not has_checks(job, allocation):
        return None
    run = last_run(allocation, now, timing)

    def result(check: Check) -> Json:
        return {
            "ID": sha256(f"{allocation.id} {check.name}".encode()).hexdigest(),
            "Group": job.name_of(allocation),
            "Service": service.name,
            "Check": check.name,
            "Mode": "readiness" if check.is_readiness else "healthiness",
            "Timestamp": int(run.time),
            **_OUTCOMES[run.outcome],
        }

    return {each["ID"]: each for each in map(result, service.checks)}
