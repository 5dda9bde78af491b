"""The alerts about jobs, from real exporters in simulated time: a fault is one alert, whatever hides it meanwhile."""

import re
from dataclasses import replace

import pytest

from nomad_exporter.jobs.conditions import Condition
from nomad_exporter.jobs.states import JobState
from nomad_exporter.problems.kinds import Kind
from nomad_sim.api.acl import JOB_COUNTING, JOB_READING, LIST_JOBS, MONITORING, Acl, in_namespace
from nomad_sim.faults import inject_job_fault
from nomad_sim.job_faults import behave, deploy
from nomad_sim.model.jobs.catalogue import API, BACKUP, CART, MIGRATE, PAYMENTS, TOO_BIG
from nomad_sim.model.jobs.specs import Behavior, Key
from tests.simulation.machines import new_id
from tests.simulation.scrapes import spans
from tests.simulation.stories import (
    EXPORTER_DOWN,
    NO_LEADER,
    OF_BLIND_EXPORTER,
    SERVER,
    Once,
    Story,
    alert_minutes,
    deviations,
    move,
    pair,
    restart,
)
from tests.simulation.watched import discovering, machines
from tests.support.rule_tests import shipped_rules
from tools.catalogue import FAMILY_NAMES
from tools.rules import FILES, JOB_RULES, RULES

pytestmark = [
    pytest.mark.slow,
    pytest.mark.no_cover,  # Coverage does not follow greenlets.
]


def config(**verdict):
    return {**discovering(), "verdict": verdict}


def new_story(servers=1, clients=2, **changes):
    return Story(machines(servers, clients, **changes), config())


def inject(story, *faults):
    for fault in faults:
        inject_job_fault(story.cluster, fault)


def copy_of(spec, job_id, **changes):
    return replace(spec, key=Key("default", job_id), **changes)


REVERTED = copy_of(API, "reverted", has_auto_revert=True)
GROWN = copy_of(API, "grown", has_canary=True)
REPORT = copy_of(BACKUP, "report")
PURGED = copy_of(PAYMENTS, "purged")
WAITING = copy_of(MIGRATE, "waiting").with_groups(behavior=Behavior.WAITS_FOR_TEMPLATE)


def break_jobs(story):
    """Give each of many jobs another fault."""
    jobs = story.cluster.jobs_of(SERVER)
    inject(story, "crash-all", "fail-checks", "fail-on-node", "fail-runs", "fail-batch", "deploy-unhealthy", "stop")
    deploy(REVERTED.with_groups(behavior=Behavior.FAILS_CHECK))(jobs)
    deploy(GROWN.with_groups(is_too_big=True))(jobs)
    behave(PURGED.key, Behavior.EXITS)(jobs)
    jobs.change_behavior(REPORT.with_schedule(is_ignored=True))
    jobs.run(WAITING)


def repair_jobs(story):
    jobs = story.cluster.jobs_of(SERVER)
    jobs.repair()
    jobs.purge(PURGED.key, WAITING.key)
    jobs.run(replace(REVERTED, is_stopped=True))
    jobs.run(replace(GROWN, is_stopped=True))
    jobs.change_behavior(REPORT)


FAULT = 2
RESTART = 10
RETURN = 16
REPAIR = 20
END = 25


@pytest.fixture(scope="module")
def broken():
    """Return the scrapes of exporters with different fates, while jobs are broken from ``FAULT`` until ``REPAIR``."""
    with new_story() as story:
        for spec in (REVERTED, GROWN, REPORT, PURGED):
            story.cluster.jobs_of(SERVER).run(spec)
        for name in ("steady", "blinded", "muting"):
            story.start(name)
        story.start("paging", config(critical_jobs=["*/*", "shop/cart"]))
        story.watch_until(FAULT)
        break_jobs(story)

        story.watch_until(RESTART)
        story.blind("blinded")
        story.exporters["muting"].config["verdict"] = {"muted_jobs": ["shop/*"]}
        story.exporters["muting"].process.reload()
        story.start("restarted_blind")
        story.blind("restarted_blind")
        # The first scrape finds this exporter before it has read the jobs.
        story.watch(59 / 60)
        story.start("restarted")
        story.watch(1 / 60)

        story.watch_until(RETURN)
        story.start("returned")
        story.exporters["restarted_blind"].cut_off = set()
        story.watch_until(REPAIR)
        repair_jobs(story)
        story.watch(1)
        story.start("after_repair")
        story.watch_until(END)
    return story.scrapes()


