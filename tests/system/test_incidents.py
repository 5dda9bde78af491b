"""Incidents, run by the demo with real processes.

The control page must tick every check of every incident. For a few incidents, the tests also compare all outputs of the
exporter with the expectations, which tests/unit/simulation/test_incidents.py does for the others. These few incidents
expect only states that last until the next step. So a busy machine needs more time to show a state, but cannot miss it.
"""

from __future__ import annotations

import json
import re
from collections.abc import Mapping
from functools import partial
from itertools import takewhile

import pytest

from nomad_sim.incidents.catalogue import INCIDENTS
from nomad_sim.incidents.scenario import Incident, Role, Step
from tests.support.demo import Demo, running_demo
from tests.support.exporter import run
from tests.support.incident_checks import Findings, Names, Observation, compare_with_check, observe, unmet_parts
from tests.support.scraping import Page
from tests.support.waiting import LONG_INTERVAL, PATIENCE, eventually, eventually_equal

pytestmark = [pytest.mark.full, pytest.mark.slow, pytest.mark.timeout(600)]

WITH_TLS = [name for name, incident in INCIDENTS.items() if incident.requirements.tls]
"""The incidents that the simulation cannot play."""

END_TO_END = ["full-restart", "second-cluster"]
"""The first incident closes and reopens real ports. The second one makes the demo reload its exporter by a signal."""

PACE = "5"

PACE_OF_PASSING_STATES = "2"
"""At this pace, a state that soon passes, such as that of a non-voter, lasts for several polls."""

LONG_PATIENCE = 3 * PATIENCE
"""The maximum seconds for a state that takes an election and several polls."""

CHECK_TIMEOUT = "10s"


def look_at(demo: Demo) -> Observation:
    def get(target: str) -> tuple[int, str]:
        response = demo.get(demo.exporter + target)
        return response.status_code, response.text

    return observe(get)


def verdicts_that_are_no(demo: Demo) -> list[tuple[str, str]]:
    return [key for key, verdict in look_at(demo).verdicts.items() if not verdict.is_yes]


def run_step(demo: Demo, incident: Incident, number: int) -> Mapping[Role, Names]:
    """Apply the faults of a step, and return the agent in each role."""
    response = demo.run_step(incident.name, number)
    assert response.status_code == 200, response.text
    # With a single region, the exporter's name of an agent has no region.
    return {Role(role): Names(member.removesuffix(".global"), member) for role, member in demo.roles().items()}


def wait_for_health_polls(demo: Demo, count: int) -> None:
    """Return when the exporter has polled the health of every agent ``count`` more times."""
    first_page = look_at(demo).page

    def polls(page: Page, agent: str) -> float:
        return sum(page.values("nomad_exporter_polls_total", agent=agent, source="health"))

    def has_polled() -> bool:
        page = look_at(demo).page
        return all(polls(page, agent) - polls(first_page, agent) >= count for agent in page.agents)

    eventually(has_polled, LONG_PATIENCE, LONG_INTERVAL)


def wait_for_expectations(demo: Demo, step: Step, roles: Mapping[Role, Names], first_page: Page) -> None:
    """Return when the exporter meets all expectations of a step at the same time."""
    assert not any(expectation.transient for expectation in step.expectations), "a busy machine could miss this state"
    # An expectation such as "stays live" proves nothing until the exporter has had the polls to get it wrong.
    wait_for_health_polls(demo, max(expectation.within_polls for expectation in step.expectations))

    def unmet() -> list[str]:
        seen = look_at(demo)
        return [part for expectation in step.expectations for part in unmet_parts(expectation, roles, first_page, seen)]

    eventually_equal(unmet, [], LONG_PATIENCE, LONG_INTERVAL)


def check(demo: Demo, question: str) -> Findings:
    """Return the finding about each agent of the command ``check``, which polls the agents itself."""
    result = run("check", "--config.file", demo.config_file, "--timeout", CHECK_TIMEOUT, "--json", question)
    findings = json.loads(result.stdout)["agents"]
    assert (result.returncode == 0) is all(finding["ok"] for finding in findings)
    return {finding["agent"]: finding for finding in findings}


@pytest.mark.parametrize("name", [*WITH_TLS, *END_TO_END])
def test_exporter_meets_expectations_of_incident(name: str) -> None:
    incident = INCIDENTS[name]
    flags = ["--tls"] if incident.requirements.tls else []
    with running_demo("--pace", PACE, "--clients", "1", *flags) as demo:
        eventually_equal(lambda: verdicts_that_are_no(demo), [], LONG_PATIENCE, LONG_INTERVAL)
        first_page = look_at(demo).page

        for number, step in enumerate(incident.steps, 1):
            roles = run_step(demo, incident, number)
            wait_for_expectations(demo, step, roles, first_page)
            compare_with_check(step, roles, partial(check, demo))


def flags_for(incident: Incident) -> list[str]:
    """Return the flags of a demo in which an incident can run."""
    required = incident.requirements
    has_passing_state = any(expectation.transient for step in incident.steps for expectation in step.expectations)
    flags = ["--pace", PACE_OF_PASSING_STATES if has_passing_state else PACE, "--regions", str(required.regions)]
    if required.acl:
        flags.append("--acl")
    if required.tls:
        flags.append("--tls")
    return flags


def checks_with(demo: Demo, mark: str) -> list[str]:
    """Return those checks of the last step that the control page shows with this mark."""
    progress = demo.get(f"{demo.control}/incidents").text.partition("\n\n")[2]
    return [line for line in progress.splitlines() if re.match(f"  {mark} ", line)]


@pytest.mark.parametrize("name", INCIDENTS)
def test_control_page_ticks_every_check_of_incident(name: str) -> None:
    incident = INCIDENTS[name]
    with running_demo(*flags_for(incident)) as demo:
        eventually_equal(lambda: verdicts_that_are_no(demo), [], LONG_PATIENCE, LONG_INTERVAL)
        eventually(lambda: demo.get(f"{demo.exporter}/health/jobs").ok, LONG_PATIENCE, LONG_INTERVAL)

        for number, step in enumerate(incident.steps, 1):
            run_step(demo, incident, number)
            eventually_equal(lambda: checks_with(demo, "expected"), [], step.duration + LONG_PATIENCE, LONG_INTERVAL)
            assert checks_with(demo, r"\+\d+ s ✓")


def is_progress(line: str) -> bool:
    return not line.startswith(("token-revoked is complete", "token-revoked ended", "token-revoked stopped"))


def test_incident_of_command_line_prints_its_steps() -> None:
    with running_demo("--incident", "token-revoked", "--pace", "10") as demo:
        assert demo.process.stdout
        lines = list(takewhile(is_progress, (line.rstrip() for line in demo.process.stdout)))

    assert demo.banner_value("monitoring token")
    assert "  revoke-token" in lines
    assert [line for line in lines if line.endswith(":")] == [
        "token-revoked, step 1 of 2:",
        "token-revoked, step 2 of 2:",
    ]
    assert any("live ok, ready ok, quorum unknown" in line for line in lines)
