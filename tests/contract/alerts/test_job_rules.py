"""The rules for the state of jobs on a real promtool: a confirmed problem is one alert, whatever hides it meanwhile."""

import re
from typing import NamedTuple

import pytest
import yaml

from nomad_exporter.cluster.jobs.judge.states import Condition, JobState
from nomad_exporter.problems.kinds import Kind
from nomad_exporter.problems.record.recurrence import AGAIN
from tests.support.profiles import share
from tests.support.rule_tests import START, RuleTest, begun, ended, labelled, problem, run_rule_tests
from tools.catalogue import FAMILY_NAMES
from tools.rules import FILES, JOB_RULES, RULES, load_job_alerts

pytestmark = pytest.mark.timeout(600)

STEP = 0.5
"""Minutes between the exporter's reads of jobs."""

LONG = 80
"""Minutes: to the end of any test."""

EXPORTER = 'job="nomad",instance="e1",nomad_cluster="prod"'
REGION = f'{EXPORTER},nomad_region="eu"'
JOB = f'{REGION},nomad_namespace="shop",nomad_job="web"'

SCRAPED = 'nomad_exporter_build_info{job="nomad",instance="e1"}'
REQUESTS = 'nomad_exporter_http_requests_total{job="nomad",instance="e1",code="200"}'
JOBS_READ = f'nomad_cluster_jobs{{{REGION},condition="ok"}}'


class Phase(NamedTuple):
    """The series that an exporter serves for some minutes."""

    series: tuple[str, ...]
    minutes: float = LONG

    def lasting(self, minutes):
        return self._replace(minutes=minutes)


def state(name, condition="ok", *more):
    return Phase((JOBS_READ, f'nomad_job_state{{{JOB},state="{name}",condition="{condition}"}}', *more))


def broken(kind, *more, severity="warning", nomad_fault="job", **labels):
    found = problem(JOB, kind, severity=severity, nomad_fault=nomad_fault, **labels)
    return state("broken", "faulty", found, *more)


RUNNING = state("running")
PURGED = Phase((JOBS_READ,))
NO_EXPORTER = Phase(())
JOB_UNREAD = state("unread", "unknown")
JOBS_UNREAD = Phase((problem(f'{EXPORTER},nomad_region="unknown"', "jobs_unread"),))


def series_of_phases(*phases, has_stale_markers=True):
    """Return the series of a job that runs until ``START``, and then has these phases."""
    timed = [RUNNING.lasting(START), *phases]
    timed = [phase._replace(series=(SCRAPED, *phase.series)) if phase.series else phase for phase in timed]
    series = {key: [] for phase in timed for key in phase.series}
    for phase in timed:
        absent = [("stale", 0), (None, phase.minutes - STEP)] if has_stale_markers else [(None, phase.minutes)]
        for key, segments in series.items():
            segments += [(1, phase.minutes)] if key in phase.series else absent
    return series


def one(name, severity="warning"):
    return {(f"Nomad{name}", severity): 1}


def case(name, series, firing):
    return RuleTest(name, series, firing, (RULES, JOB_RULES), STEP)


def always(firing, first=1, last=20):
    return dict.fromkeys(range(round(first), last + 1), firing)


def of_second_exporter(series):
    return {key.replace('"e1"', '"e2"'): values for key, values in series.items()}


def as_pair(series):
    return labelled(series, 'pod="p1",zone="a"') | labelled(of_second_exporter(series), 'pod="p2",zone="b"')


BOTH = ("warning", "critical")

