"""A Prometheus in simulated time: scrapes as in examples/prometheus.yml, and the alerts that promtool finds in them."""

from __future__ import annotations

import json
import re
from collections import defaultdict
from collections.abc import Callable, Container, Iterable, Iterator, Mapping, Sequence
from itertools import groupby
from pathlib import Path

from tests.simulation.datacenter import Datacenter, NoListener
from tests.support import sim_requests
from tests.support.alertmanager import Labels
from tests.support.rule_tests import parse_alerts, parse_labels, run_promtool
from tests.support.staleness import Markers

Timeline = Mapping[int, Sequence[Labels]]
"""The alerts in each minute that has any."""

GetPage = Callable[[str], str | None]
"""Returns the exporter's page at a path, or None unless the exporter responds with the status 200."""

_TARGET_LABELS = {"agent": "agent", "nomad_cluster": "cluster", "nomad_region": "region"}

_RESULT = re.compile(r"time: (\w+),\s+exp: nil\s+got: (.*)")
_ALERT = re.compile(r'\{__name__="ALERTS", (.*?)\} 1E\+00')
_MINUTES = {"d": 1440, "h": 60, "m": 1, "s": 0}


class SimulatedPrometheus:
    """The samples of all targets, by series and by minute.

    Only metrics that occur in the ``rules`` or in ``more_queries`` are kept. Only ``scrape`` needs the ``datacenter``.
    A target that is not scraped in a minute has been removed, and ``markers`` says when its series end.
    """

    def __init__(
        self,
        rules: Sequence[str],
        datacenter: Datacenter | None = None,
        more_queries: Iterable[str] = (),
        markers: Markers = Markers.LATE,
    ) -> None:
        self.series: defaultdict[str, dict[int, str]] = defaultdict(dict)
        self._rules = rules
        self._datacenter = datacenter
        self._markers = markers
        self._restarts: set[int] = set()
        self._scrapes_of: dict[str, Container[int]] = {}
        """The minutes in which the target of each series was scraped."""
        self._targets: dict[str, str] = {}
        self._names = frozenset(re.findall(r"nomad_\w+", "\n".join([*rules, *more_queries])))
        # A regular expression such as nomad_client_host_disk_(used|inodes)_percent selects several names.
        self._prefixes = tuple(re.findall(r'__name__=~\\?"(\w+)', "\n".join(rules)))

    def scrape(self, minute: int, get_page: GetPage, instance: str = "exporter:9441") -> None:
        """Scrape an exporter, and the telemetry of each target that its service discovery has last listed."""
        self.store(minute, {"job": "nomad", "instance": instance}, get_page("/metrics"))
        self._targets[instance] = get_page("/sd") or self._targets.get(instance, "[]")
        for target, body in scrape_agents(self._datacenter, self._targets[instance]):
            self.store(minute, target, body)

    def alerts(self, folder: Path, state: str = "firing", until: int = 0) -> Timeline:
        """Evaluate the rules in every minute, with files in ``folder``, and return the alerts that have a state.

        The last minute is ``until``, or else that of the last scrape.
        """
        query = f'ALERTS{{alertstate="{state}"}}'
        minutes = range(1 + (until or max(max(samples) for samples in self.series.values())))
        test = self._expecting_nothing((query, minute) for minute in minutes)
        timeline = {}
        for time, alerts in _RESULT.findall(run_promtool(self._rules, test, folder)):
            minute = sum(int(number) * _MINUTES[unit] for number, unit in re.findall(r"(\d+)(\w)", time))
            timeline[minute] = [_labels_of(alert) for alert in _ALERT.findall(alerts)]
            assert timeline[minute], f"promtool must print alerts (got {alerts})"
        return timeline

    def texts(self, names: Iterable[str], minute: int, folder: Path) -> list[tuple[Labels, Labels]]:
        """Return the labels and the annotations of the alerts with these names that are firing in a minute."""
        asked = [{"alertname": name, "eval_time": f"{minute}m"} for name in names]
        return parse_alerts(
            run_promtool(self._rules, {**self._expecting_nothing(()), "alert_rule_test": asked}, folder)
        )

    def having_results(self, queries: Mapping[str, str], minute: int, folder: Path) -> list[str]:
        """Evaluate the rules, with files in ``folder``, and return the names of the queries that have a result."""
        named = (
            f'label_replace(group({expr}\n), "name", {json.dumps(name)}, "", "")' for name, expr in queries.items()
        )
        output = run_promtool(self._rules, self._expecting_nothing((expr, minute) for expr in named), folder)
        return re.findall(r'got: \{name="(.*)"\}', output)

    def _expecting_nothing(self, queries: Iterable[tuple[str, int]]) -> Mapping[str, object]:
        """Return a test of queries, each in its minute. promtool prints a result only if it expects another one."""
        return {
            "interval": "1m",
            "input_series": [{"series": key, "values": self._values(key)} for key in self.series],
            "promql_expr_test": [{"expr": expr, "eval_time": f"{minute}m"} for expr, minute in queries],
        }

    def _values(self, series: str) -> str:
        """Return the samples and the staleness markers of a series in the notation of promtool."""
        samples = self.series[series]
        ends = {self._marker_minute(series, minute + 1) for minute in samples if minute + 1 not in samples}
        values = dict.fromkeys(ends - {None}, "stale") | samples
        return " ".join(_runs([values.get(minute, "_") for minute in range(max(values) + 1)]))

    def _marker_minute(self, series: str, first_missing: int) -> int | None:
        """Return the minute of the marker of a series that has lost its samples, or None if it gets no marker."""
        if first_missing in self._scrapes_of[series]:
            minute = first_missing
        elif self._markers is Markers.NEVER:
            return None
        else:
            minute = first_missing + self._markers.value
        waiting = range(first_missing, minute + 1)
        if any(each in self._restarts or each in self.series[series] for each in waiting):
            return None
        return minute

    def restart(self, minute: int) -> None:
        """Forget which series need a marker, just before the scrapes of a minute. The alerts keep their state."""
        self._restarts.add(minute)

    def store(self, minute: int, target: Labels, body: str | None) -> None:
        """Store one scrape of the target with these labels. ``body`` is None if the scrape has failed."""
        labels = ",".join(f'{name}="{value}"' for name, value in target.items())
        up = f"up{{{labels}}}"
        samples = {up: "0" if body is None else "1"}
        for line in (body or "").splitlines():
            series, _, value = line.rpartition(" ")
            name, _, own_labels = series.removesuffix("}").partition("{")
            if name in self._names or name.startswith(self._prefixes):
                exported = re.sub(r'\bjob="', 'exported_job="', own_labels)
                samples[f"{name}{{{labels},{exported}}}"] = value
        for series, value in samples.items():
            self.series[series][minute] = value
            self._scrapes_of[series] = self.series[up]


