"""The steps that look at the exporter's outputs while an incident lasts. They note what they see, or a miss."""

from __future__ import annotations

import re
import time
from collections.abc import Callable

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
        text = output(stage)
        while not re.search(pattern, text, re.MULTILINE) and time.monotonic() < deadline:
            stage.pause(2.0)
            text = output(stage)
        line = re.search(f"^.*(?:{pattern}).*", text, re.MULTILINE)
        if line:
            stage.seen.append((time.monotonic(), f"{output.__name__}: {line[0].strip()}"))
        else:
            stage.misses.append(f"{output.__name__} must match {pattern} within {within:.0f}s (got {text[:600]!r})")
        if SECRET in text:
            stage.misses.append(f"{output.__name__} shows the secret")

    return step


def paste_remedy(stage: Stage) -> None:
    """Paste the commands of the remedy, one of which must show the response of the failing service."""
    remedy = send("GET", _probe_url(stage)).json().get("remedy") or ""
    commands = [*READING_COMMAND.findall(remedy), *re.findall(r"consul watch [^()]*", remedy)]
    if SECRET in "".join(map(stage.cluster.shell, commands)):
        stage.seen.append((time.monotonic(), f"the pasted remedy shows the response: {remedy}"))
    else:
        stage.misses.append(f"the remedy does not show the response of the service: {remedy}")


def _probe_url(stage: Stage) -> str:
    return f"http://{HOST}:{stage.cluster.ports.exporter}/health/jobs?namespace=default&job={stage.name}"


def _get(stage: Stage, path: str) -> str:
    return send("GET", f"http://{HOST}:{stage.cluster.ports.exporter}{path}").text
