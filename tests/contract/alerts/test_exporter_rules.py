"""The alerts about the exporter itself: one of a pair is a warning, and the last one of a cluster pages."""

from __future__ import annotations

import base64
import json
import re
import shlex
from collections.abc import Mapping
from unittest.mock import patch

import pytest

from nomad_exporter.app.exporter import ReloadError
from nomad_exporter.problems.recorder import Recorder
from nomad_sim.api.acl import MANAGEMENT, Acl
from tests.simulation.faults import killed, stalled
from tests.simulation.lasting import (
    DISCOVERED,
    FEDERATED,
    LISTED,
    S1,
    S2,
    SECURED,
    SERVERS,
    START,
    Site,
    alerts_of,
    healthy,
    observe,
)
from tests.simulation.scrapes import Scrapes
from tests.simulation.watched import WatchedCluster, discovering, listing, machines
from tests.support.rule_tests import KEPT_LABELS
from tests.support.sim_requests import MONITOR
from tests.support.staleness import Markers

pytestmark = [
    pytest.mark.ci,
    pytest.mark.slow,
    pytest.mark.no_cover,  # Coverage does not follow greenlets.
]

END = START + 13
AFTER_START = range(START + 1, END + 1)

DOWN = {"NomadExporterDown e1:9441": 11}
ALL_DOWN = {"NomadExporterDown critical": 6}
LAST_OF_PROD = {"NomadExporterDown prod critical": 6}


def exporter(instance: str = "e1:9441", cluster: str = "prod", site: Site = LISTED, until: int = END) -> Scrapes:
    return healthy(site, until).labelled(instance=instance).renamed("nomad_cluster", "default", cluster)


def partner() -> Scrapes:
    return exporter("e2:9441", "default")


def assert_lasting(
    scrapes: Scrapes, delays: Mapping[str, int], until: int = END, markers: Markers = Markers.LATE
) -> None:
    """Check that only these alerts fire, from some minutes after ``START`` on. Prometheus 3 can be a minute earlier."""
    alerts = alerts_of(scrapes, until, markers)
    assert {alert: span.last for alert, span in alerts.items()} == dict.fromkeys(delays, until)
    for alert, delay in delays.items():
        assert delay - 1 <= alerts[alert].first - START <= delay, alert


def assert_prod_is_missed(scrapes: Scrapes, markers: Markers) -> None:
    """Check the page for a removed target. Without a prompt marker, its last scrape counts for one more evaluation."""
    delay = 6 if markers is Markers.PROMPT else 7
    assert_lasting(scrapes, dict.fromkeys(LAST_OF_PROD, delay), markers=markers)


def test_vanished_exporter_pages(markers):
    assert_lasting(exporter().until(START), ALL_DOWN, until=60, markers=markers)


def test_last_exporter_pages():
    assert_lasting(exporter().failing(AFTER_START), ALL_DOWN | DOWN)


def test_one_exporter_of_a_pair_is_a_warning():
    assert_lasting(exporter().failing(AFTER_START) + exporter("e2:9441"), DOWN)


def test_removed_exporter_of_a_pair_is_not_missed(markers):
    assert_lasting(exporter().until(START) + exporter("e2:9441"), {}, markers=markers)


def test_vanished_exporter_pages_although_another_cluster_has_one(markers):
    assert_prod_is_missed(exporter().until(START) + exporter("e2:9441", "staging"), markers)


def test_last_exporter_pages_although_another_cluster_has_one():
    assert_lasting(exporter().failing(AFTER_START) + exporter("e2:9441", "staging"), LAST_OF_PROD | DOWN)


def test_exporter_that_dies_while_prometheus_restarts_pages_although_another_cluster_has_one():
    scrapes = exporter().failing(AFTER_START) + exporter("e2:9441", "staging")

    assert_lasting(scrapes.with_prometheus_restarts({START + 1}), {"NomadExporterDown prod critical": 7} | DOWN)


def test_last_exporter_pages_although_another_site_has_one_at_the_same_address():
    east = exporter().failing(AFTER_START).labelled(cluster="east")
    west = exporter(cluster="staging").labelled(cluster="west")

    assert_lasting(east + west, {"NomadExporterDown east prod critical": 6, "NomadExporterDown east e1:9441": 11})


