"""The table of the waits after which problems are confirmed."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence
from typing import NamedTuple

from nomad_exporter.base import durations
from nomad_exporter.jobs import states
from nomad_exporter.jobs.causes import Cause
from nomad_exporter.jobs.checks.summary import LASTING_SECONDS
from nomad_exporter.jobs.judge import clients
from nomad_exporter.jobs.judge.runs import LAUNCH_GRACE
from nomad_exporter.jobs.read.model import STALL_SECONDS
from nomad_exporter.problems.finders import jobs as of_jobs
from nomad_exporter.problems.finders import nodes as of_nodes
from nomad_exporter.problems.kinds import DEPENDENCIES, Kind
from nomad_exporter.problems.traits import BY_EVIDENCE, NEVER
from tools.docs.markdown import code_list, format_table


class Evidence(NamedTuple):
    """A wait that a finder chooses, and the kinds that its problem can have."""

    seconds: float
    kinds: Sequence[Kind]
    situation: str


def _not_starting(cause: Cause) -> float:
    wait = cause.row.start_wait
    return wait.normal + (wait.confirmation or 0.0) if wait else 0.0


_LACKS = (Kind.JOB_DOWN, Kind.JOB_DEGRADED)
_WAITS = (Kind.JOB_STARTING, Kind.JOB_FAULTY)
_FAILED = (Kind.BATCH_JOB_FAILED, Kind.PERIODIC_JOB_FAILED)
_DEPLOYMENT = (Kind.DEPLOYMENT_FAILING, Kind.DEPLOYMENT_STUCK, Kind.JOB_ROLLED_BACK)
_MISSING = (Kind.NODE_LOST, Kind.NODE_DISCONNECTED)

EVIDENCE = (
    Evidence(states.SECOND_READ, [Kind.JOB_DOWN], "Nomad finds no client for a job that is down, or has given it up."),
    Evidence(states.SECOND_READ, [Kind.JOB_DEGRADED], "A system job is missing on a node."),
    Evidence(states.SECOND_READ, _FAILED, "A batch job or a run has failed."),
    Evidence(states.SECOND_READ, _DEPLOYMENT, "A deployment has failed, or counts as [stuck](jobs.md#states)."),
    Evidence(LASTING_SECONDS, _LACKS, "A [service check](jobs.md#how-checks-are-judged) keeps failing."),
    Evidence(states.REPLACEMENT, [Kind.JOB_DOWN], "A job is down for any other reason."),
    Evidence(
        states.REPLACEMENT,
        [Kind.JOB_DEGRADED, Kind.JOB_UNPLACEABLE],
        "An allocation or a new version of a running job fits on no client.",
    ),
    Evidence(STALL_SECONDS, [Kind.SCHEDULING_STALLED], "Work waits for the scheduler."),
    Evidence(_not_starting(Cause.TEMPLATE_WAITING), _WAITS, "A template waits."),
    Evidence(
        states.REPLACEMENT,
        _LACKS,
        "A service or system job is [crash-looping](jobs.md#crash-loops), and its task fails again or still does not "
        "run after this wait.",
    ),
    Evidence(
        _not_starting(Cause.PREVIOUS_ALLOCATION),
        [Kind.JOB_DOWN],
        "All allocations of a task group wait for the end of the allocations that they replace.",
    ),
    Evidence(LAUNCH_GRACE + states.REPLACEMENT, [Kind.PERIODIC_JOB_OVERDUE], "A periodic job has missed its launch."),
    Evidence(
        states.REPLACEMENT,
        DEPENDENCIES,
        "The problem of a job that has failed [because of a dependency](#faults-that-jobs-share) is confirmed.",
    ),
    Evidence(
        of_nodes.GONE_DRIVER_SECONDS, [Kind.DRIVER_UNHEALTHY], "Nomad no longer detects a driver that was healthy."
    ),
    Evidence(clients.LONG_WAIT, [Kind.NODE_FAILING], "The starts of allocations hang on a client."),
    Evidence(of_nodes.REBOOT_SECONDS, _MISSING, "The servers list a client as down or disconnected."),
    Evidence(
        states.REPAIR,
        [Kind.JOB_DEGRADED],
        "A job lacks allocations that Nomad may still replace, or has recovered only in part from failing checks.",
    ),
    Evidence(states.REPAIR, [Kind.DEPLOYMENT_FAILING], "A job was down and runs again, but its deployment has failed."),
    Evidence(
        states.REPAIR,
        [Kind.DEPLOYMENT_FAILING],
        "A job runs, and its deployment has missed its deadline without an unhealthy allocation.",
    ),
    Evidence(_not_starting(Cause.VOLUME_WAITING), (*_WAITS, Kind.JOB_DEGRADED), "The mount of a CSI volume hangs."),
    Evidence(_not_starting(Cause.PRESTART_WAITING), _WAITS, "A prestart task does not end."),
    Evidence(LAUNCH_GRACE + states.REPAIR, [Kind.PERIODIC_JOB_OVERDUE], "A run blocks the next launch."),
    Evidence(states.SLOW_START, _WAITS, "An allocation starts slowly, or a batch job or a run is retried."),
    Evidence(states.SLOW_START, [Kind.JOB_UNPLACEABLE], "A batch job or a run waits for a client."),
    Evidence(
        of_nodes.REPLACEMENT_SECONDS,
        _MISSING,
        "The client belongs to a [fleet that replaces its machines](nodes.md#spot-and-autoscaled-fleets).",
    ),
    Evidence(of_jobs.PROMOTION_SECONDS, [Kind.DEPLOYMENT_WAITS], "Healthy canaries wait for their promotion."),
    Evidence(
        of_nodes.MAINTENANCE_SECONDS,
        [Kind.NODE_INELIGIBLE, Kind.NODE_DRAINING],
        "At least half of a region's running nodes are in maintenance.",
    ),
)


def waits() -> str:
    """Return the table. Raises ValueError if ``EVIDENCE`` does not explain a kind whose wait depends on evidence."""
    explained = {kind for row in EVIDENCE for kind in row.kinds}
    by_wait: dict[tuple[float, str], list[Kind]] = defaultdict(list)
    for kind in Kind:
        wait = kind.value.wait
        if wait is BY_EVIDENCE and kind not in explained:
            raise ValueError(f"EVIDENCE must have a row for {kind.label}")
        if wait is not None and wait != NEVER:
            situation = "unless another row applies" if kind in explained else "always"
            by_wait[wait, situation].append(kind)
    rows = [*EVIDENCE, *(Evidence(wait, kinds, situation) for (wait, situation), kinds in by_wait.items())]
    rows.sort(key=lambda row: row.seconds)
    cells = [(durations.text(row.seconds), code_list(kind.label for kind in row.kinds), row.situation) for row in rows]
    return format_table(("Wait", "[Kinds](#kinds)", "When"), cells)
