"""Play an incident: run its steps, and compare the exporter with their expectations as simulated time passes."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path

from nomad_sim.incidents.observer import Observation, parse_samples
from nomad_sim.incidents.requirements import fit_options
from nomad_sim.incidents.scenario import Expectation, Incident, Role, Step
from nomad_sim.model.jobs.specs import Key
from nomad_sim.model.timing import Timing
from nomad_sim.options import FAST_INTERVAL, Options
from nomad_sim.run import INCIDENT_DELAY
from tests.simulation.incidents.demo import SimulatedDemo
from tests.simulation.incidents.safety import Safety
from tests.simulation.limits import OBSERVATION_INTERVAL
from tests.support.advice import assert_not_opposite, compare_page_with_probes
from tests.support.incident_checks import Findings, Names, compare_with_check, observe, unmet_parts
from tests.support.scraping import QUESTIONS, Page

FIRST_SECONDS = 3.0
"""The start of a step, in which the exporter has heard of a fault from some agents, but not yet from all."""

SHORT_INTERVAL = 0.125
"""The time between two observations in the ``FIRST_SECONDS``. Each poll can change a verdict then."""


def play_incident(incident: Incident, folder: Path, seed: int = 1) -> None:
    """Play an incident as ``demo --incident --interval 1`` does. Raise AssertionError if an expectation fails.

    The same ``seed`` always has the same outcome. The exporter's files are written to ``folder``.
    """
    requested = Options(clients=incident.requirements.clients, seed=seed, interval=FAST_INTERVAL)
    options = fit_options(requested, incident, chosen=())
    demo = SimulatedDemo(options, folder, Timing())
    try:
        demo.pass_time(INCIDENT_DELAY)
        _Play(incident, demo).run()
    finally:
        demo.stop()


class _Play:
    """One run of an incident, on a demo whose exporter already knows the healthy cluster."""

    def __init__(self, incident: Incident, demo: SimulatedDemo) -> None:
        self._incident = incident
        self._demo = demo
        self._safety = Safety(demo, has_second_cluster="NomadTwoLeaders" in incident.alerts, is_strict=incident.strict)
        self._before = observe(demo.get)

    def run(self) -> None:
        for (agent, question), verdict in self._before.verdicts.items():
            assert verdict.is_yes, f"{question} of {agent} is {verdict} before the incident"
        self._safety.check(self._before)
        for number, step in enumerate(self._incident.steps, 1):
            roles = self._demo.run_step(self._incident, number)
            began = self._demo.now
            try:
                self._watch(step, roles)
                findings = {question: self._demo.check(question) for question in QUESTIONS}
                compare_with_check(step, roles, findings.__getitem__)
                self._compare_advice(findings["ready"])
            except AssertionError as error:
                error.add_note(f"This was {self._demo.now - began:g} seconds after step {number} began.")
                raise

    def _watch(self, step: Step, roles: Mapping[Role, Names]) -> None:
        """Observe the exporter until the step is over, and until the deadlines of all its expectations have passed.

        A transient expectation must be met at least once by its deadline. Any other expectation must be met at its
        deadline, and at every observation after that. Jobs must have their expected states and causes at the end.
        """
        duration = max(step.duration, *map(self._deadline, step.expectations))
        awaited = list(step.expectations)
        elapsed = 0.0
        while elapsed < duration:
            interval = SHORT_INTERVAL if elapsed < FIRST_SECONDS else OBSERVATION_INTERVAL
            self._demo.pass_time(interval)
            elapsed += interval
            seen = observe(self._demo.get)
            self._safety.check(seen)
            for expectation in list(awaited):
                unmet = unmet_parts(expectation, roles, self._before.page, seen)
                if elapsed >= self._deadline(expectation):
                    assert not unmet, "\n".join(unmet)
                if expectation.transient and not unmet:
                    awaited.remove(expectation)
        for job in step.jobs:
            found = [*_about_job(seen.page, job.key, "state"), *_about_job(seen.page, job.key, "cause")]
            expected = [job.state, job.cause] if job.cause else [job.state]
            assert found == expected, f"{job.key} must be {expected} (got {found})"
        samples = parse_samples(self._demo.get("/metrics")[1]) if step.of_region else ()
        for sample in step.of_region:
            assert Observation((), sample, "").is_met(samples, ()), sample
        # By now the exporter has had the time to notice every fault, even one that its metrics do not show.
        self._safety.try_stops(seen)

    def _compare_advice(self, of_check: Findings) -> None:
        """Check that the page has the advice of the probes, and that ``check`` does not advise the opposite."""
        remedies = compare_page_with_probes(lambda target: self._demo.get(target)[1], self._demo.agents)
        for agent, remedy in remedies.items():
            assert_not_opposite(remedy, of_check[agent]["remedy"])

    def _deadline(self, expectation: Expectation) -> float:
        """Return the seconds from the faults of a step until an expectation must be met."""
        return expectation.after + expectation.within_polls * self._demo.options.interval


def _about_job(page: Page, key: Key, label: str) -> list[str]:
    """Return the values of a label in the series of a job, from the metric that is named after the label."""
    series = (labels for labels, _ in page.samples.get(f"nomad_job_{label}", ()))
    return [labels[label] for labels in series if (labels["nomad_namespace"], labels["nomad_job"]) == key]
