"""The rules for the state of jobs on a real promtool: one fault is one alert, on time, and normal work is none."""

import re

import pytest
import yaml

from nomad_exporter.jobs.judge.states import Condition, JobState
from tests.support.profiles import share
from tests.support.rule_tests import START, RuleTest, begun, ended, labelled
from tools.catalogue import FAMILY_NAMES
from tools.rules import JOB_RULES, load_alerts

pytestmark = pytest.mark.timeout(600)

STEP = 0.5
"""Minutes between the exporter's reads of jobs."""

LONG = 80
"""Minutes: to the end of any test."""

EXPORTER = 'job="nomad",instance="e1",nomad_cluster="prod"'
REGION = f'{EXPORTER},nomad_region="eu"'
JOB = f'{REGION},nomad_namespace="shop",nomad_job="web"'

UNREAD = "no read"
"""A phase in which the exporter serves nothing about jobs, as after a failed scrape or a restart."""

PURGED = "purged"
"""A phase in which jobs are read, and the job is not among them."""


def while_true(phases, is_present):
    """Return the segments of a series that is 1 in some phases, and absent in the others."""
    segments = []
    for phase, minutes in phases:
        segments += [(1, minutes)] if is_present(phase) else [("stale", 0), (None, minutes - STEP)]
    return segments


def course(*phases, kind="service", facts=()):
    """Return the series of a job that runs until ``START``, and then has each "state condition" for some minutes.

    The last phase has no minutes, and lasts. ``facts`` are further series of the job.
    """
    timed = [("running ok", START), *phases[:-1], (phases[-1], LONG)]
    states = {phase for phase, _ in timed} - {UNREAD, PURGED}
    series = {f'nomad_cluster_jobs{{{REGION},condition="ok"}}': while_true(timed, lambda phase: phase != UNREAD)}
    for fact in (f'info{{kind="{kind}"}}', *facts):
        series["nomad_job_" + fact.replace("{", f"{{{JOB},")] = while_true(timed, states.__contains__)
    for phase in states:
        state, condition = phase.split()
        series[f'nomad_job_state{{{JOB},state="{state}",condition="{condition}"}}'] = while_true(timed, phase.__eq__)
    return series


def one(name, severity="warning"):
    return {(f"Nomad{name}", severity): 1}


def case(name, series, firing):
    return RuleTest(name, series, firing, JOB_RULES, STEP)


def always(firing, first=1, last=20):
    return dict.fromkeys(range(round(first), last + 1), firing)


def as_pair(series):
    second = {key.replace('"e1"', '"e2"'): values for key, values in series.items()}
    return labelled(series, 'pod="p1"') | labelled(second, 'pod="p2"')


FAILED = 'deployment_status{status="failed"}'
ROLLED_BACK = 'deployment_status{status="rolled_back"}'
META = 'meta{meta_team="shop"}'
CRITICAL = "critical{}"

FAULTS = (
    ("JobDown", 1, "given_up down", "service", ()),
    ("JobNotStarting", 10, "starting starting", "service", ()),
    ("JobNotStarting", 10, "crash_looping faulty", "batch", ()),
    ("JobDegraded", 5, "partly_running degraded", "service", ()),
    ("JobUnplaceable", 10, "unplaceable faulty", "batch", ()),
    ("DeploymentFailed", 1, "deployment_failed faulty", "service", (FAILED,)),
    ("DeploymentFailed", 1, "deployment_failed degraded", "service", (FAILED,)),
    ("DeploymentFailed", 1, "rolled_back ok", "service", (ROLLED_BACK,)),
    ("DeploymentFailed", 1, "unhealthy faulty", "service", ()),
    ("DeploymentStuck", 1, "deployment_stuck degraded", "service", ()),
    ("PeriodicJobFailed", 1, "failed faulty", "periodic", ()),
    ("PeriodicJobOverdue", 5, "overdue faulty", "periodic", ()),
    ("PeriodicJobOverdue", 5, "run_hangs faulty", "periodic", ()),
    ("BatchJobFailed", 1, "failed faulty", "batch", ()),
    ("BatchJobFailed", 1, "interrupted faulty", "parameterized", ()),
)
"""An alert, the minutes after which it fires, and the phase, the kind and the facts of the job that raises it."""

