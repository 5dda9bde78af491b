"""The series that Prometheus stores about a fleet: those of a real exporter, and Nomad's own telemetry."""

from __future__ import annotations

import json
import re
import time
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from tempfile import TemporaryDirectory

from prometheus_client.samples import Sample

from nomad_exporter.problems.metrics import DUE, JUDGED
from tests.support import telemetry
from tests.support.exporter import POLL_ONCE, Exporter, running
from tools.bench import fleet
from tools.bench.nodes import node_id, node_name
from tools.bench.polling import MAX_READY_SECONDS
from tools.bench.region import Region
from tools.bench.remote_write import Series

_EXPORTER_TARGET = {"job": "nomad", "instance": "localhost:9441"}

_RETRY_SECONDS = 5.0

LOST_CLIENTS = 50
STRANDED_JOBS = 100

_VALUES_OF_LOST_CLIENT: Sequence[tuple[Mapping[str, str], float]] = (
    ({"__name__": "nomad_agent_live"}, 0),
    ({"__name__": "nomad_agent_ready"}, 0),
    ({"__name__": "nomad_node_status", "status": "ready"}, 0),
    ({"__name__": "nomad_node_status", "status": "down"}, 1),
)
"""The series that change if a client dies, by some of their labels, with their new value."""


def scrape_exporter(server: str, client: str, size: int) -> Sequence[Series]:
    """Return the series of an exporter that has discovered a recorded server and ``size`` recorded clients."""
    with fleet.running(client) as port, TemporaryDirectory() as folder:
        region = Region(server, port, size)
        config = Path(folder, "discover.yml")
        config.write_text(json.dumps({"discover": [{"address": region.url}]}))
        with region.running(), running("--config.file", str(config), *POLL_ONCE) as exporter:
            page = _scrape_when_ready(exporter, size)
    # The parser would add _total to the name of each counter.
    samples = telemetry.parse(re.sub(r"(?m)^#.*\n", "", page))
    scraped = _as_scraped(samples, _EXPORTER_TARGET)
    return [Series(each.labels, None) if each.labels["__name__"] == JUDGED.name else each for each in scraped]


def _scrape_when_ready(exporter: Exporter, size: int) -> str:
    """Return the first ``/metrics`` response with judged alerts, and with all clients ready and described."""
    deadline = time.monotonic() + MAX_READY_SECONDS
    while time.monotonic() < deadline:
        time.sleep(_RETRY_SECONDS)
        page = exporter.get("/metrics").text
        ready = re.findall(r'\nnomad_agent_ready\{agent="worker-.*\} 1', page)
        described = re.findall(r'\nnomad_agent_info\{agent="worker-.*version="\d', page)
        if len(ready) == len(described) == size and f"\n{JUDGED.name}" in page:
            return page
    raise RuntimeError(f"the exporter has not found {size} ready clients: {exporter.log[-5:]}")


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
    yield _due({**client, "alert": "NomadNodeDown", "topic": "nodes", "subject": client["agent"]})
    yield _problem({**client, "member": client["agent"]}, "client_silent")
    for source in ("health", "self"):
        yield Series({**client, "__name__": "nomad_exporter_poll_failing", "source": source, "reason": "refused"}, 1)


def _stranded_job(job: Mapping[str, str]) -> Iterator[Series]:
    yield _problem(job, "job_down")
    yield _due({**job, "alert": "NomadJobDown", "topic": "jobs", "subject": job["nomad_job"], "nomad_fault": "clients"})
    yield Series({**job, "__name__": "nomad_job_state", "state": "unplaceable", "condition": "down"}, 1)
    for count, value in {"wanted": 1, "running": 0, "queued": 1}.items():
        yield Series({**job, "__name__": f"nomad_job_allocations_{count}", "task_group": "app"}, value)


def _problem(subject: Mapping[str, str], kind: str) -> Series:
    labels = {"kind": kind, "severity": "warning", "confirmed": "true", "nomad_fault": "clients", "summary": kind}
    return Series({**subject, **labels, "__name__": "nomad_problem_start_timestamp_seconds"}, time.time())


def _due(alert: Mapping[str, str]) -> Series:
    scope = f"region {alert['nomad_region']}"
    return Series({**alert, "__name__": DUE.name, "severity": "warning", "scope": scope}, None)


def make_telemetry(exported: Sequence[Series], prefixes: tuple[str, ...]) -> Sequence[Series]:
    """Return recorded telemetry for each agent in ``exported``, of the metrics that start with one of ``prefixes``."""
    recorded = {
        role: [sample for sample in telemetry.recorded(f"workloads/{name}") if sample.name.startswith(prefixes)]
        for role, name in {"server": "leader", "client": "client"}.items()
    }
    agents = [series.labels for series in exported if series.labels["__name__"] == "nomad_agent_info"]
    result: list[Series] = []
    for number, agent in enumerate(agents):
        target = {
            "job": "nomad-agents",
            "instance": f"{agent['agent']}:4646",
            **{label: agent[label] for label in ("agent", "nomad_cluster", "nomad_region")},
        }
        samples = [_with_own_ids(sample, number) for sample in recorded[agent["role"]]]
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
