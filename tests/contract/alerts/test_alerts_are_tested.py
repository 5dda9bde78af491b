"""Each alert about the exporter's metrics has a test with a real exporter, at least in the daily run."""

import re
from pathlib import Path

from nomad_sim.incidents.catalogue import INCIDENTS
from tests.simulation import lasting
from tools.rules import JOB_RULES, RULES, load_alerts

FOLDER = Path(__file__).parent

WITHOUT_CASES = {"test_alert_rows.py", "test_alerts_have_problems.py", "test_every_alert_fires.py", "test_rules.py"}
"""The files that name alerts, but play no incident."""


def test_every_alert_has_an_incident_or_a_test_that_names_it():
    of_lasting_faults = {alert.split()[0] for incident in lasting.INCIDENTS.values() for alert in incident.alerts}
    of_demo = {alert for incident in INCIDENTS.values() for alert in incident.alerts}
    files = [file for file in FOLDER.glob("test_*.py") if file.name not in WITHOUT_CASES]
    in_tests = {name for file in files for name in re.findall(r"Nomad\w+", file.read_text())}

    untested = {alert["alert"] for alert in load_alerts([RULES, JOB_RULES])} - of_lasting_faults - of_demo - in_tests

    assert not untested, f"add a case to INCIDENTS in tests/simulation/lasting.py for {', '.join(sorted(untested))}"
