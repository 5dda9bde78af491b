"""Observes the exporter during an incident: when it shows each sample that the running step expects."""

from __future__ import annotations

import asyncio
import re
import time
from collections.abc import Awaitable, Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from urllib.parse import urlencode

from nomad_sim.incidents.describe import describe_sample, fill_roles
from nomad_sim.incidents.roles import RoleMap
from nomad_sim.incidents.scenario import Incident, Match, Role, SampleExpectation, Step

Fetch = Callable[[str], Awaitable[str]]
"""Returns the page of the exporter at a path. Raises OSError if there is none."""

Samples = Sequence[tuple[str, Mapping[str, str], float]]
"""The name, the labels and the value of each sample of a page."""

SCRAPE_PAUSE = 0.5
"""Seconds between two scrapes."""

_OF_EVERY_AGENT = "nomad_agent_up"
"""A metric that every monitored agent has."""

_SAMPLE = re.compile(r"(\w+)\{(.*)\} (\S+)")
_LABEL = re.compile(r'(\w+)="((?:[^"\\]|\\.)*)"')


@dataclass(frozen=True, slots=True)
class Observation:
    """A sample that is expected of each of some agents, named as in the exporter, and a text about it.

    A sample about a job or a region has no agents.
    """

    agents: tuple[str, ...]
    sample: SampleExpectation
    text: str
    seconds: float | None = None
    """The time from the last fault until the exporter showed the sample; None until then."""

    def __str__(self) -> str:
        """Return ``+23 s ✓ c1 ready: servers_unreachable``."""
        mark = "expected" if self.seconds is None else f"+{self.seconds:.0f} s ✓"
        return " ".join(filter(None, (mark, ", ".join(self.agents), self.text)))

    def is_met(self, samples: Samples, first: Samples) -> bool:
        """Return whether a page shows the sample; ``first`` is the page from the beginning of the incident."""
        selectors = [{"agent": agent} for agent in self.agents] or [{}]
        return all(self._matches(samples, first, selector) for selector in selectors)

    def _matches(self, samples: Samples, first: Samples, selector: Mapping[str, str]) -> bool:
        values = _values(samples, self.sample, selector)
        if self.sample.match is Match.INCREASED:
            return sum(values) - sum(_values(first, self.sample, selector)) >= self.sample.value
        if self.sample.match is Match.AT_LEAST:
            return any(value >= self.sample.value for value in values)
        if self.sample.match is Match.ABSENT:
            # An agent that the exporter does not know lacks every sample, which proves nothing.
            is_monitored = bool(_values(samples, SampleExpectation(_OF_EVERY_AGENT), selector))
            return is_monitored and not values
        return self.sample.value in values


def _values(samples: Samples, expected: SampleExpectation, selector: Mapping[str, str]) -> list[float]:
    wanted = {**expected.labels, **selector}
    return [value for name, labels, value in samples if name == expected.name and wanted.items() <= labels.items()]


def expected_observations(step: Step, role_map: RoleMap) -> Iterator[Observation]:
    """Yield what the exporter is expected to show after a step: reasons of verdicts, other samples, states of jobs."""
    for expectation in step.expectations:
        agents = tuple(role_map[role].agent for role in expectation.roles)
        for question, reason in expectation.reasons.items():
            labels = {"verdict": question, "reason": reason}
            yield Observation(
                agents, SampleExpectation("nomad_agent_verdict_reason", 1, labels), f"{question}: {reason}"
            )
        for sample in expectation.samples:
            labels = {name: fill_roles(value, role_map) for name, value in sample.labels.items()}
            yield Observation(agents, replace(sample, labels=labels), describe_sample(sample, role_map))
    region = role_map[Role.LEADER].member.partition(".")[2]
    for sample in step.of_region:
        yield Observation((), replace(sample, labels={"nomad_region": region}), describe_sample(sample, role_map))
    for job in step.jobs:
        labels = {"nomad_region": region, "nomad_namespace": job.key.namespace, "nomad_job": job.key.id}
        state = SampleExpectation("nomad_job_state", 1, {**labels, "state": job.state})
        yield Observation((), state, f"{job.key}: {job.state}")
        if job.cause:
            cause = SampleExpectation("nomad_job_cause", 1, {**labels, "cause": job.cause})
            yield Observation((), cause, f"{job.key}: cause {job.cause}")


def parse_samples(page: str) -> Samples:
    """Return the samples of a page in Prometheus' text format."""
    found = (_SAMPLE.fullmatch(line) for line in page.splitlines())
    return [(match[1], dict(_LABEL.findall(match[2])), float(match[3])) for match in found if match]


class Observer:
    """Scrapes the exporter until it shows everything that a step expects; calls ``report`` for each observation.

    Without ``fetch``, there is no exporter, and nothing is ever met.
    """

    def __init__(self, fetch: Fetch | None, report: Callable[[str], None]) -> None:
        self.observations: tuple[Observation, ...] = ()
        self._fetch = fetch
        self._report = report
        self._first: Samples = ()
        self._last_fault = 0.0
        self._task: asyncio.Task[None] | None = None

    @property
    def has_exporter(self) -> bool:
        return self._fetch is not None

    @property
    def has_seen_all(self) -> bool:
        """Whether there is an exporter, and it has shown everything that the last step expects."""
        return self.has_exporter and all(each.seconds is not None for each in self.observations)

    async def begin(self, incident: Incident) -> None:
        """Keep the present counters, from which those of the incident increase."""
        expectations = [expectation for step in incident.steps for expectation in step.expectations]
        self._first = await self._scrape(sample for expectation in expectations for sample in expectation.samples)

    def observe(self, step: Step, role_map: RoleMap, began: float) -> None:
        """Start to observe a step that ``began`` at this monotonic time."""
        if step.actions:
            self._last_fault = began
        self.observations = tuple(expected_observations(step, role_map))
        if self._fetch:
            self._task = asyncio.create_task(self._run())

    async def wait(self, seconds: float) -> None:
        """Return when the exporter has shown everything, or after ``seconds``."""
        if self._task:
            await asyncio.wait([self._task], timeout=seconds)

    async def stop(self) -> None:
        """End the observation of the last step."""
        self.observations = ()
        if self._task:
            self._task.cancel()
            await asyncio.gather(self._task, return_exceptions=True)

    async def _run(self) -> None:
        while any(each.seconds is None for each in self.observations):
            samples = await self._scrape(each.sample for each in self.observations)
            if samples:
                self.observations = tuple(self._updated(each, samples) for each in self.observations)
            await asyncio.sleep(SCRAPE_PAUSE)

    def _updated(self, observation: Observation, samples: Samples) -> Observation:
        if observation.seconds is not None or not observation.is_met(samples, self._first):
            return observation
        met = replace(observation, seconds=time.monotonic() - self._last_fault)
        self._report(f"  {met}")
        return met

    async def _scrape(self, expected: Iterable[SampleExpectation]) -> Samples:
        """Return all samples of the ``expected`` metrics; none while the exporter does not respond."""
        if self._fetch is None:
            return ()
        # A scrape with ?agent would lack the series of nodes and jobs.
        names = sorted({_OF_EVERY_AGENT, *(sample.name for sample in expected)})
        try:
            return parse_samples(await self._fetch(f"/metrics?{urlencode({'name[]': names}, doseq=True)}"))
        except OSError:
            return ()
