"""The alerts about jobs and clients during an outage of the servers, after an election, and with a long grace."""

from dataclasses import replace

import pytest

from nomad_sim.job_faults import behave
from nomad_sim.model.jobs.specs import Behavior, Key
from tests.simulation.jobs import DB
from tests.simulation.stories import SERVER, Once, Story, alert_minutes, deviations, move, restart
from tests.simulation.watched import discovering, listing, machines

pytestmark = [
    pytest.mark.slow,
    pytest.mark.ci,
    pytest.mark.no_cover,  # Coverage does not follow greenlets.
]


def new_story():
    """Return a cluster whose only client c1 runs the job db."""
    story = Story(machines(servers=1, clients=1), discovering())
    story.cluster.jobs_of(SERVER).run(DB)
    return story


def about_jobs(minutes):
    return {name: ranges for name, ranges in minutes.items() if "Job" in name}


def test_unknown_jobs_raise_no_alert_however_often_the_leader_changes():
    with new_story() as story:
        story.start("steady")
        story.watch_until(2)
        story.cluster.block_http("c1")
        for _ in range(5):
            story.cluster.kill(SERVER)
            story.cluster.start(SERVER)
            story.watch(4)

    scrapes = story.scrapes().steady
    assert 'state="on_silent_client"' in scrapes[-1].body
    assert about_jobs(alert_minutes(scrapes)) == {}


def test_unknown_job_keeps_its_alert_even_across_a_restart_of_the_exporter():
    with new_story() as story:
        jobs = story.cluster.jobs_of(SERVER)
        story.start("steady")
        story.watch_until(1)
        behave(DB.key, Behavior.EXITS)(jobs)
        story.watch_until(4)
        story.cluster.kill(SERVER)
        story.cluster.start(SERVER)
        story.cluster.block_http("c1")
        story.watch(0.75)
        jobs.purge(DB.key)
        jobs.run(DB)
        story.watch_until(5)
        story.start("restarted")
        story.watch_until(15)

    scrapes = story.scrapes()
    for watcher in (scrapes.steady, restart(scrapes.steady, scrapes.restarted)):
        assert not deviations(about_jobs(alert_minutes(watcher)), {"NomadJobDown db": Once(3, 10, ends_within=4)})


@pytest.fixture(scope="module")
def outage():
    """Return the scrapes of an outage of the only server from minute 2 to 12, during which the client dies."""
    with new_story() as story:
        story.start("steady", {**discovering(), "verdict": {"muted_jobs": ["shop/*"]}})
        story.watch_until(2)
        story.cluster.kill(SERVER)
        story.watch_until(3)
        story.cluster.kill("c1")
        story.watch_until(12)
        story.cluster.start(SERVER)
        story.watch_until(20)
    return story.scrapes().steady


def test_notification_about_the_client_names_the_unmuted_jobs_that_last_ran_there(outage):
    [summary] = [
        texts["summary"] for labels, texts in outage.texts(["NomadAgentNotLive"], 11) if labels["agent"] == "c1"
    ]

    assert summary.endswith("Jobs that last ran there: default/api, default/db, default/log-shipper, default/web.")


def test_notification_about_a_lost_client_names_the_jobs_that_nomad_has_moved_elsewhere():
    with Story(machines(servers=1, clients=2), discovering()) as story:
        jobs = story.cluster.jobs_of(SERVER)
        jobs.run(DB)
        story.start("steady")
        story.watch_until(2)
        story.cluster.kill(jobs.job(DB.key).live[0].node_name)
        story.watch_until(7)
    [(_, texts)] = story.scrapes().steady.texts(["NomadNodeDown"], 7)

    _, _, last_jobs = texts["summary"].partition("Jobs that last ran there: ")
    assert "default/db" in last_jobs
    assert "are down" not in texts["summary"]


def test_dead_job_gets_one_alert_when_nomad_has_noticed(outage):
    minutes = {name: ranges for name, ranges in alert_minutes(outage).items() if name.endswith(" db")}

    assert not deviations(minutes, {"NomadJobDown db": Once(19, 20)})
    assert minutes["NomadJobDown db"][0].start > 16


