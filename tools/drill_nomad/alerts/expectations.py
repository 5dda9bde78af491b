"""The steps that look at the exporter's outputs while an incident lasts. They note what they see, or a miss."""

from __future__ import annotations

import re
import time
from collections.abc import Callable

import requests

from tests.support.exporter import send
from tools.drill_nomad.agents import HOST
from tools.drill_nomad.outputs import run_check
from tools.drill_nomad.play import READING_COMMAND
from tools.drill_nomad.specs import SECRET
from tools.drill_nomad.steps import Stage, Step

Output = Callable[[Stage], str]


def page(stage: Stage) -> str:
    """Return the status page as plain text."""
    return _get(stage, "/")


def metrics(stage: Stage) -> str:
    """Return the series about the incident's job."""
    return "\n".join(line for line in _get(stage, "/metrics").splitlines() if f'nomad_job="{stage.name}"' in line)


def probe(stage: Stage) -> str:
    """Return the status, the reason and the message of ``/health/jobs`` about the incident's job."""
    response = send("GET", _probe_url(stage))
    return "{} {reason}: {message}".format(response.status_code, **response.json())


def remedy(stage: Stage) -> str:
    """Return the remedy of ``/health/jobs`` for the incident's job, or an empty text."""
    return send("GET", _probe_url(stage)).json().get("remedy") or ""


def health(stage: Stage) -> str:
    """Return the status of ``/-/healthy``."""
    return str(send("GET", f"http://{HOST}:{stage.cluster.ports.exporter}/-/healthy").status_code)


def firing(stage: Stage) -> str:
    """Return a line for each alert that fires in Prometheus, with its name and any agent."""
    answer = send("GET", f"http://{HOST}:{stage.cluster.ports.prometheus}/api/v1/alerts").json()
    alerts = [alert["labels"] for alert in answer["data"]["alerts"] if alert["state"] == "firing"]
    return "\n".join(f"{labels['alertname']} {labels.get('agent', '')}" for labels in alerts)


def check_jobs(stage: Stage) -> str:
    """Return the exit code, the duration and the output of ``check jobs`` about the incident's job."""
    began = time.monotonic()
    done = run_check(stage.cluster.exporter_flags, stage.name)
    return f"exit {done.returncode} after {time.monotonic() - began:.0f}s: {done.stdout}{done.stderr}"


def forwarded_requests(stage: Stage) -> str:
    """Return whether the server has lately been asked for the results of checks."""
    lines = send("GET", f"{stage.cluster.url}/v1/metrics?format=prometheus").text
    return "some" if "client_allocations_checks" in lines else "none"


def expect(output: Output, pattern: str, within: float = 0.0) -> Step:
    """Return the step that waits until a line of an output matches. The output must not show the secret."""

    def step(stage: Stage) -> None:
        deadline = time.monotonic() + within
        text = _read(output, stage)
        while not re.search(pattern, text, re.MULTILINE) and time.monotonic() < deadline:
            stage.pause(2.0)
            text = _read(output, stage)
        line = re.search(f"^.*(?:{pattern}).*", text, re.MULTILINE)
        if line:
            stage.seen.append((time.monotonic(), f"{output.__name__}: {line[0].strip()}"))
        else:
            stage.misses.append(f"{output.__name__} must match {pattern} within {within:.0f}s (got {text[:600]!r})")
        if SECRET in text:
            stage.misses.append(f"{output.__name__} shows the secret")

    return step


def expect_until(output: Output, pattern: str, seconds: float) -> Step:
    """Return the step that demands a matching line of an output without a break, until the fault has lasted so long."""

    def step(stage: Stage) -> None:
        while time.monotonic() < stage.began + seconds:
            text = _read(output, stage)
            if not re.search(pattern, text, re.MULTILINE):
                got = f"{text[:600]!r} after {time.monotonic() - stage.began:.0f}s"
                stage.misses.append(f"{output.__name__} must match {pattern} until {seconds:.0f}s (got {got})")
                return
            stage.pause(2.0)
        stage.seen.append((time.monotonic(), f"{output.__name__} has matched {pattern} without a break"))

    return step


def evaluate_as_advised(stage: Stage) -> None:
    """Paste the command of the remedy that has the incident's job evaluated."""
    advice = _read(remedy, stage)
    command = re.search(r"nomad job eval [^()]*", advice)
    if command:
        stage.cluster.shell(command[0])
        stage.seen.append((time.monotonic(), f"pasted: {command[0]}"))
    else:
        stage.misses.append(f"the remedy must name nomad job eval (got {advice!r})")


def paste_remedy(stage: Stage) -> None:
    """Paste the commands of the remedy, one of which must show the response of the failing service."""
    advice = remedy(stage)
    commands = [*READING_COMMAND.findall(advice), *re.findall(r"consul watch [^()]*", advice)]
    if SECRET in "".join(map(stage.cluster.shell, commands)):
        stage.seen.append((time.monotonic(), f"the pasted remedy shows the response: {advice}"))
    else:
        stage.misses.append(f"the remedy does not show the response of the service: {advice}")


def _read(output: Output, stage: Stage) -> str:
    """Return the text of an output. An exporter that does not answer is a miss, and no failure of the drill."""
    try:
        return output(stage)
    except (requests.ConnectionError, requests.Timeout):
        return "(no answer)"


def _probe_url(stage: Stage) -> str:
    return f"http://{HOST}:{stage.cluster.ports.exporter}/health/jobs?namespace=default&job={stage.name}"


def _get(stage: Stage, path: str) -> str:
    return send("GET", f"http://{HOST}:{stage.cluster.ports.exporter}{path}").text
