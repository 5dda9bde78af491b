"""The status page and the control page of the demo in a real browser, in the middle of an incident."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import pairwise
from pathlib import Path
from urllib.parse import quote

import pytest
from playwright.sync_api import Browser, Locator, Page, expect

from nomad_exporter.agents.judge.reasons import OUTAGE_RECOVERY_GUIDE
from nomad_exporter.jobs.judge.region import GapReason
from nomad_exporter.jobs.read.model import Capability
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.web.status.page import status
from nomad_sim.page import TABS
from tests.support.browser import NARROW, TABLET, WIDE, ColorScheme, browser, opened
from tests.support.demo import Demo, running_demo
from tests.support.exporter import running
from tests.support.node_lists import app_state_with_nodes, down, node, with_docker_down
from tests.support.pages import NOW, get
from tests.support.region_jobs import app_state_with, deploying, gap, given_up, read, service, unread
from tests.support.waiting import PATIENCE, eventually

pytestmark = pytest.mark.slow

LAPTOP_HEIGHT = 660
"""The pixels that a browser has for a page on a small laptop."""

OUTAGE = "Status: critical: Cluster demo/global has no quorum"

MARKUP = "<img src=x onerror=alert(1)>"


@pytest.fixture(scope="module")
def demo() -> Iterator[Demo]:
    """Run a cluster that has lost its quorum after the exporter had seen its voters, nodes and jobs."""
    with running_demo("--pace", "10") as started:
        # During the outage, the exporter can show only what it has read before.
        eventually(lambda: started.get(f"{started.exporter}/health/quorum").ok)
        eventually(lambda: started.get(f"{started.exporter}/health/jobs").ok)
        eventually(lambda: started.get(f"{started.exporter}/").text.startswith("Status: ok"))
        eventually(lambda: started.run_incident("quorum-lost/1").ok)  # Refused during an election.
        eventually(lambda: started.get(f"{started.exporter}/").text.startswith(OUTAGE))
        yield started


@pytest.fixture(scope="module")
def chromium() -> Iterator[Browser]:
    with browser() as started:
        yield started


def boxes(elements: Locator) -> list[dict[str, float]]:
    """Return where the elements are drawn, by ``top``, ``bottom`` and the other keys of a DOMRect."""
    return list(elements.evaluate_all("all => all.map(each => each.getBoundingClientRect().toJSON())"))


def labels(row: Locator) -> list[str]:
    """Return the label that is drawn before each visible cell, or ``none`` for a cell without a label."""
    contents = row.locator("td:visible").evaluate_all("all => all.map(td => getComputedStyle(td, '::before').content)")
    return [content.strip('"') for content in contents]


@pytest.mark.full
@pytest.mark.parametrize(("width", "scheme"), [(WIDE, "light"), (TABLET, "light"), (NARROW, "dark")])
@pytest.mark.parametrize("path", ["/", "/?agent=s1", "/?job=api", "/machines", "/reasons", "/runbooks"])
def test_page_is_accessible_fits_and_asks_for_nothing(
    demo: Demo, chromium: Browser, path: str, width: int, scheme: ColorScheme
) -> None:
    url = f"{demo.exporter}{path}"
    with opened(chromium, url, width, scheme) as page:
        assert page.accessibility_problems() == []
        assert (set(page.requests), page.console) == ({url}, [])
        assert page.width <= width


@pytest.mark.full
@pytest.mark.parametrize("path", ["/job", f"/?refresh={'9' * 200}"])
def test_error_page_is_accessible_and_fits(demo: Demo, chromium: Browser, path: str) -> None:
    with opened(chromium, f"{demo.exporter}{path}", NARROW) as page:
        assert page.accessibility_problems() == []
        assert page.width <= NARROW


def test_first_screen_of_a_phone_has_the_headline_the_tiles_and_the_first_problem(
    demo: Demo, chromium: Browser
) -> None:
    with opened(chromium, f"{demo.exporter}/?refresh=off", NARROW) as page:
        parts = [boxes(page.page.locator(selector))[0] for selector in ("h1", ".tiles", ".problem h3")]

        assert [part["top"] for part in parts] == sorted(part["top"] for part in parts)
        assert parts[-1]["bottom"] <= 640


def test_phone_breaks_no_word_in_a_tile(demo: Demo, chromium: Browser) -> None:
    eventually(lambda: "The state of jobs is unknown" in demo.get(f"{demo.exporter}/").text)
    with opened(chromium, f"{demo.exporter}/?refresh=off", NARROW) as page:
        expect(page.page.locator(".tile strong").last).to_have_text("Unknown")
        # Without the emergency break, a word that does not fit is wider than its paragraph.
        overflowing = page.page.locator(".tile p").evaluate_all(
            """all => all.filter(each => {
                each.style.overflowWrap = "normal";
                return each.scrollWidth > each.clientWidth;
            }).map(each => each.textContent)"""
        )

    assert overflowing == []


@pytest.mark.parametrize("name", ["Clusters", "Jobs", "Machines", "Recent changes"])
def test_phone_lets_no_cells_overlap(demo: Demo, chromium: Browser, name: str) -> None:
    with opened(chromium, f"{demo.exporter}/?refresh=off", NARROW) as page:
        cells = boxes(page.page.get_by_role("table", name=name).locator("th:visible, td:visible"))

    assert len(cells) > 1
    for cell, following in pairwise(cells):
        assert cell["bottom"] <= following["top"] or cell["right"] <= following["left"]


def test_phone_keeps_the_headers_of_the_table_of_alerts(demo: Demo, chromium: Browser) -> None:
    with opened(chromium, f"{demo.exporter}/runbooks", NARROW) as page:
        row = page.page.locator("tr", has_text="NomadQuorumLost")

        assert labels(row) == ["Alert", "Severity", "Fires after", "Resolves after", "Needs"]


@pytest.mark.parametrize("width", [WIDE, TABLET, NARROW])
def test_table_of_alerts_keeps_each_name_on_one_line(demo: Demo, chromium: Browser, width: int) -> None:
    with opened(chromium, f"{demo.exporter}/runbooks", width) as page:
        names = page.page.locator("td[data-label=Alert] code")

        assert set(names.evaluate_all("all => all.map(name => name.getClientRects().length)")) == {1}


def test_first_screen_of_a_laptop_has_the_whole_advice_about_the_outage(demo: Demo, chromium: Browser) -> None:
    with opened(chromium, f"{demo.exporter}/?refresh=off") as page:
        advice = page.page.get_by_role("region", name="Problems").locator("p", has_text="What to do:").first
        [box] = boxes(advice)

        assert advice.get_by_role("link", name="Runbook").get_attribute("href") == "runbooks#NomadQuorumLost"
        assert box["bottom"] <= LAPTOP_HEIGHT


def test_last_hour_has_a_text_alternative(demo: Demo, chromium: Browser) -> None:
    with opened(chromium, f"{demo.exporter}/?agent=s1") as page:
        [strip] = page.page.get_by_role("img").all()
        assert "Last hour: down" in (strip.text_content() or "")


def test_reader_follows_the_reason_to_its_remedy(demo: Demo, chromium: Browser) -> None:
    with opened(chromium, f"{demo.exporter}/") as page:
        page.page.get_by_role("link", name="quorum lost").first.click()

        assert page.page.url.endswith("/reasons#quorum_lost")
        assert page.page.locator(":target + dd + dd a").get_attribute("href") == OUTAGE_RECOVERY_GUIDE


@pytest.mark.parametrize("anchor", ["NomadQuorumLost", "nomadquorumlost"])
def test_link_of_an_alert_opens_its_runbook(demo: Demo, chromium: Browser, anchor: str) -> None:
    with opened(chromium, f"{demo.exporter}/runbooks#{anchor}") as page:
        assert page.page.locator(":target").inner_text() == "NomadQuorumLost"
        assert page.page.evaluate("document.querySelector(':target').getBoundingClientRect().top") < 100


def test_reader_without_javascript_finds_a_job_and_the_clients(demo: Demo, chromium: Browser) -> None:
    with chromium.new_context(java_script_enabled=False) as context:
        page = context.new_page()
        page.goto(f"{demo.exporter}/")
        page.get_by_role("link", name="Clients").click()
        assert page.locator("tbody th").all_inner_texts() == ["c1", "c2"]

        page.get_by_role("link", name="Status").click()
        page.get_by_role("searchbox").fill("PAY")
        page.get_by_role("button", name="Search").click()
        page.get_by_role("link", name="payments").click()

        assert page.get_by_role("heading", level=1).inner_text() == "shop/payments"


def test_refresh_keeps_what_the_reader_does_and_says_when_it_fails(demo: Demo, chromium: Browser) -> None:
    url = f"{demo.exporter}/?refresh=1"
    with opened(chromium, url) as opened_page:
        page = opened_page.page
        page.get_by_role("searchbox").fill("half a wor")
        page.locator("summary").click()
        shown_at = page.locator(".updated time").inner_text()
        expect(page.locator(".updated time")).not_to_have_text(shown_at, timeout=PATIENCE * 1000)
        assert page.locator("details").get_attribute("open") is not None

        page.route(url, lambda route: route.abort())
        expect(page.get_by_role("alert")).to_contain_text("could not be refreshed", timeout=PATIENCE * 1000)
        page.unroute(url)
        expect(page.get_by_role("alert")).to_have_count(0, timeout=PATIENCE * 1000)

        assert page.get_by_role("searchbox").input_value() == "half a wor"


def wait_for_refresh(page: Page) -> None:
    """Return when the content of the page has been refreshed."""
    page.locator("main").evaluate("main => main.classList.add('old')")
    expect(page.locator("main.old")).to_have_count(0, timeout=PATIENCE * 1000)


def test_refresh_keeps_the_focus_among_links_with_one_address(demo: Demo, chromium: Browser) -> None:
    with opened(chromium, f"{demo.exporter}/?refresh=1") as opened_page:
        page = opened_page.page
        machines = page.get_by_role("table", name="Machines")
        name = machines.get_by_role("link", name="s2")
        reason = machines.get_by_role("link", name="quorum lost").last
        for element in (name, reason, page.locator("summary")):
            element.focus()
            wait_for_refresh(page)
            expect(element).to_be_focused()


def test_control_page_keeps_the_focus_and_moves_it_to_no_other_button(demo: Demo, chromium: Browser) -> None:
    with opened(chromium, f"{demo.control}/?tab=agents") as opened_page:
        page = opened_page.page
        button = page.get_by_role("button", name="stop-docker c1")
        button.focus()
        wait_for_refresh(page)
        expect(button).to_be_focused()

        demo.do("c1", "stop-docker")
        expect(button).to_have_count(0, timeout=PATIENCE * 1000)
        demo.do("c1", "start-docker")

        expect(page.get_by_role("row", name="c1").locator(".buttons")).to_be_focused()
        assert opened_page.console == []


@pytest.mark.full
@pytest.mark.parametrize(("width", "scheme"), [(WIDE, "dark"), (NARROW, "light")])
@pytest.mark.parametrize("tab", TABS)
def test_control_page_is_accessible_fits_and_asks_for_nothing(
    demo: Demo, chromium: Browser, tab: str, width: int, scheme: ColorScheme
) -> None:
    url = f"{demo.control}/?tab={tab}&refresh=off"
    with opened(chromium, url, width, scheme) as page:
        assert page.accessibility_problems() == []
        assert (page.requests, page.console) == ([url], [])
        assert page.width <= width


def test_control_page_has_the_headline_and_the_repair_on_the_first_screen(demo: Demo, chromium: Browser) -> None:
    with opened(chromium, f"{demo.control}/?refresh=off", NARROW) as page:
        [repair] = boxes(page.page.get_by_role("button", name="Repair everything"))

        assert page.page.get_by_role("heading", name="critical Cluster demo/global").count() == 1
        assert repair["bottom"] <= 640


@pytest.mark.parametrize("tab", ["agents", "jobs"])
def test_phone_names_each_value_of_the_control_page(demo: Demo, chromium: Browser, tab: str) -> None:
    with opened(chromium, f"{demo.control}/?tab={tab}&refresh=off", NARROW) as page:
        table = page.page.locator("table").first

        assert labels(table.locator("tbody tr").first) == table.locator("thead th").all_text_contents()[1:]


def test_control_page_shows_what_the_exporter_has_shown(demo: Demo, chromium: Browser) -> None:
    with opened(chromium, f"{demo.control}/?tab=incidents&refresh=off") as page:
        expected = page.page.get_by_role("listitem").filter(has_text="s1, s2 live: unresponsive")

        def is_met() -> bool:
            page.page.reload()
            return "✓" in expected.inner_text()

        eventually(is_met)


def test_button_changes_the_cluster(demo: Demo, chromium: Browser) -> None:
    with opened(chromium, f"{demo.control}/?tab=agents&refresh=off") as page:
        page.page.get_by_role("button", name="pause c2").click()

        assert page.page.get_by_role("row", name="c2").get_by_text("paused").count() == 1
        assert page.page.url.endswith("/?tab=agents&refresh=off")


def test_name_with_markup_stays_text(chromium: Browser, tmp_path: Path) -> None:
    file = tmp_path / "agents.yml"
    file.write_text(f'agents: [{{name: "{MARKUP}", address: "http://127.0.0.1:1"}}]')
    with running("--config.file", str(file)) as exporter, opened(chromium, f"{exporter.url}/") as page:
        assert page.page.get_by_role("table", name="Machines").get_by_role("link", name=MARKUP).count() == 1
        assert (page.requests, page.console) == ([f"{exporter.url}/"], [])


@pytest.mark.full
@pytest.mark.parametrize(("width", "scheme"), [(WIDE, "dark"), (NARROW, "light")])
@pytest.mark.parametrize("target", ["/?refresh=off", f"/?refresh=off&job={quote(MARKUP)}"])
def test_broken_jobs_with_odd_ids_are_accessible_and_fit(
    chromium: Browser, tmp_path: Path, target: str, width: int, scheme: ColorScheme
) -> None:
    jobs = [given_up(f"shop/{MARKUP}"), service("shop/" + "x" * 300, running=1), deploying(), unread("shop/שלום")]
    east = read(*jobs, namespaces={"shop": frozenset(Capability)})
    app_state = app_state_with(east, gap(GapReason.OUTDATED, RegionKey("default", "west")))
    file = tmp_path / "status.html"
    file.write_bytes(status((), app_state, get(target, accept="text/html"), NOW).body)

    with opened(chromium, file.as_uri(), width, scheme) as page:
        assert MARKUP in page.page.get_by_role("heading", level=1).inner_text()
        assert page.accessibility_problems() == []
        assert (page.requests, page.console) == ([file.as_uri()], [])
        assert page.width <= width


@pytest.mark.full
@pytest.mark.parametrize(("width", "scheme"), [(WIDE, "light"), (NARROW, "dark")])
def test_nodes_with_odd_names_are_accessible_and_fit(
    chromium: Browser, tmp_path: Path, width: int, scheme: ColorScheme
) -> None:
    app_state = app_state_with_nodes(
        down(MARKUP), with_docker_down("x" * 200), node("שלום", eligible=False, pool="p" * 120)
    )
    file = tmp_path / "status.html"
    file.write_bytes(status((), app_state, get("/?refresh=off", accept="text/html"), NOW).body)

    with opened(chromium, file.as_uri(), width, scheme) as page:
        assert MARKUP in page.page.get_by_role("region", name="Problems").inner_text()
        assert page.accessibility_problems() == []
        assert (page.requests, page.console) == ([file.as_uri()], [])
        assert page.width <= width