ALERTS = {
    Kind.JOB_DOWN: ("JobDown", BOTH),
    Kind.JOB_STARTING: ("JobNotStarting", BOTH),
    Kind.JOB_FAULTY: ("JobNotStarting", BOTH),
    Kind.JOB_DEGRADED: ("JobDegraded", BOTH),
    Kind.JOB_UNPLACEABLE: ("JobUnplaceable", BOTH),
    Kind.DEPLOYMENT_FAILING: ("DeploymentFailed", BOTH),
    Kind.JOB_ROLLED_BACK: ("DeploymentFailed", BOTH),
    Kind.DEPLOYMENT_STUCK: ("DeploymentStuck", BOTH),
    Kind.DEPLOYMENT_WAITS: ("DeploymentAwaitsPromotion", ("warning",)),
    Kind.PERIODIC_JOB_FAILED: ("PeriodicJobFailed", BOTH),
    Kind.PERIODIC_JOB_OVERDUE: ("PeriodicJobOverdue", BOTH),
    Kind.BATCH_JOB_FAILED: ("BatchJobFailed", BOTH),
    Kind.CRITICAL_JOB_STOPPED: ("CriticalJobStopped", ("critical",)),
}
"""The alert about each kind of problem, and its severities."""


def on_time(kind, alert, severity):
    suspected = broken(kind.label, severity=severity, is_confirmed=False)
    confirmed = broken(kind.label, severity=severity)
    over = broken(kind.label, severity=severity, cause="ended")
    series = series_of_phases(suspected.lasting(2), confirmed.lasting(2), over.lasting(1.5), state("stopped"))
    firing = {6.5: {}, 7: one(alert, severity), 10: one(alert, severity), 10.5: {}}
    return case(f"confirmed {kind.label} is one {severity} alert for a pair, and ends", as_pair(series), firing)


DOWN, PERIODIC = one("JobDown"), one("PeriodicJobFailed")
IS_DOWN = broken("job_down")
MAY_BE_DOWN = broken("job_down", is_confirmed=False)
WAS_DOWN = broken("job_down", cause="ended")
RECURS = broken("job_down", summary=f"Job shop/web is down{AGAIN}.")
NOT_STARTING = broken("job_starting")
RUN_FAILED = broken("periodic_job_failed").lasting(2)
FAILED_DEPLOYMENT = f'nomad_job_deployment_status{{{JOB},status="failed"}}'
STALLED = Phase((problem(REGION, "scheduling_stalled"),))
STALLED_AND_DOWN_WHEN_LAST_READ = Phase((problem(REGION, "jobs_unread"), *STALLED.series, IS_DOWN.series[-1]))
DEPENDENCY = one("DependencyFailing")


def vault(**labels):
    return Phase((JOBS_READ, problem(REGION, "vault_failing", nomad_fault="vault", **labels)))


CHECKS_FAIL = state("checks_failing", "down", IS_DOWN.series[-1]).lasting(2)
CHECKS_UNKNOWN = problem(REGION, "checks_unknown", cause="refused")
UNKNOWN_CHECKS = f'nomad_job_allocations_unknown_checks{{{JOB},task_group="app"}}'

