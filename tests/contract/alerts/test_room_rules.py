"""A region without room for the loss of a client, from real exporters in simulated time."""

import re

import pytest

from nomad_sim.faults import inject_job_fault
from nomad_sim.model.jobs.catalogue import DATABASE
from tests.simulation.stories import SERVER, Once, Story, alert_minutes, deviations, pair, restart
from tests.simulation.watched import discovering, machines

pytestmark = [
    pytest.mark.slow,
    pytest.mark.no_cover,  # Coverage does not follow greenlets.
]

CRITICAL = {**discovering(), "verdict": {"critical_jobs": [str(DATABASE.key)]}}

ALERT = "NomadNoRoomForLoss"


def full_story():
    """Return a story in which each of three clients has an allocation that fits on no other client."""
    story = Story(machines(servers=1, clients=3), discovering())
    story.cluster.jobs_of(SERVER).run(DATABASE.with_groups(count=3))
    story.watch(1)
    return story


def values_of(series, page):
    return [float(value) for value in re.findall(rf"(?m)^{series}.* (\S+)$", page)]


def test_pages_and_gauge_show_the_shortage_and_nothing_is_wrong():
    with full_story() as story:
        story.start("plain")
        get = story.exporters["plain"].get_page
        assert values_of("nomad_cluster_indispensable_clients", get("/metrics")) == []

        story.watch(2)

        assert values_of("nomad_cluster_indispensable_clients", get("/metrics")) == [3]
        assert get("/health/problems")
        assert get("/").startswith("Status: ok")
        assert "If c1 is lost" in get("/")
        assert "shop/database (needs at least 9000 MB of memory)" in get("/?job=database")
        assert "If c3 is lost" in get("/?agent=c3")
        assert "is lost" not in get("/?job=web") + get("/?agent=s1")


@pytest.mark.ci
@pytest.mark.parametrize(("is_changing", "reads"), [(False, 1), (True, 3)])
def test_region_is_read_only_after_a_change_and_at_most_every_15_minutes(is_changing, reads):
    with full_story() as story:
        if not is_changing:
            inject_job_fault(story.cluster, "disable-schedule")
            story.watch(2)
        story.start("plain")
        story.watch(44)

        page = story.exporters["plain"].get_page("/metrics")
        assert values_of('nomad_exporter_polls_total{.*source="room"', page) == [reads]


RESTART = 77
REPAIR = 80
END = 100


@pytest.fixture(scope="module")
def lasting():
    """Return the scrapes of a shortage that lasts through a deployment, a drain and a lost client."""
    with full_story() as story:
        story.start("critical", CRITICAL)
        story.watch_until(15)
        inject_job_fault(story.cluster, "deploy-canary")
        story.watch_until(20)
        inject_job_fault(story.cluster, "promote")
        story.watch_until(30)
        story.cluster.drain("c1")
        story.watch_until(36)
        story.cluster.set_eligibility("c1", True)
        story.watch_until(45)
        story.cluster.kill("c2")
        story.watch_until(56)
        story.cluster.start("c2")
        story.watch_until(RESTART)
        story.start("restarted", CRITICAL)
        story.watch_until(REPAIR)
        story.cluster.jobs_of(SERVER).run(DATABASE.with_groups(count=2))
        story.watch_until(END)
    return story.scrapes()


WATCHERS = {
    "one exporter": lambda of: of.critical,
    "restart": lambda of: restart(of.critical, of.restarted),
    "pair": lambda of: pair(of.critical, restart(of.critical, of.restarted)),
}


@pytest.mark.ci
@pytest.mark.parametrize("watcher", WATCHERS.values(), ids=WATCHERS)
def test_lasting_shortage_of_a_critical_job_is_one_warning_after_an_hour(lasting, watcher):
    minutes = alert_minutes(watcher(lasting))

    assert deviations({ALERT: minutes[ALERT]}, {ALERT: Once(RESTART - 1, REPAIR, ends_within=19)}) == {}
    assert minutes[ALERT][0].start > 60


@pytest.mark.ci
def test_new_exporter_words_the_alert_that_prometheus_holds(lasting):
    [text] = re.findall(r"(?m)^nomad_alert_text.*", lasting.restarted[1].body)

    assert "shop/database" in text


@pytest.mark.ci
def test_deployment_drain_and_lost_client_do_not_change_the_result(lasting):
    gauges = [values_of("nomad_cluster_indispensable_clients", scrape.body) for scrape in lasting.critical]

    assert gauges[1 : REPAIR - 1] == [[3]] * (REPAIR - 2)
    assert gauges[-1] == [0]