LINGERS = {"JobDegraded": 1, "DeploymentFailed": 1}
"""The minutes for which the expression of an alert still holds after its fault."""


def situations(alert, wait, fault, kind, facts):
    fires = START + wait
    ends = fires + 7 + LINGERS.get(alert, 0)
    name = f"{alert} for {fault}"
    yield case(
        f"{name} fires on time, and ends after a stop",
        course((fault, wait + 2), "stopped ok", kind=kind, facts=facts),
        {fires - STEP: {}, fires: one(alert), fires + 6: one(alert), ends: {}},
    )
    yield case(
        f"{name} is critical once for a pair",
        as_pair(course(fault, kind=kind, facts=(*facts, META, CRITICAL))),
        {fires - STEP: {}, **always(one(alert, "critical"), fires)},
    )
    yield case(
        f"{name} outlasts a restart of the exporter",
        course((fault, wait + 1), (UNREAD, 2), ("unread unknown", 2), fault, kind=kind, facts=(*facts, META)),
        always(one(alert), fires, round(fires) + 8),
    )


DOWN, DEGRADED, PERIODIC = one("JobDown"), one("JobDegraded"), one("PeriodicJobFailed")

COURSES = [
    case(
        "changes of the state do not delay a job that is down",
        course(("not_running down", 0.5), ("unplaceable down", 3), "given_up down"),
        {5.5: {}, **always(DOWN, 6)},
    ),
    case(
        "changes of the state do not delay a degraded job",
        course(("disconnected degraded", 1), ("replacing degraded", 2), "unplaceable degraded"),
        {9.5: {}, **always(DEGRADED, 10)},
    ),
    case(
        "crash loop with long pauses is one alert",
        course(*[("not_running down", 2), ("starting starting", 12)] * 2, "not_running down"),
        always(DOWN, 6, 40),
    ),
    case(
        "crash loop with short pauses is one alert",
        course(*[("not_running down", 0.5), ("starting starting", 1.5)] * 15, "starting starting"),
        {14.5: {}, **always(one("JobNotStarting"), 15, 40)},
    ),
    case(
        "task that runs for a moment resolves nothing",
        course(*[("not_running down", 2), ("running ok", 1)] * 5, "not_running down"),
        always(DOWN, 6),
    ),
    case(
        "crash loop of one allocation is one alert",
        course(*[("partly_running degraded", 1), ("replacing degraded", 2)] * 3, "replacing degraded"),
        {9.5: {}, **always(DEGRADED, 10, 30)},
    ),
    case(
        "crashing task that runs during one read does not delay the alert",
        course(*[("partly_running degraded", 1), ("running ok", 0.5)] * 9, "partly_running degraded", facts=(META,)),
        {9.5: {}, **always(DEGRADED, 10)},
    ),
    case(
        "crash loops of all allocations in turn are an alert",
        course(*[("partly_running degraded", 1), ("starting starting", 1)] * 8, "starting starting"),
        {9.5: {}, **always(DEGRADED, 10)},
    ),
    case(
        "job that was rolled back can still be degraded",
        course(("rolled_back ok", 5), "partly_running degraded", facts=(ROLLED_BACK,)),
        {15: one("DeploymentFailed") | DEGRADED},
    ),
    case(
        "lost scrape does not restart a long wait",
        course(("starting starting", 8), (UNREAD, 1), "starting starting"),
        {14.5: {}, 15: one("JobNotStarting")},
    ),
    case("purged job ends", course(("given_up down", 2), PURGED), {11: DOWN, 12: {}}),
    case(
        "forgotten canaries are a warning, also of a critical job",
        course("awaiting_promotion ok", facts=(CRITICAL,)),
        {64.5: {}, 65: one("DeploymentAwaitsPromotion")},
    ),
    case(
        "failure of a periodic job outlasts garbage collection and a restart, until a run succeeds",
        course(("failed faulty", 2), (UNREAD, 3), ("scheduled ok", 20), "succeeded ok", kind="periodic"),
        {**always(PERIODIC, 6, 34), 35: {}},
    ),
    case(
        "restart does not bring back a failure that a success has ended",
        course(("failed faulty", 2), ("succeeded ok", 1), (UNREAD, 1), "scheduled ok", kind="periodic"),
        {6: PERIODIC, **always({}, 17, 30)},
    ),
    case(
        "exporter that sees no fault does not hide it",
        course("given_up down") | {key.replace('"e1"', '"e2"'): value for key, value in course("running ok").items()},
        {6: DOWN},
    ),
    case(
        "exporters that differ in an unknown label are one alert",
        labelled(course("given_up down", facts=(META,)), 'zone="a"')
        | labelled(course("given_up down", facts=(META,)), 'zone="b"'),
        always(DOWN, 6),
    ),
]

