"""The series that Prometheus stores about a healthy fleet: those of a real exporter, and Nomad's own telemetry."""

from __future__ import annotations

import json
import re
import time
from collections.abc import Mapping, Sequence
from pathlib import Path
from tempfile import TemporaryDirectory

from prometheus_client.samples import Sample

from tests.support import telemetry
from tests.support.exporter import POLL_ONCE, Exporter, running
from tools.bench import fleet
from tools.bench.nodes import node_id
from tools.bench.polling import MAX_READY_SECONDS
from tools.bench.region import Region
from tools.bench.remote_write import Series

_EXPORTER_TARGET = {"job": "nomad", "instance": "localhost:9441"}

_RETRY_SECONDS = 5.0


def scrape_exporter(server: str, client: str, size: int) -> Sequence[Series]:
    """Return the series of an exporter that has discovered a recorded server and ``size`` recorded clients."""
    with fleet.running(client) as port, TemporaryDirectory() as folder:
        region = Region(server, port, size, churn=0)
        config = Path(folder, "discover.yml")
        config.write_text(json.dumps({"discover": [{"address": region.url}]}))
        with region.running(), running("--config.file", str(config), *POLL_ONCE) as exporter:
            page = _scrape_when_ready(exporter, size)
    # The parser would add _total to the name of each counter.
    samples = telemetry.parse(re.sub(r"(?m)^#.*\n", "", page))
    return _as_scraped(samples, _EXPORTER_TARGET)


def _scrape_when_ready(exporter: Exporter, size: int) -> str:
    """Return the first ``/metrics`` response in which all clients are ready and have reported their version."""
    deadline = time.monotonic() + MAX_READY_SECONDS
    while time.monotonic() < deadline:
        time.sleep(_RETRY_SECONDS)
        page = exporter.get("/metrics").text
        ready = re.findall(r'\nnomad_agent_ready\{agent="worker-.*\} 1', page)
        described = re.findall(r'\nnomad_agent_info\{agent="worker-.*version="\d', page)
        if len(ready) == len(described) == size:
            return page
    raise RuntimeError(f"the exporter has not found {size} ready clients: {exporter.log[-5:]}")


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