TIMELINES = [
    case(
        "exporter that restarts without the results of failing checks resolves nothing for 15 minutes",
        series_of_phases(CHECKS_FAIL, NO_EXPORTER.lasting(1), state("running", "ok", CHECKS_UNKNOWN, UNKNOWN_CHECKS)),
        {**always(DOWN, 5, 21), 28: one("JobsIncomplete")},
    ),
    case(
        "unknown checks of other jobs do not keep an alert",
        series_of_phases(CHECKS_FAIL, state("running", "ok", CHECKS_UNKNOWN)) | {UNKNOWN_CHECKS: [(0, LONG)]},
        {6.5: DOWN, 7: {}},
    ),
    case(
        "unknown checks do not keep the alert of a job whose checks were not failing",
        series_of_phases(IS_DOWN.lasting(2), state("running", "ok", CHECKS_UNKNOWN, UNKNOWN_CHECKS)),
        {6.5: DOWN, 7: {}},
    ),
    case(
        "changes of the cause and of the texts are one alert",
        series_of_phases(
            broken("job_down", cause="node_lost", nomad_fault="clients", summary="a", remedy="a").lasting(2),
            broken("job_down", cause="exited", summary="b", remedy="b"),
        ),
        always(DOWN, 5),
    ),
    case(
        "task that runs for a moment resolves nothing",
        series_of_phases(*[IS_DOWN.lasting(2), WAS_DOWN.lasting(1)] * 5, IS_DOWN),
        always(DOWN, 5),
    ),
    case(
        "restarted exporter resolves nothing while it reads and waits again",
        series_of_phases(IS_DOWN.lasting(1), NO_EXPORTER.lasting(2), JOB_UNREAD.lasting(7), MAY_BE_DOWN),
        always(DOWN, 5, 30),
    ),
    case(
        "exporter that restarts without a leader resolves nothing",
        series_of_phases(IS_DOWN.lasting(1), NO_EXPORTER.lasting(2), JOBS_UNREAD.lasting(20), RUNNING),
        {**always(DOWN, 5, 27), 28: {}},
    ),
    case(
        "another exporter without jobs does not keep an alert",
        series_of_phases(IS_DOWN.lasting(1), RUNNING) | of_second_exporter(series_of_phases(JOBS_UNREAD)),
        {5: DOWN, 6: {}},
    ),
    case(
        "exporter that can no longer read does not keep a problem that another exporter sees repaired",
        series_of_phases(IS_DOWN.lasting(1), STALLED_AND_DOWN_WHEN_LAST_READ)
        | of_second_exporter(series_of_phases(IS_DOWN.lasting(2), RUNNING)),
        {6: DOWN, 7: {}},
    ),
    case(
        "lost permission resolves nothing",
        series_of_phases(IS_DOWN.lasting(1), Phase((SCRAPED,)))
        | {f"nomad_cluster_jobs_monitored{{{REGION}}}": [(1, 6), (0, LONG)]},
        always(DOWN, 5),
    ),
    case("purged job ends", series_of_phases(IS_DOWN.lasting(2), PURGED), {6.5: DOWN, 7: {}}),
    case(
        "outage of the exporter is one alert, and neither ends nor repeats another",
        series_of_phases(IS_DOWN.lasting(2), NO_EXPORTER.lasting(20), RUNNING.lasting(1), MAY_BE_DOWN),
        always(DOWN, 5, 11) | always(DOWN | one("ExporterDown", "critical"), 12, 26) | always(DOWN, 27, 35),
    ),
    case(
        "repair during an outage counts when a new exporter has settled",
        series_of_phases(IS_DOWN.lasting(2), NO_EXPORTER) | begun(of_second_exporter(series_of_phases(RUNNING)), 15),
        {15: DOWN, 16.5: DOWN, 17: {}},
    ),
    case(
        "new exporter gets ten minutes to see a recurring fault again",
        series_of_phases(RECURS.lasting(7), NO_EXPORTER.lasting(3), RUNNING),
        {**always(DOWN, 5, 24), 25.5: {}},
    ),
    case("recurring fault ends with its series", series_of_phases(RECURS.lasting(7), RUNNING), {11.5: DOWN, 12: {}}),
    case(
        "restart between two scrapes resolves nothing",
        series_of_phases(IS_DOWN.lasting(2), RUNNING.lasting(1.5), IS_DOWN) | {REQUESTS: [(50, 7), (1, LONG)]},
        always(DOWN, 5),
    ),
    case(
        "outage of one exporter of a pair does not keep an alert",
        series_of_phases(IS_DOWN.lasting(1), NO_EXPORTER)
        | of_second_exporter(series_of_phases(IS_DOWN.lasting(2), RUNNING)),
        {6.5: DOWN, 7: {}},
    ),
    case(
        "outage just after a repair brings no alert back",
        series_of_phases(IS_DOWN.lasting(1), RUNNING.lasting(1), NO_EXPORTER.lasting(1), MAY_BE_DOWN),
        always({}, 6),
    ),
    case(
        "job that does not start keeps that alert when its task fails",
        series_of_phases(NOT_STARTING.lasting(2), IS_DOWN.lasting(5), RUNNING),
        {6: one("JobNotStarting"), 11.5: DOWN | one("JobNotStarting"), 12: {}},
    ),
    case(
        "job that is down gets no second alert if a restarted exporter sees it wait",
        series_of_phases(IS_DOWN.lasting(2), NO_EXPORTER.lasting(1), NOT_STARTING),
        always(DOWN, 5),
    ),
    case(
        "waiting work outlasts a restart of the exporter",
        series_of_phases(STALLED.lasting(2), NO_EXPORTER.lasting(3), JOBS_UNREAD.lasting(5), RUNNING),
        {**always(one("SchedulingStalled"), 5, 14), 15: {}},
    ),
    case(
        "muting a job ends its alert",
        series_of_phases(IS_DOWN.lasting(2), state("unread", "unknown", f"nomad_job_muted{{{JOB}}}")),
        {6.5: DOWN, 7: {}},
    ),
    case(
        "failed deployment of a job that is down is an alert, too",
        series_of_phases(broken("job_down", FAILED_DEPLOYMENT)),
        {5: DOWN | one("DeploymentFailed")},
    ),
    case(
        "failed deployment is no alert with the text of a problem that has ended",
        series_of_phases(IS_DOWN.lasting(2), broken("job_down", FAILED_DEPLOYMENT, cause="ended")),
        {8: DOWN},
    ),
    case(
        "failure of a periodic job outlasts garbage collection and a restart, until a run succeeds",
        series_of_phases(RUN_FAILED, NO_EXPORTER.lasting(3), state("scheduled").lasting(20), state("succeeded")),
        {**always(PERIODIC, 6, 29), 30: {}},
    ),
    case(
        "restart does not bring back a failure that a success has ended",
        series_of_phases(RUN_FAILED, state("succeeded").lasting(1), NO_EXPORTER.lasting(1), state("scheduled")),
        {6: PERIODIC, **always({}, 7, 30)},
    ),
    case(
        "exporter that sees no fault does not hide it",
        series_of_phases(IS_DOWN) | of_second_exporter(series_of_phases(RUNNING)),
        {5: DOWN},
    ),
    case(
        "sealed Vault is one alert for a pair, and ends with its series",
        as_pair(
            series_of_phases(
                vault(is_confirmed=False).lasting(2), vault().lasting(2), vault(cause="ended").lasting(1), RUNNING
            )
        ),
        {6.5: {}, 7: DEPENDENCY, 9.5: DEPENDENCY, 10: {}},
    ),
    case(
        "sealed Vault outlasts a restart of the exporter",
        series_of_phases(vault().lasting(2), NO_EXPORTER.lasting(3), JOBS_UNREAD.lasting(5), vault(is_confirmed=False)),
        always(DEPENDENCY, 5),
    ),
    case("waiting work is one alert", as_pair(series_of_phases(STALLED)), {4.5: {}, 5: one("SchedulingStalled")}),
]

