"""Agents of two clusters have one name: no answer about one of them is taken for that of the other."""

from __future__ import annotations

from dataclasses import replace

import pytest
from msgspec import structs

from nomad_exporter.agents.metrics.render import render_agent
from nomad_exporter.agents.store import Store
from nomad_exporter.nomad.failures import FailureReason
from nomad_exporter.nomad.sources import HEALTH, SELF, SOURCES
from nomad_exporter.web.scrape import scrape_key
from tests.support.answers import agent
from tests.support.pages import NOW, app_state_of, failed, get, handle, recorded
from tests.support.scraping import lines_of

SITUATIONS = {
    ("lab", "s1"): "no-leader/s3-follower",
    ("prod", "s1"): "healthy/s1-follower",
    ("prod", "s2"): "healthy/s2-leader",
    ("prod", "s3"): "healthy/s3-follower",
}


@pytest.fixture(scope="module")
def ask():
    agents = [replace(agent(name), cluster=cluster) for cluster, name in SITUATIONS]
    store = Store(agents, render_agent)
    store.record_activity(NOW)
    for each in agents * 2:
        for source in SOURCES:
            store.record(each, recorded(source, f"2.0.5/{SITUATIONS[each.key]}"))
    return lambda target, **headers: handle(app_state_of(store), get(target, **headers), NOW)


@pytest.mark.parametrize("path", ["/", "/metrics", "/health", "/health/live", "/health/ready", "/health/quorum"])
def test_shared_name_needs_its_cluster(ask, path):
    statuses = {"s1": 400, "s1&cluster=prod": 200, "s2": 200, "s2&cluster=lab": 404}

    assert {query: ask(f"{path}?agent={query}").status_code for query in statuses} == statuses
    assert b"&cluster=NAME (known: lab, prod)" in ask(f"{path}?agent=s1").body


def test_server_is_not_safe_to_stop_because_its_namesake_is(ask):
    page = lines_of(ask("/metrics").body)

    assert ask("/health/quorum?agent=s1&cluster=lab").status_code == 503
    assert 'nomad_agent_safe_to_stop{agent="s1",nomad_cluster="lab"} 0' in page
    assert 'nomad_agent_safe_to_stop{agent="s1",nomad_cluster="prod"} 1' in page


def test_reports_and_links_name_the_cluster(ask):
    assert b"Not ready: lab/s1" in ask("/health/ready?cluster=lab&cluster=prod").body
    assert b"OK prod/s1 ready" in ask("/").body
    assert b'href="./?agent=s1&amp;cluster=lab&amp;region=global"' in ask("/", accept="text/html").body


def test_scrapes_of_namesakes_share_no_response():
    assert scrape_key(get("/metrics?agent=s1&cluster=lab")) != scrape_key(get("/metrics?agent=s1&cluster=prod"))


def test_agents_that_were_checked_only_in_part_are_named_with_their_cluster():
    agents = [replace(agent("s1"), cluster=cluster) for cluster in ("lab", "prod")]
    store = Store(agents, render_agent)
    for each in agents:
        for source in SOURCES:
            store.record(each, recorded(source, "2.0.5/healthy/s1-follower"))
    later = NOW + 60
    for each in agents:
        store.record(each, structs.replace(recorded(HEALTH, "2.0.5/healthy/s1-follower"), began=later))
        store.record(each, structs.replace(failed(SELF, FailureReason.UNAUTHORIZED), began=later))

    assert (
        b"health check only: lab/s1, prod/s1."
        in handle(app_state_of(store), get("/health/ready?cluster=lab&cluster=prod"), later).body
    )
