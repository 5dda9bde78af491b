"""``/v1/evaluations``: why queued allocations find no client."""

from __future__ import annotations

from collections.abc import Collection, Mapping

import msgspec
from msgspec import Struct
from msgspec.json import Decoder

from nomad_exporter.cluster.jobs.read.endpoints.fields import escape, filter_text, job_key
from nomad_exporter.cluster.jobs.read.model import Capability, JobKey, PlacementReason
from nomad_exporter.cluster.jobs.read.session import JobRequest
from nomad_exporter.nomad.reply import Reply

PlacementReasons = Mapping[tuple[JobKey, str], PlacementReason]
"""The reason by the key of a job or a run, and by the name of the task group."""

_EXHAUSTED = {
    "cpu": PlacementReason.CPU,
    "cores": PlacementReason.CPU,
    "numa-cores": PlacementReason.CPU,
    "memory": PlacementReason.MEMORY,
    "disk": PlacementReason.DISK,
    "network": PlacementReason.NETWORK,
    "bandwidth": PlacementReason.NETWORK,
    "reserved": PlacementReason.NETWORK,
    "device": PlacementReason.DEVICE,
}
"""The reason by the beginning of Nomad's name for a resource that a suitable node lacks."""

_FILTERED = {
    "missing drivers": PlacementReason.DRIVER,
    "missing devices": PlacementReason.DEVICE,
    "missing network": PlacementReason.NETWORK,
    "missing host network": PlacementReason.NETWORK,
    "invalid host network": PlacementReason.NETWORK,
    "missing compatible host volumes": PlacementReason.VOLUME,
    "missing CSI": PlacementReason.VOLUME,
    "CSI ": PlacementReason.VOLUME,
    "did not meet topology": PlacementReason.VOLUME,
    # Nomad adds these constraints by itself, for a bridge network, Vault, services, and the signals of tasks.
    "${attr.plugins.cni.": PlacementReason.NETWORK,
    "${attr.plugins.secrets.": PlacementReason.FEATURE,
    "${attr.vault.": PlacementReason.FEATURE,
    "${attr.consul.": PlacementReason.FEATURE,
    "${attr.nomad.service_discovery}": PlacementReason.FEATURE,
    "${attr.nomad.version}": PlacementReason.FEATURE,
    "${attr.os.signals}": PlacementReason.FEATURE,
}
"""The reason by the beginning of Nomad's text for why a node is not suitable. Any other text is a constraint."""


class _FailedPlacement(Struct, gc=False, rename="pascal"):
    nodes_evaluated: int = 0
    quota_exhausted: list[str] | None = None
    dimension_exhausted: dict[str, int] | None = None
    constraint_filtered: dict[str, int] | None = None


class _Evaluation(Struct, gc=False, kw_only=True, rename="pascal"):
    namespace: str
    job_id: str = msgspec.field(name="JobID")
    status: str
    create_index: int = 0
    failed_groups: dict[str, _FailedPlacement] | None = msgspec.field(name="FailedTGAllocs", default=None)


_BODY = Decoder(list[_Evaluation])


def _decode(reply: Reply) -> PlacementReasons:
    blocked = [evaluation for evaluation in _BODY.decode(reply.body) if evaluation.status == "blocked"]
    reasons = {}
    for evaluation in sorted(blocked, key=lambda evaluation: evaluation.create_index):
        key = job_key(evaluation.namespace, evaluation.job_id)
        for group, placement in (evaluation.failed_groups or {}).items():
            reasons[key, group] = _reason(placement)
    return reasons


def _reason(placement: _FailedPlacement) -> PlacementReason:
    """Return what has stopped the nodes that came closest to taking the allocation."""
    if placement.quota_exhausted:
        return PlacementReason.QUOTA
    if placement.dimension_exhausted:
        return _of_most_nodes(placement.dimension_exhausted, _EXHAUSTED, PlacementReason.UNKNOWN)
    if placement.constraint_filtered:
        # Nomad checks the constraints first, so a node that lacks a driver or a volume has met them.
        filtered = {
            text: nodes for text, nodes in placement.constraint_filtered.items() if text.startswith(tuple(_FILTERED))
        }
        return _of_most_nodes(filtered, _FILTERED, PlacementReason.CONSTRAINT)
    if placement.nodes_evaluated == 0:
        return PlacementReason.NO_NODES
    return PlacementReason.UNKNOWN


def _of_most_nodes(
    nodes_by_text: Mapping[str, int], reasons: Mapping[str, PlacementReason], default: PlacementReason
) -> PlacementReason:
    """Return the reason for the text that applies to the most nodes."""
    text = max(nodes_by_text, key=nodes_by_text.__getitem__, default="")
    return next((reason for beginning, reason in reasons.items() if text.startswith(beginning)), default)


def placement_reasons_request(samples: Collection[str] | None) -> JobRequest[PlacementReasons]:
    """Return the request for the reasons. If ``samples`` has the IDs of dispatched runs, leave out all other such runs.

    A filter costs the server more than ``status``, so it pays only if it leaves out many evaluations.
    """
    path = "/v1/evaluations?namespace=*&status=blocked"
    if samples is not None:
        selected = ['JobID not contains "/dispatch-"', *(f'JobID == "{filter_text(run)}"' for run in samples)]
        expression = f'Status == "blocked" and ({" or ".join(selected)})'
        path = f"/v1/evaluations?namespace=*&filter={escape(expression)}"
    return JobRequest(path, _decode, Capability.READ_JOB, accepts_gzip=True)
