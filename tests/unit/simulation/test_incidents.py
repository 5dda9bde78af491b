"""The exporter shows what each incident of the demo expects, in simulated time."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

import pytest

from nomad_sim.incidents.catalogue import INCIDENTS
from nomad_sim.incidents.expectations import kill, not_yet_voter
from nomad_sim.incidents.scenario import Expectation, Incident, Role, Step
from tests.simulation.incidents.play import play_incident
from tests.support.profiles import share

pytestmark = [
    pytest.mark.ci,
    pytest.mark.slow,  # An hour of simulated time.
    pytest.mark.no_cover,  # Coverage does not follow greenlets.
]

WITHOUT_TLS = [name for name, incident in INCIDENTS.items() if not incident.requirements.tls]
"""The simulation has no TLS. tests/system/test_incidents.py plays the other incidents."""

PLAYED_FOR_ALERTS = (
    "acl-off",
    "checks-fail",
    "client-cut-off",
    "client-disconnected",
    "client-ineligible",
    "deployment-fails",
    "driver-unhealthy",
    "gossip-encryption-off",
    "rolling-restart",
    "scheduler-paused",
    "service-down",
    "task-out-of-memory",
    "token-revoked",
    "version-skew",
)
"""Incidents that tests/contract/alerts/ plays for every change, and that resemble another one here."""

VARIANTS = (
    "client-cut-off-acl",
    "region-lost",
    "server-failed-and-back",
    "server-overloaded",
    "server-replaced",
    "telemetry-filtered",
    "unstable-network",
)
"""Incidents that are long, or that differ little from an incident that is played for every change."""


@pytest.mark.parametrize("name", share(WITHOUT_TLS, full=PLAYED_FOR_ALERTS + VARIANTS))
def test_exporter_meets_expectations_of_incident(name: str, tmp_path: Path) -> None:
    play_incident(INCIDENTS[name], tmp_path)


def play_with(expectation: Expectation, folder: Path) -> None:
    """Play an incident in which a follower is killed, and the exporter is expected to show ``expectation``."""
    step = Step("A follower is killed.", (kill(Role.FOLLOWER),), (expectation,))
    play_incident(Incident("follower-killed", "A follower is killed.", (step,)), folder)


def test_transient_expectation_that_is_never_seen_fails(tmp_path: Path) -> None:
    with pytest.raises(AssertionError, match="not_yet_voter"):
        play_with(not_yet_voter(Role.FOLLOWER), tmp_path)


def test_expectation_that_is_met_for_a_time_passes_only_if_transient(tmp_path: Path) -> None:
    # The follower counts as live until its third failed poll.
    still_live = Expectation((Role.FOLLOWER,), live="ok", within_polls=1)

    play_with(replace(still_live, transient=True), tmp_path)
    with pytest.raises(AssertionError, match="unresponsive"):
        play_with(still_live, tmp_path)
