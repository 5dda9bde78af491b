"""The texts and labels of the alerts about jobs, as a real promtool expands them."""

import json
import re
import shlex

import pytest

from nomad_exporter.jobs.judge.all_jobs import judge_jobs
from nomad_exporter.metrics.families.jobs import job_metrics
from nomad_exporter.metrics.formats import render_table
from nomad_exporter.metrics.subject_metrics import InRegion
from nomad_exporter.nomad.agent import RegionKey
from tests.support.job_server import read_recording
from tests.support.rule_tests import firing_alerts, labelled
from tools.rules import JOB_RULES, load_alerts

MINUTE = 61
"""When every alert about a lasting fault fires."""

NAMES = {alert["alert"] for alert in load_alerts([JOB_RULES])}

REGION = 'job="nomad",nomad_cluster="prod",nomad_region="eu"'

NOON = 1_780_315_200
"""2026-06-01 12:00 UTC."""


def job(state, condition, *facts, kind="service"):
    """Return the samples of a job, as lines of the exporter's response without the labels that name the job."""
    return [f'state{{state="{state}",condition="{condition}"}} 1', f'info{{kind="{kind}"}} 1', *facts]


def group(name, **counts):
    return [f'allocations_{count}{{task_group="{name}"}} {number}' for count, number in counts.items()]


def deployment(status, healthy):
    return [
        f'deployment_status{{status="{status}",version="7"}} 1',
        f"deployment_allocations_healthy{{}} {healthy}",
        "deployment_allocations_wanted{} 2",
        *group("api", running=2, wanted=2),
    ]


NO_MEMORY = 'placement_failure{task_group="api",reason="memory"} 1'
SUCCESS = f'periodic_last_result_timestamp_seconds{{result="success"}} {NOON}'
FAILURE = f'periodic_last_result_timestamp_seconds{{result="failure"}} {NOON + 3600}'
DUE = f"periodic_due_timestamp_seconds{{}} {NOON + 3600}"
GIVEN_UP = job("given_up", "down", *group("api", running=0, wanted=2))