BROKEN = {
    "NomadJobDown payments": Once(FAULT + 1, REPAIR),
    "NomadJobDown purged": Once(FAULT + 1, REPAIR),
    "NomadJobDown web": Once(FAULT + 1, REPAIR),
    "NomadJobDegraded log-shipper": Once(FAULT + 1, REPAIR),
    "NomadJobNotStarting waiting": Once(FAULT + 2, REPAIR),
    "NomadJobUnplaceable grown": Once(FAULT + 2, REPAIR),
    "NomadBatchJobFailed migrate": Once(FAULT + 2, REPAIR),
    "NomadPeriodicJobFailed backup": Once(FAULT + 2, REPAIR),
    "NomadPeriodicJobOverdue report": Once(FAULT + 5, REPAIR),
    "NomadDeploymentFailed api": Once(FAULT + 3, REPAIR),
    "NomadDeploymentFailed reverted": Once(FAULT + 3, REPAIR),
}

WATCHERS = {
    "one exporter": lambda of: of.steady,
    "restart between two scrapes": lambda of: restart(of.steady, of.restarted),
    "restart with failed scrapes": lambda of: restart(of.steady, of.restarted, outage=2),
    "failed scrapes": lambda of: of.steady.failing({9, 12, 13}),
    "restart at a new address": lambda of: move(of.steady, of.restarted, outage=2),
    "pair": lambda of: pair(of.steady, of.steady),
    "pair with a restart": lambda of: pair(of.steady, restart(of.steady, of.restarted)),
    "pair in which one exporter is removed": lambda of: pair(of.steady, of.steady.until(RESTART)),
}


@pytest.mark.ci
@pytest.mark.parametrize("name", WATCHERS)
def test_each_broken_job_is_one_alert(broken, name):
    assert deviations(alert_minutes(WATCHERS[name](broken)), BROKEN) == {}


@pytest.mark.ci
def test_alerts_of_critical_jobs_are_critical_and_include_a_stop(broken):
    expected = {f"critical {name}": once for name, once in BROKEN.items()}
    expected["critical NomadCriticalJobStopped cart"] = Once(FAULT + 1, REPAIR)

    assert deviations(alert_minutes(broken.paging), expected) == {}


@pytest.mark.ci
@pytest.mark.parametrize("replacement", [restart, move])
def test_outage_of_the_exporter_is_one_alert_and_neither_ends_nor_repeats_another(broken, replacement):
    scrapes = replacement(broken.steady, broken.returned, outage=RETURN - RESTART)

    assert deviations(alert_minutes(scrapes), BROKEN | {EXPORTER_DOWN: Once(RESTART + 6, RETURN)}) == {}


@pytest.mark.ci
@pytest.mark.parametrize("replacement", [restart, move])
def test_repair_during_an_outage_counts_when_the_new_exporter_has_settled(broken, replacement):
    scrapes = replacement(broken.steady, broken.after_repair, outage=4)
    expected = {name: once._replace(repair=REPAIR + 1) for name, once in BROKEN.items()}

    assert deviations(alert_minutes(scrapes), expected) == {}


@pytest.mark.ci
def test_outage_after_the_repair_brings_no_alert_back(broken):
    assert deviations(alert_minutes(broken.steady, until=END + 20), BROKEN, [EXPORTER_DOWN]) == {}


@pytest.mark.ci
def test_exporter_that_restarts_and_reaches_no_server_resolves_nothing(broken):
    minutes = alert_minutes(restart(broken.steady, broken.restarted_blind))

    assert deviations(minutes, BROKEN, ["critical NomadDiscoveryFailing"]) == {}


@pytest.mark.ci
def test_blind_exporter_keeps_its_alerts(broken):
    minutes = alert_minutes(broken.blinded)
    expected = {name: once._replace(repair=END) for name, once in BROKEN.items()}

    assert deviations(minutes, expected, minutes.keys() - BROKEN.keys()) == {}


@pytest.mark.ci
def test_blind_exporter_does_not_keep_what_its_partner_sees_repaired(broken):
    assert deviations(alert_minutes(pair(broken.steady, broken.blinded)), BROKEN, OF_BLIND_EXPORTER) == {}


