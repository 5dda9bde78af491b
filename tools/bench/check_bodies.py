"""What Nomad and Consul report about the service checks of a made-up allocation, with the fields of real answers.

Each allocation has one service with an HTTP check and a TCP check, and both checks pass.
"""

from __future__ import annotations

from hashlib import blake2b

from nomad_exporter.jobs.read.check_results import Provider
from tools.bench.job_allocations import Body
from tools.bench.job_bodies import specification
from tools.bench.job_model import NANOSECONDS, Job

CHECK_INTERVAL = 10
"""The seconds between two runs of a check."""

_TYPES = {"alive": "http", "port": "tcp"}
"""The type of each check, by its name."""

_UPDATE = {"HealthCheck": "checks", "HealthyDeadline": 300 * NANOSECONDS}

_SKIPPED_FIELDS = dict.fromkeys((f"Skipped{number}" for number in range(220)), None)
"""Stands in for the fields that the exporter skips, with which an allocation of Nomad 2.0.5 has 9 kB."""


def with_job(allocation: Body, job: Job, provider: Provider) -> Body:
    """Return the body of ``GET /v1/allocation/ID``, given an allocation with the states of its tasks."""
    timing = {"Interval": CHECK_INTERVAL * NANOSECONDS, "Timeout": 2 * NANOSECONDS}
    checks = [{"Name": name, "OnUpdate": "require_healthy", "Type": kind, **timing} for name, kind in _TYPES.items()]
    services = [{"Checks": checks, "Name": job.id, "Provider": provider}]
    whole_job = specification(job)
    for group in whole_job["TaskGroups"]:
        group.update(Services=services, Update=_UPDATE)
    return {**allocation, "Job": {**whole_job, "Version": job.version}, **_SKIPPED_FIELDS}


def nomad_checks(allocation: Body, now: float) -> Body:
    """Return the body of ``GET /v1/client/allocation/ID/checks`` at the Unix time ``now``."""
    results = {}
    for name, kind in _TYPES.items():
        check_id = _hash(allocation, name, size=32)
        results[check_id] = {
            "Check": name,
            "Group": allocation["Name"],
            "ID": check_id,
            "Mode": "healthiness",
            "Output": f"nomad: {kind} ok",
            "Service": allocation["JobID"],
            "Status": "success",
            **({"StatusCode": 200} if kind == "http" else {}),
            "Timestamp": int(now) // CHECK_INTERVAL * CHECK_INTERVAL,
        }
    return results


def consul_checks(allocation: Body) -> list[Body]:
    """Return the checks of an allocation as items of ``GET /v1/health/state/any``."""
    address = f"10.0.0.1:{20_000 + int(allocation['ID'][:4], 16) % 12_000}"
    outputs = {
        "http": f"HTTP GET http://{address}/health: 200 OK Output: ok",
        "tcp": f"TCP connect {address}: Success",
    }
    return [
        {
            **agent_check(allocation["NodeName"]),
            "CheckID": f"_nomad-check-{_hash(allocation, name, size=20)}",
            "Name": name,
            "Output": outputs[kind],
            "ServiceID": f"_nomad-task-{allocation['ID']}-group-{allocation['TaskGroup']}-{allocation['JobID']}-http",
            "ServiceName": allocation["JobID"],
            "Type": kind,
            "CreateIndex": allocation["CreateIndex"],
            "ModifyIndex": allocation["ModifyIndex"],
        }
        for name, kind in _TYPES.items()
    ]


def agent_check(node: str) -> Body:
    """Return the check with which Consul reports that its agent on a node is alive."""
    return {
        "Node": node,
        "CheckID": "serfHealth",
        "Name": "Serf Health Status",
        "Status": "passing",
        "Notes": "",
        "Output": "Agent alive and reachable",
        "ServiceID": "",
        "ServiceName": "",
        "ServiceTags": [],
        "Type": "",
        "Definition": {},
        "CreateIndex": 9,
        "ModifyIndex": 9,
    }


def _hash(allocation: Body, check: str, size: int) -> str:
    return blake2b(f"{allocation['ID']} {check}".encode(), digest_size=size).hexdigest()
