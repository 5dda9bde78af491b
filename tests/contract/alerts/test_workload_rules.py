"""The rules for Nomad's own telemetry on a real promtool, with the series of real agents."""

import re
import shlex
from itertools import accumulate

import pytest

from tests.support.rule_tests import (
    RULER_LABELS,
    START,
    RuleTest,
    alert_texts,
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

QUEUED, PENDING, FAILING, RESTARTING, WAITING, MEMORY, DISK, MISSING = (
    {(f"Nomad{name}", "warning"): 1}
    for name in (
        *("AllocationsQueued", "AllocationsPending", "AllocationsFailing", "TaskRestarting", "EvaluationsWaiting"),
        *("NodeMemoryLow", "NodeDiskLow", "TelemetryMissing"),
    )
)
UNKNOWN, KILLED, INCOMPLETE = (
    {(f"Nomad{name}", "warning"): 1} for name in ("AllocationsUnknown", "TaskOutOfMemory", "TelemetryIncomplete")
)
SLOW_DISK, OPEN_FILES = ({(f"Nomad{name}", "warning"): 1} for name in ("ServerDiskSlow", "AgentOpenFilesHigh"))
LOST = {("NomadAllocationsLost", "info"): 1}


def only(series, pattern):
    return {key: values for key, values in series.items() if re.search(pattern, key)}


def without(series, pattern):
    return {key: values for key, values in series.items() if not re.search(pattern, key)}


def renamed(series, old, new):
    return {key.replace(old, new): values for key, values in series.items()}


def lasting(recording, agent):
    """Return the series of an agent that stays as it was recorded, without the families of other subjects."""
    subjects = "^up|_job_|heartbeat_active|broker_(total|eval)|uptime|host_(memory|disk)|allocs_(restart|failed)"
    return {key: [(value, LONG)] for key, value in only(scraped(recording, agent), subjects).items()}


def polled(agent, role, *, is_leader=False):
    """Return the exporter's series about a running agent."""
    labels = f'job="nomad",instance="e1",nomad_cluster="prod",agent="{agent}"'
    values = {f"nomad_agent_up{{{labels}}}": 1, f'nomad_agent_info{{{labels},nomad_region="global",role="{role}"}}': 1}
    if "server" in role:
        values[f"nomad_agent_leader{{{labels}}}"] = int(is_leader)
    return {key: [(value, LONG)] for key, value in values.items()}


READY_CLIENTS = (
    'nomad_cluster_clients{job="nomad",instance="e1",nomad_cluster="prod",nomad_region="global",state="ready"}'
)
EXPORTER = polled("s1", "server", is_leader=True) | polled("s2", "server") | polled("c1", "client")
EXPORTER[READY_CLIENTS] = [(1, LONG)]
JUDGED = 'nomad_alert_judged_timestamp_seconds{job="nomad",instance="e1",nomad_cluster="prod",alert="NomadPollFailing"}'
EXPORTER[JUDGED] = [(1, LONG)]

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
    former = changed(
        ended(series, at + 1, "_job_|eval_waiting"), ("(heartbeat_active|agent_leader).*s1", steps(0)), start=at
    )
    return former | begun(renamed(only(series, '"s1"'), '"s1', '"s3'), at + after)


def with_outage(series, at, until):
    """Return the series if the exporter is away between two minutes. Its successor judges after two more minutes."""
    successor = begun(only(series, '"e1"'), until) | begun({JUDGED: series[JUDGED]}, until + 2)
    return series | untargeted(only(series, '"e1"'), at) | renamed(successor, '"e1"', '"e2"')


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


def confirmed_problem(job, until):
    labels = f'nomad_cluster="prod",nomad_region="global",nomad_namespace="default",nomad_job="{job}"'
    over = problem(labels, "job_down", cause="ended")
    return {
        f'nomad:alerts:due{{{labels},alert="NomadJobDown"}}': [(1, until + 2), *GONE],
        over: [(None, until), (1, 2), *GONE],
    }


def case(name, series, firing):
    return RuleTest(name, series, firing, WORKLOAD_RULES)


def always(firing, first=1, last=40):
    return dict.fromkeys(range(first, last + 1), firing)


TOO_BIG = CALM | begun(only(RECORDED, "too-big"), START)
CRASHED = CALM | begun(only(RECORDED, "crashes"), START)
LOOP = web(starting=steps(1)) | counter(steps(*range(2, 80, 3)))
WEB_WAITS = renamed(only(RECORDED, "eval_waiting"), "crashes", "web")
ONCE = [(1, 1), *GONE]
"""A counter of one event, which Nomad drops after a minute."""

FAULTS = {
    "job does not fit": (TOO_BIG, 20, QUEUED),
    "runs of a periodic job do not fit": (
        merged(submitted(f"cron/periodic-{at}", at, queued=steps(1)) for at in (5, 6, 7)),
        20,
        QUEUED,
    ),
    "allocations do not start": (web(running=steps(0), starting=steps(3)), 20, PENDING),
    "system job fails on most nodes": (web(running=steps(1), failed=steps(2)), 15, FAILING),
    "next run of a failed periodic job begins": (
        CALM | submitted("cron/periodic-1", failed=steps(1)) | submitted("cron/periodic-2", 8, running=steps(1)),
        15,
        FAILING,
    ),
    "job crashes": (CRASHED, 15, FAILING),
    "batch job fails before its first scrape": (CALM | submitted("batch", failed=steps(2)), 15, FAILING),
    "update crashes": (web(complete=steps(4), running=steps(0), failed=steps(0, 3)), 16, FAILING),
    "one allocation of three waits": (web(running=steps(2), failed=steps(1)) | WEB_WAITS, 15, FAILING),
    "one allocation of a dispatched run waits": (
        CALM
        | submitted("work/dispatch-1", running=steps(2), failed=steps(1))
        | renamed(WEB_WAITS, "web", "work/dispatch-1"),
        15,
        FAILING,
    ),
    "disconnected allocations are not replaced": (web(running=steps(1), unknown=steps(2)), 15, UNKNOWN),
    "replacements fail at once": (web(failed=steps(*range(1, 20), every=3)), 15, FAILING),
    "task restarts without a pause": (LOOP, 11, RESTARTING),
    "counter expires between restarts": (CALM | counter([(1, 1), *GONE, (None, 2)] * 9), 22, RESTARTING),
    "evaluations wait": (changed(CALM, ("total_ready.*s1", steps(40))), 15, WAITING),
    "memory is full": (changed(CALM, ("memory_available.*ready", steps(1000))), 15, MEMORY),
    "disk is full": (changed(CALM, ("used_percent.*ready", steps(95))), 15, DISK),
    "inodes run out": (changed(CALM, ("inodes_percent.*ready", steps(95))), 15, DISK),
}
"""Series, the minute from which an alert fires, and that alert."""


def with_failed_scrape(series, at):
    return interrupted(series, at) | changed(only(series, "^up"), ("^up", steps(0, 1)), start=at)


def situations(name, series, fires, firing):
    on_time = {fires - 1: {}, **always(firing, fires)}
    yield case(name, series, on_time)
    yield case(f"{name}, and a scrape fails", with_failed_scrape(series, fires - 3), on_time)
    yield case(f"{name}, and the leader changes", with_new_leader(series, fires - 3), on_time)


NOT_SCRAPED = changed(ended(CALM, START, "^nomad_client"), ("^up.*c1", steps(0)))
NEVER_SCRAPED = changed(EXPORTER | only(TELEMETRY, "^up"), ("^up", steps(0)), start=0)
NO_LONGER_SCRAPED = changed(ended(CALM, START, "^nomad_(nomad|client)"), ("^up", steps(0)))
C1_IS_DOWN = changed(NOT_SCRAPED, ("nomad_agent_up", steps(0))) | {
    'nomad_exporter_poll_failing{job="nomad",instance="e1",nomad_cluster="prod",agent="c1",source="self"}': [
        (None, START),
        (1, LONG),
    ]
}

FROM_RULER = "".join(f',{name}="{value}"' for name, value in RULER_LABELS.items())
LAST_RECORD = {
    'nomad:job_allocations:count{nomad_cluster="prod",nomad_region="global",nomad_namespace="default",'
    f'nomad_job="web",exported_job="web",task_group="main",status="lost"{FROM_RULER}}}': [(1, 1)]
}
"""What a Prometheus recorded before it was stopped."""

HARMLESS = {
    "calm cluster": CALM,
    "batch job that ends well": CALM | submitted("batch", running=steps(1, 0), complete=steps(0, 1)),
    "batch job that ends well at its third try": CALM
    | submitted("batch", failed=steps(1, 2), running=steps(1, 0, every=20), complete=steps(0, 1, every=20))
    | counter([(3, 1), *GONE]),
    "stopped job": web(running=steps(0), complete=steps(4)),
    "stopped job that failed once": web(failed=steps(1), running=steps(3, 3, 0), complete=steps(1, 1, 4)),
    "stopped job that did not fit": CALM | submitted("big", queued=steps(1, 0, every=12)),
    "canary": web(queued=steps(1, 0), running=steps(4, 3, every=25), complete=steps(1, 2, every=25)),
    "canary that fails and is reverted": web(running=steps(6, 3), failed=steps(0, 3)),
    "batch job that retries its last allocation": CALM
    | submitted("batch", running=steps(9, 1), complete=steps(0, 8), failed=steps(0, 0, 1)),
    "disconnected client after a repaired failure": web(failed=steps(1)) | begun(WEB_WAITS, 20),
    "disconnected allocations that are replaced": web(unknown=steps(3)),
    "client that reconnects soon": web(running=steps(0, 3, every=9), unknown=steps(3, 0, every=9)),
    "stopped job with unknown allocations": web(running=steps(0), unknown=steps(3)) | stopped("web", START),
    "stopped job whose counts are wrong": web(queued=steps(3), starting=steps(9)) | stopped("web", START),
    "muted job": web(queued=steps(3), starting=steps(9), unknown=steps(30), lost=steps(3))
    | counter(steps(*range(2, 80, 3)))
    | counter(ONCE, "oom_killed")
    | muted("web"),
    "muted job that crashes": CRASHED | muted("crashes"),
    "canaries of an old job that fail": web(20, running=steps(6, 3), failed=steps(0, 3)),
    "failure after scaling down": web(20, running=steps(1), complete=steps(3), failed=steps(0, 1)),
    "update that fails and is reverted": web(20, running=steps(2, 1, 3), complete=steps(2), failed=steps(0, 3)),
    "summary that lacks a job once": without(RECORDED, "too-big") | interrupted(only(RECORDED, "summary.*crashes"), 9),
    "rolling update": web(
        queued=steps(*[1, 0] * 15),
        starting=steps(1, 0, every=30),
        running=steps(*[2, 3] * 15),
        complete=steps(*range(2, 32)),
    ),
    "drain": ended(web(queued=steps(2, 0), running=steps(1, 3), complete=steps(3)), 6, "^nomad_client")
    | begun(renamed(only(CALM, "^nomad_client.*ready"), '"eligible', '"ineligible'), START),
    "failure that Nomad repairs": web(failed=steps(3), running=steps(0, 3)) | ended(begun(WEB_WAITS, 5), 7),
    "restart of a whole job": merged(counter([(None, at), (1, 1), *GONE], allocation=at) for at in range(20)),
    "failed scrape after three restarts": with_failed_scrape(CALM | counter([(3, 3), *GONE]), 6),
    "queue of dispatched jobs that moves": merged(
        submitted(f"work/dispatch-{at}", at, queued=steps(1, 0, every=8)) for at in range(5, 40, 4)
    ),
    "start of Prometheus after old failures": begun(without(RECORDED, "too-big"), 10),
    "restart of Prometheus that takes four minutes": LAST_RECORD | begun(CALM, 4),
    "change of the leader after old failures": with_new_leader(without(RECORDED, "too-big"), 10),
    "time without a leader": with_new_leader(without(RECORDED, "too-big"), 5, after=20),
    "old summary of a former leader": CALM | lasting("workloads-no-leader/candidate", "s0"),
    "old series of a node": changed(CALM, ("available.*initializing", steps(1)), ("percent.*initializing", steps(99))),
    "mounted image": CALM | renamed(changed(only(CALM, "used_percent"), ("", steps(100))), "vda", "loop0"),
    "agent that is down": C1_IS_DOWN,
    "agent that is down, while one of that name runs in another region": in_west(CALM) | C1_IS_DOWN,
    "cluster without telemetry": EXPORTER,
    "cluster without jobs": changed(without(CALM, "job_summary"), ("job_status", steps(0)), start=0),
    "cluster without clients": changed(without(CALM, '"c1"'), ("heartbeat_active|_clients", steps(0)), start=0),
    "client that is no target": without(CALM, '"c1:4646"'),
}

COLLECTED = CALM | submitted("cron", 0, running=steps(0)) | ended(submitted("cron/periodic-1", failed=steps(1)), 20)
"""A run fails, and Nomad collects it as garbage. The summary of its parent has only zeros."""

TWO_RUN = changed(CALM, ("summary_running.*web", steps(2)), start=0)
HALF_IS_LEFT = changed(
    TWO_RUN,
    ("summary_running.*web", steps(1)),
    ("summary_complete.*web", steps(2)),
    ("summary_failed.*web", steps(0, 2, 3)),
    start=20,
)
"""An update stops one allocation of two, and the new version crashes."""

FULL = changed(CALM, ("memory_available.*ready", steps(1000)), ("used_percent.*ready", steps(95)))

TASK_FAULTS = counter([(4, 1), *GONE]) | counter([(1, 2), *GONE], "oom_killed")

PAST_FAULTS = web(lost=steps(3)) | TASK_FAULTS
"""Events of the job web that count for a while. The client exports the kill for a minute longer than the others."""

FILTERED = "job_summary|_host_|total_ready"

TIMELINES = [
    case("outage of the exporter keeps missing telemetry", with_outage(NOT_SCRAPED, 14, 30), always(MISSING, 15, 45)),
    case(
        "outage of the exporter keeps filtered telemetry",
        with_outage(without(CALM, FILTERED), 16, 30),
        always(dict.fromkeys(INCOMPLETE, 3), 15, 45),
    ),
    case("agent that dies with the exporter raises nothing", with_outage(NOT_SCRAPED, START, 60), always({})),
    case("repaired telemetry ends", changed(CALM, ("^up.*c1", steps(0, 1, every=15))), {19: MISSING, 20: {}}),
    case(
        "telemetry that is repaired during an outage ends after it",
        with_outage(changed(CALM, ("^up.*c1", steps(0, 1, every=20))), 18, 30),
        {**always(MISSING, 15, 31), **always({}, 32)},
    ),
    case(
        "repaired telemetry ends without any exporter",
        without(CALM | begun(only(CALM, "job_summary"), 20), '"e1"'),
        {19: INCOMPLETE, 20: {}},
    ),
    case(
        "second loss of the leader does not revive a purged job",
        with_new_leader(with_failed_scrape(ended(TOO_BIG, 10, "too-big"), 9), 15, after=25),
        always({}),
    ),
    case(
        "replacements that run for a short time do not end a failure",
        web(failed=[(1, 4), (2, 4), *steps(3, 4, 5, every=8)]),
        {14: {}, **always(FAILING, 15, 36), 40: {}},
    ),
    case("failures with recoveries in between raise nothing", web(failed=steps(*range(1, 6), every=8)), always({})),
    case(
        "failure after scaling down is compared with the new size",
        web(failed=steps(1, 2, every=20), running=steps(3, 1, every=3), complete=steps(1, 3, every=3)),
        always({}, last=45),
    ),
    case("recorded cluster", RECORDED, {14: {}, 15: QUEUED}),
    case("client is lost", web(lost=steps(3)), {4: {}, 5: LOST, 19: LOST, 21: {}}),
    case("second failure is no recovery", web(running=steps(1), failed=steps(2, 4, every=15)), {40: FAILING}),
    case("loss is no recovery", web(failed=steps(2), running=steps(1, 0), lost=steps(1, 2)), {30: FAILING}),
    case("running agent is not scraped", NOT_SCRAPED, {14: {}, 15: MISSING}),
    case("telemetry was never on", NEVER_SCRAPED, always({})),
    case("telemetry is on only in another region", NEVER_SCRAPED | in_west(CALM), always({})),
    case("telemetry is on only on the servers", NEVER_SCRAPED | without(CALM, '"c1"'), {12: MISSING}),
    case("telemetry of all agents breaks", NO_LONGER_SCRAPED, {14: {}, 15: MISSING, 110: MISSING}),
    case("two clusters are two alerts", TOO_BIG | renamed(TOO_BIG, "prod", "dev"), {20: dict.fromkeys(QUEUED, 2)}),
    case("no leader resolves nothing", with_new_leader(TOO_BIG | CRASHED, 21, 10), always(QUEUED | FAILING, 20)),
    case("job that Nomad gave up stays", ended(CRASHED, 10, "eval_waiting"), {110: FAILING}),
    case("failed job that is stopped ends", CRASHED | stopped("crashes", 25), {24: FAILING, 31: {}}),
    case(
        "alerts end with the exporter's problem of their job",
        CRASHED
        | counter(steps(*range(2, 80, 3)), allocation="other")
        | confirmed_problem("crashes", until=25)
        | confirmed_problem("web", until=25),
        {24: FAILING | RESTARTING, **always({}, 25)},
    ),
    case(
        "kills end with the problem of their job, and a later kill counts again",
        CALM | counter([(1, 1), *GONE, (None, 18), *ONCE], "oom_killed") | confirmed_problem("web", until=10),
        {9: KILLED, **always({}, 10, 24), **always(KILLED, 25)},
    ),
    case(
        "failure that ends during a second wait raises nothing",
        ended(CRASHED, 20, "crashes") | ended(stopped("crashes", 10), 12),
        always({}),
    ),
    case("purged jobs end", ended(TOO_BIG | CRASHED, 25, "too-big|crashes"), {24: QUEUED | FAILING, 31: {}}),
    case("removed cluster ends", untargeted(TOO_BIG | CRASHED, 25), {24: QUEUED | FAILING, 95: {}}),
    case("repaired job ends", web(failed=steps(3), running=steps(0, 3, every=15)), {19: FAILING, 26: {}}),
    case("failed update leaves half", HALF_IS_LEFT, {30: {}, 31: FAILING, 100: FAILING}),
    case("collected run is still a failure", COLLECTED, always(FAILING, 15)),
    case("purge of its parent ends a collected run", ended(COLLECTED, 25, "cron"), {24: FAILING, 31: {}}),
    case(
        "good run ends a collected run",
        COLLECTED | submitted("cron/periodic-2", 25, complete=steps(1)),
        {24: FAILING, 31: {}},
    ),
    case(
        "job that is purged and submitted again ends",
        ended(CRASHED, 20, "crashes") | submitted("crashes", 22, running=steps(1)),
        {19: FAILING, **always({}, 26)},
    ),
    case("one kill counts for an hour", CALM | counter(ONCE, "oom_killed"), {4: {}, 5: KILLED, 64: KILLED, 72: {}}),
    case(
        "muted job that is purged stays muted",
        PAST_FAULTS | ended(listed("web") | muted("web"), START + 1),
        always({}, last=80),
    ),
    case(
        "job that is no longer muted has its alerts after ten minutes",
        PAST_FAULTS | listed("web") | ended(muted("web"), START + 1),
        {14: {}, 18: LOST | RESTARTING | KILLED, **always(RESTARTING | KILLED, 21)},
    ),
    case(
        "job with another name stays muted after its purge",
        CALM | TASK_FAULTS | ended(named("shop") | muted("shop"), START + 1),
        always({}, last=80),
    ),
    case(
        "repair of a job with another name ends its kills, but not a later kill",
        CALM
        | counter([(1, 1), *GONE, (None, 18), *ONCE], "oom_killed")
        | named("shop")
        | confirmed_problem("shop", until=10),
        {9: KILLED, **always({}, 10, 24), **always(KILLED, 25)},
    ),
    case("kills of a task are one alert", merged(counter(ONCE, "oom_killed", each) for each in "ab"), {10: KILLED}),
    case(
        "clients of one name in two regions are judged apart",
        FULL | in_west(renamed(changed(FULL, ("uptime.*ready", steps(10**6))), '"eligible', '"ineligible')),
        {15: dict.fromkeys(MEMORY | DISK, 2)},
    ),
    case(
        "filtered telemetry is told on time, whatever happens",
        with_new_leader(with_failed_scrape(without(CALM, FILTERED), 10), 5),
        {14: {}, **always(dict.fromkeys(INCOMPLETE, 3), 15)},
    ),
    case("stopped task ends", LOOP | counter([(None, 15), (1, 1), *GONE], "complete"), {19: RESTARTING, 20: {}}),
    case(
        "next run of a periodic job ends it",
        CALM | submitted("cron/periodic-1", failed=steps(1)) | submitted("cron/periodic-2", 20, complete=steps(1)),
        {19: FAILING, 26: {}},
    ),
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
ONE_WARNING = {14: {}, **always(SLOW_DISK, 15, 25), **always({}, 28)}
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
    case(
        "disk that is slow in waves is one alert",
        raft_writes("leader", ([400] * 14 + [5] * 3) * 3),
        always(SLOW_DISK, 11),
    ),
    case("slow disk that then hangs stays", SLOW_LEADER, always(SLOW_DISK, 11)),
    case("slow disk ends with its server", ended(SLOW_LEADER, 15, "^up"), {15: SLOW_DISK, **always({}, 24)}),
    case(
        "open files near the threshold are one alert",
        open_files((81, 12), (79, 3), (81, 5), (79, LONG)),
        {14: {}, **always(OPEN_FILES, 15, 29), **always({}, 30)},
    ),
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


NO_CPU = ("job_cpu", steps(0))


@pytest.mark.ci
@pytest.mark.parametrize(
    ("series", "beginning"),
    [
        (TOO_BIG, "CPU is lacking: they need 500000 MHz. First look"),
        (renamed(TOO_BIG, "too-big", r"c++(\"\\E/periodic-1"), "CPU is lacking: they need 500000 MHz. First look"),
        (changed(TOO_BIG, NO_CPU, ("job_memory", steps(4096))), "Memory is lacking: they need 4096 MiB. First look"),
        (changed(TOO_BIG, NO_CPU), "First look"),
    ],
    ids=["cpu", "odd name", "memory", "constraint"],
)
def test_queued_job_names_what_is_lacking(series, beginning, tmp_path):
    texts = alert_texts(series, "NomadAllocationsQueued", 20, tmp_path, WORKLOAD_RULES)

    assert texts["description"].startswith(beginning)


def test_alerts_about_a_job_have_a_command_with_its_id_and_namespace(tmp_path):
    slow = submitted("slow", starting=steps(1))
    restarting = counter(steps(*range(2, 80, 3)), allocation="other") | counter(ONCE, "oom_killed")
    cut_off = submitted("edge", unknown=steps(1))
    faults = TOO_BIG | CRASHED | web(lost=steps(1, 2, every=40)) | slow | restarting | cut_off
    series = renamed(faults, 'exported_job="', "exported_job=\"-it's-")
    names = {name for firing in (QUEUED, PENDING, FAILING, LOST, UNKNOWN, RESTARTING, KILLED) for name, _ in firing}

    alerts = firing_alerts(series, names, 46, tmp_path, WORKLOAD_RULES)

    assert {labels["alertname"] for labels, _ in alerts} == names
    for labels, texts in alerts:
        command = re.search(r"`(nomad job .*?)`", texts["description"])[1]
        options = ["-region", "global", "-namespace", "default"]
        assert shlex.split(command) == ["nomad", "job", "status", *options, "--", labels["nomad_job"]]


@pytest.mark.ci
def test_alerts_about_a_task_have_a_command_with_its_worst_allocation(tmp_path):
    counters = merged(
        counter(steps(count), name, allocation)
        for name in ("restart", "oom_killed")
        for allocation, count in (("less-", 4), ("worst-", 5))
    )
    series = renamed(counters, '"web', r'"c++(\"/periodic-1')

    alerts = firing_alerts(series, ["NomadTaskRestarting", "NomadTaskOutOfMemory"], 12, tmp_path, WORKLOAD_RULES)

    [restarting, killed] = [texts for _, texts in alerts]
    for texts in (restarting, killed):
        assert re.search(
            r", then `nomad alloc status -region 'global' -namespace default worst-[-\w]+`\.$", texts["description"]
        )
    assert killed["summary"].endswith("Kills so far: at least 9.")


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
    assert all(f"-- '{job}'`, then `nomad alloc status" in texts["description"] for _, texts in alerts)


def unlabelled(series):
    """Return the telemetry among the series as a scrape job without the documented labels stores it."""
    telemetry = renamed(only(series, 'job="agents"'), 'job="agents"', 'job="own"')
    return {re.sub(r',(agent|nomad_cluster|nomad_region)="\w+"', "", key): each for key, each in telemetry.items()}


def without_host(series):
    """Return the series as agents with ``disable_hostname`` publish them."""
    return {re.sub(r',host="[^"]*"', "", key): each for key, each in series.items()}


CLIENT = '"c1:4646"'
ALL_SERIES = ["no_broker_series", "no_host_series", "no_job_summary"]
NAMED_GAUGES = renamed(renamed(CALM, "nomad_nomad_", "nomad_vm_nomad_"), "nomad_client_", "nomad_vm_client_")
COMBINED = renamed(without(CALM, 'instance="e1".*"c1"'), '"c1', '"s1') | polled("s1", "server,client", is_leader=True)

CAUSES = {
    "summary is filtered": (without(CALM, "job_summary"), ["no_job_summary"]),
    "summary is filtered while all jobs wait": (
        changed(without(CALM, "job_summary"), ("status_running", steps(0)), ("status_pending", steps(1)), start=0),
        ["no_job_summary"],
    ),
    "one status is filtered": (without(CALM, "summary_failed"), ["no_job_summary"]),
    "job status is filtered": (without(CALM, "job_status"), ["no_job_summary"]),
    "heartbeats are filtered": (without(CALM, "heartbeat"), ["no_job_summary"]),
    "broker is filtered": (without(CALM, "broker"), ["no_broker_series"]),
    "node metrics are off": (without(CALM, "_host_|uptime"), ["no_host_series"]),
    "node metrics of a combined agent are off": (without(COMBINED, "_host_|uptime"), ["no_host_series"]),
    "uptime is filtered": (without(CALM, "uptime"), ["no_host_series"]),
    "memory is filtered": (without(CALM, "host_memory"), ["no_host_series"]),
    "disks are filtered": (without(CALM, "host_disk"), ["no_host_series"]),
    "everything is filtered": (without(CALM, "^nomad_(nomad|client)"), ALL_SERIES),
    "gauges have the name of the node": (NAMED_GAUGES, ALL_SERIES),
    "another region has the series": (without(CALM, "^nomad_(nomad|client)") | in_west(CALM), ALL_SERIES),
    "no agent has the labels": (EXPORTER | unlabelled(CALM), ["no_labels"]),
    "servers lack the labels": (EXPORTER | only(CALM, CLIENT) | unlabelled(without(CALM, CLIENT)), ["no_labels"]),
    "clients lack the labels": (without(CALM, CLIENT) | unlabelled(only(CALM, CLIENT)), ["no_labels"]),
    "only another region has the labels": (EXPORTER | unlabelled(CALM) | in_west(CALM), ["no_labels"]),
    "only another region has the labels, and hostnames are disabled": (
        without_host(EXPORTER | unlabelled(CALM) | in_west(CALM)),
        ["no_labels"],
    ),
    "filter beside a cluster that is not monitored": (
        without(CALM, "^nomad_(nomad|client)") | in_west(unlabelled(CALM)),
        ALL_SERIES,
    ),
    "second scrape job that works while the first fails": (
        changed(without(CALM, "^nomad_(nomad|client)"), ("^up", steps(0)), start=0) | unlabelled(CALM),
        [],
    ),
    "second scrape job": (CALM | unlabelled(CALM), []),
    "second scrape job, and hostnames are disabled": (without_host(CALM | unlabelled(CALM)), []),
    "second scrape job of another region": (EXPORTER | in_west(CALM | unlabelled(CALM)), []),
    "scrape job of a cluster that is not monitored": (CALM | in_west(unlabelled(CALM)), []),
}
"""Series without labels would count for all tests of a run, so each of these tests has a run of its own."""


@pytest.mark.ci
@pytest.mark.parametrize("name", CAUSES)
def test_incomplete_telemetry_is_one_alert_for_each_cause(name, tmp_path):
    series, causes = CAUSES[name]

    alerts = firing_alerts(series, ["NomadTelemetryIncomplete"], 16, tmp_path, WORKLOAD_RULES)

    assert sorted((labels["nomad_region"], labels["cause"]) for labels, _ in alerts) == [
        ("global", each) for each in causes
    ]
