"""The series that Prometheus stores about a fleet: those of real exporters, and Nomad's own telemetry."""

from __future__ import annotations

import re
import time
from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from prometheus_client.samples import Sample

from nomad_exporter.problems.metrics import DUE
from tests.simulation.machines import client_setup
from tests.simulation.watched import WatchedCluster, WatchedExporter, discovering, listing, machines
from tests.support import telemetry
from tools.bench import rule_ranges
from tools.bench.nodes import node_id, node_name
from tools.bench.remote_write import Series

SERVERS = 3

_SETTLING_MINUTES = 2
"""An exporter judges no alert right after its start."""

_IS_LEADER = "nomad_agent_leader"

LOST_CLIENTS = 50
STRANDED_JOBS = 100

_VALUES_OF_LOST_CLIENT: Sequence[tuple[Mapping[str, str], float]] = (
    ({"__name__": "nomad_agent_live"}, 0),
    ({"__name__": "nomad_agent_ready"}, 0),
    ({"__name__": "nomad_node_status", "status": "ready"}, 0),
    ({"__name__": "nomad_node_status", "status": "down"}, 1),
)
"""The series that change if a client dies, by some of their labels, with their new value."""


class Layouts(NamedTuple):
    """The series about one healthy cluster, in each of two ways to monitor it."""

    central: Sequence[Series]
    """Those of one exporter that discovers all agents and reads the jobs."""
    on_clients: Sequence[Series]
    """Those of one exporter on each client, all in one scrape job."""


def scrape_exporters(size: int) -> Layouts:
    """Return the series of real exporters about a simulated cluster with ``size`` clients.

    Only the first client has a running exporter. The other clients get copies of its series.
    """
    clients = [client_setup(node_name(number), _client_host(number), False) for number in range(size)]
    with WatchedCluster([*machines(SERVERS, 0), *clients]) as watched:
        central = watched.start_exporter(discovering(allow=["10.0.0.0/8"]), "localhost:9441")
        on_client = watched.start_exporter(listing(clients[:1]), f"{node_name(0)}:9441")
        watched.watch(_SETTLING_MINUTES)
        of_first_client = _scrape(on_client)
        copies = [_for_client(series, node_name(number)) for number in range(size) for series in of_first_client]
        return Layouts(_scrape(central), copies)


def _client_host(number: int) -> str:
    return f"10.100.{number // 250}.{number % 250 + 1}"


def _scrape(exporter: WatchedExporter) -> list[Series]:
    """Return the series of an exporter, in which each timestamp is the current time."""
    page = exporter.get_page("/metrics") or ""
    if "\nnomad_alert_judged_" not in page or f"\n{DUE.name}" in page:
        raise RuntimeError(f"the exporter {exporter.instance} must have judged the alerts, and found none due")
    # The parser would add _total to the name of each counter.
    samples = telemetry.parse(re.sub(r"(?m)^#.*\n", "", page))
    scraped = _as_scraped(samples, {"job": "nomad", "instance": exporter.instance})
    return [Series(each.labels, None) if _is_timestamp(each) else each for each in scraped]


def _is_timestamp(series: Series) -> bool:
    return series.labels["__name__"].endswith("_timestamp_seconds")


def _for_client(series: Series, name: str) -> Series:
    """Return a series of the first client's exporter as the exporter of the client ``name`` would serve it."""
    first = node_name(0)
    return Series({label: value.replace(first, name) for label, value in series.labels.items()}, series.value)


def with_faults(exported: Sequence[Series]) -> Sequence[Series]:
    """Return the series of an exporter after ``LOST_CLIENTS`` have died, and have taken ``STRANDED_JOBS`` down."""
    lost = {node_name(number) for number in range(LOST_CLIENTS)}
    result = [_as_lost(series) if series.labels.get("agent") in lost else series for series in exported]
    cluster = next(series.labels for series in exported if series.labels["__name__"] == "nomad_cluster_has_leader")
    region = {label: value for label, value in cluster.items() if label != "__name__"}
    for name in lost:
        result += _problems_of_client({**region, "agent": name})
    for number in range(STRANDED_JOBS):
        result += _stranded_job({**region, "nomad_namespace": "default", "nomad_job": f"service-{number}"})
    return result


