"""The exporter's own metrics: its build, configuration, schedule and process."""

from __future__ import annotations

import platform
from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator

from prometheus_client import CollectorRegistry, Counter, Gauge, Metric, disable_created_metrics
from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily
from prometheus_client.gc_collector import GCCollector
from prometheus_client.platform_collector import PlatformCollector
from prometheus_client.process_collector import ProcessCollector
from prometheus_client.registry import Collector

from nomad_exporter import __version__
from nomad_exporter.base.clock import Instant

# The creation time of each counter would be a further series.
disable_created_metrics()  # type: ignore[no-untyped-call]


class SelfMetrics:
    """The exporter's own metrics. Each instance has its own registry.

    ``dropped_lines`` returns the number of log lines that were dropped. If ``has_process`` is false, the metrics of the
    process and of its HTTP requests are left out.
    """

    def __init__(self, dropped_lines: Callable[[], int] = lambda: 0, *, has_process: bool = True) -> None:
        self._registry = CollectorRegistry(auto_describe=True)
        self._registry.register(_DroppedLines(dropped_lines))
        build = Gauge(
            "nomad_exporter_build_info",
            "Version of the exporter and of the Python that runs it.",
            ("version", "pythonversion"),
            registry=self._registry,
        )
        build.labels(__version__, platform.python_version()).set(1)
        self._skipped_polls = Counter(
            "nomad_exporter_polls_skipped",
            "Polls skipped because the previous poll was late or had not ended.",
            registry=self._registry,
        )
        self._clock_steps = Counter(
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
        self._files_with_failed_reload: set[str] = set()
        self.requests = Requests()
        if has_process:
            self._registry.register(self.requests)
            ProcessCollector(registry=self._registry)
            PlatformCollector(registry=self._registry)
            GCCollector(registry=self._registry)

    def count_skipped_polls(self, number: int) -> None:
        """Count polls that were skipped because the previous poll was late or had not ended."""
        self._skipped_polls.inc(number)

    def count_clock_step(self) -> None:
        """Count a step of the wall clock."""
        self._clock_steps.inc()

    def record_reload(self, file: str, at: Instant | None) -> None:
        """Record the end of a reload. ``file`` is the kind of file. ``at`` is the time of a success, or else None."""
        if at is None:
            self._files_with_failed_reload.add(file)
        else:
            self._files_with_failed_reload.discard(file)
            self._reload_time.set(at.wall)
        self._reload_successful.set(0 if self._files_with_failed_reload else 1)

    def failed_reloads(self) -> frozenset[str]:
        """Return the kinds of files whose last reload has failed."""
        return frozenset(self._files_with_failed_reload)

    def collect(self, names: Collection[str] = ()) -> Iterable[Metric]:
        """Return the families with these ``names``, or all families if no name is given."""
        if names:
            return self._registry.restricted_registry(names).collect()
        return self._registry.collect()


class Requests(Collector):
    """The metrics of HTTP requests.

    Only the event loop counts requests, so this collector does without the locks of a ``Counter``.
    """

    def __init__(self) -> None:
        self.in_flight = 0
        self._counts: defaultdict[tuple[str, int], float] = defaultdict(float)
        self._seconds: defaultdict[str, float] = defaultdict(float)

    def count(self, path: str, code: int, seconds: float) -> None:
        """Count a request that was answered after ``seconds``."""
        self._counts[path, code] += 1
        self._seconds[path] += seconds

    def collect(self) -> Iterator[Metric]:
        requests = CounterMetricFamily(
            "nomad_exporter_http_requests", "HTTP requests answered, by path and status code.", labels=("path", "code")
        )
        seconds = CounterMetricFamily(
            "nomad_exporter_http_request_seconds",
            "Time from each HTTP request to its response, as a sum.",
            labels=("path",),
        )
        # A scrape runs in another thread than the event loop, so it iterates over copies.
        for (path, code), count in self._counts.copy().items():
            requests.add_metric((path, str(code)), count)
        for path, total in self._seconds.copy().items():
            seconds.add_metric((path,), total)
        yield requests
        yield seconds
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
