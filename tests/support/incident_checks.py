"""Compare what an exporter shows with the expectations of an incident, in simulated time or with real processes."""

from __future__ import annotations

import json
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Any, NamedTuple

from nomad_sim.incidents.expectations import poll_failing
from nomad_sim.incidents.scenario import Expectation, Match, Role, SampleExpectation, Step
from tests.support.scraping import QUESTIONS, Page, parse_page

Get = Callable[[str], tuple[int, str]]
"""Returns the status and the body of the exporter's response to a path and a query."""

Findings = Mapping[str, Mapping[str, Any]]
"""The JSON object of the command ``check`` about each agent, by the agent's name."""

YES_REASONS = frozenset({"ok", "not_a_voter"})
"""The expected reasons that come with the status 200. All other expected reasons come with 503."""


class Verdict(NamedTuple):
    """The response to a probe."""

    status: int
    reason: str

    @property
    def is_yes(self) -> bool:
        return self.status == 200


class Names(NamedTuple):
    """The name of an agent in the exporter, and its name in gossip."""

    agent: str
    member: str


@dataclass(frozen=True)
class Observation:
    """The exporter's metrics, and its verdicts by agent and question."""

    page: Page
    verdicts: Mapping[tuple[str, str], Verdict]


def observe(get: Get) -> Observation:
    """Scrape the metrics, and then send every probe about every agent."""
    _, metrics = get("/metrics")
    page = parse_page(metrics)
    verdicts = {}
    for agent in page.agents:
        for question in QUESTIONS:
            status, body = get(f"/health/{question}?agent={agent}")
            if status != 404:  # A reload may have removed the agent since the scrape.
                verdicts[agent, question] = Verdict(status, json.loads(body)["reason"])
    return Observation(page, verdicts)


def unmet_parts(
    expectation: Expectation, roles: Mapping[Role, Names], first_page: Page, seen: Observation
) -> list[str]:
    """Return a text for each part of an expectation that ``seen`` does not show.

    ``first_page`` has the metrics from before the incident, with which counters are compared.
    """
    members = {role.value: names for role, names in roles.items()}
    unmet = []
    for role in expectation.roles:
        agent = roles[role].agent
        for question, reason in expectation.reasons.items():
            expected = Verdict(200 if reason in YES_REASONS else 503, reason)
            actual = seen.verdicts.get((agent, question))
            if actual != expected:
                unmet.append(f"{question} of {agent} ({role}) must be {expected} (got {actual})")
        for sample in expectation.samples:
            labels = {name: value.format(**members) for name, value in sample.labels.items()}
            values = seen.page.values(sample.name, agent=agent, **labels)
            first_values = first_page.values(sample.name, agent=agent, **labels)
            if not _matches(sample, values, first_values):
                unmet.append(f"{agent} ({role}) must have {sample} (got {values})")
    return unmet


def _matches(sample: SampleExpectation, values: list[float], first_values: list[float]) -> bool:
    if sample.match is Match.ABSENT:
        return not values
    if sample.match is Match.EQUALS:
        return sample.value in values
    return sum(values) - sum(first_values) >= sample.value


def compare_with_check(step: Step, roles: Mapping[Role, Names], check: Callable[[str], Findings]) -> None:
    """Assert that the command ``check``, which polls the agents itself, finds the lasting verdicts of a step."""
    findings = {question: check(question) for question in QUESTIONS}
    for expectation in step.expectations:
        if expectation.transient:
            continue
        for question, (field, expected) in _expected_of_check(expectation).items():
            for role in expectation.roles:
                finding = findings[question][roles[role].agent]
                assert finding[field] == expected, f"{field} of check {question} must be {expected} (got {finding})"


def _expected_of_check(expectation: Expectation) -> dict[str, tuple[str, object]]:
    """Return a field of the finding of ``check`` and its expected value, by question.

    A check knows no earlier answers of an agent. So some of its answers differ from those of the exporter.
    """
    expected: dict[str, tuple[str, object]] = {}
    if expectation.live:
        expected["live"] = ("reason", expectation.live)

    is_token_rejected = poll_failing("self", "unauthorized") in expectation.samples
    if expectation.ready:
        expected["ready"] = ("reason", "poll_error" if is_token_rejected else expectation.ready)

    # A check of the quorum polls no clients, and cannot notice a hanging state machine.
    if expectation.quorum not in ("", "not_a_voter", "insufficient_evidence"):
        is_answering = expectation.ready not in ("unresponsive", "poll_error")
        # The reason for a no can differ, because a check cannot tell which voter a silent agent is.
        expected["quorum"] = ("ok", is_answering and expectation.quorum == "ok")
    return expected
