"""The rules for Nomad's own telemetry on a real promtool, with the series of real agents."""

import re
import shlex
from itertools import accumulate

import pytest

from nomad_exporter.cli.init.rules import join_meta
from tests.support.rule_tests import (
    START,
    RuleTest,
    begun,
    changed,
    ended,
    firing_alerts,
    interrupted,
    problem,
    untargeted,
)
from tests.support.telemetry import METRIC, NOT_RECORDED, recorded_labels, scraped
from tools.rules import WORKLOAD_RULES, load_alerts

pytestmark = [pytest.mark.slow, pytest.mark.timeout(600)]

LONG = 120
"""Minutes: to the end of any test."""

GONE = [("stale", 0)]


def warning(name):
    return {(name, "warning"): 1}


QUEUED = warning("NomadAllocationsQueued")
PENDING = warning("NomadAllocationsPending")
FAILING = warning("NomadAllocationsFailing")
RESTARTING = warning("NomadTaskRestarting")
KILLED = warning("NomadTaskOutOfMemory")
WAITING = warning("NomadEvaluationsWaiting")
MEMORY = warning("NomadNodeMemoryLow")
DISK = warning("NomadNodeDiskLow")
SLOW_DISK = warning("NomadServerDiskSlow")
OPEN_FILES = warning("NomadAgentOpenFilesHigh")
MISSING = warning("NomadTelemetryMissing")


def only(series, pattern):
    return {key: values for key, values in series.items() if re.search(pattern, key)}


def without(series, pattern):
    return {key: values for key, values in series.items() if not re.search(pattern, key)}


def renamed(series, old, new):
    return {key.replace(old, new): values for key, values in series.items()}


def lasting(recording, agent):
    """Return the series of an agent that stays as it was recorded, without the families of other subjects."""
    subjects = "^up|_job_|heartbeat_active|_total_(ready|blocked)|host_(memory|disk)|_restart|_failed|_pending"
    return {key: [(value, LONG)] for key, value in only(scraped(recording, agent), subjects).items()}


def polled(agent, role):
    """Return the exporter's series about a running agent."""
    labels = f'job="nomad",instance="e1",nomad_cluster="prod",agent="{agent}",nomad_region="global",role="{role}"'
    return {f"nomad_agent_info{{{labels}}}": [(1, LONG)]}


EXPORTER = polled("s1", "server") | polled("s2", "server") | polled("c1", "client")
TELEMETRY = lasting("workloads/leader", "s1") | lasting("workloads/follower", "s2") | lasting("workloads/client", "c1")
RECORDED = EXPORTER | TELEMETRY

CALM = without(RECORDED, "too-big|crashes")
"""The job web runs three allocations; it has lost one before. The batch job report has ended well."""


def steps(*values, every=1):
    """Return each value for some minutes, and the last one to the end."""
    return [*((value, every) for value in values), (values[-1], LONG)]


def web(at=START, **statuses):
    """Return the calm cluster in which the summary of the job web changes from a minute on."""
    return changed(CALM, *((f"summary_{status}.*web", values) for status, values in statuses.items()), start=at)


def submitted(job, at=START, **statuses):
    """Return the summary of a job that is submitted at a minute."""
    return {
        key: [(None, at), *values]
        for status, values in statuses.items()
        for key in renamed(only(CALM, f"summary_{status}.*report"), "report", job)
    }


def counter(values, name="restart", allocation=""):
    """Return a counter of a task of the job web."""
    [key] = renamed(only(RECORDED, "allocs_restart"), 'alloc_id="', f'alloc_id="{allocation}')
    return {key.replace("restart", name).replace("crashes", "web"): [(None, START), *values]}


def merged(parts):
    return CALM | {key: values for part in parts for key, values in part.items()}


def with_new_leader(series, at, after=0):
    """Return the series if s1 steps down at a minute, keeps its summary for another, and s3 leads ``after`` minutes."""
    return ended(series, at + 1, "_job_") | begun(renamed(only(series, '"s1"'), '"s1', '"s3'), at + after)


def with_restart(series, at):
    """Return the series if the exporter is replaced at a minute, and its successor is scraped two minutes later."""
    of_exporter = only(series, '"e1"')
    return series | untargeted(of_exporter, at) | renamed(begun(of_exporter, at + 2), '"e1"', '"e2"')