def test_loss_of_all_exporters_of_two_clusters_is_one_page(markers):
    assert_lasting((exporter() + exporter("e2:9441", "staging")).until(START), ALL_DOWN, markers=markers)


@pytest.mark.full
def test_page_about_a_lost_exporter_lasts_for_a_whole_day():
    page = alerts_of(exporter().until(START), 24 * 60 + 15)["NomadExporterDown critical"]

    assert page.last - page.first >= 24 * 60


def test_loss_of_the_exporters_of_one_region_pages_although_another_region_keeps_its_exporter():
    west = exporter("west:9441", site=Site(FEDERATED.setups, listing(FEDERATED.setups[-1:])))
    others = exporter(site=Site(FEDERATED.setups, LISTED.config))

    assert_lasting(west.until(START) + others, {"NomadServerExportersDown prod servers west critical": 7})


# Planned changes. Until ``CHANGE``, the exporter e1 monitors the cluster prod.

CHANGE = START + 2


def with_clusters(instance: str, *clusters: str) -> Scrapes:
    return sum((exporter(instance, cluster) for cluster in clusters), Scrapes())


@pytest.mark.parametrize("instance", ["e1:9441", "new:9441"])
def test_exporter_that_is_away_for_three_minutes_is_not_missed(instance, markers):
    assert_lasting(exporter().until(CHANGE) + exporter(instance).since(CHANGE + 4), {}, markers=markers)


@pytest.mark.parametrize(
    ("before", "after"), [(["prod"], ["live"]), (["prod", "staging"], ["staging"])], ids=["renamed", "removed"]
)
def test_cluster_that_has_left_the_configuration_is_not_missed(before, after, markers):
    earlier = with_clusters("e1:9441", *before).until(CHANGE)
    scrapes = earlier + with_clusters("e1:9441", *after).since(CHANGE + 1)
    if markers is Markers.NEVER:
        # If the target stays, only a restart keeps Prometheus from writing markers.
        scrapes = scrapes.with_prometheus_restarts({CHANGE + 1})

    assert_lasting(scrapes, {}, markers=markers)


@pytest.mark.parametrize(
    ("change", "page"),
    [({"job": "renamed"}, "NomadExporterDown critical"), ({"instance": "new:9441"}, "NomadExporterDown prod critical")],
    ids=["scrape job", "cluster of an exporter that moves"],
)
def test_new_name_that_looks_like_a_loss_pages_once(change, page):
    scrapes = exporter().until(CHANGE) + exporter(cluster="live").since(CHANGE + 1).labelled(**change)

    assert set(alerts_of(scrapes)) == {page}


def test_new_pod_for_another_cluster_does_not_replace_a_vanished_exporter(markers):
    staging = exporter("e2:9441", "staging").until(CHANGE) + exporter("new:9441", "staging").since(CHANGE + 1)

    assert set(alerts_of(exporter().until(CHANGE) + staging, markers=markers)) == set(LAST_OF_PROD)


def test_new_cluster_does_not_replace_an_exporter_whose_scrapes_fail():
    assert_lasting(exporter().failing(AFTER_START) + exporter("new:9441", "lab").since(START + 1), LAST_OF_PROD | DOWN)


@pytest.mark.parametrize("added", [START - 2, START + 2])
def test_new_cluster_with_other_servers_does_not_replace_a_vanished_exporter(added, markers):
    assert_prod_is_missed(exporter().until(START) + exporter("new:9441", "lab").since(added), markers)


def test_exporter_that_shares_one_cluster_does_not_replace_a_vanished_exporter_even_as_a_new_pod(markers):
    staging = exporter("e2:9441", "staging").until(START) + exporter("new:9441", "staging").since(START + 1)

    assert_prod_is_missed(with_clusters("e1:9441", "prod", "staging").until(START) + staging, markers)


def test_exporter_of_the_same_servers_on_the_same_machine_does_not_replace_a_vanished_exporter(markers):
    assert_lasting(exporter().until(START) + exporter().labelled(job="nodes"), ALL_DOWN, markers=markers)