def _as_lost(series: Series) -> Series:
    if series.labels["__name__"] == "nomad_node_condition":
        return Series({**series.labels, "condition": "lost"}, 1)
    for labels, value in _VALUES_OF_LOST_CLIENT:
        if labels.items() <= series.labels.items():
            return Series(series.labels, value)
    return series


def _problems_of_client(client: Mapping[str, str]) -> Iterator[Series]:
    yield _problem(client, "node_lost")
    yield from _due({**client, "alert": "NomadNodeDown", "topic": "nodes", "subject": client["agent"]})
    yield _problem({**client, "member": client["agent"]}, "client_silent")
    for source in ("health", "self"):
        yield Series({**client, "__name__": "nomad_exporter_poll_failing", "source": source, "reason": "refused"}, 1)


def _stranded_job(job: Mapping[str, str]) -> Iterator[Series]:
    yield _problem(job, "job_down")
    yield from _due(
        {**job, "alert": "NomadJobDown", "topic": "jobs", "subject": job["nomad_job"], "nomad_fault": "clients"}
    )
    yield Series({**job, "__name__": "nomad_job_state", "state": "unplaceable", "condition": "down"}, 1)
    for count, value in {"wanted": 1, "running": 0, "queued": 1}.items():
        yield Series({**job, "__name__": f"nomad_job_allocations_{count}", "task_group": "app"}, value)


def _problem(subject: Mapping[str, str], kind: str) -> Series:
    labels = {"kind": kind, "severity": "warning", "confirmed": "true", "nomad_fault": "clients", "summary": kind}
    return Series({**subject, **labels, "__name__": "nomad_problem_start_timestamp_seconds"}, time.time())


def _due(alert: Mapping[str, str]) -> Iterator[Series]:
    """Yield the series of a due alert, and that of its texts."""
    known = {"job": alert["job"], "instance": alert["instance"], "id": f"{alert['alert']} {alert['subject']}"}
    scope = f"region {alert['nomad_region']}"
    yield Series({**alert, **known, "__name__": DUE.name, "severity": "warning", "scope": scope}, None)
    yield Series({**known, "__name__": "nomad_alert_text_timestamp_seconds", "summary": alert["alert"]}, None)


def make_telemetry(exported: Sequence[Series], expressions: Sequence[str]) -> Sequence[Series]:
    """Return recorded telemetry for each agent in ``exported``, of the metrics that the PromQL expressions read."""
    selectors = [selector for each in expressions for selector in rule_ranges.find_selectors(each)]
    recorded = {}
    for role in ("leader", "follower", "client"):
        samples = telemetry.recorded(f"workloads/{role}")
        read = rule_ranges.longest_ranges(selectors, [sample.name for sample in samples])
        recorded[role] = [sample for sample in samples if sample.name in read]
    agents = [series.labels for series in exported if series.labels["__name__"] == "nomad_agent_info"]
    [leader] = [each.labels["agent"] for each in exported if each.labels["__name__"] == _IS_LEADER and each.value]
    result: list[Series] = []
    for number, agent in enumerate(agents):
        target = {
            "job": "nomad-agents",
            "instance": f"{agent['agent']}:4646",
            **{label: agent[label] for label in ("agent", "nomad_cluster", "nomad_region")},
        }
        role = agent["role"]
        if role == "server":
            role = "leader" if agent["agent"] == leader else "follower"
        samples = [_with_own_ids(sample, number) for sample in recorded[role]]
        result += _as_scraped(samples, target)
    return result


def _with_own_ids(sample: Sample, number: int) -> Sample:
    """Return the sample with IDs of nodes and allocations that no other agent has."""
    ids = {label: value[:8] + node_id(number)[8:] for label, value in sample.labels.items() if label.endswith("_id")}
    return sample._replace(labels={**sample.labels, **ids})


def _as_scraped(samples: Sequence[Sample], target: Mapping[str, str]) -> list[Series]:
    """Return the series that Prometheus stores after a scrape of a target with these labels."""
    result = [Series({"__name__": "up", **target}, 1)]
    for sample in samples:
        own = {f"exported_{label}" if label in target else label: value for label, value in sample.labels.items()}
        result.append(Series({"__name__": sample.name, **own, **target}, sample.value))
    return result