def in_west(series):
    """Return the series of another region of the cluster, whose agents have the same names, and another exporter."""
    return renamed(renamed(renamed(series, '"global"', '"west"'), 'instance="', 'instance="west-'), '"vm"', '"west"')


def stopped(job, at):
    """Return the exporter's state of a job that is stopped at a minute."""
    labels = f'nomad_cluster="prod",nomad_region="global",nomad_namespace="default",nomad_job="{job}"'
    return {f'nomad_job_state{{{labels},state="stopped",condition="ok"}}': [(None, at), (1, LONG)]}


def muted(job):
    """Return the exporter's series about a muted job, with one failed scrape."""
    labels = f'nomad_cluster="prod",nomad_region="global",nomad_namespace="default",nomad_job="{job}"'
    return interrupted({f"nomad_job_muted{{{labels}}}": [(1, LONG)]}, 25)


def listed(job):
    """Return the series that the exporter has about every job, with one failed scrape."""
    return renamed(muted(job), "nomad_job_muted", "nomad_job_info")


def named(job, name="web", exporter="e1"):
    """Return the exporter's series about a job whose name is not its ID."""
    return listed(job) | renamed(muted(job), "_muted{", f'_name_info{{instance="{exporter}",name="{name}",')


def repaired(job, at):
    """Return the series of a job's problem, which ends at a minute."""
    labels = f'nomad_cluster="prod",nomad_region="global",nomad_namespace="default",nomad_job="{job}"'
    return {problem(labels, "job_down", cause="ended"): [(None, at), (1, 2), *GONE]}


def all_clear(job, at):
    """Return the series by which the exporter ends the alert about a job at a minute."""
    labels = f'nomad_cluster="prod",nomad_region="global",nomad_namespace="default",nomad_job="{job}"'
    return {f'nomad_alert_due_timestamp_seconds{{{labels},alert="NomadJobDown"}}': [(1, at), (0, 10), *GONE]}


def case(name, series, firing):
    return RuleTest(name, series, firing, WORKLOAD_RULES)


def always(firing, first=1, last=40):
    return dict.fromkeys(range(first, last + 1), firing)


def on_a_client(series):
    """Return the series with a client that has pending allocations."""
    return changed(series, ("allocations_pending", steps(1)))


TOO_BIG = CALM | begun(only(RECORDED, "too-big"), START)
CRASHED = CALM | begun(only(RECORDED, "crashes"), START)
STUCK = on_a_client(web(running=steps(0), starting=steps(3)))
LOOP = on_a_client(web(starting=steps(1))) | counter(steps(*range(2, 150, 3)))
ONCE = [(1, 1), *GONE]
"""A counter of one event, which Nomad drops after a minute."""

FAULTS = {
    "job does not fit": (TOO_BIG, 20, QUEUED),
    "runs of a periodic job do not fit": (
        merged(submitted(f"cron/periodic-{at}", at, queued=steps(1)) for at in (5, 6, 7)),
        20,
        QUEUED,
    ),
    "allocations do not start": (STUCK, 20, PENDING),
    "next run of a failed periodic job fails, too": (
        CALM
        | submitted("cron/periodic-1", failed=steps(1))
        | submitted("cron/periodic-2", 18, running=steps(1, 0), failed=steps(0, 1)),
        15,
        FAILING,
    ),
    "job crashes": (CRASHED, 15, FAILING),
    "batch job fails before its first scrape": (CALM | submitted("batch", failed=steps(2)), 15, FAILING),
    "update crashes": (web(complete=steps(4), running=steps(0), failed=steps(0, 3)), 16, FAILING),
    "replacements run only for a moment": (
        web(running=steps(*[0] * 15, 1, 1, 0), failed=steps(3, 4, every=17)),
        15,
        FAILING,
    ),
    "task restarts without a pause": (LOOP, 8, RESTARTING),
    "counter expires between restarts": (CALM | counter([(1, 1), *GONE, (None, 2)] * 9), 19, RESTARTING),
    "task restarts three times in each half hour": (CALM | counter([(3, 1), *GONE, (None, 28)] * 2), 37, RESTARTING),
    "counter begins again in each minute": (CALM | counter(steps(1)), 10, RESTARTING),
    "evaluations wait": (changed(CALM, ("total_ready.*s1", steps(40))), 15, WAITING),
    "memory is full": (changed(CALM, ("memory_available", steps(1000))), 15, MEMORY),
    "disk is full": (changed(CALM, ("used_percent", steps(95))), 15, DISK),
    "inodes run out": (changed(CALM, ("inodes_percent", steps(95))), 15, DISK),
}
"""Series, the minute from which an alert fires, and that alert."""