def test_notification_has_the_deadline_of_templates_only_if_no_server_responds():
    with Story(machines(clients=0), discovering()) as story:
        story.start("steady")
        story.watch_until(1)
        story.cluster.kill("s1.global")
        story.cluster.kill("s2.global")
        story.watch_until(4)
        story.cluster.kill("s3.global")
        story.watch_until(5)
    scrapes = story.scrapes().steady
    [(_, one_left)] = scrapes.texts(["NomadQuorumLost"], 4)
    [(_, none_left)] = scrapes.texts(["NomadQuorumLost"], 5)

    assert "five minutes" not in one_left["summary"]
    assert none_left["summary"].endswith(
        "After five minutes without any server, tasks stop if their templates read Nomad variables or services."
    )


def slow_story(clients, minutes):
    """Return a cluster whose server has a grace of so many minutes."""
    return Story(machines(servers=1, clients=clients, heartbeat_grace=60.0 * minutes), discovering())


def test_drained_client_raises_no_alert_while_the_long_grace_lasts():
    with slow_story(clients=3, minutes=20) as story:
        story.start("steady", discovering(has_jobs=False))
        story.cluster.drain("c1")
        story.watch_until(2)
        story.cluster.kill("c1")
        story.watch_until(14)

    assert alert_minutes(story.scrapes().steady) == {}


def test_dead_client_is_not_live_until_the_long_grace_ends_even_across_a_restart():
    with slow_story(clients=2, minutes=20) as story:
        config = discovering(has_jobs=False)
        story.start("steady", config)
        story.watch_until(2)
        story.cluster.kill("c1")
        story.watch_until(12)
        story.start("restarted", config)
        story.watch_until(30)
        # The servers hear from the repaired client before the exporter does.
        story.cluster.start("c1")
        story.cluster.block_http("c1")
        story.watch(0.75)
        story.cluster.unblock_http("c1")
        story.watch(4.25)

    scrapes = story.scrapes()
    expected = {"NomadAgentNotLive c1": Once(7, 22, ends_within=5), "NomadNodeDown c1": Once(27, 30, ends_within=4)}
    for watcher in (scrapes.steady, restart(scrapes.steady, scrapes.restarted)):
        assert not deviations(alert_minutes(watcher), expected)


@pytest.mark.parametrize("is_listed", [False, True])
def test_client_behind_a_firewall_is_unreachable_once_it_has_outlasted_the_long_grace(is_listed):
    with slow_story(clients=2, minutes=10) as story:
        story.start("steady", listing(story.setups) if is_listed else discovering(has_jobs=False))
        story.watch_until(1)
        story.cluster.block_http("c1")
        story.watch_until(24)

    expected = {"NomadAgentNotLive c1": Once(6, 12, ends_within=4), "NomadClientsUnreachable": Once(23, 24)}
    assert not deviations(alert_minutes(story.scrapes().steady), expected)


@pytest.fixture(scope="module")
def long_doubt():
    """Return the scrapes of two broken jobs, of which db is repaired just as its client falls silent for 22 minutes.

    The other job is removed while no exporter runs. A third job breaks and is repaired later.
    """
    gone = replace(DB, key=Key("default", "gone"))
    later = replace(DB, key=Key("default", "later"))
    with slow_story(clients=1, minutes=20) as story:
        jobs = story.cluster.jobs_of(SERVER)
        for spec in (DB, gone, later):
            jobs.run(spec)
        story.start("steady")
        story.start("first")
        story.watch_until(1)
        behave(DB.key, Behavior.EXITS)(jobs)
        behave(gone.key, Behavior.EXITS)(jobs)
        story.watch_until(4)
        story.cluster.block_http("c1")
        story.watch(0.75)
        jobs.purge(DB.key)
        jobs.run(DB)
        story.watch_until(8)
        story.exporters["first"].stop(is_target=False)
        jobs.purge(gone.key)
        story.start("restarted")
        story.watch_until(12)
        behave(later.key, Behavior.EXITS)(jobs)
        story.watch_until(16)
        jobs.purge(later.key)
        story.watch_until(35)
    return story.scrapes()


@pytest.mark.parametrize(("watcher", "proven_at"), [("steady", 25), ("restarted", 29), ("moved", 29)])
def test_long_doubt_about_a_client_holds_only_the_alerts_of_its_jobs(long_doubt, watcher, proven_at):
    scrapes = {
        "steady": long_doubt.steady,
        "restarted": restart(long_doubt.first, long_doubt.restarted),
        "moved": move(long_doubt.first, long_doubt.restarted),
    }

    expected = {
        "NomadJobDown db": Once(3, proven_at, ends_within=4),
        "NomadJobDown gone": Once(3, 8, ends_within=4),
        "NomadJobDown later": Once(15, 16),
    }
    assert not deviations(about_jobs(alert_minutes(scrapes[watcher])), expected)