@pytest.mark.ci
@pytest.mark.parametrize("order", [1, -1], ids=["second is blind", "first is blind"])
def test_alert_has_the_texts_of_the_exporter_that_reads_the_jobs(broken, order):
    both = pair(*(broken.steady, broken.blinded)[::order])

    summaries = [texts["summary"] for _, texts in both.texts(["NomadJobDown"], RETURN)]

    assert len(summaries) == 3
    assert all(f'summary="{summary}"' in broken.steady.since(RETURN)[0].body for summary in summaries)
    assert not any(f'summary="{summary}"' in broken.blinded.since(RETURN)[0].body for summary in summaries)


@pytest.mark.ci
def test_muting_a_job_ends_its_alert(broken):
    muted = ("NomadJobDown payments", "NomadBatchJobFailed migrate")
    expected = BROKEN | {name: BROKEN[name]._replace(repair=RESTART, ends_within=1) for name in muted}

    assert deviations(alert_minutes(broken.muting), expected) == {}


@pytest.mark.ci
def test_file_that_is_loaded_without_the_main_file_raises_an_alert(broken):
    minutes = alert_minutes(broken.steady, shipped_rules(JOB_RULES))

    assert deviations(minutes, {"NomadJobsIncomplete": Once(16, END)}) == {}


@pytest.fixture(scope="module")
def leaderless():
    """Return the scrapes while a job is down, the scheduler is paused, and the servers have no leader for a while."""
    with new_story(servers=3, clients=1) as story:
        for name in ("steady", "blinded"):
            story.start(name)
        story.watch_until(FAULT)
        inject(story, "crash-all", "disable-schedule")
        story.watch(1)
        inject(story, "pause-scheduler", "deploy")
        story.watch_until(6)
        story.separate_servers()
        story.blind("blinded")
        story.watch_until(8)
        story.start("restarted")
        story.watch_until(25)
        story.reunite_servers()
        story.watch_until(29)
        inject(story, "repair")
        story.watch_until(34)
    return story.scrapes()


LEADERLESS = {"NomadJobDown payments": Once(3, 29), "NomadSchedulingStalled": Once(5, 29)}


@pytest.mark.full
@pytest.mark.parametrize("name", ["one exporter", "restart with failed scrapes", "restart at a new address"])
def test_loss_of_the_leader_resolves_nothing_and_jobs_are_not_called_unread(leaderless, name):
    assert deviations(alert_minutes(WATCHERS[name](leaderless)), LEADERLESS, [NO_LEADER]) == {}


@pytest.mark.full
def test_blind_exporter_does_not_keep_the_alert_about_the_scheduler(leaderless):
    minutes = alert_minutes(pair(leaderless.steady, leaderless.blinded))

    # Without a leader, the partner cannot refute what the blind exporter says about the agents.
    of_outage = [NO_LEADER, "critical NomadQuorumLost", *(name for name in minutes if "NomadAgentNotLive" in name)]
    assert deviations(minutes, LEADERLESS, [*of_outage, *OF_BLIND_EXPORTER]) == {}


POLICIES = {
    "reading": MONITORING | JOB_READING,
    "demoted": MONITORING | JOB_READING,
    "old_token": MONITORING,
    "only_listing": MONITORING | {LIST_JOBS},
    "other_namespace": MONITORING | in_namespace("default", JOB_READING),
    "counting": MONITORING | JOB_COUNTING,
}


def with_token(policy, jobs_token_file=None, **poll):
    defaults = {"token": new_id(policy)}
    if jobs_token_file:
        defaults["jobs_token_file"] = str(jobs_token_file)
    return {**discovering(), "defaults": defaults, "poll": poll}


def set_policies(story, policies):
    story.datacenter.api.acl = Acl({new_id(name): capabilities for name, capabilities in policies.items()})


@pytest.fixture(scope="module")
def tokens(tmp_path_factory):
    """Return the scrapes of exporters with different tokens. A job is down, and one token is demoted in minute 5."""
    unknown_token = tmp_path_factory.mktemp("tokens") / "jobs-token"
    unknown_token.write_text(new_id("unknown"))
    configs = {
        **{name: with_token(name) for name in ("reading", "demoted", "old_token", "only_listing", "other_namespace")},
        "switched_off": with_token("reading", jobs=False),
        "never_allowed": with_token("old_token", jobs=True),
        "rejected": with_token("counting", unknown_token),
    }
    with new_story(clients=1, acl=True) as story:
        set_policies(story, POLICIES)
        for name, each in configs.items():
            story.start(name, each)
        story.watch_until(FAULT)
        inject(story, "crash-all")
        story.watch_until(5)
        set_policies(story, POLICIES | {"demoted": MONITORING})
        story.watch_until(8)
        story.start("restarted_demoted", with_token("demoted"))
        story.watch_until(22)
        inject(story, "repair")
        story.watch_until(26)
    return story.scrapes()