def with_failed_scrape(series, at):
    return interrupted(series, at) | changed(only(series, "^up"), ("^up", steps(0, 1)), start=at)


def situations(name, series, fires, firing):
    on_time = {fires - 1: {}, **always(firing, fires)}
    yield case(name, series, on_time)
    yield case(f"{name}, and a scrape fails", with_failed_scrape(series, fires + 1), on_time)
    yield case(f"{name}, and the leader changes", with_new_leader(series, fires - 3), on_time)


NOT_SCRAPED = changed(ended(CALM, START, "^nomad_client"), ("^up.*c1", steps(0)))
NEVER_SCRAPED = changed(EXPORTER | only(TELEMETRY, "^up"), ("^up", steps(0)), start=0)
NO_LONGER_SCRAPED = changed(ended(CALM, START, "^nomad_(nomad|client)"), ("^up", steps(0)))
C1_IS_DOWN = NOT_SCRAPED | {
    'nomad_exporter_poll_failing{job="nomad",instance="e1",nomad_cluster="prod",agent="c1",source="self"}': [
        (None, START),
        (1, LONG),
    ]
}

OLD_FAILURES = without(RECORDED, "too-big")

HARMLESS = {
    "calm cluster": CALM,
    "batch job that ends well": CALM | submitted("batch", running=steps(1, 0), complete=steps(0, 1)),
    "batch job that ends well at its third try": CALM
    | submitted("batch", failed=steps(1, 2), running=steps(1, 0, every=20), complete=steps(0, 1, every=20))
    | counter([(3, 1), *GONE]),
    "short batch job that ends well at its third try": CALM
    | submitted("batch", failed=steps(1, 2), complete=steps(0, 1)),
    "stopped job": web(running=steps(0), complete=steps(4)),
    "stopped job that failed once": web(failed=steps(1), running=steps(3, 3, 0), complete=steps(1, 1, 4)),
    "stopped job that did not fit": CALM | submitted("big", queued=steps(1, 0, every=12)),
    "canary": web(queued=steps(1, 0), running=steps(4, 3, every=25), complete=steps(1, 2, every=25)),
    "canary that fails and is reverted": web(running=steps(6, 3), failed=steps(0, 3)),
    "batch job that retries its last allocation": CALM
    | submitted("batch", running=steps(9, 1), complete=steps(0, 8), failed=steps(0, 0, 1)),
    "stopped job whose counts are wrong": on_a_client(web(queued=steps(3), starting=steps(9))) | stopped("web", START),
    "count of starting allocations that no client confirms": web(starting=steps(9)),
    "muted job": on_a_client(web(queued=steps(3), starting=steps(9))) | muted("web"),
    "muted job with faults of its tasks": LOOP | counter(ONCE, "oom_killed") | muted("web"),
    "muted job that crashes": CRASHED | muted("crashes"),
    "update that fails and is reverted": web(20, running=steps(2, 1, 3), complete=steps(2), failed=steps(0, 3)),
    "summary that lacks a job once": OLD_FAILURES | interrupted(only(RECORDED, "summary.*crashes"), 9),
    "rolling update": on_a_client(
        web(
            queued=steps(*[1, 0] * 15),
            starting=steps(1, 0, every=30),
            running=steps(*[2, 3] * 15),
            complete=steps(*range(2, 32)),
        )
    ),
    "failure that Nomad repairs": web(failed=steps(3), running=steps(0, 3)),
    "restart of a whole job": merged(counter([(None, at), (1, 1), *GONE], allocation=at) for at in range(20)),
    "three quick restarts": CALM | counter([(2, 1), (3, 1), *GONE]),
    "restart whose series gets no stale marker": CALM | counter([(1, 1)]),
    "three restarts that two scrape jobs see": CALM
    | counter([(3, 1), *GONE])
    | renamed(counter([(None, 1), (3, 1), *GONE]), 'job="agents"', 'job="twice"'),
    "batch job that is purged, submitted again, and ends well at its second try": CALM
    | submitted(
        "batch",
        complete=[(1, 5), *GONE, (None, 9), *steps(0, 1, every=5)],
        failed=[(0, 5), *GONE, (None, 9), *steps(1)],
    ),
    "two slow starts": on_a_client(web(starting=[(1, 3), (0, 10), (1, 3), (0, LONG)])),
    "two short waits for a client": web(queued=[(1, 3), (0, 10), (1, 3), (0, LONG)]),
    "count of queued allocations that the scheduler does not confirm": changed(TOO_BIG, ("total_blocked", steps(0))),
    "batch job that ends well while there is no leader": with_new_leader(
        CALM | submitted("batch", failed=steps(1), complete=steps(0, 1, every=4)), 6, after=8
    ),
    "queue of dispatched jobs that moves": merged(
        submitted(f"work/dispatch-{at}", at, queued=steps(1, 0, every=8)) for at in range(5, 40, 4)
    ),
    "start of Prometheus after old failures": begun(OLD_FAILURES, 10),
    "change of the leader after old failures": with_new_leader(OLD_FAILURES, 10),
    "time without a leader": with_new_leader(OLD_FAILURES, 5, after=20),
    "old series of a node": changed(CALM, ("available.*initializing", steps(1)), ("percent.*initializing", steps(99))),
    "mounted image": renamed(changed(CALM, ("used_percent", steps(100))), "/dev/vda", "/dev/loop0"),
    "agent that is down": C1_IS_DOWN,
    "agent that is down, while one of that name runs in another region": in_west(CALM) | C1_IS_DOWN,
    "agent that dies with the exporter": NOT_SCRAPED | untargeted(EXPORTER, START),
    "cluster without telemetry": EXPORTER,
    "cluster without jobs": changed(without(CALM, "job_summary"), ("job_status", steps(0)), start=0),
    "cluster without clients": without(CALM, '"c1"'),
    "client that is no target": without(CALM, '"c1:4646"'),
}

