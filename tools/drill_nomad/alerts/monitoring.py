"""The exporter, Prometheus and Alertmanager, set up with the files of ``nomad-exporter init``."""

from __future__ import annotations

import re
import shlex
from collections.abc import Sequence
from typing import Any, NamedTuple

import requests
import yaml
from prometheus_client.parser import text_string_to_metric_families

from tests.support import exporter
from tests.support.exporter import send
from tools.drill_nomad.agents import HOST, Ports
from tools.drill_nomad.alerts.exporter_job import run_exporter_job
from tools.drill_nomad.alerts.notifications import ALERTS_TEMPLATE, PAGER, TEAM, TICKETS, Labels
from tools.drill_nomad.alerts.scenario import Scenario
from tools.drill_nomad.cluster import Cluster, DrillError, find_program
from tools.drill_nomad.outputs import report_in_json
from tools.drill_nomad.specs import SECRET

SCRAPE_SECONDS = 30

_TEAM_ROUTE = re.compile(rf'^ *# - matchers: .*meta_team="{TEAM}".*\n(?: *#   .*\n)+', re.MULTILINE)

PROBE_IS_OK = "200"

_PATHS = ("/", "/metrics", "/health/jobs", "/health/problems")

_HOSTS = (HOST, "127.0.0.2", "127.0.0.3")
"""The addresses of the replicas of a program, which all have the same port."""


class Programs(NamedTuple):
    """The commands that start the monitoring."""

    exporter: Sequence[str]
    prometheus: str
    alertmanager: str


def find_programs(other_exporter: str | None) -> Programs:
    """Return the programs on the PATH, and the exporter of this checkout unless another is named."""
    return Programs(
        find_exporter(other_exporter),
        find_program("prometheus"),
        find_program("alertmanager", "prometheus-alertmanager"),  # The second name is Debian's.
    )


def find_exporter(other_exporter: str | None) -> list[str]:
    """Return the command of the exporter of this checkout, unless another exporter is named."""
    return [find_program(other_exporter)] if other_exporter else exporter.command()


def prometheus_config(written: str, exporters: Sequence[str], alertmanagers: Sequence[str]) -> dict[str, Any]:
    """Return the ``prometheus.yml`` of ``init`` with these addresses, and with slower scrapes."""
    config: dict[str, Any] = yaml.safe_load(written)
    config["global"]["scrape_interval"] = f"{SCRAPE_SECONDS}s"
    config["alerting"]["alertmanagers"] = [{"static_configs": [{"targets": alertmanagers}]}]
    config["scrape_configs"][0]["static_configs"] = [{"targets": exporters}]
    return config


def alertmanager_config(written: str, ports: Ports) -> dict[str, Any]:
    """Return the ``alertmanager.yml`` of ``init`` with receivers, and with the team route that its comment shows."""
    with_team, routes = _TEAM_ROUTE.subn(lambda found: re.sub(r"(?m)^( *)# ", r"\1", found[0]), written)
    if not routes:
        raise DrillError(f'alertmanager.yml must show a route for meta_team="{TEAM}" in a comment')
    config: dict[str, Any] = yaml.safe_load(with_team)
    receivers = {receiver["name"]: receiver for receiver in config["receivers"]}
    slack = {
        "api_url": f"http://{HOST}:{ports.inbox}/",
        "title": '{{ template "nomad_exporter.title" . }}',
        "text": '{{ template "nomad_exporter.text" . }}',
        "footer": ALERTS_TEMPLATE,
        "send_resolved": True,
    }
    if "templates" not in config:  # The drill also runs on builds without a template, to compare them.
        del slack["title"], slack["text"]
    for name in (TICKETS, PAGER, TEAM):
        receivers[name] = {"name": name, "slack_configs": [slack | {"channel": name}]}
    return config | {"receivers": list(receivers.values())}


def gossip_flags(host: str, hosts: Sequence[str], ports: Ports) -> list[str]:
    """Return the flags with which the Alertmanager at ``host`` joins those at the other ``hosts``, if there are any."""
    peers = [f"--cluster.peer={peer}:{ports.alertmanager_gossip}" for peer in hosts if peer != host]
    if not peers:
        return ["--cluster.listen-address="]
    address = f"{host}:{ports.alertmanager_gossip}"
    return [f"--cluster.listen-address={address}", f"--cluster.advertise-address={address}", *peers]


def _replicas(program: str, count: int) -> dict[str, str]:
    """Return the hosts of so many replicas by their names, such as ``exporter`` and ``exporter-2``."""
    names = [program, *(f"{program}-{number}" for number in range(2, count + 1))]
    return dict(zip(names, _HOSTS, strict=False))


