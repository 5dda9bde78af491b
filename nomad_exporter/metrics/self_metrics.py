"""The exporter's own metrics: its build, configuration, schedule and process.

This is the only module that imports prometheus_client.
"""

from __future__ import annotations

import platform
from collections import defaultdict
from collections.abc import Callable, Iterator
from typing import Literal

from prometheus_client import CollectorRegistry, Counter, Gauge, Metric
from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily
from prometheus_client.gc_collector import GCCollector
from prometheus_client.platform_collector import PlatformCollector
from prometheus_client.process_collector import ProcessCollector
from prometheus_client.registry import Collector

from nomad_exporter import __version__
from nomad_exporter.base.clock import Instant
from nomad_exporter.metrics.family import Header
from nomad_exporter.metrics.formats import Format, format_header, format_samples

PAGE_SECONDS = 1.0
"""How long scrapes share the formatted metrics."""


class SelfMetrics:
    """The exporter's own metrics; each instance has its own registry.

    ``dropped_lines`` returns the number of lines of the log that were dropped. Without ``has_process``, the metrics of
    the process and of its HTTP requests are left out.
    """

    def __init__(self, dropped_lines: Callable[[], int] = lambda: 0, *, has_process: bool = True) -> None:
        self._registry = CollectorRegistry()
        self._registry.register(_DroppedLines(dropped_lines))
        build = Gauge(
            "nomad_exporter_build_info",
            "Version of the exporter and of the Python that runs it.",
            ("version", "pythonversion"),
            registry=self._registry,
        )
        build.labels(__version__, platform.python_version()).set(1)
        self._skipped = Counter(
            "nomad_exporter_polls_skipped",
            "Polls skipped because the previous poll was late or had not ended.",
            registry=self._registry,
        )
        self._steps = Counter(
            "nomad_exporter_clock_steps", "Detected steps of the wall clock.", registry=self._registry
        )
        self._reload_successful = Gauge(
            "nomad_exporter_config_last_reload_successful",
            "Whether the last reload of each configuration file succeeded.",
            registry=self._registry,
        )
        self._reload_time = Gauge(
            "nomad_exporter_config_last_reload_success_timestamp_seconds",
            "Time of the last successful configuration reload.",
            registry=self._registry,
        )
        self._pages: dict[Format, tuple[Instant, bytes]] = {}
        self._failed_reloads: set[str] = set()
        process = self._registry if has_process else CollectorRegistry()
        self.requests = Requests()
        process.register(self.requests)
        ProcessCollector(registry=process)
        PlatformCollector(registry=process)
        GCCollector(registry=process)

    def count_skipped_polls(self, number: int) -> None:
        """Count polls that were skipped because the previous one was late or had not ended."""
        self._skipped.inc(number)

    def count_clock_step(self) -> None:
        """Count a step of the wall clock."""
        self._steps.inc()

    def record_reload(self, file: str, at: Instant | None) -> None:
        """Record a successful reload of a kind of file at this instant; None records a failed reload."""
        if at:
            self._failed_reloads.discard(file)
            self._reload_time.set(at.wall)
        else:
            self._failed_reloads.add(file)
        self._reload_successful.set(not self._failed_reloads)
        self._pages = {}  # Scripts reload, and then scrape for the result.

    def page(self, format: Format) -> bytes:
        """Render all families, without the trailer of the format."""
        return b"".join(part for metric in self._registry.collect() for part in _family_parts(metric, format))

    def recent_page(self, format: Format, now: Instant) -> bytes:
        """Return a ``page`` that is less than ``PAGE_SECONDS`` old, and newer than the last reload."""
        pages = self._pages  # A reload meanwhile replaces them, and so discards this page.
        if format not in pages or now.since(pages[format][0]) >= PAGE_SECONDS:
            pages[format] = now, self.page(format)
        return pages[format][1]


class Requests(Collector):
    """The HTTP requests. Only the event loop counts them, so they need none of the locks of a ``Counter``."""

    def __init__(self) -> None:
        self.in_flight = 0
        self._numbers: defaultdict[tuple[str, int], float] = defaultdict(float)
        self._seconds: defaultdict[str, float] = defaultdict(float)

    def count(self, path: str, code: int, seconds: float) -> None:
        """Count a request that was answered after ``seconds``."""
        self._numbers[path, code] += 1
        self._seconds[path] += seconds

    def collect(self) -> Iterator[Metric]:
        numbers = CounterMetricFamily(
            "nomad_exporter_http_requests", "HTTP requests answered, by path and status code.", labels=("path", "code")
        )
        seconds = CounterMetricFamily(
            "nomad_exporter_http_request_seconds",
            "Time from each HTTP request to its response, as a sum.",
            labels=("path",),
        )
        # Copies: a scrape runs in another thread.
        for (path, code), number in self._numbers.copy().items():
            numbers.add_metric((path, str(code)), number)
        for path, total in self._seconds.copy().items():
            seconds.add_metric((path,), total)
        yield from (numbers, seconds)
        yield GaugeMetricFamily(
            "nomad_exporter_http_requests_in_flight", "HTTP requests that are being answered.", float(self.in_flight)
        )


class _DroppedLines(Collector):
    """The number of dropped log lines, which the log counts itself."""

    def __init__(self, dropped_lines: Callable[[], int]) -> None:
        self._dropped_lines = dropped_lines

    def collect(self) -> Iterator[Metric]:
        yield CounterMetricFamily(
            "nomad_exporter_log_lines_dropped",
            "Log lines dropped because standard error could not be written.",
            value=self._dropped_lines(),
        )


def _family_parts(metric: Metric, format: Format) -> Iterator[bytes]:
    is_counter = metric.type == "counter"
    kind: Literal["gauge", "counter"] = "counter" if is_counter else "gauge"
    yield format_header(Header(metric.name + ("_total" if is_counter else ""), kind, metric.documentation), format)
    for sample in metric.samples:
        # Creation times of counters are not exported.
        if not sample.name.endswith("_created"):
            yield format_samples(sample.name, tuple(sample.labels), [(tuple(sample.labels.values()), sample.value)])
