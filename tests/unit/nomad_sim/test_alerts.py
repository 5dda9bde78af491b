"""The rules of the demo: those for production, with all durations divided."""

from __future__ import annotations

import re

import pytest

from nomad_sim.alerts import MAX_SECONDS, MAX_SPEED, RULE_FILES, production_rules, speed, speed_up
from nomad_sim.incidents.catalogue import INCIDENTS
from tests.support.rule_cases import HOLDS
from tools.rules import load_alerts

RULES = """\
      - alert: A
        expr: max_over_time(up[2m]) == 0 or x < 300
        for: 90s
        keep_firing_for: 1h
        annotations:
          description: Nothing for 10m in [prod].
"""


def test_only_durations_are_divided() -> None:
    assert speed_up(RULES, 20) == RULES.replace("[2m]", "[6000ms]").replace("90s", "4500ms").replace("1h", "180000ms")


def test_rules_about_agents_do_not_wait_for_the_exporter() -> None:
    faster = speed_up(production_rules(), 20)

    assert 'confirmed="true", kind' not in faster
    assert faster.count("} < time() - 9\n") == production_rules().count('confirmed="true", kind') == 3


def test_no_rule_waits_for_an_ended_problem() -> None:
    assert speed_up("a or nomad_problem_start_timestamp_seconds", 20).endswith('_seconds{cause!="ended", }')


def test_every_duration_of_the_rules_is_divided() -> None:
    faster = speed_up("".join(map(production_rules, RULE_FILES)), 10)

    assert re.findall(r"(?<!%)\[\w+\]|for: \w+$", faster, re.MULTILINE) == re.findall(
        r"\[\d+ms\]|for: \d+ms$", faster, re.MULTILINE
    )
    assert re.findall(r"(?:offset|interval:) \d+[smhd]\b", re.sub("#.*", "", faster)) == []
    assert faster.count("ms") > len(load_alerts())


@pytest.mark.parametrize(("pace", "expected"), [(0.5, 10), (1, 20), (5, 100), (50, MAX_SPEED)])
def test_alerts_follow_the_pace_of_the_cluster(pace: float, expected: float) -> None:
    assert speed(pace) == expected


def test_alerts_fire_within_a_step() -> None:
    """The range that begins before the fault, the time until gossip notices it, and ``for``."""
    slower = {name for (name, _), minutes in HOLDS.items() if 60 * (minutes + 5) > MAX_SECONDS}

    assert slower == {"NomadVersionSkew", "NomadClientsIneligible"}


def test_incidents_raise_existing_alerts() -> None:
    raised = {alert for incident in INCIDENTS.values() for alert in incident.alerts}

    assert raised <= {alert["alert"] for alert in load_alerts()}


def test_summary_names_the_alerts() -> None:
    assert INCIDENTS["quorum-lost"].summary.endswith("Alerts: NomadQuorumLost, NomadNoLeader, NomadClientsNotReady.")
    assert INCIDENTS["rolling-restart"].summary == INCIDENTS["rolling-restart"].title
