"""The symptoms of a faulty client: failures and waits that have kept allocations from starting or stopping on it.

Unlike a ``Trouble``, a symptom stays known after the job has recovered on another client.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Mapping
from enum import Enum, auto

from msgspec import Struct

from nomad_exporter.jobs.errors import TaskError
from nomad_exporter.jobs.read.troubles import Origin

FAILURE_SECONDS = 1800.0
"""For how long a failure counts against its client."""

RETRY_SECONDS = 3900.0
"""For how long it counts while Nomad plans to try again. By default, Nomad waits for up to an hour."""

SEVERAL_JOBS = 2
"""The symptoms of fewer jobs never blame a client, because they may be the job's own fault."""


class Wait(Enum):
    """What an allocation waits for, although Nomad reports no error."""

    STOP = auto()
    """A task still runs after it was killed, and after its ``shutdown_delay`` and its ``kill_timeout``."""
    START = auto()
    """The client has not started a task, and does not say what it is doing."""
    START_OR_OTHER = auto()
    """The same in a task group that may wait for Vault, for a CSI volume, or for its data."""
    DOWNLOAD = auto()
    """A task downloads its image."""


class ClientSymptom(Struct, frozen=True, kw_only=True, gc=False):
    """A failure of an allocation whose error points to the client, or a wait that still lasts."""

    kind: TaskError | Wait
    group: str
    origin: Origin
    time: float
    """The Unix time of the failure, or of the beginning of the wait."""
    is_retried: bool = False
    """Whether the allocation has failed, and Nomad has yet to make its next attempt."""

    def is_recent_failure(self, now: float) -> bool:
        """Return whether this is a failure that still counts at the Unix time ``now``."""
        seconds = RETRY_SECONDS if self.is_retried else FAILURE_SECONDS
        return isinstance(self.kind, TaskError) and now - self.time < seconds


def newest_client_symptoms(symptoms: Iterable[ClientSymptom]) -> tuple[ClientSymptom, ...]:
    """Return one symptom of each kind for each client: the last failure, or the longest wait."""
    alike: dict[tuple[str, TaskError | Wait], list[ClientSymptom]] = defaultdict(list)
    for symptom in symptoms:
        alike[symptom.origin.node_id, symptom.kind].append(symptom)
    return tuple(max(group, key=_weight) for group in alike.values())


def _weight(symptom: ClientSymptom) -> float:
    return -symptom.time if isinstance(symptom.kind, Wait) else symptom.time


def clients_with_failures(symptoms_of_jobs: Iterable[Iterable[ClientSymptom]], now: float) -> list[str]:
    """Return the IDs of the nodes on which several jobs have failed recently, beginning with the most jobs."""
    jobs: dict[str, int] = defaultdict(int)
    for symptoms in symptoms_of_jobs:
        for node_id in {symptom.origin.node_id for symptom in symptoms if symptom.is_recent_failure(now)}:
            jobs[node_id] += 1
    candidates = [node_id for node_id, number in jobs.items() if number >= SEVERAL_JOBS]
    return sorted(candidates, key=lambda node_id: (-jobs[node_id], node_id))


class LastStarts(Struct, frozen=True, gc=False):
    """The Unix times at which a new allocation last started on a client. 0 if none is known."""

    of_any: float = 0.0
    with_cni: float = 0.0
    """Only an allocation with a bridge or a CNI network shows that the CNI plugins work."""


StartsByNode = Mapping[str, LastStarts]
