"""The rules of the demo: those for production, with all durations divided."""

from __future__ import annotations

import re

from nomad_exporter.base import durations
from nomad_exporter.problems.alerts.row import AlertRow
from nomad_exporter.problems.alerts.table import ALL_ROWS
from nomad_sim.alerts import MAX_SECONDS, RULE_FILES, production_rules, speed_up
from nomad_sim.incidents.catalogue import INCIDENTS
from tools.rules import load_alerts

RULES = """\
      - alert: A
        expr: max_over_time(up[2m]) == 0 or x < 300
        for: 90s
        annotations:
          description: Nothing for 10m in [prod].
"""


def test_only_durations_are_divided() -> None:
    assert speed_up(RULES, 20) == RULES.replace("[2m]", "[6000ms]").replace("90s", "4500ms")


def test_range_and_step_of_a_subquery_are_divided() -> None:
    assert speed_up("up[1h:1m]", 20) == "up[180000ms:3000ms]"


def test_every_duration_of_the_rules_is_divided() -> None:
    faster = speed_up("".join(map(production_rules, RULE_FILES)), 10)

    assert re.findall(r"(?<!%)\[\w+\]|for: \w+$", faster, re.MULTILINE) == re.findall(
        r"\[\d+ms\]|for: \d+ms$", faster, re.MULTILINE
    )
    assert re.findall(r"(?:offset|interval:) \d+[smhd]\b", re.sub("#.*", "", faster)) == []
    assert faster.count("ms") > len(load_alerts())


def test_alerts_fire_within_a_step() -> None:
    """The range that begins before the fault, the time until gossip notices it, and the wait."""
    of_expressions = {row.name: row.wait for row in ALL_ROWS if not isinstance(row, AlertRow)}
    waits = [(row.name, row.wait) for row in ALL_ROWS]
    for rule in load_alerts():
        waits.append((rule["alert"], of_expressions.get(rule["alert"], 0) + durations.seconds(rule.get("for", "0s"))))

    slower = {name for name, wait in waits if wait + 300 > MAX_SECONDS}

    assert slower == {"NomadVersionSkew", "NomadClientsIneligible"}


def test_incidents_raise_existing_alerts() -> None:
    raised = {alert for incident in INCIDENTS.values() for alert in incident.alerts}

    assert raised <= {alert["alert"] for alert in load_alerts()}