TASK_FAULTS = counter([(4, 1), *GONE], allocation="other") | counter([(1, 2), *GONE], "oom_killed")

REPAIRS = [
    case("job that fits again", changed(TOO_BIG, ("queued.*too-big", steps(1, 0, every=20))), {24: QUEUED, 25: {}}),
    case(
        "allocations that start at last",
        changed(STUCK, ("starting.*web", steps(3, 0, every=20))),
        {24: PENDING, **always({}, 25)},
    ),
    case("job that runs again", web(failed=steps(3), running=steps(0, 3, every=15)), {21: FAILING, **always({}, 22)}),
    case("failed job that is stopped", CRASHED | stopped("crashes", 25), {24: FAILING, **always({}, 25)}),
    case("purged jobs", ended(TOO_BIG | CRASHED, 25, "too-big|crashes"), {24: QUEUED | FAILING, **always({}, 28)}),
    case("removed cluster", untargeted(TOO_BIG | CRASHED, 25), {24: QUEUED | FAILING, **always({}, 28)}),
    case(
        "job that is purged and submitted again",
        ended(CRASHED, 20, "crashes") | submitted("crashes", 22, running=steps(1)),
        {19: FAILING, **always({}, 24)},
    ),
    case(
        "good run of a periodic job",
        CALM | submitted("cron/periodic-1", failed=steps(1)) | submitted("cron/periodic-2", 20, complete=steps(1)),
        {19: FAILING, **always({}, 20)},
    ),
    case("stopped task", LOOP | counter([(None, 15), (1, 1), *GONE], "complete"), {19: RESTARTING, **always({}, 20)}),
    case(
        "end of the exporter's problem",
        CRASHED | TASK_FAULTS | repaired("crashes", 25) | repaired("web", 25),
        {24: FAILING | RESTARTING | KILLED, **always({}, 25, 100)},
    ),
    case(
        "end of the exporter's alert about a recurring problem",
        CALM | TASK_FAULTS | all_clear("web", 25),
        {24: RESTARTING | KILLED, **always({}, 25, 100)},
    ),
    case(
        "repair of a job with another name",
        CALM | TASK_FAULTS | named("shop") | repaired("shop", 15),
        {14: RESTARTING | KILLED, **always({}, 15)},
    ),
    case(
        "memory that is freed while the old series of the node remains",
        changed(CALM, ("available.*initializing", steps(1)), ("available.*ready", steps(1, 10**10, every=15))),
        {19: MEMORY, 20: {}},
    ),
    case(
        "telemetry that comes back",
        CALM | ended(only(CALM, "host_"), START) | begun(renamed(only(CALM, "host_"), '"ready', '"new'), 20),
        {19: MISSING, 20: {}},
    ),
]

