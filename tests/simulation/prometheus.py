"""A Prometheus in simulated time: scrapes as in examples/prometheus.yml, and the alerts that promtool finds in them."""

from __future__ import annotations

import json
import re
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from itertools import groupby
from pathlib import Path

from tests.simulation.datacenter import Datacenter, NoListener
from tests.support import sim_requests
from tests.support.alertmanager import Labels
from tests.support.rule_tests import promtool_test_rules
from tools.rules import parse_groups

Timeline = Mapping[int, Sequence[Labels]]
"""The alerts in each minute that has any."""

GetPage = Callable[[str], str | None]
"""Returns the exporter's page at a path, or None unless the exporter responds with the status 200."""

_TARGET_LABELS = {"agent": "agent", "nomad_cluster": "cluster", "nomad_region": "region"}

_RESULT = re.compile(r"time: (\w+),\s+exp: nil\s+got: (.*)")
_ALERT = re.compile(r'\{__name__="ALERTS", (.*?)\} 1E\+00')
_LABEL = re.compile(r'(\w+)="(.*?)"')
_MINUTES = {"d": 1440, "h": 60, "m": 1, "s": 0}


class SimulatedPrometheus:
    """The samples of all targets, by series and by minute.

    Only metrics that occur in the ``rules`` or in ``more_queries`` are kept.
    """

    def __init__(self, rules: Sequence[str], datacenter: Datacenter, more_queries: Iterable[str] = ()) -> None:
        self.series: defaultdict[str, dict[int, str]] = defaultdict(dict)
        self._rules = rules
        self._datacenter = datacenter
        self._targets: dict[str, list[dict]] = {}
        self._names = frozenset(re.findall(r"nomad_\w+", "\n".join([*rules, *more_queries])))
        # A regular expression such as nomad_client_host_disk_(used|inodes)_percent selects several names.
        self._prefixes = tuple(re.findall(r'__name__=~"(\w+)', "\n".join(rules)))

    def scrape(self, minute: int, get_page: GetPage, instance: str = "exporter:9441") -> None:
        """Scrape an exporter, and the telemetry of each target that its service discovery has last listed."""
        self._store(minute, {"job": "nomad", "instance": instance}, get_page("/metrics"))
        listed = get_page("/sd")
        if listed:
            self._targets[instance] = json.loads(listed)
        for group in self._targets.get(instance, ()):
            [address] = group["targets"]
            labels = {name: group["labels"].get(f"__meta_nomad_{meta}", "") for name, meta in _TARGET_LABELS.items()}
            self._store(minute, {"job": "nomad-agents", "instance": address, **labels}, self._telemetry(address))

    def alerts(self, folder: Path, state: str = "firing") -> Timeline:
        """Evaluate the rules in every minute, with files in ``folder``, and return the alerts that have a state."""
        query = f'ALERTS{{alertstate="{state}"}}'
        minutes = range(1 + max(max(samples) for samples in self.series.values()))
        test = self._expecting_nothing((query, minute) for minute in minutes)
        timeline = {}
        for time, alerts in _RESULT.findall(self._run_promtool(test, folder)):
            minute = sum(int(number) * _MINUTES[unit] for number, unit in re.findall(r"(\d+)(\w)", time))
            timeline[minute] = [_labels_of(alert) for alert in _ALERT.findall(alerts)]
            assert timeline[minute], f"promtool must print alerts (got {alerts})"
        return timeline

    def having_results(self, queries: Mapping[str, str], minute: int, folder: Path) -> list[str]:
        """Evaluate the rules, with files in ``folder``, and return the names of the queries that have a result."""
        named = (
            f'label_replace(group({expr}\n), "name", {json.dumps(name)}, "", "")' for name, expr in queries.items()
        )
        output = self._run_promtool(self._expecting_nothing((expr, minute) for expr in named), folder)
        return re.findall(r'got: \{name="(.*)"\}', output)

    def _expecting_nothing(self, queries: Iterable[tuple[str, int]]) -> Mapping[str, object]:
        """Return a test of queries, each in its minute. promtool prints a result only if it expects another one."""
        return {
            "interval": "1m",
            "input_series": [{"series": key, "values": _values(samples)} for key, samples in self.series.items()],
            "promql_expr_test": [{"expr": expr, "eval_time": f"{minute}m"} for expr, minute in queries],
        }

    def _telemetry(self, address: str) -> str | None:
        listeners = self._datacenter.listeners(address)
        if isinstance(listeners, NoListener):
            return None
        [(api, agent)] = listeners
        if not agent.is_running:
            return None  # A frozen agent accepts the connection, but does not answer.
        return sim_requests.respond(api, agent.name, "GET /v1/metrics?format=prometheus").body.decode()

    def _store(self, minute: int, target: Labels, body: str | None) -> None:
        """Store one scrape of the target with these labels. ``body`` is None if the scrape has failed."""
        labels = ",".join(f'{name}="{value}"' for name, value in target.items())
        self.series[f"up{{{labels}}}"][minute] = "0" if body is None else "1"
        for line in (body or "").splitlines():
            series, _, value = line.rpartition(" ")
            name, _, own_labels = series.removesuffix("}").partition("{")
            if name in self._names or name.startswith(self._prefixes):
                exported = re.sub(r'\bjob="', 'exported_job="', own_labels)
                self.series[f"{name}{{{labels},{exported}}}"][minute] = value

    def _run_promtool(self, test: Mapping[str, object], folder: Path) -> str:
        """Return the output of promtool. Raise AssertionError if it has failed for another reason than an alert."""
        rule_files = [folder / f"{number}.rules.yml" for number in range(len(self._rules))]
        for file, rules in zip(rule_files, self._rules, strict=True):
            file.write_text(rules)
        file = folder / "test.yml"
        # Without an order, promtool evaluates the groups in a random one, and an alert may see the previous minute.
        order = [group["name"] for rules in self._rules for group in parse_groups(rules)]
        content = {
            "rule_files": [str(each) for each in rule_files],
            "evaluation_interval": "1m",
            "group_eval_order": order,
            "tests": [test],
        }
        file.write_text(json.dumps(content))
        done = promtool_test_rules(file)
        output = done.stdout + done.stderr
        assert done.returncode == 0 or (_RESULT.search(output) and " err: " not in output), output
        return output


def _labels_of(alert: str) -> Labels:
    """Return the labels that Prometheus sends to Alertmanager, given the labels of a series of ``ALERTS``."""
    return {name: value for name, value in _LABEL.findall(alert) if name != "alertstate"}


def _values(samples: Mapping[int, str]) -> str:
    """Return a series in the notation of promtool. It is stale from the first scrape that lacks it."""
    return " ".join(_runs([samples.get(minute) for minute in range(max(samples) + 2)]))


def _runs(values: Sequence[str | None]) -> Iterator[str]:
    for value, run in groupby(values):
        repetitions = len(list(run)) - 1
        if value is None:
            yield f"stale _x{repetitions}" if repetitions else "stale"
        else:
            yield f"{value}+0x{repetitions}" if repetitions else value
