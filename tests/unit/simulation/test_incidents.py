"""The exporter shows what each incident of the demo expects, in simulated time."""

from __future__ import annotations

from pathlib import Path

import pytest

from nomad_sim.incidents.catalogue import INCIDENTS
from tests.simulation.incidents.play import play_incident

pytestmark = [
    pytest.mark.slow,  # An hour of simulated time.
    pytest.mark.no_cover,  # Coverage does not follow greenlets.
]

WITHOUT_TLS = [name for name, incident in INCIDENTS.items() if not incident.requirements.tls]
"""The simulation has no TLS. tests/system/test_incidents.py plays the other incidents."""


@pytest.mark.parametrize("name", WITHOUT_TLS)
def test_exporter_meets_expectations_of_incident(name: str, tmp_path: Path) -> None:
    play_incident(INCIDENTS[name], tmp_path)