TIMELINES = [
    case("recorded cluster", RECORDED, {14: {}, 15: QUEUED}),
    case(
        "loop of a job with another name is not pending",
        renamed(LOOP, 'exported_job="web",namespace="default",task=', 'exported_job="Shop",namespace="default",task=')
        | only(web(starting=steps(*[1, 1, 1, 1, 0] * 9)), "summary_starting"),
        always(RESTARTING, 8),
    ),
    case(
        "pending allocation stays one alert while others start or restart",
        changed(STUCK, ("starting.*web", steps(3, 2, every=20))) | counter([(None, 25), *ONCE]),
        always(PENDING, 20),
    ),
    case(
        "job that is purged and submitted again fails as often as before",
        CALM | submitted("batch", failed=[(1, 3), *GONE, (None, 11), *steps(1)], complete=[(0, 1), (1, 2), *GONE]),
        {29: {}, **always(FAILING, 30)},
    ),
    case(
        "job that fails while there is no leader is told after the election",
        with_new_leader(CALM | submitted("batch", failed=steps(0, 1, every=4)), 6, after=8),
        {23: {}, **always(FAILING, 24)},
    ),
    case("two clusters are two alerts", TOO_BIG | renamed(TOO_BIG, "prod", "dev"), {20: dict.fromkeys(QUEUED, 2)}),
    case("failure counts for longer than the delay of a replacement", CRASHED, {**always(FAILING, 15, 70), 76: {}}),
    case("one kill counts for an hour", CALM | counter(ONCE, "oom_killed"), {4: {}, 5: KILLED, 64: KILLED, 72: {}}),
    case("kills of a task are one alert", merged(counter(ONCE, "oom_killed", each) for each in "ab"), {10: KILLED}),
    case(
        "kill after a repair is told an hour after the repair",
        CALM | counter([(None, 30), *ONCE], "oom_killed") | repaired("web", 10),
        {70: {}, 72: KILLED},
    ),
    case(
        "muted job that is purged stays muted",
        CALM | TASK_FAULTS | ended(listed("web") | muted("web"), START + 1),
        always({}, last=80),
    ),
    case(
        "job with another name stays muted after its purge",
        CALM | TASK_FAULTS | ended(named("shop") | muted("shop"), START + 1),
        always({}, last=80),
    ),
    case("running agent is not scraped", NOT_SCRAPED, {14: {}, 15: MISSING}),
    case("restart of the exporter keeps missing telemetry", with_restart(NOT_SCRAPED, 17), always(MISSING, 15)),
    case("telemetry was never on", NEVER_SCRAPED, always({})),
    case("telemetry is on only in another region", NEVER_SCRAPED | in_west(CALM), always({})),
    case("telemetry is on only on the servers", NEVER_SCRAPED | without(CALM, '"c1"'), {12: MISSING}),
    case("telemetry of all agents breaks", NO_LONGER_SCRAPED, {14: {}, 110: dict.fromkeys(MISSING, 2)}),
]


def raft_writes(role, milliseconds, *, at=0, per_minute=1):
    """Return a server's series if its writes take the next of these times in each minute. Then Nomad drops them."""
    recorded = scraped(f"workloads/{role}", "s1")
    [up] = only(recorded, "^up")
    [total, count] = only(recorded, "(dispatchLog|appendEntries_storeLogs)_(sum|count)")
    increases = {total: milliseconds, count: [1] * len(milliseconds)}
    return {up: steps(1)} | {
        key: [(None, at), *((per_minute * value, 1) for value in accumulate(values)), *GONE]
        for key, values in increases.items()
    }