def test_new_scrape_job_does_not_replace_an_exporter_whose_scrapes_fail():
    assert_lasting(exporter().failing(AFTER_START) + exporter().since(START).labelled(job="new"), ALL_DOWN | DOWN)


@pytest.mark.parametrize("added", [START - 1, START + 7])
def test_new_scrape_job_on_the_servers_does_not_replace_a_vanished_exporter(added, markers):
    assert_lasting(
        exporter().until(START) + exporter("s1:9441").since(added).labelled(job="nodes"), ALL_DOWN, markers=markers
    )


@pytest.mark.parametrize("cluster", ["", "prod"])
def test_page_gives_the_silence_for_a_change_that_looks_like_a_loss(cluster):
    other = exporter("e2:9441", "staging") if cluster else Scrapes()
    scrapes = (exporter().until(START) + other).labelled(job="it's nomad")

    [(_, texts)] = scrapes.texts(["NomadExporterDown"], END)

    command = shlex.split(texts["description"].split("`")[-2])
    assert command[:3] == ["amtool", "silence", "add"]
    assert command[-3:] == ["alertname=NomadExporterDown", 'job="it\'s nomad"', f'nomad_cluster="{cluster}"']


def test_page_has_no_link_while_no_exporter_serves_the_runbooks():
    [(_, texts)] = exporter().until(START).texts(["NomadExporterDown"], END)

    assert not texts.get("runbook_url")


# Exporters that cannot alert.


def test_stalled_exporter_pages_unless_its_partner_works():
    scrapes = observe(LISTED, END - START, stalled(*SERVERS))
    warning = {"NomadExporterStalled e1:9441": 6}
    page = {"NomadExporterStalled critical": 6}

    assert_lasting(scrapes.failing({END - 2}), warning | page)
    assert_lasting(scrapes + partner(), warning)
    assert_lasting(scrapes + exporter("e2:9441", "staging"), warning | page)
    assert_lasting(scrapes + scrapes.labelled(instance="e2"), warning | page | {"NomadExporterStalled e2": 6})


def test_page_about_a_stalled_exporter_ends_when_it_polls_again():
    with WatchedCluster(LISTED.setups) as watched:
        running = watched.start_exporter(LISTED.config)
        watched.watch(START)
        with stalled(*SERVERS)(watched):
            watched.watch(8)
        repair = watched.minute
        watched.watch(5)

    assert repair <= alerts_of(running.scrapes)["NomadExporterStalled critical"].last < repair + 2


@pytest.mark.full
def test_stalled_exporter_pages_although_its_partner_runs_without_agents():
    without_agents = observe(DISCOVERED, END, killed(S1), start=0).labelled(instance="e2:9441")

    alerts = alerts_of(observe(LISTED, END - START, stalled(*SERVERS)) + without_agents)

    assert alerts["NomadExporterStalled critical"].last == END


@pytest.mark.full
def test_stalled_polls_of_one_agent_are_a_warning():
    assert_lasting(observe(LISTED, END - START, stalled(S2)), {"NomadExporterStalled e1:9441": 6})


@pytest.mark.full
def test_stalled_search_for_problems_pages_unless_a_partner_works():
    scrapes = observe(LISTED, END - START, lambda _: patch.object(Recorder, "step"))

    assert_lasting(scrapes, {"NomadExporterStalled e1:9441": 3, "NomadExporterStalled critical": 3})
    assert_lasting(scrapes + partner(), {"NomadExporterStalled e1:9441": 3})


def test_prometheus_that_drops_the_metrics_of_alerts_pages_while_the_cluster_is_healthy():
    scrapes = exporter().since(START).without("nomad_alert_")

    assert_lasting(scrapes, {"NomadExporterStalled critical": 2, "NomadExporterStalled e1:9441": 2})


@pytest.mark.parametrize("label", KEPT_LABELS)
def test_prometheus_that_drops_a_label_of_alerts_pages_while_the_cluster_is_healthy(label):
    dropped = re.compile(rf'\b{label}="[^"]*",?')
    scrapes = Scrapes(each._replace(body=dropped.sub("", each.body)) for each in exporter().since(START))

    assert_lasting(scrapes, {"NomadExporterStalled critical": 2, "NomadExporterStalled e1:9441": 2})


