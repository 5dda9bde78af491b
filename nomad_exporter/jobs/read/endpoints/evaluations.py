"""``/v1/evaluations``: why queued allocations find no client. Of Nomad's text, only a CSI plugin's ID is kept."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Collection, Mapping, Sequence
from typing import NamedTuple

import msgspec
from msgspec import Struct
from msgspec.json import Decoder

from nomad_exporter.jobs.causes import PlacementReason
from nomad_exporter.jobs.errors import TaskError
from nomad_exporter.jobs.read.endpoints.fields import escape, filter_text, job_key, shown
from nomad_exporter.jobs.read.model import JobKey
from nomad_exporter.jobs.read.session import JobRequest
from nomad_exporter.nomad.bounded import BoundedDecoder
from nomad_exporter.nomad.reply import Reply


class PlacementFailure(NamedTuple):
    """Why Nomad finds no client for an allocation."""

    reason: PlacementReason
    error: TaskError | None = None
    csi_plugin: str = ""
    """The ID of the plugin that the error is about."""


PlacementReasons = Mapping[tuple[JobKey, str], PlacementFailure]
"""The failure by the key of a job or a run, and by the name of the task group."""


class PlacementMetrics(Struct, gc=False, rename="pascal"):
    """Why nodes did not get an allocation, as Nomad sends it. It must not outlive the decoding."""

    nodes_evaluated: int = 0
    quota_exhausted: list[str] | None = None
    dimension_exhausted: dict[str, int] | None = None
    constraint_filtered: dict[str, int] | None = None


class _Row(NamedTuple):
    """A regular expression for the beginning of Nomad's text, and what that text means."""

    pattern: str
    reason: PlacementReason
    error: TaskError | None = None


_NAME = ".{1,256}"
_PLUGIN = f"CSI plugin (?P<plugin>{_NAME})"

_EXHAUSTED = (
    _Row("cpu|cores|numa-cores", PlacementReason.CPU),
    _Row("memory", PlacementReason.MEMORY),
    _Row("disk", PlacementReason.DISK),
    _Row("max allocation exceeded", PlacementReason.MAX_ALLOCS),
    _Row("network: reserved port collision", PlacementReason.NETWORK, TaskError.STATIC_PORT_TAKEN),
    _Row("network: dynamic port selection failed", PlacementReason.NETWORK, TaskError.DYNAMIC_PORTS_TAKEN),
    _Row("network: no addresses available", PlacementReason.NETWORK, TaskError.HOST_NETWORK_MISSING),
    _Row("(network: )?bandwidth", PlacementReason.NETWORK, TaskError.BANDWIDTH_TAKEN),
    _Row("network|reserved", PlacementReason.NETWORK),
    _Row("device", PlacementReason.DEVICE),
    _Row("conflicting claims for host volume", PlacementReason.VOLUME, TaskError.VOLUME_CLAIMED),
)
"""The resources of which a suitable node has too little."""

_OF_VOLUMES = (
    _Row("missing CSI", PlacementReason.VOLUME),
    _Row(f"CSI volume {_NAME} has exhausted its available writer", PlacementReason.VOLUME, TaskError.VOLUME_CLAIMED),
    _Row(f"CSI volume {_NAME} is unschedulable", PlacementReason.VOLUME, TaskError.VOLUME_UNSCHEDULABLE),
)
"""The faults of a CSI volume, which would stop every node."""

_OF_PLUGINS = (
    _Row(f"{_PLUGIN} is unhealthy on client", PlacementReason.VOLUME, TaskError.CSI_PLUGIN_UNHEALTHY),
    _Row(f"{_PLUGIN} has the maximum number of volumes", PlacementReason.VOLUME, TaskError.CSI_PLUGIN_FULL),
)
"""The faults of a CSI plugin, on a node that has everything else."""

_OF_TOPOLOGY = (_Row("did not meet topology", PlacementReason.VOLUME, TaskError.VOLUME_OUT_OF_REACH),)
"""Nodes in other zones are normal, so they tell less than a broken plugin does."""

_MISSING = (
    _Row("missing drivers", PlacementReason.DRIVER),
    _Row("missing devices", PlacementReason.DEVICE),
    _Row("missing network", PlacementReason.NETWORK),
    _Row("(missing|invalid) host network", PlacementReason.NETWORK, TaskError.HOST_NETWORK_MISSING),
    _Row(f"{_PLUGIN} is missing from client", PlacementReason.VOLUME, TaskError.CSI_PLUGIN_MISSING),
    _Row("missing compatible host volumes|CSI ", PlacementReason.VOLUME),
    _Row("missing secrets provider", PlacementReason.FEATURE),
    # Nomad adds these constraints by itself, for a bridge network, secrets, services, and the signals of tasks.
    _Row(r"\$\{attr\.plugins\.cni\.", PlacementReason.NETWORK),
    _Row(r"\$\{attr\.(plugins\.secrets|vault|consul)\.", PlacementReason.FEATURE),
    _Row(r"\$\{attr\.(nomad\.service_discovery|nomad\.version|os\.signals)\}", PlacementReason.FEATURE),
)
"""What a node lacks. Nomad checks the job's constraints first, so a node that lacks a driver has met them."""

_DISTINCT = (_Row("distinct_hosts|distinct_property", PlacementReason.CONSTRAINT, TaskError.NOT_DISTINCT),)
"""These constraints also rule out the nodes on which the job runs well, so any fault of another node tells more."""

_FILTERED = (_OF_VOLUMES, _OF_PLUGINS, _OF_TOPOLOGY, _MISSING, _DISTINCT)
"""Why a node is not suitable, beginning with the table that tells most. Any other text is a constraint of the job."""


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
            reasons[key, group] = _classify_placement(placement)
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


def _classify_placement(metrics: PlacementMetrics) -> PlacementFailure:
    """Return what has stopped the nodes that came closest to taking the allocation."""
    if metrics.quota_exhausted:
        return PlacementFailure(PlacementReason.QUOTA)
    if metrics.dimension_exhausted:
        return _of_most_nodes(metrics.dimension_exhausted, _EXHAUSTED) or PlacementFailure(PlacementReason.UNKNOWN)
    if metrics.constraint_filtered:
        failures = (_of_most_nodes(metrics.constraint_filtered, rows) for rows in _FILTERED)
        return next(filter(None, failures), PlacementFailure(PlacementReason.CONSTRAINT))
    if metrics.nodes_evaluated == 0:
        return PlacementFailure(PlacementReason.NO_NODES)
    return PlacementFailure(PlacementReason.UNKNOWN)


def _of_most_nodes(nodes_by_text: Mapping[str, int], rows: Sequence[_Row]) -> PlacementFailure | None:
    """Return the failure that the most nodes have, among those that these ``rows`` know."""
    nodes_by_failure: Counter[PlacementFailure] = Counter()
    # Nomad sends the texts in another order each time, which must not decide a tie.
    for text, nodes in sorted(nodes_by_text.items()):
        failure = _first_match(rows, text)
        if failure:
            nodes_by_failure[failure] += nodes
    return max(nodes_by_failure, key=nodes_by_failure.__getitem__, default=None)


def _first_match(rows: Sequence[_Row], text: str) -> PlacementFailure | None:
    for row in rows:
        match = re.match(row.pattern, text)
        if match:
            return PlacementFailure(row.reason, row.error, shown(match.groupdict().get("plugin", "")))
    return None