DOWN = {"NomadJobDown payments": Once(3, 22)}
DOWN_AND_UNREAD = {"NomadJobDown payments": Once(3, 26), "NomadJobsUnread": Once(21, 26)}
REFUSED = {"NomadAgentsRefused": Once(11, 26)}
"""The client does not receive an agent token that may list jobs."""

TOKENS = {
    "token that has never read jobs": (lambda of: of.old_token, {}),
    "token that can only list jobs": (lambda of: of.only_listing, REFUSED),
    "jobs are switched off": (lambda of: of.switched_off, REFUSED),
    "jobs are asked for, but never allowed": (
        lambda of: of.never_allowed,
        {"NomadPollFailing": Once(6, 26), "NomadJobsUnread": Once(16, 26)},
    ),
    "rejected jobs token beside an agent token that may list jobs": (
        lambda of: of.rejected,
        REFUSED | {"NomadPollFailing": Once(3, 26), "NomadJobsUnread": Once(16, 26)},
    ),
    "lost permission": (lambda of: pair(of.demoted, of.demoted), DOWN_AND_UNREAD),
    "lost permission and a restart": (lambda of: restart(of.demoted, of.restarted_demoted), DOWN_AND_UNREAD),
    "partner has lost its permission": (lambda of: pair(of.reading, of.demoted), DOWN | REFUSED),
    "partner reads no jobs": (lambda of: pair(of.reading, of.switched_off), DOWN | REFUSED),
    "partner does not see the broken job": (lambda of: pair(of.reading, of.other_namespace), DOWN | REFUSED),
}


@pytest.mark.full
@pytest.mark.parametrize("name", TOKENS)
def test_jobs_are_missed_only_if_they_should_be_read(tokens, name):
    choose, expected = TOKENS[name]

    assert deviations(alert_minutes(choose(tokens)), expected) == {}


@pytest.fixture(scope="module")
def changing():
    """Return the scrapes while the faults of jobs change their symptoms."""
    with new_story() as story:
        jobs = story.cluster.jobs_of(SERVER)
        story.start("steady")
        story.watch_until(FAULT)
        jobs.run(copy_of(CART, "new").with_groups(behavior=Behavior.WAITS_FOR_TEMPLATE))
        jobs.run(copy_of(CART, "crashing").with_groups(behavior=Behavior.EXITS))
        jobs.run(TOO_BIG)
        inject(story, "crash-loop", "miss-variable")
        story.watch_until(7)
        behave(Key("default", "new"), Behavior.EXITS)(jobs)
        story.watch_until(10)
        story.start("restarted")
        story.watch_until(16)
        jobs.repair()
        jobs.purge(Key("default", "new"), Key("default", "crashing"), TOO_BIG.key)
        story.watch_until(21)
    return story.scrapes()


CHANGING = {
    "NomadJobDown too-big": Once(3, 16),
    "NomadJobDown web": Once(4, 16),
    "NomadJobDown crashing": Once(4, 16),
    "NomadJobDegraded cart": Once(5, 16),
    "NomadJobNotStarting new": Once(5, 16),
}
"""The deployments of three jobs fail, too, and the job new goes down. Each job keeps its first alert."""


@pytest.mark.full
def test_tasks_that_wait_crash_or_run_for_a_moment_repeat_no_alert(changing):
    assert deviations(alert_minutes(changing.steady), CHANGING) == {}


@pytest.mark.full
def test_restart_ends_only_the_alert_about_a_former_symptom(changing):
    expected = CHANGING | {"NomadJobNotStarting new": Once(5, 10), "NomadJobDown new": Once(12, 16)}

    minutes = alert_minutes(restart(changing.steady, changing.restarted))

    assert deviations(minutes, expected) == {}


@pytest.fixture(scope="module")
def moved():
    """Return the scrapes while a job is down, at first for lack of clients and then by its own fault."""
    with new_story(clients=1) as story:
        story.start("steady", config(muted_jobs=["shop/*", "default/[!w]*"]))
        story.watch_until(FAULT)
        story.cluster.kill("c1")
        story.watch_until(6)
        inject(story, "crash-loop")
        story.cluster.start("c1")
        story.watch_until(11)
        story.start("restarted", story.exporters["steady"].config)
        story.watch_until(16)
        inject(story, "repair")
        story.watch_until(21)
    return story.scrapes()