SUMMARIES = {
    "given-up": (GIVEN_UP, "NomadJobDown", "Job @ has 0 of 2 running in group api; Nomad has given up."),
    "two-of-three": (
        job("partly_running", "degraded", *group("api", running=2, wanted=3)),
        "NomadJobDegraded",
        "Job @ has 2 of 3 running in group api.",
    ),
    "groups": (
        job(
            "not_running",
            "down",
            *group("api", running=0, wanted=2),
            *group("cache", running=1, wanted=1),
            *group("unused", running=0, wanted=0),
            *group("web", running=1, wanted=3),
        ),
        "NomadJobDown",
        "Job @ has 0 of 2 running in group api, 1 of 3 running in group web; no allocation is starting.",
    ),
    "no-room": (
        job("unplaceable", "down", *group("api", running=0, wanted=1, queued=1), NO_MEMORY),
        "NomadJobDown",
        "Job @ has 0 of 1 running in group api; Nomad finds no client (reason: memory).",
    ),
    "cut-off": (
        job("disconnected", "down", *group("api", running=0, wanted=1)),
        "NomadJobDown",
        "Job @ has 0 of 1 running in group api; allocations on disconnected clients may still run.",
    ),
    "slow": (
        job("starting", "starting", *group("api", running=0, wanted=1)),
        "NomadJobNotStarting",
        "Job @ has 0 of 1 running in group api; an allocation is starting.",
    ),
    "loop": (
        job("crash_looping", "down", *group("api", running=1, wanted=1)),
        "NomadJobDown",
        "Job @ has had too few running allocations; a task is crash-looping.",
    ),
    "waiting-canary": (
        job("not_starting", "faulty", *group("api", running=2, wanted=2)),
        "NomadJobNotStarting",
        "Job @ has an allocation that does not work; a task does not start.",
    ),
    "system-nowhere": (
        job("not_running", "down", *group("logs", running=0), "missing_nodes{} 0", kind="system"),
        "NomadJobDown",
        "Job @ has 0 running in group logs; no allocation is starting.",
    ),
    "system-missing": (
        job("missing_on_node", "degraded", *group("logs", running=4), "missing_nodes{} 1", kind="system"),
        "NomadJobDegraded",
        "Job @ has had too few running allocations; nodes on which it has failed: 1.",
    ),
    "batch-waits": (
        job("unplaceable", "faulty", *group("api", running=0, queued=3), NO_MEMORY, kind="batch"),
        "NomadJobUnplaceable",
        "Job @ has allocations that find no client: 3 (reason: memory).",
    ),
    "bad-version": (
        job("deployment_failed", "faulty", *deployment("failed", 1)),
        "NomadDeploymentFailed",
        "Job @ has failed to deploy version 7, and was not rolled back.",
    ),
    "reverted": (
        job("rolled_back", "ok", *deployment("rolled_back", 0)),
        "NomadDeploymentFailed",
        "Job @ has failed to deploy version 7, and was rolled back.",
    ),
    "unhealthy": (
        job("unhealthy", "faulty", *group("api", running=2, wanted=2)),
        "NomadDeploymentFailed",
        "Job @ has allocations that run and have not become healthy.",
    ),
    "stuck": (
        job("deployment_stuck", "faulty", *deployment("running", 0)),
        "NomadDeploymentStuck",
        "The deployment of version 7 of job @ makes no progress.",
    ),
    "canary": (
        job("awaiting_promotion", "ok", *deployment("awaiting_promotion", 1)),
        "NomadDeploymentAwaitsPromotion",
        "The deployment of version 7 of job @ waits for the promotion of its canaries.",
    ),
    "backup": (
        job("failed", "faulty", SUCCESS, FAILURE, kind="periodic"),
        "NomadPeriodicJobFailed",
        "A run of the periodic job @ has failed (launched at 2026-06-01 13:00 UTC). "
        "The last successful run was launched at 2026-06-01 12:00 UTC.",
    ),
    "late": (
        job("overdue", "faulty", DUE, kind="periodic"),
        "NomadPeriodicJobOverdue",
        "The periodic job @ has missed a launch that was due at 2026-06-01 13:00 UTC. No successful run is known.",
    ),
    "hangs": (
        job("run_hangs", "faulty", DUE, SUCCESS, kind="periodic"),
        "NomadPeriodicJobOverdue",
        "The periodic job @ has missed a launch that was due at 2026-06-01 13:00 UTC, because an earlier run has not "
        "ended. The last successful run was launched at 2026-06-01 12:00 UTC.",
    ),
    "drained-backup": (
        job("interrupted", "faulty", kind="periodic"),
        "NomadPeriodicJobFailed",
        "A run of the periodic job @ was interrupted. No successful run is known.",
    ),
    "convert": (
        job("interrupted", "faulty", kind="parameterized"),
        "NomadBatchJobFailed",
        "A dispatched run of the job @ was interrupted, and Nomad does not try it again.",
    ),
    "import": (
        job("failed", "faulty", kind="batch"),
        "NomadBatchJobFailed",
        "The batch job @ has failed, and Nomad does not try it again.",
    ),
}
"""By the ID of a job: its samples, its only alert, and the summary, in which @ stands for the job and its region."""

ODD_IDS = ("-rf", "it's", "'';id;'", "$(id)`id`$1", 'a/b?c%s"<d>\\', "{{.}}", "задача.*")

JOBS = {
    **{name: samples for name, (samples, _, _) in SUMMARIES.items()},
    **dict.fromkeys(ODD_IDS, GIVEN_UP),
    "owned": [*GIVEN_UP, 'meta{meta_team="shop",meta_tier="1"} 1', "critical{} 1"],
}


def series_of(jobs):
    series = {}
    for name, samples in jobs.items():
        labels = f'{REGION},nomad_namespace="shop",nomad_job={json.dumps(name, ensure_ascii=False)},'
        for sample in samples:
            key, value = sample.split()
            series["nomad_job_" + key.replace("{", "{" + labels)] = [(int(value), MINUTE + 1)]
    return series


