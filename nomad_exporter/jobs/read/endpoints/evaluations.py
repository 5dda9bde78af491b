"""``/v1/evaluations``: why queued allocations find no client."""

from __future__ import annotations

from collections.abc import Collection, Mapping

import msgspec
from msgspec import Struct
from msgspec.json import Decoder

from nomad_exporter.jobs.read.endpoints.fields import escape, filter_text, job_key
from nomad_exporter.jobs.read.endpoints.placement_errors import (
    PlacementFailure,
    PlacementMetrics,
    classify_placement,
)
from nomad_exporter.jobs.read.model import JobKey
from nomad_exporter.jobs.read.session import JobRequest
from nomad_exporter.nomad.bounded import BoundedDecoder
from nomad_exporter.nomad.reply import Reply

PlacementReasons = Mapping[tuple[JobKey, str], PlacementFailure]
"""The failure by the key of a job or a run, and by the name of the task group."""


class _Evaluation(Struct, gc=False, kw_only=True, rename="pascal"):
    namespace: str
    job_id: str = msgspec.field(name="JobID")
    status: str
    create_index: int = 0
    failed_groups: dict[str, PlacementMetrics] | None = msgspec.field(name="FailedTGAllocs", default=None)


_BODY = BoundedDecoder(Decoder(list[_Evaluation]))


def _decode(reply: Reply) -> PlacementReasons:
    blocked = [evaluation for evaluation in _BODY.decode(reply.body) if evaluation.status == "blocked"]
    reasons = {}
    for evaluation in sorted(blocked, key=lambda evaluation: evaluation.create_index):
        key = job_key(evaluation.namespace, evaluation.job_id)
        for group, placement in (evaluation.failed_groups or {}).items():
            reasons[key, group] = classify_placement(placement)
    return reasons


def placement_reasons_request(samples: Collection[str] | None) -> JobRequest[PlacementReasons]:
    """Return the request for the reasons. If ``samples`` has the IDs of dispatched runs, leave out all other such runs.

    A filter costs the server more than ``status``, so it pays only if it leaves out many evaluations.
    """
    path = "/v1/evaluations?namespace=*&status=blocked"
    if samples is not None:
        selected = ['JobID not contains "/dispatch-"', *(f'JobID == "{filter_text(run)}"' for run in samples)]
        expression = f'Status == "blocked" and ({" or ".join(selected)})'
        path = f"/v1/evaluations?namespace=*&filter={escape(expression)}"
    return JobRequest(path, _decode, accepts_gzip=True)