def test_exporter_that_is_older_than_the_rules_pages_as_stalled_and_raises_nothing_else():
    outage = observe(LISTED, END - START, killed(S1, S2))
    without_ids = Scrapes(each._replace(body=re.sub(r',id="\w+"|(?<={)id="\w+",?', "", each.body)) for each in outage)

    scrapes = without_ids.without("nomad_alert_(text|premise|watch)")

    assert set(alerts_of(scrapes)) == {"NomadExporterStalled critical", "NomadExporterStalled e1:9441"}


def restarting(minutes: float, times: int, *, is_moving: bool = False) -> Scrapes:
    """Return the scrapes of an exporter of a healthy server, which restarts again and again after ``START``."""
    setups = machines(servers=1, clients=0)
    with WatchedCluster(setups) as watched:
        running = watched.start_exporter(listing(setups))
        watched.watch(START)
        for number in range(times):
            running.start(f"pod-{number}:9441" if is_moving else "")
            watched.watch(minutes)
    return running.scrapes


@pytest.mark.parametrize("is_moving", [False, True], ids=["same address", "new addresses"])
def test_exporter_that_restarts_too_often_for_a_critical_alert_pages(is_moving):
    page = alerts_of(restarting(1.5, 12, is_moving=is_moving))["NomadExporterStalled critical"]

    assert (page.first <= START + 11, page.last) == (True, START + 18)


@pytest.mark.parametrize(
    ("minutes", "times", "alerts"), [(10, 5, {"NomadExporterStalled e1:9441"}), (25, 2, set()), (1.5, 4, set())]
)
def test_exporter_that_restarts_too_often_for_the_long_waits_is_a_warning(minutes, times, alerts):
    assert set(alerts_of(restarting(minutes, times))) == alerts


def test_new_pod_does_not_end_the_page_about_dropped_metrics(markers):
    scrapes = (exporter().until(8) + exporter("new:9441").since(11)).without("nomad_alert_")

    assert alerts_of(scrapes, markers=markers)["NomadExporterStalled critical"].last == END


def test_failed_reload_is_a_warning_that_ends_with_its_exporter():
    with WatchedCluster(LISTED.setups) as watched:
        running = watched.start_exporter(LISTED.config)
        watched.watch(START)
        running.config = {"agents": "none"}
        with pytest.raises(ReloadError):
            running.process.reload()
        watched.watch(6)

    [(alert, span)] = alerts_of(running.scrapes.failing({START + 4}) + partner()).items()

    assert (alert, span.first) == ("NomadExporterReloadFailed e1:9441", START + 3)
    assert watched.minute <= span.last <= watched.minute + 3


@pytest.mark.full
@pytest.mark.parametrize("setting", ["token_file", "jobs_token_file"])
def test_token_near_its_end_is_one_warning_until_it_is_replaced(tmp_path, setting):
    claims = json.dumps({"iat": -88 * 86400, "exp": 2 * 86400})
    identity = f"header.{base64.urlsafe_b64encode(claims.encode()).decode().rstrip('=')}.signature"
    files = {name: tmp_path / name for name in ("token_file", "jobs_token_file")}
    for file in files.values():
        file.write_text(MONITOR)
    with WatchedCluster(SECURED.setups) as watched:
        watched.datacenter.api.acl = Acl({MONITOR: MANAGEMENT, identity: MANAGEMENT})
        running = watched.start_exporter({**discovering(), "defaults": {name: str(files[name]) for name in files}})
        watched.watch(START)
        files[setting].write_text(identity)
        watched.watch(4)
        running.stop()
        watched.watch(3)
        running.start()
        watched.watch(5)
        replaced = watched.minute
        files[setting].write_text(MONITOR)
        watched.watch(5)

    [(alert, span)] = alerts_of(running.scrapes).items()

    assert alert == "NomadExporterTokenExpiring"
    assert span.first <= START + 2
    assert replaced <= span.last < replaced + 4
