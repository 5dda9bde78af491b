"""The list of what is detected agrees with the alerting rules."""

from __future__ import annotations

import re

from tools.docs.generate import DOCS
from tools.rules import WORKLOAD_RULES, load_alerts

TEXT = (DOCS / "reference/detection.md").read_text()
DETECTED = TEXT[TEXT.index("\n## Detected\n") : TEXT.index("\n## Not detected\n")]
ROW = re.compile(r"^\| (?P<situation>.+) \| \[`(?P<alert>\w+)`\]\((?P<link>\S+)\) \| (?P<needs>.+) \|$", re.MULTILINE)
ROWS = list(ROW.finditer(DETECTED))
ALERTS = load_alerts()
NAMES = {alert["alert"] for alert in ALERTS}


def test_every_alert_has_a_row() -> None:
    assert {row["alert"] for row in ROWS} == NAMES


def test_every_named_alert_exists() -> None:
    assert set(re.findall(r"\bNomad[A-Z]\w+", TEXT)) <= NAMES


def test_each_alert_links_to_its_own_runbook() -> None:
    expected = [f"../runbooks.md#{row['alert'].lower()}" for row in ROWS]

    assert [row["link"] for row in ROWS] == expected


def test_alerts_from_telemetry_say_that_they_need_it() -> None:
    expected = {alert["alert"] for alert in load_alerts([WORKLOAD_RULES])}

    assert {row["alert"] for row in ROWS if "telemetry" in row["needs"]} == expected


def test_alerts_that_notify_nobody_say_so() -> None:
    expected = {alert["alert"] for alert in ALERTS if alert["labels"]["severity"] == "info"}

    assert {row["alert"] for row in ROWS if "notifies nobody" in row["situation"]} == expected
