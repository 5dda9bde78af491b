"""The control page in a browser."""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import replace
from html.parser import HTMLParser
from pathlib import Path
from typing import Any

import pytest

from nomad_sim.certificates import CertificateFiles
from nomad_sim.headline import Headline
from nomad_sim.incidents.catalogue import INCIDENTS
from nomad_sim.incidents.observer import Observation
from nomad_sim.incidents.roles import assign_roles
from nomad_sim.incidents.runner import Progress
from nomad_sim.incidents.scenario import Incident, SampleExpectation, Step
from nomad_sim.layout import setups
from nomad_sim.model.agents import Agent
from nomad_sim.model.cluster import Cluster
from nomad_sim.model.timing import Timing
from nomad_sim.options import Options
from nomad_sim.page import TABS, Choices, View, parse_choices, render_page
from tests.support.clusters import calm_cluster

KILLED = INCIDENTS["leader-killed"]


PROGRESS = Progress(KILLED, assign_roles(calm_cluster(3, clients=1).world.agents), 1)


def agents() -> Sequence[Agent]:
    return tuple(calm_cluster(3, clients=1).world.agents.values())


def view(**changes: Any) -> View:
    default = View(agents=agents(), incidents=[(KILLED, "")], exporter="http://127.0.0.1:9441")
    return replace(default, **changes)


def page_of(tab: str = "agents", **changes: Any) -> str:
    """Return a tab with these changes of the data."""
    return render_page(view(choices=Choices(tab), **changes))[0]


def actions(page: str) -> list[str]:
    """Return the paths of the buttons."""
    return re.findall(r'<form method="post" action="([^"?]+)[^"]*"><button', page)


class BalancedParser(HTMLParser):
    """A parser that fails if a tag is closed that is not open."""

    def __init__(self) -> None:
        super().__init__()
        self.open: list[str] = []

    def handle_starttag(self, tag: str, attrs: object) -> None:
        if tag not in ("meta", "link", "br"):
            self.open.append(tag)

    def handle_endtag(self, tag: str) -> None:
        assert self.open.pop() == tag


@pytest.mark.parametrize("tab", TABS)
def test_tags_are_balanced(tab: str) -> None:
    parser = BalancedParser()
    parser.feed(page_of(tab, notice="no", progress=PROGRESS))

    assert not parser.open


def test_agents_have_buttons_for_available_faults() -> None:
    found = actions(page_of())

    assert "/s1.global/kill" in found
    assert "/s1.global/start" not in found
    assert "/s1.global/leave" in found
    assert "/c1/leave" not in found
    assert "/c1/expire-certificate" not in found


def test_agent_has_either_partition_or_heal_button() -> None:
    found = actions(page_of(partitioned=frozenset({"c1"})))

    assert {"/c1/heal", "/s1.global/partition"} <= set(found)
    assert not {"/c1/partition", "/s1.global/heal"} & set(found)


def test_page_without_exporter_has_no_links_to_it() -> None:
    page = page_of(exporter="")

    assert "/metrics" not in page
    assert "health/live" not in page


def test_exporter_links_include_region_if_there_are_several(tmp_path: Path) -> None:
    agent_setups = setups(Options(port=20000, regions=2, servers=1, clients=1, tls=True), CertificateFiles(tmp_path))
    cluster = Cluster(agent_setups, Timing(), 1, 0.0)
    page = page_of(agents=tuple(cluster.world.agents.values()))

    assert "live?agent=s1.east" in page
    assert "https://127.0.0.1:20000/v1/agent/self" in page
    assert "/s1.west/expire-certificate" in actions(page)


def test_page_shows_when_each_expectation_was_met() -> None:
    sample = SampleExpectation("up")
    observations = [Observation(("c1",), sample, "ready: no", 23.4), Observation(("s1", "s2"), sample, "up 1")]
    page = page_of("incidents", progress=PROGRESS, observations=observations)
    text = " ".join(re.sub("<[^>]*>", "", page).split())

    assert "Expected of the exporter: +23 s ✓ c1 ready: no … s1, s2 up 1 Next step" in text
    assert "up 1" not in page_of("", progress=PROGRESS, observations=observations)


def test_reload_can_be_switched_off() -> None:
    page, headers = render_page(view(choices=Choices(has_refresh=False)))

    assert "refresh" not in headers
    assert 'action="/c1/kill?refresh=off"' in page
    assert "may be out of date" in page
    assert "<script" not in page
    assert render_page(view())[1]["refresh"] == "3; url=/"


def test_error_leads_back_to_the_tab_instead_of_being_refreshed() -> None:
    page, headers = render_page(view(notice="no", choices=Choices("jobs")))

    assert "<script" not in page
    assert headers["refresh"] == "15; url=/?tab=jobs"


def test_unsuitable_incident_shows_requirements() -> None:
    page = page_of("incidents", incidents=[(KILLED, "ACLs (--acl)")])

    assert "requires ACLs (--acl)" in page
    assert not [found for found in actions(page) if "incidents" in found]


@pytest.mark.parametrize("changes", [{"is_running": True}, {"progress": replace(PROGRESS, steps_done=3)}])
def test_running_or_complete_incident_has_no_next_step(changes: dict[str, Any]) -> None:
    page = page_of(**{"progress": PROGRESS, "incidents": [], **changes})

    assert not [found for found in actions(page) if "incidents" in found]


def test_text_is_escaped() -> None:
    evil = Incident("a<b", "<i>.", (Step("<u>."),))
    headline = Headline("ok", "<b>", "<i>")
    page = page_of("incidents", headline=headline, notice="<b>", incidents=[(evil, "")], progress=Progress(evil, {}, 1))

    assert not re.findall(r"<[biu]>", page)


def test_page_renders_without_agents() -> None:
    assert "<caption>Agents</caption>" in page_of(agents=())


def test_first_tab_offers_no_fault_without_its_target() -> None:
    assert actions(page_of("", agents=())) == ["/repair"]


def test_unknown_choices_are_dropped() -> None:
    assert parse_choices("tab=%0d%0aother&refresh=1&more").query == ""
