"""What can happen in a step of a history about jobs: the demo's faults of jobs, and a few more."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import replace

from nomad_sim.job_faults import JOB_FAULTS, JobFault, behave, deploy
from nomad_sim.model.agents import State
from nomad_sim.model.cluster import Cluster
from nomad_sim.model.job_operations import JobOperator
from nomad_sim.model.jobs.catalogue import API, BACKUP, LOG_SHIPPER, MIGRATE, PAYMENTS, STANDARD
from nomad_sim.model.jobs.specs import Behavior, Restart
from tests.simulation.history import Step

_ONE_PAYMENT = PAYMENTS.with_groups(count=1)
_CRASHING_CANARY = replace(API.with_groups(behavior=Behavior.EXITS, restart=Restart.FOR_EVER), has_canary=True)


def _heal(operator: JobOperator) -> None:
    for spec in STANDARD:
        if spec.key in operator.store.by_key:
            behave(spec.key, Behavior.WORKS)(operator)


_MORE_FAULTS = {
    "heal": JobFault(_heal, "let all tasks work again, without a new version"),
    "scale-to-one": JobFault(lambda operator: operator.run(_ONE_PAYMENT), "scale payments to 1"),
    "fix-with-canary": JobFault(deploy(replace(_ONE_PAYMENT, has_canary=True)), "deploy a canary of payments"),
    "promote-fix": JobFault(lambda operator: operator.promote(PAYMENTS.key), "promote the canary of payments"),
    "deploy-crashing-canary": JobFault(deploy(_CRASHING_CANARY), "deploy a canary of api that crashes at each start"),
    "loop-on-nodes": JobFault(
        behave(LOG_SHIPPER.key, Behavior.EXITS, restart=Restart.FOR_EVER), "let log-shipper restart for ever"
    ),
    "loop-runs": JobFault(
        behave(BACKUP.key, Behavior.EXITS, restart=Restart.FOR_EVER), "let the runs of backup restart for ever"
    ),
    "hang-batch": JobFault(
        lambda operator: operator.run(MIGRATE.with_groups(behavior=Behavior.HANGS)), "run migrate again, and for ever"
    ),
}

ON_JOBS: Mapping[str, JobFault] = {**JOB_FAULTS, **_MORE_FAULTS}
"""The actions that have no target."""


def _bring_back(cluster: Cluster, name: str) -> None:
    if cluster.world.agents[name].state is State.DEAD:
        cluster.start(name)
    cluster.set_eligibility(name, eligible=True)


ON_CLIENT: Mapping[str, Callable[[Cluster, str], None]] = {
    "drain": Cluster.drain,
    "kill": Cluster.kill,
    "bring-back": _bring_back,
}
"""The actions whose target is a client."""


def take_step(cluster: Cluster, step: Step) -> None:
    """Do the action of a step, unless it is impossible now. No time passes."""
    with suppress(LookupError):
        if step.action in ON_JOBS:
            ON_JOBS[step.action].apply(cluster.jobs_of_first_region())
        elif step.action in ON_CLIENT and step.target in cluster.world.agents:
            ON_CLIENT[step.action](cluster, step.target)
