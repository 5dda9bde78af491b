"""Judges a client by the symptoms of the allocations on it. Nomad calls a client ready even if nothing can start."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from nomad_exporter.jobs.errors import CLIENT_ERRORS, TaskError
from nomad_exporter.jobs.read.client_symptoms import SEVERAL_JOBS, ClientSymptom, LastStarts, Wait
from nomad_exporter.jobs.read.model import JobKey
from nomad_exporter.jobs.read.troubles import Origin

LEAST_WAIT = 75.0
"""The seconds after which a wait counts against a client. A job that waits for the same reason is confirmed later."""

LONG_WAIT = 240.0
"""After how long a start that makes no step shows that the client hangs. A busy client can need minutes."""

ClientSymptoms = Sequence[tuple[JobKey, ClientSymptom]]
"""The symptoms on one client, each with its job."""


class ClientFault(NamedTuple):
    """Why allocations do not start on a client."""

    error: TaskError | None
    """None if the allocations only hang."""
    jobs: Sequence[JobKey]
    """The jobs whose allocations show the fault, sorted."""
    example: tuple[JobKey, Origin]
    """An allocation that shows the fault, and its job."""
    is_lasting: bool = False
    """Whether an allocation has hung for so long that there is no reason to wait any longer."""


def judge_client(symptoms: ClientSymptoms, starts: LastStarts, now: float, *, ready_since: float) -> ClientFault | None:
    """Return the fault of a client at the Unix time ``now``, or None if the symptoms do not point to that machine.

    A failure before ``ready_since`` does not count, because a maintenance or a reboot may have repaired the client.
    """
    failures = [(key, each) for key, each in symptoms if each.is_recent_failure(now) and each.time >= ready_since]
    return _by_failures(failures, starts) or _by_waits(symptoms, now)


def _by_failures(failures: ClientSymptoms, starts: LastStarts) -> ClientFault | None:
    jobs = sorted({key for key, _ in failures})
    is_over = all(each.time < _last_start(each, starts) for _, each in failures)
    if len(jobs) < SEVERAL_JOBS or is_over:
        return None
    error = next(error for error in CLIENT_ERRORS if any(each.kind is error for _, each in failures))
    key, newest = max((pair for pair in failures if pair[1].kind is error), key=lambda pair: pair[1].time)
    return ClientFault(error, jobs, (key, newest.origin))


def _last_start(failure: ClientSymptom, starts: LastStarts) -> float:
    return starts.with_cni if failure.kind is TaskError.CNI_PLUGIN_MISSING else starts.of_any


def _by_waits(symptoms: ClientSymptoms, now: float) -> ClientFault | None:
    # Docker downloads only a few layers at a time, so even the small image for a bridge network can wait in line.
    is_downloading = any(each.kind is Wait.DOWNLOAD for _, each in symptoms)
    suspicious = (Wait.STOP,) if is_downloading else (Wait.STOP, Wait.START, Wait.START_OR_OTHER)
    waits = [(key, each) for key, each in symptoms if each.kind in suspicious and now - each.time >= LEAST_WAIT]
    jobs = sorted({key for key, _ in waits})
    hangs = [(key, each) for key, each in waits if _is_hang(each, now)]
    if len(jobs) < SEVERAL_JOBS or not hangs:
        return None
    key, longest = min(hangs, key=lambda pair: pair[1].time)
    return ClientFault(None, jobs, (key, longest.origin), is_lasting=now - longest.time >= LONG_WAIT)


def _is_hang(wait: ClientSymptom, now: float) -> bool:
    return wait.kind is Wait.STOP or (wait.kind is Wait.START and now - wait.time >= LONG_WAIT)