def open_files(*percentages):
    """Return the series of a client that uses these parts of its limit, each for some minutes."""
    [limit, used] = only(scraped("workloads/client", "c1"), "process_(max|open)_fds")
    return {limit: steps(100), used: [(1, START), *percentages]}


SLOW_FOR_A_WHILE = [5] * 5 + [1400] * 15 + [5] * 21
ONE_WARNING = {14: {}, **always(SLOW_DISK, 15, 22), **always({}, 24)}
"""The warning ends in minute 23 or 24, because only Prometheus 2 reads a sample at the start of a range."""

SLOW_LEADER = raft_writes("leader", [400] * 15)

EARLY_WARNINGS = [
    case("slow disk of an idle leader", raft_writes("leader", SLOW_FOR_A_WHILE), ONE_WARNING),
    case("slow disk of a busy follower", raft_writes("follower", SLOW_FOR_A_WHILE, per_minute=600), ONE_WARNING),
    case("one slow write raises nothing", raft_writes("leader", [5] * 5 + [50_000] + [5] * 35), always({})),
    case("many quick writes raise nothing", raft_writes("leader", [200] * 41, per_minute=200), always({})),
    case(
        "slow disk is told on time if its summary restarts",
        {key: [*values[:6], *GONE, *values[1:]] for key, values in without(SLOW_LEADER, "^up").items()}
        | with_failed_scrape(only(SLOW_LEADER, "^up"), 5),
        always(SLOW_DISK, 11),
    ),
    case(
        "slow disk is one alert if the leader steps down",
        SLOW_LEADER | raft_writes("follower", [400] * 27, at=14),
        always(SLOW_DISK, 11),
    ),
    case("slow disk that then hangs stays", SLOW_LEADER, always(SLOW_DISK, 11)),
    case("slow disk ends with its server", ended(SLOW_LEADER, 15, "^up"), {15: SLOW_DISK, **always({}, 24)}),
    case("open files end", open_files((81, 12), (79, LONG)), {14: {}, 15: OPEN_FILES, **always({}, 17)}),
    case("spikes of open files raise nothing", open_files(*[(85, 1), (30, 3)] * 10), always({})),
    case("agent that can no longer count its files is told", ended(open_files((90, LONG)), 8), always(OPEN_FILES, 15)),
    case(
        "open files of another program raise nothing",
        renamed(open_files((90, LONG)), ',nomad_region="global"', ""),
        always({}),
    ),
]

ALL = [
    *(each for name, fault in FAULTS.items() for each in situations(name, *fault)),
    *(case(f"{name} raises nothing", series, always({})) for name, series in HARMLESS.items()),
    *REPAIRS,
    *TIMELINES,
    *EARLY_WARNINGS,
]

TESTS = {test.name: test for test in ALL}


@pytest.mark.ci
@pytest.mark.parametrize("name", TESTS)
def test_alert(complaints, name):
    assert complaints[name] == []


def test_every_alert_has_a_case():
    fired = {alert for test in ALL for firing in test.firing.values() for alert in firing}

    assert fired == {(alert["alert"], alert["labels"]["severity"]) for alert in load_alerts([WORKLOAD_RULES])}


def test_rules_use_only_what_nomad_exports():
    assert set(METRIC.findall(WORKLOAD_RULES.read_text())) - NOT_RECORDED <= recorded_labels().keys()


def test_alerts_about_a_job_have_a_command_with_its_id_and_namespace(tmp_path):
    slow = submitted("slow", starting=steps(1))
    faults = on_a_client(TOO_BIG | CRASHED) | slow | TASK_FAULTS
    series = renamed(faults, 'exported_job="', "exported_job=\"-it's-")
    names = {name for firing in (QUEUED, PENDING, FAILING, RESTARTING, KILLED) for name, _ in firing}

    alerts = firing_alerts(series, names, 21, tmp_path, WORKLOAD_RULES)

    assert {labels["alertname"] for labels, _ in alerts} == names
    for labels, texts in alerts:
        command = re.search(r"`(nomad job .*?)`", texts["description"])[1]
        options = ["-region", "global", "-namespace", "default"]
        assert shlex.split(command) == ["nomad", "job", "status", *options, "--", labels["nomad_job"]]