HARMLESS = {
    "problem that is never confirmed": series_of_phases(MAY_BE_DOWN),
    "problem that has ended before its first scrape": series_of_phases(WAS_DOWN),
    "stop after a failed deployment": series_of_phases(state("stopped", "ok", FAILED_DEPLOYMENT)),
    # Prometheus writes no stale markers across its restart, so the last sample stays visible for five minutes.
    "one bad scrape before a restart of Prometheus": series_of_phases(
        MAY_BE_DOWN.lasting(STEP), RUNNING, has_stale_markers=False
    ),
}


def region(*, monitored=((1, LONG),), has_leader=1, **more):
    """Return the series about the jobs of a region as a whole. ``more`` has labels and a value by metric name."""
    return {
        f"nomad_cluster_jobs_monitored{{{REGION}}}": monitored,
        f"nomad_cluster_has_leader{{{REGION}}}": [(has_leader, LONG)],
        f'nomad_agent_info{{{REGION},agent="s1",role="server"}}': [(1, LONG)],
        **{f"{name}{{{labels}}}": [(value, LONG)] for name, (labels, value) in more.items()},
    }


NEVER = [(None, LONG)]
ENDS = [(1, START), ("stale", 0)]
FAILING = (f'{EXPORTER},agent="s1",source="jobs",reason="timeout"', 1)
UNKNOWN = (f'{REGION},condition="unknown"', 1)
NO_COUNTS = (f'{REGION},nomad_namespace="shop",capability="read-job-scaling"', 0)
REJECTED = (f'{REGION},reason="unauthorized"', 1)
OMITTED = (f'{EXPORTER},agent="s1",source="jobs",kind="jobs"', 1)
NOT_READ, INCOMPLETE = one("JobsUnread"), one("JobsIncomplete")