@pytest.fixture(scope="module")
def alerts(tmp_path_factory):
    """Return the labels and texts of the alerts by the ID of the job. A pair of exporters reports them."""
    series = series_of(JOBS)
    pair = labelled(series, 'instance="e1",pod="p1"') | labelled(series, 'instance="e2",pod="p2"')
    found = firing_alerts(pair, NAMES, MINUTE, tmp_path_factory.mktemp("promtool"), JOB_RULES)
    return {name: [(labels, texts) for labels, texts in found if labels["nomad_job"] == name] for name in JOBS}


@pytest.mark.parametrize("name", SUMMARIES)
def test_fault_is_one_alert_with_its_numbers(alerts, name):
    _, alert, summary = SUMMARIES[name]
    [(labels, texts)] = alerts[name]

    assert (labels["alertname"], texts["summary"]) == (alert, summary.replace("@", f"shop/{name} in prod/eu"))


@pytest.mark.parametrize(
    ("name", "beginning"),
    [
        ("bad-version", "Healthy in the deployment: 1 of 2. Running in the job: 2 of 2. First look: "),
        ("unhealthy", "Running in the job: 2 of 2. First look: "),
    ],
)
def test_alert_about_a_deployment_has_the_counts_that_were_read(alerts, name, beginning):
    [(_, texts)] = alerts[name]

    assert texts["description"].startswith(beginning)


@pytest.mark.parametrize("name", JOBS)
def test_command_names_the_job_with_its_region_and_namespace(alerts, name):
    [(_, texts)] = alerts[name]
    command = re.search(r"`(nomad job .*)`", texts["description"])[1]
    verb = "promote" if name == "canary" else "status"

    assert shlex.split(command) == ["nomad", "job", verb, "-region", "eu", "-namespace", "shop", "--", name]
    assert re.search(r"-- ('[^']*'|\\')+$", command), "a shell expands nothing in single quotes"


@pytest.mark.parametrize("name", ODD_IDS)
def test_any_id_stays_text_in_the_queries_of_the_summary(alerts, name):
    [(_, texts)] = alerts[name]

    assert texts["summary"] == f"Job shop/{name} in prod/eu has 0 of 2 running in group api; Nomad has given up."


def test_alert_has_the_meta_and_the_severity_of_its_job_and_nothing_of_an_exporter(alerts):
    [(labels, _)] = alerts["owned"]

    assert labels == {
        "alertname": "NomadJobDown",
        "severity": "critical",
        "job": "nomad",
        "nomad_cluster": "prod",
        "nomad_region": "eu",
        "nomad_namespace": "shop",
        "nomad_job": "owned",
        "meta_team": "shop",
        "meta_tier": "1",
    }


def exported(judged, minutes):
    """Return the series that the exporter serves about each of these jobs."""
    region = RegionKey("prod", "eu")
    metrics = job_metrics(())
    lines = []
    for job in metrics.items(judged):
        chunks = render_table(metrics.item_families, InRegion(region, job), metrics.item_labels(region, job))
        lines += b"".join(chunks).decode().splitlines()
    samples = (line.rsplit(" ", 1) for line in lines)
    return {key: [(float(value), minutes)] for key, value in samples}


def test_each_broken_job_of_a_real_cluster_raises_an_alert_and_no_other_job_does(tmp_path):
    jobs, now = read_recording()
    judged = judge_jobs((), jobs, None, now)
    verdicts = {key: job.verdict for key, job in judged.by_key.items()}
    # In a single read, the restart of a task looks like a drain.
    broken = {key for key, verdict in verdicts.items() if not verdict.ok and verdict.state != "replacing"}
    broken |= {key for key, verdict in verdicts.items() if verdict.state == "rolled_back"}

    found = firing_alerts(exported(judged, 11), NAMES, 10, tmp_path, JOB_RULES)

    assert len(broken) > 10
    assert sorted((labels["nomad_namespace"], labels["nomad_job"]) for labels, _ in found) == sorted(broken)