@pytest.mark.ci
def test_alert_about_restarts_names_the_worst_allocation(tmp_path):
    counters = merged(counter([(count, 1), *GONE], allocation=name) for name, count in (("less-", 4), ("worst-", 5)))
    series = renamed(counters, '"web', r'"c++(\"/periodic-1')

    [(_, texts)] = firing_alerts(series, ["NomadTaskRestarting"], 12, tmp_path, WORKLOAD_RULES)

    assert re.search(r"at least 5 times .* the allocation worst-[-\w]+\.$", texts["description"])


NAMES = {
    "pair of exporters": (named("shop") | named("shop", exporter="e2"), "shop"),
    "name is known only after the restarts": (begun(named("shop"), START + 3), "shop"),
    "same name in another namespace": (named("shop") | renamed(named("lab"), '"default"', '"lab"'), "shop"),
    "two jobs share the name": (named("shop") | named("lab"), "web"),
    "name is another job's ID, and the exporter is away": (ended(named("shop") | listed("web"), START), "web"),
    "job with this ID follows the named job": (ended(named("shop"), 2) | begun(listed("web"), 4), "web"),
}


@pytest.mark.ci
@pytest.mark.parametrize("name", NAMES)
def test_alerts_about_a_task_have_the_id_of_the_only_job_with_that_name(name, tmp_path):
    series, job = NAMES[name]
    names = ["NomadTaskRestarting", "NomadTaskOutOfMemory"]

    alerts = firing_alerts(CALM | TASK_FAULTS | series, names, 16, tmp_path, WORKLOAD_RULES)

    assert [labels["nomad_job"] for labels, _ in alerts] == [job, job]
    assert all(f"-- '{job}'`" in texts["description"] for _, texts in alerts)


def with_team(team, exporter="e1", job="web"):
    """Return the exporter's series with the meta of a job."""
    labels = f'nomad_cluster="prod",nomad_region="global",nomad_namespace="default",nomad_job="{job}"'
    return {f'nomad_job_meta{{{labels},instance="{exporter}",meta_team="{team}",meta_cost_center="7"}}': [(1, LONG)]}


TEAMS = {
    "pair of exporters": (with_team("shop") | with_team("shop", "e2"), "shop"),
    "exporter is away": (ended(with_team("shop"), START), "shop"),
    "exporter has moved": (ended(with_team("shop"), START) | begun(with_team("shop", "e2"), 14), "shop"),
    "job has only the other key": (with_team(""), None),
    "exporter leaves after a change of hands": (
        ended(with_team("shop"), 2) | ended(begun(with_team("lab"), 2), START),
        "lab",
    ),
    "job has changed hands": (ended(with_team("lab"), 2) | begun(with_team("shop"), 2), "shop"),
    "job has changed hands the other way": (ended(with_team("shop"), 2) | begun(with_team("lab"), 2), "lab"),
    "only another job has meta": (with_team("shop", job="api"), None),
    "exporter reads no jobs": ({}, None),
}


@pytest.fixture
def with_meta(tmp_path):
    """Return the rules as init writes them for two keys of meta."""
    rules = tmp_path / WORKLOAD_RULES.name
    rules.write_text(join_meta(WORKLOAD_RULES.read_text(), ["cost-center", "team"]))
    return rules


@pytest.mark.ci
@pytest.mark.parametrize("name", TEAMS)
def test_alert_has_the_newest_team_of_its_job_and_needs_none(name, with_meta, tmp_path):
    series, team = TEAMS[name]

    alerts = firing_alerts(CALM | TASK_FAULTS | series, ["NomadTaskRestarting"], 13, tmp_path, with_meta)

    assert [labels.get("meta_team") for labels, _ in alerts] == [team]
    assert int(re.search(r"at least (\d+) times", alerts[0][1]["description"])[1]) >= 4


