"""No panel looks well because Prometheus lacks a metric, as behind an allow-list for remote write.

The data is that of the demo's incidents in simulated time, with the shipped rules.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from pathlib import Path

import pytest

from nomad_exporter.problems.alerts.rows.other_problems import OTHER_PROBLEM
from nomad_exporter.problems.alerts.table import ALERTS
from nomad_sim.incidents.catalogue import INCIDENTS
from tests.simulation.incidents.alerts import HEALTHY_MINUTES, record_incident
from tests.support import telemetry
from tests.support.dashboards import FILES, TIMES, assert_results, expand_to_all, good_news, queries, readings
from tests.support.rule_tests import shipped_rules
from tools.dashboards.alerts import WITHOUT_PROBLEM
from tools.dashboards.node import MACHINE_STATES
from tools.dashboards.queries import LACKS
from tools.rules import load_alerts, parse_groups

RULES = shipped_rules()

METRIC = re.compile(r"\b(nomad[_:][\w:]+|ALERTS\w*|up)(?=\{)")

MINUTES = 16
"""How long an incident lasts before the dashboards are read. Some alerts, which prove a problem, wait for long."""

COMMON = ("quorum-lost", "task-crashes")

# The simulated demo has no TLS.
OTHERS = [name for name in INCIDENTS if name not in (*COMMON, "certificate-expired")]


def turning_good() -> Iterator[tuple[str, str]]:
    """Yield a name and a query for each metric of each panel, which returns what is good only without that metric."""
    for title, good in good_news().items():
        for metric in sorted(set(METRIC.findall(good))):
            without = re.sub(rf"\b{metric}(?=\{{)", "dropped", good)
            yield f"{title} without {metric}", f"({without}\n) unless ({good}\n)"


def false_gaps() -> Iterator[tuple[str, str]]:
    """Yield a name and a query for each claim that a metric is missing."""
    for query in queries():
        if LACKS in query.expr:
            yield f"{query} with all metrics", query.expr


@pytest.mark.ci
@pytest.mark.slow
@pytest.mark.no_cover  # Coverage does not follow greenlets.
@pytest.mark.parametrize("name", [*COMMON, *(pytest.param(name, marks=pytest.mark.full) for name in OTHERS)])
def test_panels_notice_exactly_the_metrics_that_are_missing(name: str, tmp_path: Path) -> None:
    exprs = {title: expand_to_all(expr, TIMES) for title, expr in (*turning_good(), *false_gaps())}
    # The panels with and without a metric can agree only if problems and gauges describe the same moment.
    prometheus = record_incident(
        INCIDENTS[name], [MINUTES], RULES, tmp_path, more_queries=exprs.values(), has_current_record=True
    )

    assert prometheus.having_results(exprs, HEALTHY_MINUTES + MINUTES, tmp_path) == []


@pytest.mark.ci
@pytest.mark.parametrize(
    ("title", "shown"),
    [("Nodes, the worst first / Disk used", {}), ("Worst machine", {"{}": list(MACHINE_STATES).index("unknown")})],
)
@pytest.mark.parametrize("dropped", ["disk_used_percent", "disk_inodes_percent"])
def test_disk_is_not_well_by_one_of_its_shares(
    title: str, shown: dict[str, float], dropped: str, tmp_path: Path
) -> None:
    # No incident of the demo fills the disk of a client.
    series = {key: value for key, value in telemetry.scraped("workloads/client", "c1").items() if dropped not in key}
    [query] = [query for query in readings() if query.title == f"Nomad / Node / {title}"]

    assert_results(series, {query.expr: shown}, tmp_path)


def test_alerts_that_prove_a_problem_are_those_that_have_one() -> None:
    names = {alert["alert"] for alert in load_alerts()}
    judged = {row.name for row in (*ALERTS, OTHER_PROBLEM)}
    about_exporter = {"NomadExporterStalled", "NomadExporterReloadFailed"}

    assert {name for name in names if not re.fullmatch(WITHOUT_PROBLEM, name)} == judged | about_exporter


def test_dashboards_read_only_records_that_exist() -> None:
    recorded = {rule.get("record") for text in RULES for group in parse_groups(text) for rule in group["rules"]}
    boards = "".join(file.read_text() for file in FILES)

    assert set(re.findall(r"\bnomad:\w+:\w+", boards)) <= recorded
