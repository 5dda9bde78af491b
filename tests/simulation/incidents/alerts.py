"""Play an incident for many minutes, and find the alerts that it raises."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from typing import Any

from nomad_exporter.problems.record.record import Record
from nomad_sim.incidents.requirements import fit_options
from nomad_sim.incidents.scenario import Incident
from nomad_sim.model.timing import Timing
from nomad_sim.options import Options
from tests.simulation.incidents.demo import SimulatedDemo
from tests.simulation.limits import POLL_INTERVAL
from tests.simulation.prometheus import SimulatedPrometheus, Timeline

HEALTHY_MINUTES = 4
"""The age of the cluster at the first step. The exporter and Prometheus start when it is one minute old."""

TIMING = Timing(
    heartbeat_interval=(0.8, 0.9),
    leader_lease_timeout=1.0,
    election_timeout=(2.0, 4.0),
    gossip_interval=2.0,
    scheduler_interval=2.0,
)
"""The simulated servers exchange messages less often than real ones, which halves the time of a simulation.

An election then takes a few seconds longer, but the alerts are evaluated only once a minute.
"""


def play_for_alerts(
    incident: Incident,
    step_minutes: Sequence[int],
    rules: Sequence[str],
    folder: Path,
    state: str = "firing",
    **options: Any,
) -> Timeline:
    """Play an incident as ``record_incident`` does. Return the alerts that have a ``state``, by the minute."""
    prometheus = record_incident(incident, step_minutes, rules, folder, **options)
    return {minute - HEALTHY_MINUTES: alerts for minute, alerts in prometheus.alerts(folder, state).items()}


def record_incident(
    incident: Incident,
    step_minutes: Sequence[int],
    rules: Sequence[str],
    folder: Path,
    *,
    restart_minute: int | None = None,
    more_config: Mapping[str, object] | None = None,
    more_queries: Iterable[str] = (),
    records: dict[int, Record] | None = None,
    has_current_record: bool = False,
) -> SimulatedPrometheus:
    """Play the first steps of an incident, each for its ``step_minutes``. Return the Prometheus that has scraped it.

    ``rules`` are the texts of rule files. Prometheus keeps the metrics that they or ``more_queries`` read.
    The first step begins just after the scrape of minute 0, which follows the ``HEALTHY_MINUTES``.
    The exporter restarts just before the scrape of ``restart_minute``, which therefore finds it without any result.
    ``more_config`` has further sections of the exporter's configuration file.
    ``records`` receives the exporter's record of problems at the scrape of each minute.
    The record lags up to one tick behind the gauges, unless ``has_current_record`` is set.
    """
    options = fit_options(Options(interval=POLL_INTERVAL), incident, chosen=())
    demo = SimulatedDemo(options, folder, TIMING, more_config)
    prometheus = SimulatedPrometheus(rules, demo.datacenter, more_queries)
    minute = round(demo.now / 60)

    def get_page(path: str) -> str | None:
        status, body = demo.get(path)
        return body if status == 200 else None

    def watch(minutes: int) -> None:
        nonlocal minute
        for _ in range(minutes):
            demo.pass_time(60.0)
            minute += 1
            if minute - HEALTHY_MINUTES == restart_minute:
                demo.restart_exporter()
            if has_current_record:
                demo.update_record()
            prometheus.scrape(minute, get_page)
            if records is not None:
                records[minute - HEALTHY_MINUTES] = demo.record()

    try:
        watch(HEALTHY_MINUTES - minute)
        for number, minutes in enumerate(step_minutes, 1):
            demo.run_step(incident, number)
            watch(minutes)
    finally:
        demo.stop()
    return prometheus
