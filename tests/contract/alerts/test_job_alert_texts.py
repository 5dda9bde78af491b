"""The texts and labels of the alerts about jobs: the exporter's series, as a real promtool expands them."""

import json
import re
import shlex

import pytest
import yaml
from msgspec.structs import replace

from nomad_exporter.cluster.jobs.judge.all_jobs import judge_jobs
from nomad_exporter.cluster.jobs.judge.region import RegionJobs
from nomad_exporter.problems.metrics import problem_lines
from tests.support.job_server import read_recording
from tests.support.region_jobs import REGION, given_up, read
from tests.support.rule_tests import ended, firing_alerts, labelled, problem
from tests.support.situations import findings_of
from tools.rules import JOB_RULES, RULES, load_job_alerts

NAMES = {alert["alert"] for alert in load_job_alerts()}

ODD_IDS = ("-rf", "it's", "'';id;'", "$(id)`id`$1", 'a/b?c%s"<d>\\', "{{.}}", "задача.*")


def exported(findings):
    """Return the series of the problems, as a pair of exporters serves them."""
    lines = problem_lines(findings).decode().splitlines()
    series = {line.rpartition(" ")[0]: [(1, 10)] for line in lines}
    series['nomad_cluster_jobs{nomad_cluster="default",nomad_region="global"}'] = [(1, 10)]
    return labelled(series, 'job="nomad",instance="e1",pod="p1"') | labelled(series, 'job="nomad",instance="e2"')


@pytest.fixture(scope="module")
def series():
    jobs = [given_up(f"shop/{name}") for name in ODD_IDS]
    jobs.append(replace(given_up("shop/owned"), meta=(("team", "shop"), ("tier", "1"))))
    first = read(*jobs, critical=("shop/owned",), ago=60)
    return exported(findings_of(jobs=[read(*jobs, critical=("shop/owned",), after=first)]))


def alerts_by_job(series, folder):
    found = firing_alerts(series, NAMES, 3, folder, (RULES, JOB_RULES))
    alerts = {labels["nomad_job"]: (labels, texts) for labels, texts in found}
    assert len(alerts) == len(found)
    return alerts


@pytest.fixture(scope="module")
def alerts(series, tmp_path_factory):
    return alerts_by_job(series, tmp_path_factory.mktemp("promtool"))


@pytest.fixture(scope="module")
def remembered_alerts(series, tmp_path_factory):
    """Return the alerts after the exporter has restarted, and cannot read the jobs."""
    unread = problem('job="nomad",instance="e1",nomad_cluster="default",nomad_region="global"', "jobs_unread")
    return alerts_by_job(ended(series, 2) | {unread: [(None, 2), (1, 8)]}, tmp_path_factory.mktemp("promtool"))


@pytest.mark.parametrize("name", ODD_IDS)
def test_alert_has_the_texts_of_the_exporter_whatever_the_id(alerts, name):
    _, texts = alerts[name]
    _, _, command = texts["description"].partition("First look: ")

    assert texts["summary"] == f"Job shop/{name} is down in default/global: Nomad has given up. 0 of 2 running."
    assert shlex.split(command)[-1] == name


@pytest.mark.parametrize("name", ODD_IDS)
def test_remembered_alert_still_names_the_job(remembered_alerts, name):
    _, texts = remembered_alerts[name]
    command = re.search(r"`(nomad job .*)`", texts["description"])[1]

    assert texts["summary"].startswith(f"Job shop/{name} in default/global had this problem when it was last seen")
    assert shlex.split(command) == ["nomad", "job", "status", "-region", "global", "-namespace", "shop", "--", name]
    assert re.search(r"-- ('[^']*'|\\')+$", command), "a shell expands nothing in single quotes"


def test_alert_has_the_meta_and_the_severity_of_its_job_and_nothing_of_an_exporter(alerts):
    labels, _ = alerts["owned"]

    assert labels == {
        "alertname": "NomadJobDown",
        "alert_source": "nomad-exporter",
        "severity": "critical",
        "job": "nomad",
        "nomad_cluster": "default",
        "nomad_region": "global",
        "nomad_namespace": "shop",
        "nomad_job": "owned",
        "nomad_fault": "job",
        "meta_team": "shop",
        "meta_tier": "1",
    }


@pytest.mark.parametrize("blind", ["e1", "e2"])
def test_alert_has_the_present_text_of_the_exporter_that_reads_the_jobs(tmp_path, blind):
    series = {}
    for instance in ("e1", "e2"):
        region = f'job="nomad",instance="{instance}",nomad_cluster="prod",nomad_region="eu"'
        job = f'{region},nomad_namespace="shop",nomad_job="web",severity="warning"'
        text = "outdated" if instance == blind else "present"
        series[problem(job, "job_down", cause="exited", summary=text, remedy=text)] = [(1, 10)]
        if instance != blind:
            series[f"nomad_cluster_jobs{{{region}}}"] = [(1, 10)]
            series[problem(job, "job_degraded", cause="ended", summary="ended")] = [(1, 10)]

    _, texts = alerts_by_job(series, tmp_path)["web"]

    assert (texts["summary"], texts["description"]) == ("present", "present")


def test_one_rule_of_the_manual_alerts_on_every_problem(series, tmp_path):
    manual = (JOB_RULES.parent.parent / "docs/reference/problems.md").read_text()
    rule = re.search(r"```yaml\n(.*?)```", manual, re.DOTALL)[1]
    file = tmp_path / "own.rules.yml"
    file.write_text(json.dumps({"groups": [{"name": "own", "rules": yaml.safe_load(rule)}]}))
    of_one_exporter = {key: values for key, values in series.items() if 'instance="e2"' in key}

    found = firing_alerts(of_one_exporter, ["NomadProblem"], 3, tmp_path, file)

    assert len(rule.splitlines()) == 5
    assert {texts["summary"] for _, texts in found} == {f"job_down {name} in default" for name in (*ODD_IDS, "owned")}


def test_each_broken_job_of_a_real_cluster_raises_an_alert_and_no_other_job_does(tmp_path):
    jobs, now = read_recording()
    judged = judge_jobs((), jobs, None, now)
    verdicts = {key: job.verdict for key, job in judged.by_key.items()}
    # In a single read, the restart of a task looks like a drain.
    broken = {key for key, verdict in verdicts.items() if not verdict.ok and verdict.state != "replacing"}
    broken |= {key for key, verdict in verdicts.items() if verdict.state == "rolled_back"}
    findings = findings_of(jobs=[RegionJobs(REGION, judged, age=0.0)], at=now + 600)

    found = firing_alerts(exported(findings), NAMES, 2, tmp_path, (RULES, JOB_RULES))

    assert len(broken) > 10
    assert sorted((labels["nomad_namespace"], labels["nomad_job"]) for labels, _ in found) == sorted(broken)