def scrape_agents(datacenter: Datacenter, targets: str) -> Iterator[tuple[Labels, str | None]]:
    """Yield the labels and the telemetry of each target in a response of the exporter's service discovery."""
    for group in json.loads(targets):
        [address] = group["targets"]
        labels = {name: group["labels"].get(f"__meta_nomad_{meta}", "") for name, meta in _TARGET_LABELS.items()}
        yield {"job": "nomad-agents", "instance": address, **labels}, _telemetry(datacenter, address)


def _telemetry(datacenter: Datacenter, address: str) -> str | None:
    listeners = datacenter.listeners(address)
    if isinstance(listeners, NoListener):
        return None
    [(api, agent)] = listeners
    if not agent.is_running:
        return None  # A frozen agent accepts the connection, but does not answer.
    return sim_requests.respond(api, agent.name, "GET /v1/metrics?format=prometheus").body.decode()


def _labels_of(alert: str) -> Labels:
    """Return the labels that Prometheus sends to Alertmanager, given the labels of a series of ``ALERTS``."""
    return {name: value for name, value in parse_labels(alert).items() if name != "alertstate"}


def _runs(values: Sequence[str]) -> Iterator[str]:
    for value, run in groupby(values):
        length = len(list(run))
        if value == "_":
            yield f"_x{length}"
        elif value == "stale":
            yield from [value] * length
        else:
            yield f"{value}+0x{length - 1}" if length > 1 else value
