"""The values of an agent on its page, and the addresses to scrape and to probe."""

from dataclasses import replace

import pytest

from nomad_exporter.nomad.failures import FailureReason
from nomad_exporter.nomad.sources import AUTOPILOT, HEALTH, SELF
from nomad_exporter.web.status.facts import agent_stats
from tests.support.html_pages import html_of, text_of
from tests.support.pages import NOW, app_state_of, failed, fleet, get, handle, recorded, store_of

LEADER = [recorded(source, "2.0.5/healthy/s2-leader") for source in (HEALTH, SELF)]


def stats_of(*readings, age=0):
    return agent_stats(store_of(*readings).get("a1").snapshot, NOW + age, max_age=60)


def test_agent_has_the_groups_of_its_role():
    assert list(stats_of(*LEADER)) == ["Raft", "Serf", "Runtime"]
    assert list(stats_of(recorded(SELF, "2.0.5/healthy/c1-client"))) == ["Client", "Runtime"]


def test_outdated_values_are_not_shown():
    assert stats_of(*LEADER, failed(SELF)) == {}
    assert stats_of(*LEADER, age=61) == {}


@pytest.mark.parametrize("target", ["/", "/?agent=a1"])
def test_page_of_the_only_agent_has_its_values_and_addresses(target):
    app_state = app_state_of(store_of(*LEADER))
    text = " ".join(handle(app_state, get(target), NOW).body.decode().replace(":", "").split())

    for words in ("Raft State Leader", "Serf Members 3", "Metrics /metrics ", "Live /health/live "):
        assert words in text
        assert words in text_of(html_of(app_state, target))


@pytest.mark.parametrize("target", ["/", "/?agent=a1"])
def test_addresses_begin_with_the_base_url(target):
    app_state = replace(app_state_of(store_of(*LEADER)), base_url="https://example.org/nomad")

    assert b" https://example.org/nomad/metrics\n" in handle(app_state, get(target), NOW).body
    assert "Metrics https://example.org/nomad/metrics " in text_of(html_of(app_state, target))


@pytest.mark.parametrize("target", ["/", "/?agent=a1"])
def test_values_come_before_the_notices(target):
    text = text_of(html_of(app_state_of(store_of(*LEADER, failed(AUTOPILOT, FailureReason.DECODE))), target))

    assert text.index("Raft State") < text.index("Details of a1") < text.index("Notices")


def test_addresses_select_the_agent_among_several():
    assert b" /health/live?agent=a2\n" in handle(app_state_of(fleet("a1", "a2")), get("/?agent=a2"), NOW).body