class Monitoring:
    """The programs that watch one cluster. They end with the cluster. Of a pair, the drill reads the first exporter."""

    def __init__(self, cluster: Cluster, programs: Programs, scenario: Scenario) -> None:
        self._cluster = cluster
        self._ports = cluster.ports
        self._programs = programs
        self._folder = cluster.folder / "setup"
        self._log = cluster.folder / "exporter.log"
        self._exporter_client = scenario.exporter_client
        self._exporters = _replicas("exporter", 2 if scenario.is_redundant else 1)
        self._alertmanagers = _replicas("alertmanager", 3 if scenario.is_redundant else 1)
        self._flags = [
            *cluster.exporter_flags,
            "--nomad.cluster=production",
            "--nomad.discover",
            "--nomad.discover-allow=127.0.0.0/24",
            "--poll.jobs-meta=team",
            *(f"--verdict.critical-jobs=default/{job}" for job in scenario.critical_jobs),
        ]

    def start_exporters(self) -> None:
        """Run ``init``, and start the exporters with their default intervals."""
        port = self._ports.exporter
        # init writes a Nomad job only for an exporter that listens on all interfaces.
        flags = [*self._flags, f"--web.listen-address=:{port}", f"--exporter-address={HOST}:{port}"]
        printed = self._cluster.shell(shlex.join([*self._programs.exporter, "init", str(self._folder), *flags]))
        command = [*self._programs.exporter, "--log.level=debug"]
        if self._exporter_client:
            run_exporter_job(self._cluster, self._exporter_client, self._folder, printed, command, self._log)
            return
        for name, host in self._exporters.items():
            self._cluster.serve(name, [*command, *self._flags], f"{host}:{port}", "/metrics")

    def start_alerting(self) -> None:
        """Start Alertmanager and Prometheus with the files of ``init``, and wait until both are ready."""
        self._start_alertmanagers()
        self._start_prometheus()

    def state_of(self, job: str) -> str:
        """Return the state that the exporter reports for a job."""
        return report_in_json(self._get(self._ports.exporter, f"/health/jobs?namespace=default&job={job}").json()).state

    def problems(self) -> set[str]:
        """Return the exporter's series about problems."""
        page = self._get(self._ports.exporter, "/metrics").text
        return set(re.findall(r"^nomad_problem_start_timestamp_seconds\{.*", page, re.MULTILINE))

    def present_problems(self) -> list[Labels]:
        """Return the labels of the problems that have not ended."""
        families = text_string_to_metric_families("\n".join(self.problems()))
        return [each.labels for family in families for each in family.samples if each.labels.get("cause") != "ended"]

    def probe(self) -> set[str]:
        """Return the status of ``/health/problems``, with the message if that is a no."""
        response = self._get(self._ports.exporter, "/health/problems")
        return {PROBE_IS_OK if response.ok else f"{response.status_code} {response.json()['message']}"}

    def states(self) -> set[str]:
        """Return each job with its state, as ``job state``."""
        page = self._get(self._ports.exporter, "/metrics").text
        found = re.findall(r'^nomad_job_state\{(?=.*nomad_job="(.*?)")(?=.*state="(.*?)")', page, re.MULTILINE)
        return {f"{job} {state}" for job, state in found}

    def reads(self) -> set[str]:
        """Return how long the last reads of jobs and checks took, and the counts of failing and unknown checks."""
        page = self._get(self._ports.exporter, "/metrics").text
        durations = r'nomad_exporter_poll_duration_seconds\{.*source="(?:jobs|checks)".*'
        counts = r"nomad_job_allocations_\w+_checks\{.*\} [1-9].*"
        return set(re.findall(f"^(?:{durations}|{counts})", page, re.MULTILINE))

    def leaks(self) -> set[str]:
        """Return the exporter's outputs that show the secret."""
        outputs = {path: self._get(self._ports.exporter, path).text for path in _PATHS}
        url = f"http://{HOST}:{self._ports.exporter}/"
        outputs["the page for browsers"] = send("GET", url, headers={"Accept": "text/html"}).text
        outputs["the log"] = self._log.read_text()
        return {name for name, text in outputs.items() if SECRET in text}

    def alerts(self) -> set[str]:
        """Return the state and the labels of each alert that Prometheus has."""
        response = self._get(self._ports.prometheus, "/api/v1/alerts")
        response.raise_for_status()
        return {f"{alert['state']} {alert['labels']}" for alert in response.json()["data"]["alerts"]}

    def _start_alertmanagers(self) -> None:
        file = self._folder / "alertmanager/alertmanager.yml"
        file.write_text(yaml.safe_dump(alertmanager_config(file.read_text(), self._ports), sort_keys=False))
        hosts = list(self._alertmanagers.values())
        for name, host in self._alertmanagers.items():
            command = [self._programs.alertmanager, f"--config.file={file}", f"--storage.path={file.parent / name}"]
            self._cluster.serve(
                name, [*command, *gossip_flags(host, hosts, self._ports)], f"{host}:{self._ports.alertmanager}"
            )

    def _start_prometheus(self) -> None:
        file = self._folder / "prometheus/prometheus.yml"
        exporters = [f"{host}:{self._ports.exporter}" for host in self._exporters.values()]
        alertmanagers = [f"{host}:{self._ports.alertmanager}" for host in self._alertmanagers.values()]
        file.write_text(yaml.safe_dump(prometheus_config(file.read_text(), exporters, alertmanagers), sort_keys=False))
        command = [self._programs.prometheus, f"--config.file={file}", f"--storage.tsdb.path={file.parent}/data"]
        self._cluster.serve("prometheus", command, f"{HOST}:{self._ports.prometheus}")

    @staticmethod
    def _get(port: int, path: str) -> requests.Response:
        return send("GET", f"http://{HOST}:{port}{path}")