@pytest.mark.ci
@pytest.mark.parametrize("name", ["one exporter", "restart between two scrapes", "restart at a new address"])
def test_change_of_the_cause_is_one_alert(moved, name):
    expected = {"NomadNodeDown c1": Once(4, 6), "NomadJobDown web": Once(4, 16)}

    assert deviations(alert_minutes(WATCHERS[name](moved)), expected) == {}


@pytest.mark.ci
def test_new_fault_does_not_get_the_labels_that_a_predecessor_gave_to_an_earlier_fault():
    with new_story(clients=1) as story:
        story.start("steady", config(muted_jobs=["shop/*", "default/[!w]*"]))
        story.watch_until(FAULT)
        story.cluster.kill("c1")
        story.watch_until(6)
        story.cluster.start("c1")
        story.exporters["steady"].start("new:9441")
        story.watch_until(16)
        inject(story, "crash-loop")
        story.watch_until(20)

    alerts = [span.labels for span in spans(story.scrapes().steady.alerts())]

    assert [alert["nomad_fault"] for alert in alerts if alert["alertname"] == "NomadJobDown"] == ["clients", "job"]


@pytest.fixture(scope="module")
def unknown_checks():
    """Return the scrapes while the checks on a frozen client are unknown, from minute 5 on."""
    with new_story() as story:
        # The allocations of a frozen client count as running only until the grace for its heartbeats ends.
        story.cluster.world.timing = replace(story.cluster.world.timing, heartbeat_grace=3600.0)
        story.start("steady")
        story.watch_until(FAULT)
        inject(story, "fail-checks", "crash-all")
        story.watch_until(5)
        story.cluster.pause("c1")
        story.cluster.pause("c2")
        story.watch_until(7)
        story.start("restarted")
        story.watch_until(10)
        story.cluster.jobs_of(SERVER).run(PAYMENTS)
        story.watch_until(28)
    return story.scrapes()


@pytest.mark.full
@pytest.mark.parametrize(
    ("name", "held_until", "repair_seen", "told_by"),
    [
        ("one exporter", 28, 10, 21),
        # The exporter of minute 7 doubts the frozen clients for six minutes, and so the repaired job on them.
        ("restart between two scrapes", 17, 13, 23),
    ],
)
def test_unknown_checks_are_told_and_keep_only_the_alert_about_checks(
    unknown_checks, name, held_until, repair_seen, told_by
):
    expected = {
        "NomadJobDown web": Once(3, held_until),
        "NomadJobDown payments": Once(3, repair_seen),
        "NomadJobsIncomplete": Once(told_by, 28),
    }

    assert deviations(alert_minutes(WATCHERS[name](unknown_checks)), expected, ["NomadClientsUnreachable"]) == {}


@pytest.mark.ci
def test_normal_work_raises_nothing():
    with new_story() as story:
        story.start("steady")
        for work in ("deploy", "scale-to-zero", "deploy-canary", "promote", "dispatch", "stop", "collect-garbage"):
            story.watch(1)
            inject(story, work)
        story.watch(3)

    assert alert_minutes(story.scrapes().steady) == {}


@pytest.mark.full
def test_forgotten_canary_is_a_warning_after_an_hour_even_for_a_critical_job():
    with new_story(clients=1) as story:
        story.start("steady", config(critical_jobs=["*/*"]))
        inject(story, "deploy-canary")
        story.watch_until(63)
        story.start("restarted", config(critical_jobs=["*/*"]))
        story.watch_until(68)
        inject(story, "promote")
        story.watch(4)

    minutes = alert_minutes(WATCHERS["restart between two scrapes"](story.scrapes()))

    assert minutes == {"NomadDeploymentAwaitsPromotion api": [range(61, 70)]}


@pytest.mark.full
def test_removed_cluster_is_not_called_unread_and_its_alerts_end():
    with new_story(clients=1) as story:
        story.start("steady")
        story.watch_until(FAULT)
        inject(story, "crash-all")
        story.watch_until(5)
        story.start("restarted", {**discovering(cluster="other"), "verdict": {"muted_jobs": ["*/*"]}})
        story.watch_until(23)

    minutes = alert_minutes(WATCHERS["restart between two scrapes"](story.scrapes()))

    assert deviations(minutes, {"NomadJobDown payments": Once(3, 5)}) == {}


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
