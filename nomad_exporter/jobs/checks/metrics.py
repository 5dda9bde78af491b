"""Families about the reads of a region's service checks. The results are among the families about jobs."""

from __future__ import annotations

from collections.abc import Hashable

from nomad_exporter.jobs.checks.summary import SummedChecks
from nomad_exporter.output.metrics.family import Samples, one
from nomad_exporter.regions.metrics import SubjectMetrics, region_family


def _monitored(checks: SummedChecks) -> Samples:
    monitored = [((provider,), 1) for provider in sorted(checks.providers)]
    return monitored + [((provider,), 0) for provider in checks.region.omissions]


def _oldest_result(checks: SummedChecks) -> Samples:
    return one(checks.oldest.wall) if checks.oldest else ()


CHECK_METRICS: SubjectMetrics[SummedChecks, Hashable] = SubjectMetrics(
    region_families=(
        region_family(
            "nomad_cluster_checks_monitored",
            "Whether the service checks of this provider are read; absent if no job has such checks.",
            _monitored,
            ("provider",),
        ),
        region_family(
            "nomad_cluster_checks_oldest_result_timestamp_seconds",
            "When the oldest known result of a service check was read.",
            _oldest_result,
        ),
    )
)