@pytest.mark.ci
def test_record_from_before_a_restart_of_prometheus_stops_no_alert(with_meta, tmp_path):
    labels = 'nomad_cluster="prod",nomad_region="global",nomad_namespace="default",nomad_job="web"'
    without_stale_marker = {f'nomad:job_meta:info{{{labels},meta_team="shop"}}': [(None, 11), (1, 1)]}
    series = CALM | TASK_FAULTS | with_team("shop") | without_stale_marker

    alerts = firing_alerts(series, ["NomadTaskRestarting"], 13, tmp_path, with_meta)

    assert [labels["meta_team"] for labels, _ in alerts] == ["shop"]


def test_every_alert_about_a_job_gets_each_key_of_meta(with_meta, tmp_path):
    faults = on_a_client(TOO_BIG | CRASHED) | submitted("slow", starting=steps(1)) | TASK_FAULTS
    jobs = set(re.findall(r'exported_job="([^"]*)"', "".join(faults)))
    series = merged([faults, *(with_team("shop", job=job) for job in jobs)])
    names = {alert["alert"] for alert in load_alerts([WORKLOAD_RULES]) if "nomad_job)" in alert["expr"]}

    alerts = firing_alerts(series, names, 21, tmp_path, with_meta)

    found = {(labels["alertname"], labels.get("meta_team"), labels.get("meta_cost_center")) for labels, _ in alerts}
    assert found == {(name, "shop", "7") for name in names}


def unlabelled(series):
    """Return the telemetry among the series as a scrape job without the documented labels stores it."""
    telemetry = renamed(only(series, 'job="agents"'), 'job="agents"', 'job="own"')
    return {re.sub(r',(agent|nomad_cluster|nomad_region)="\w+"', "", key): each for key, each in telemetry.items()}


def without_host(series):
    """Return the series as agents with ``disable_hostname`` publish them."""
    return {re.sub(r',host="[^"]*"', "", key): each for key, each in series.items()}


NAMED_GAUGES = renamed(renamed(CALM, "nomad_nomad_", "nomad_vm_nomad_"), "nomad_client_", "nomad_vm_client_")
COMBINED = renamed(without(CALM, "^nomad_agent_info.*(c1|s1)"), '"c1', '"s1') | polled("s1", "server,client")
FILTERED = without(CALM, "^nomad_(nomad|client)")

GAPS = {
    "summary is filtered": (without(CALM, "job_summary"), ["server"]),
    "broker is filtered": (without(CALM, "broker"), ["server"]),
    "node metrics are off": (without(CALM, "_host_"), ["client"]),
    "node metrics of a combined agent are off": (without(COMBINED, "_host_"), ["server,client"]),
    "memory is filtered": (without(CALM, "host_memory"), ["client"]),
    "disks are filtered": (without(CALM, "host_disk"), ["client"]),
    "everything is filtered": (FILTERED, ["client", "server"]),
    "gauges have the name of the node": (NAMED_GAUGES, ["client", "server"]),
    "another region has the series": (FILTERED | in_west(CALM), ["client", "server"]),
    "no agent has the labels": (EXPORTER | unlabelled(CALM), ["no_labels"]),
    "only another region has the labels": (EXPORTER | unlabelled(CALM) | in_west(CALM), ["no_labels"]),
    "only another region has the labels, and hostnames are disabled": (
        without_host(EXPORTER | unlabelled(CALM) | in_west(CALM)),
        ["no_labels"],
    ),
    "second scrape job that works while the first fails": (NEVER_SCRAPED | unlabelled(CALM), []),
    "second scrape job": (CALM | unlabelled(CALM), []),
    "second scrape job, and hostnames are disabled": (without_host(CALM | unlabelled(CALM)), []),
    "second scrape job of another region": (EXPORTER | in_west(CALM | unlabelled(CALM)), []),
    "scrape job of a cluster that is not monitored": (CALM | in_west(unlabelled(CALM)), []),
}
"""Series without labels would count for all tests of a run, so each of these tests has a run of its own."""


@pytest.mark.ci
@pytest.mark.parametrize("name", GAPS)
def test_missing_telemetry_names_the_role_or_the_cause(name, tmp_path):
    series, expected = GAPS[name]

    alerts = firing_alerts(series, ["NomadTelemetryMissing"], 11, tmp_path, WORKLOAD_RULES)

    found = [(labels["nomad_region"], labels.get("role") or labels["cause"]) for labels, _ in alerts]
    assert sorted(found) == [("global", each) for each in expected]
