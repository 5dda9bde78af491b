"""Faults that outlast the monitoring. The series are made up, because these stories take hours or days."""

import pytest

from tests.contract.dashboards.problem_series import selector
from tests.support.rule_tests import run_promtool
from tools.rules import RULES, load_rules

pytestmark = pytest.mark.ci

ABOUT = {"job": "nomad", "instance": "e1", "nomad_cluster": "prod", "alert": "NomadQuorumLost", "scope": "region eu"}

STOP = 5
"""The last minute before Prometheus or the exporter stops."""


# Prometheus returns.


def is_due(record, minute, series, folder):
    """Return whether a record has a result. promtool cannot pause, so the earlier records are given as series."""
    [rule] = [rule for rule in load_rules([RULES]) if rule.get("record") == record]
    test = {
        "interval": "1m",
        "input_series": [{"series": key, "values": values} for key, values in series.items()],
        "promql_expr_test": [{"expr": rule["expr"], "eval_time": f"{minute}m"}],
    }
    return " got:" in run_promtool([], test, folder)


@pytest.fixture(params=[("", 10)], ids=["usual alert"])
def stopped(request, tmp_path):
    """Return a function that says whether an old claim is due, some minutes after the return of Prometheus."""
    suffix, usual_minutes_away = request.param

    def is_due_after(minutes, *, away=usual_minutes_away, is_claimed=False, is_judged=False):
        back = STOP + away
        before = f"60+60x{STOP} _x{away - 1}"
        series = {
            "nomad:ruler:timestamp": f"0+60x{STOP} _x{away - 1} {60 * back}+60x10",
            'nomad:ruler:timestamp{replica="removed"}': "0",
            selector(f"nomad:alerts:claims{suffix}", id="1", **ABOUT): f"{before} {60 * back if is_claimed else '_'}",
            selector(f"nomad:alerts:judged{suffix}", **ABOUT): f"{before} _ {60 * back if is_judged else '_'}",
        }
        return is_due(f"nomad:alerts:due{suffix}", back + minutes, series, tmp_path)

    return is_due_after


def test_prometheus_that_returns_after_the_repair_raises_nothing(stopped):
    assert [minutes for minutes in (0, 1, 5) if stopped(minutes, is_judged=True)] == []


def test_prometheus_that_returns_raises_a_fresh_claim_at_once(stopped):
    assert stopped(0, is_claimed=True)


def test_prometheus_that_returns_raises_an_old_claim_that_nobody_judges_after_four_minutes(stopped):
    assert (stopped(3), stopped(4)) == (False, True)


def test_short_stop_of_prometheus_does_not_interrupt_a_held_alert(stopped):
    assert all(stopped(minutes, away=4) for minutes in (0, 1, 3))
