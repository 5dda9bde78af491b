"""The exporter, Prometheus and Alertmanager, set up with the files of ``nomad-exporter init``."""

from __future__ import annotations

import re
import shlex
import shutil
from collections.abc import Sequence
from pathlib import Path
from typing import Any, NamedTuple

import requests
import yaml

from tests.support import exporter
from tests.support.exporter import send
from tools.drill_nomad.agents import HOST, Ports
from tools.drill_nomad.alerts.notifications import PAGER, TEAM, TICKETS
from tools.drill_nomad.cluster import Cluster, DrillError
from tools.drill_nomad.outputs import report_in_json
from tools.drill_nomad.specs import SECRET

SCRAPE_SECONDS = 30

_TEAM_ROUTE = re.compile(rf'^ *# - matchers: .*meta_team="{TEAM}".*\n(?: *#   .*\n)+', re.MULTILINE)

PROBE_IS_OK = "200"

_PATHS = ("/", "/metrics", "/health/jobs", "/health/problems")


class Programs(NamedTuple):
    """The commands that start the monitoring."""

    exporter: Sequence[str]
    prometheus: str
    alertmanager: str


def find_programs(other_exporter: str | None) -> Programs:
    """Return the programs on the PATH, and the exporter of this checkout unless another is named."""
    return Programs(
        [_find(other_exporter)] if other_exporter else exporter.command(),
        _find("prometheus"),
        _find("prometheus-alertmanager", "alertmanager"),
    )


def _find(*names: str) -> str:
    for program in filter(None, map(shutil.which, names)):
        return str(Path(program).absolute())
    raise DrillError(f"the scenarios with notifications need the program {' or '.join(names)}")


def prometheus_config(written: str, ports: Ports) -> dict[str, Any]:
    """Return the ``prometheus.yml`` of ``init`` with the port of Alertmanager, and with slower scrapes."""
    config: dict[str, Any] = yaml.safe_load(written)
    config["global"]["scrape_interval"] = f"{SCRAPE_SECONDS}s"
    config["alerting"]["alertmanagers"] = [{"static_configs": [{"targets": [f"{HOST}:{ports.alertmanager}"]}]}]
    return config


def alertmanager_config(written: str, ports: Ports) -> dict[str, Any]:
    """Return the ``alertmanager.yml`` of ``init`` with receivers, and with the team route that its comment shows."""
    with_team, routes = _TEAM_ROUTE.subn(lambda found: re.sub(r"(?m)^( *)# ", r"\1", found[0]), written)
    if not routes:
        raise DrillError(f'alertmanager.yml must show a route for meta_team="{TEAM}" in a comment')
    config: dict[str, Any] = yaml.safe_load(with_team)
    receivers = {receiver["name"]: receiver for receiver in config["receivers"]}
    url = f"http://{HOST}:{ports.inbox}"
    # A webhook has no title, so the drill also poses as Slack. The exporter's earlier releases have no template.
    slack = {"api_url": f"{url}/slack", "send_resolved": True}
    if "templates" in config:
        slack["title"] = '{{ template "nomad_exporter.title" . }}'
    for name in (TICKETS, PAGER, TEAM):
        receivers[name] = {
            "name": name,
            "webhook_configs": [{"url": f"{url}/webhook", "send_resolved": True}],
            "slack_configs": [slack | {"channel": name}],
        }
    return config | {"receivers": list(receivers.values())}


class Monitoring:
    """The programs that watch one cluster. They end with the cluster."""

    def __init__(self, cluster: Cluster, programs: Programs, critical_jobs: Sequence[str]) -> None:
        self._cluster = cluster
        self._ports = cluster.ports
        self._programs = programs
        self._flags = [
            *cluster.exporter_flags,
            "--nomad.cluster=production",
            "--nomad.discover",
            "--nomad.discover-allow=127.0.0.0/24",
            "--poll.jobs-meta=team",
            f"--web.listen-address={HOST}:{self._ports.exporter}",
            *(f"--verdict.critical-jobs=default/{job}" for job in critical_jobs),
        ]

    def start_exporter(self) -> None:
        """Start the exporter with its default intervals."""
        self._cluster.run("exporter", [*self._programs.exporter, *self._flags, "--log.level=debug"])
        self._cluster.wait_for("the exporter must answer", lambda: self._get(self._ports.exporter, "/metrics").ok)

    def start_alerting(self) -> None:
        """Run ``init``, start Alertmanager and Prometheus with its files, and wait until both are ready."""
        folder = self._cluster.folder / "setup"
        self._cluster.shell(shlex.join([*self._programs.exporter, "init", str(folder), *self._flags]))
        for name, adapt in (("prometheus", prometheus_config), ("alertmanager", alertmanager_config)):
            file = folder / name / f"{name}.yml"
            file.write_text(yaml.safe_dump(adapt(file.read_text(), self._ports), sort_keys=False))
        self._start("alertmanager", f"--storage.path={folder}/alertmanager/data", "--cluster.listen-address=")
        self._start("prometheus", f"--storage.tsdb.path={folder}/prometheus/data")

    def state_of(self, job: str) -> str:
        """Return the state that the exporter reports for a job."""
        return report_in_json(self._get(self._ports.exporter, f"/health/jobs?namespace=default&job={job}").json()).state

    def problems(self) -> set[str]:
        """Return the exporter's series about problems."""
        page = self._get(self._ports.exporter, "/metrics").text
        return set(re.findall(r"^nomad_problem_start_timestamp_seconds\{.*", page, re.MULTILINE))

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
        outputs["the log"] = self._cluster.programs["exporter"].log.read_text()
        return {name for name, text in outputs.items() if SECRET in text}

    def alerts(self) -> set[str]:
        """Return the state and the labels of each alert that Prometheus has."""
        response = self._get(self._ports.prometheus, "/api/v1/alerts")
        response.raise_for_status()
        return {f"{alert['state']} {alert['labels']}" for alert in response.json()["data"]["alerts"]}

    def _start(self, name: str, *flags: str) -> None:
        port = getattr(self._ports, name)
        config = self._cluster.folder / "setup" / name / f"{name}.yml"
        command = [getattr(self._programs, name), f"--config.file={config}", f"--web.listen-address={HOST}:{port}"]
        self._cluster.run(name, [*command, *flags])
        self._cluster.wait_for(f"{name} must be ready", lambda: self._get(port, "/-/ready").ok)

    @staticmethod
    def _get(port: int, path: str) -> requests.Response:
        return send("GET", f"http://{HOST}:{port}{path}")
