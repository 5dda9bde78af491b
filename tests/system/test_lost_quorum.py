"""One incident with every real part: the demo loses its quorum, and Alertmanager and a browser show that.

The polls and the scrapes have timeouts of several seconds, so a busy machine only delays the result.
"""

from __future__ import annotations

import pytest

from nomad_sim.alerts import SPEED_VARIABLE, production_rules, speed_up
from tests.support import prometheus
from tests.support.alertmanager import running_alertmanager
from tests.support.browser import NARROW, WIDE, browser, opened
from tests.support.demo import running_demo
from tests.support.exporter import running
from tests.support.waiting import LONG_INTERVAL, eventually, eventually_equal

pytestmark = pytest.mark.slow

SPEED = 10
"""How much faster the alerts are than in production."""

SCRAPE_INTERVAL = "3s"
"""30 seconds in production."""

LONGEST = 120.0
"""The maximum seconds until the alerts fire. They take 25 on an idle machine."""


@pytest.fixture(scope="module")
def demo():
    with running_demo("--acl", "--tls") as started:
        yield started


@pytest.fixture(scope="module")
def alertmanager(tmp_path_factory):
    with running_alertmanager(tmp_path_factory.mktemp("alertmanager")) as started:
        yield started


@pytest.fixture(scope="module")
def lost_quorum(demo, alertmanager, tmp_path_factory):
    """Kill two servers while Prometheus watches, and yield when the alerts about that are firing."""
    folder = tmp_path_factory.mktemp("prometheus")
    rules = speed_up(production_rules(), SPEED)
    with (
        running("--config.file", str(demo.config_file), env={SPEED_VARIABLE: str(SPEED)}) as exporter,
        prometheus.scraping([exporter.url], folder, rules, SCRAPE_INTERVAL, alertmanager.url) as watching,
    ):
        eventually(lambda: watching.query("nomad_cluster_failure_tolerance == 1"), LONGEST, LONG_INTERVAL)
        assert watching.firing_names() == set()
        assert demo.run_incident("quorum-lost/1").ok
        eventually(lambda: watching.firing_names() >= {"NomadQuorumLost", "NomadAgentNotLive"}, LONGEST, LONG_INTERVAL)
        yield


def test_alertmanager_pages_once(lost_quorum, alertmanager):
    def pages():
        return [alert["alertname"] for alert in alertmanager.active() if alert["severity"] == "critical"]

    eventually(lambda: "NomadAgentNotLive" in {alert["alertname"] for alert in alertmanager.active()})
    eventually_equal(pages, ["NomadQuorumLost"])
    assert alertmanager.inhibited() == []


def test_status_page_names_the_dead_servers_and_is_accessible(lost_quorum, demo):
    url = f"{demo.exporter}/?refresh=off"
    news = "✖ Cluster demo/global has no quorum that the exporter can see"
    with browser() as chromium:
        for width, scheme in ((WIDE, "light"), (NARROW, "dark")):
            with opened(chromium, url, width, scheme) as page:
                banner = page.page.locator(".banner:visible").inner_text()
                assert " ".join(banner.split()) == f"{news} Cause: s1, s2 do not respond."
                assert page.page.title() == news
                assert page.accessibility_problems() == []
                assert (page.requests, page.console) == ([url], [])
                assert page.width <= width