REGIONS = [
    case("outdated jobs are missed", region(monitored=ENDS), {19.5: {}, 20: NOT_READ, 40: NOT_READ}),
    case("lost capability is missed", as_pair(region(monitored=[(1, START), (0, LONG)])), {19.5: {}, 20: NOT_READ}),
    case(
        "jobs that were never read are missed",
        region(monitored=NEVER, nomad_exporter_poll_failing=FAILING),
        {14.5: {}, 15: NOT_READ},
    ),
    case(
        "rejected jobs token is told",
        as_pair(begun(region(nomad_cluster_jobs_incomplete=REJECTED), START)),
        {19.5: {}, 20: INCOMPLETE},
    ),
    case("jobs that stay unknown are told", region(nomad_cluster_jobs=UNKNOWN), {14.5: {}, 15: INCOMPLETE}),
    case("checks that stay unknown are told", region() | {CHECKS_UNKNOWN: [(1, LONG)]}, {14.5: {}, 15: INCOMPLETE}),
    case("omitted jobs are told", region(nomad_exporter_poll_omitted_values=OMITTED), {14.5: {}, 15: INCOMPLETE}),
]

HARMLESS_REGIONS = {
    "old token": region(monitored=[(0, LONG)]),
    "old token that can only list jobs": region(nomad_cluster_jobs=UNKNOWN, nomad_cluster_jobs_capability=NO_COUNTS),
    "region whose jobs are switched off": region(monitored=NEVER),
    "outage of the servers": region(monitored=ENDS, has_leader=0),
    "removed region": ended(region(), START),
    "exporter of a pair that does not read jobs": region(monitored=ENDS) | of_second_exporter(region()),
}

ALL = [
    *(on_time(kind, alert, severity) for kind, (alert, severities) in ALERTS.items() for severity in severities),
    *TIMELINES,
    *REGIONS,
    *(case(f"{name} raises nothing", each, always({}, 1, 40)) for name, each in (HARMLESS | HARMLESS_REGIONS).items()),
]

TESTS = {test.name: test for test in ALL}


@pytest.mark.parametrize("name", share(TESTS))
def test_alert(complaints, name):
    assert complaints[name] == []


def test_file_that_is_loaded_without_the_main_file_raises_an_alert(tmp_path):
    alone = RuleTest("alone", series_of_phases(RUNNING), {14.5: {}, 15: INCOMPLETE}, JOB_RULES, STEP)

    assert run_rule_tests([alone], tmp_path) == {}


def test_every_alert_has_a_case():
    fired = {alert for test in ALL for firing in test.firing.values() for alert in firing}

    assert fired - {("NomadExporterDown", "critical")} == {
        (alert["alert"], alert["labels"]["severity"]) for alert in load_job_alerts()
    }


def test_rules_and_texts_use_only_metrics_of_the_exporter():
    used = set(re.findall(r"\bnomad_(?:job|cluster|agent|problem|exporter_poll)_\w+", JOB_RULES.read_text()))

    assert used <= FAMILY_NAMES


def test_rules_and_texts_name_only_existing_states_conditions_and_kinds():
    text = "".join(
        re.findall(r"nomad[_:](?:job_|cluster_jobs)[\w:]*\{.*?\}", RULES.read_text() + JOB_RULES.read_text())
    )

    def named(pattern, text=text):
        return {name for found in re.findall(pattern, text) for name in re.findall(r"\w+", found)}

    assert named(r'\bstate[=!~]+"(.*?)"') <= set(JobState)
    assert named(r'\bcondition[=!~]+"(.*?)"') <= set(Condition)
    assert named(r'\bkind[=!~]+"(.*?)"', "".join(file.read_text() for file in FILES)) <= {kind.label for kind in Kind}


@pytest.mark.parametrize("name", sorted({alert["alert"] for alert in load_job_alerts()}))
def test_rules_of_an_alert_differ_only_in_their_severity(name):
    rules = [yaml.safe_dump(alert, width=1000) for alert in load_job_alerts() if alert["alert"] == name]

    assert len({rule.replace("critical", "warning") for rule in rules}) == 1
