"""Faults that outlast the monitoring. The series are made up, because these stories take hours or days."""

import json
import re

import pytest

from tests.contract.dashboards.problem_series import selector
from tests.support.rule_tests import parse_alerts, rules_behind, run_promtool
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


@pytest.fixture(params=[("", 10), ("1d", 300)], ids=["usual alert", "outage, five hours"])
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


# The exporter is gone, and nobody can judge its alert.


def firing(alert, minute, series, folder):
    """Return the labels and the texts of the alerts with this name that fire in a minute."""
    rules = json.dumps({"groups": [{"name": "needed", "rules": rules_behind(alert)}]})
    test = {
        "interval": "1m",
        "input_series": [{"series": key, "values": values} for key, values in series.items()],
        "alert_rule_test": [{"alertname": alert, "eval_time": f"{minute}m"}],
    }
    return parse_alerts(run_promtool([rules], test, folder))


def claimed(alert, topic):
    """Return the series of an exporter that calls a critical alert due until it stops."""
    labels = ABOUT | {"alert": alert, "id": "1", "topic": topic, "severity": "critical", "nomad_region": "eu"}
    texts = {"job": "nomad", "id": "1", "summary": "Broken.", "description": "Mend it."}
    series = (
        selector("nomad_alert_due_timestamp_seconds", **labels),
        selector("nomad_alert_text_timestamp_seconds", **texts),
    )
    return dict.fromkeys(series, f"1+60x{STOP} stale")


HOLDS = [("NomadJobDown", "jobs", 180), ("NomadQuorumLost", "servers", 24 * 60)]


@pytest.mark.parametrize(("alert", "topic", "hold"), HOLDS)
def test_alert_keeps_its_texts_until_its_hold_runs_out(alert, topic, hold, tmp_path):
    [(_, texts)] = firing(alert, STOP + hold - 6, claimed(alert, topic), tmp_path)

    assert re.fullmatch(r"Broken\. An exporter last saw this [\w ]+ ago\.", texts["summary"])
    assert texts["description"] == "Mend it."
    assert firing(alert, STOP + hold + 1, claimed(alert, topic), tmp_path) == []


@pytest.mark.parametrize(("alert", "topic", "hold"), HOLDS)
def test_last_summary_before_the_hold_runs_out_says_that_nobody_can_tell(alert, topic, hold, tmp_path):
    [(_, texts)] = firing(alert, STOP + hold - 1, claimed(alert, topic), tmp_path)

    assert texts["summary"].endswith(" ago. Nobody can tell any more whether this is over.")


def test_outage_that_a_successor_has_ended_does_not_return_when_that_successor_is_gone_too(tmp_path):
    judged = selector("nomad_alert_judged_timestamp_seconds", **ABOUT | {"instance": "e2", "topic": "servers"})
    series = claimed("NomadQuorumLost", "servers") | {judged: "_x10 600+60x5 stale"}

    assert firing("NomadQuorumLost", 300, series, tmp_path) == []


# The exporter is lost for more than a day.

LATE = 27 * 60


def exporter(instance, values, *more, cluster="prod", **target):
    """Return the series of an exporter. ``more`` has the names of further series, each with its own labels."""
    target = {"job": "nomad", "instance": instance, **target}
    region = {**target, "nomad_cluster": cluster, "nomad_region": "eu"}
    series = [selector("nomad_exporter_build_info", version="2", **target), selector("nomad_cluster_clients", **region)]
    series += [selector(name, **region, **labels) for name, labels in more]
    return dict.fromkeys(series, values)


def running(*more, cluster="prod"):
    return exporter("e2", f"1x{LATE}", *more, cluster=cluster)


def lost(*more, **target):
    return exporter("e1", f"1x{STOP} stale", *more, **target)


def up(values, **labels):
    return {selector("up", job="nomad", instance="e1", **labels): values}


FAILING = f"1x{STOP} 0x{LATE}"
REMOVED = f"1x{STOP} 0x3 stale"


def clients(exporter_filter, selected):
    return "nomad_exporter_discovery_clients", {"filter": exporter_filter, "selected": selected}


LOSSES = {
    "last exporter": ("NomadExporterDown", lost(), {"critical", "warning"}),
    "another cluster": ("NomadExporterDown", lost() | running(cluster="staging"), {"critical", "warning"}),
    "one of a pair": ("NomadExporterDown", lost() | running(), {"warning"}),
    "of the servers": ("NomadServerExportersDown", lost(("nomad_cluster_servers", {})) | running(), {"critical"}),
    "of some clients": (
        "NomadClientsNotPolled",
        lost(clients("a", "true"), clients("a", "false")) | running(clients("b", "true"), clients("b", "false")),
        {"warning"},
    ),
}


@pytest.mark.parametrize(("alert", "series", "severities"), LOSSES.values(), ids=LOSSES)
def test_lost_exporter_is_missed_after_a_day_only_while_its_target_fails(alert, series, severities, tmp_path):
    alerts = firing(alert, LATE, series | up(FAILING), tmp_path)

    assert sorted(labels["severity"] for labels, _ in alerts) == sorted(severities)
    assert firing(alert, LATE, series | up(REMOVED), tmp_path) == []


def test_warning_about_a_failing_target_does_not_pause_after_a_day(tmp_path):
    series = lost() | up(FAILING) | running()

    assert len(firing("NomadExporterDown", STOP + 25 * 60 + 5, series, tmp_path)) == 1


def test_old_name_of_a_cluster_is_not_missed_a_day_later_because_a_dead_partner_had_it(tmp_path):
    renamed = exporter("e2", "1x20 stale") | exporter("e2", f"_x20 1x{LATE}", cluster="new")
    renamed[selector("up", job="nomad", instance="e2")] = f"1x{LATE}"

    alerts = firing("NomadExporterDown", LATE, lost() | up(FAILING) | renamed, tmp_path)

    assert [labels["severity"] for labels, _ in alerts] == ["warning"]


@pytest.mark.parametrize(("own", "services"), [(REMOVED, []), (FAILING, ["exporter"])], ids=["moved", "both down"])
@pytest.mark.parametrize("minute", [20, LATE])
def test_service_with_the_job_and_instance_of_an_exporter_raises_nothing(own, services, minute, tmp_path):
    series = lost(service="exporter") | up(own, service="exporter") | up(FAILING, service="shop") | running()

    assert [labels["service"] for labels, _ in firing("NomadExporterDown", minute, series, tmp_path)] == services


def test_service_with_the_job_and_instance_of_a_stalled_exporter_is_not_called_stalled(tmp_path):
    series = exporter("e1", "1x9", service="exporter") | up("1x9", service="exporter") | up("1x9", service="shop")

    assert {labels["service"] for labels, _ in firing("NomadExporterStalled", 5, series, tmp_path)} == {"exporter"}


def test_exporter_is_missed_although_relabelling_has_given_its_series_a_label_that_up_lacks(tmp_path):
    [(labels, _)] = firing("NomadExporterDown", 20, lost(added="1") | up(FAILING) | running(), tmp_path)

    assert labels["instance"] == "e1"
