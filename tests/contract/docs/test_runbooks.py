"""The runbooks: one section for each alert, and nothing in them that does not exist."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from nomad_exporter.problems.alerts.rows.other_problems import OTHER_PROBLEM
from nomad_exporter.problems.alerts.table import ALL_ROWS, OF_OUTAGES
from nomad_exporter.problems.kinds import Kind
from nomad_exporter.problems.traits import NEVER
from nomad_exporter.web.routes import ROUTES
from nomad_exporter.web.self_metrics import SelfMetrics
from tests.support.rendering import own_page
from tools.catalogue import FAMILY_NAMES
from tools.docs.runbooks import to_text
from tools.rules import WORKLOAD_RULES, load_alerts, load_job_alerts

ROOT = Path(__file__).parents[3]
TEXT = (ROOT / "docs" / "runbooks.md").read_text()
RUNBOOKS, NOTICES = to_text(TEXT).split("\n## Notices\n")
SECTIONS = dict(re.findall(r"^## (\w+)\n(.*?)(?=^## |\Z)", RUNBOOKS, re.MULTILINE | re.DOTALL))
"""Each runbook as the exporter serves it, with the parts that it borrows from other runbooks."""

NAMES_OF_ALERTS = {alert["alert"] for alert in load_alerts()}

PARTS = ("**Meaning:**", "**Look:**", "**Do:**", "**When to ignore it:**")


def test_every_alert_has_a_section_and_every_section_an_alert() -> None:
    assert SECTIONS.keys() == NAMES_OF_ALERTS


def test_sections_are_in_the_order_of_the_rules_with_the_outages_first() -> None:
    names = [*(row.name for row in OF_OUTAGES), *(alert["alert"] for alert in load_alerts())]

    assert list(SECTIONS) == list(dict.fromkeys(names))


@pytest.mark.parametrize("alert", sorted(NAMES_OF_ALERTS))
def test_section_has_its_parts_and_a_command(alert: str) -> None:
    positions = [SECTIONS[alert].find(part) for part in PARTS]

    assert -1 not in positions
    assert positions == sorted(positions)
    assert "```sh\n" in SECTIONS[alert]
    assert ":** as for" not in SECTIONS[alert]


def test_runbook_of_other_problems_names_each_of_its_kinds() -> None:
    runbook = SECTIONS[OTHER_PROBLEM.name]

    assert [kind for kind in OTHER_PROBLEM.kinds if f"`{kind.label}`" not in runbook] == []


def test_last_section_lists_the_kinds_that_raise_no_alert() -> None:
    first_cells = re.findall(r"^\| (.+?) \|", NOTICES, re.MULTILINE)
    listed = re.findall(r"`(\w+)`", " ".join(first_cells))

    assert sorted(listed) == sorted(kind.label for kind in Kind if kind.value.wait == NEVER)
    assert "\n## " not in NOTICES


def test_table_has_one_row_for_each_alert_with_a_link_to_its_section() -> None:
    rows = re.findall(r"^\| \[`(\w+)`\]\(#(\w+)\) \|", TEXT, re.MULTILINE)

    assert rows == [(name, name.lower()) for name in SECTIONS]


def test_alerts_from_telemetry_say_that_they_need_it() -> None:
    expected = {alert["alert"] for alert in load_alerts([WORKLOAD_RULES])}

    assert {row.name for row in ALL_ROWS if "telemetry" in row.needs} == expected


def test_alerts_about_jobs_say_that_they_need_jobs() -> None:
    expected = {alert["alert"] for alert in load_job_alerts()}

    assert {row.name for row in ALL_ROWS if row.needs == "jobs"} == expected


def test_every_link_of_the_rules_has_its_section() -> None:
    for alert in load_alerts():
        assert re.findall(r"/runbooks#(\w+)", alert["annotations"]["runbook_url"]) == [alert["alert"]]


def test_commands_use_existing_paths() -> None:
    paths = {path.partition("?")[0] for path in re.findall(r"localhost:9441(/[^\s']*)", TEXT)}

    assert paths <= {route.path for route in ROUTES}


def test_patterns_match_existing_metrics() -> None:
    own = set(re.findall(r"^# TYPE (\w+)", own_page(SelfMetrics()), re.MULTILINE))
    patterns = [
        pattern
        for single, extended in re.findall(r"grep (?:'([^']*)'|-E '([^']*)')", TEXT)
        for pattern in (single or extended,)
    ]

    assert patterns
    for pattern in patterns:
        assert any(re.match(pattern.replace("\\{", r"(?:\{|$)"), name) for name in FAMILY_NAMES | own), pattern


DRAINS_WITHOUT_CHECK = {("NomadNodeDown", "nomad node drain -enable -yes NODE")}
"""The drain of a dead client stops nothing, and only ends its alert."""


def test_runbooks_ask_before_they_drain_a_client():
    unchecked = {
        (alert, drain[0])
        for alert, runbook in SECTIONS.items()
        for line in runbook.splitlines()
        for drain in re.finditer(r"nomad node drain -enable[^`]*", line)
        if "check drain" not in line[: drain.start()]
    }

    assert unchecked == DRAINS_WITHOUT_CHECK