HARMLESS = {
    "rolling update": course(("deploying ok", 30), "running ok"),
    "update of a single allocation": course(("not_running down", 0.5), ("starting starting", 9), "running ok"),
    "failure that Nomad repairs": course(("not_running down", 1), ("starting starting", 1), "running ok"),
    "repair of one allocation": course(("partly_running degraded", 3.5), "running ok"),
    "drain of one node after another": course("replacing degraded"),
    "drain with a moment between stop and placement": course(
        *[("partly_running degraded", 0.5), ("replacing degraded", 4)] * 7, "running ok"
    ),
    "canary": course(("deploying ok", 2), ("awaiting_promotion ok", 30), "running ok"),
    "stop after a failed deployment": course("stopped ok", facts=(FAILED,)),
    "job that is purged while it starts": course(("starting starting", 9), PURGED),
    "batch job that waits and ends well": course(("unplaceable faulty", 9), "succeeded ok", kind="batch"),
    "run that is a little too long": course(*[("run_hangs faulty", 2), ("succeeded ok", 3)] * 6, "succeeded ok"),
    "one bad read before a restart of the exporter": course(("not_running down", 0.5), (UNREAD, 4), "running ok"),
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
    case("omitted jobs are told", region(nomad_exporter_poll_omitted_values=OMITTED), {14.5: {}, 15: INCOMPLETE}),
]

HARMLESS_REGIONS = {
    "old token": region(monitored=[(0, LONG)]),
    "old token that can only list jobs": region(nomad_cluster_jobs=UNKNOWN, nomad_cluster_jobs_capability=NO_COUNTS),
    "region whose jobs are switched off": region(monitored=NEVER),
    "outage of the servers": region(monitored=ENDS, has_leader=0),
    "removed region": ended(region(), START),
    "exporter of a pair that does not read jobs": region(monitored=ENDS)
    | {key.replace('"e1"', '"e2"'): values for key, values in region().items()},
}

ALL = [
    *(each for fault in FAULTS for each in situations(*fault)),
    *COURSES,
    *REGIONS,
    *(case(f"{name} raises nothing", each, always({}, 1, 40)) for name, each in (HARMLESS | HARMLESS_REGIONS).items()),
]

TESTS = {test.name: test for test in share(ALL)}


@pytest.mark.parametrize("name", TESTS)
def test_alert(complaints, name):
    assert complaints.get(name, []) == []


def test_every_alert_has_a_case():
    fired = {alert for test in ALL for firing in test.firing.values() for alert in firing}

    assert fired == {(alert["alert"], alert["labels"]["severity"]) for alert in load_alerts([JOB_RULES])}


def test_rules_and_texts_use_only_metrics_of_the_exporter():
    used = set(re.findall(r"\bnomad_(?:job|cluster|agent|exporter_poll)_\w+", JOB_RULES.read_text()))

    assert used <= FAMILY_NAMES


def test_rules_and_texts_name_only_existing_states_and_conditions():
    text = JOB_RULES.read_text()

    def named(pattern):
        return {name for found in re.findall(pattern, text) for name in re.findall(r"\w+", found)}

    assert named(r'\bstate[=!~]+"(.*?)"') | named(r"eq \$state (.*?)}}") <= set(JobState)
    assert named(r'\bcondition[=!~]+"(.*?)"') <= set(Condition)


@pytest.mark.parametrize("name", sorted({alert["alert"] for alert in load_alerts([JOB_RULES])}))
def test_rules_of_an_alert_differ_only_in_their_severity(name):
    rules = [yaml.safe_dump(alert, width=1000) for alert in load_alerts([JOB_RULES]) if alert["alert"] == name]

    assert len({rule.replace("critical", "warning") for rule in rules}) == 1
