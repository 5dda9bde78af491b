"""The refresh of the status page in a real browser, with made-up responses and a simulated clock."""

import contextlib

import pytest
from playwright.sync_api import expect

from tests.support.browser import NARROW, browser
from tests.support.html_pages import html_of
from tests.support.region_jobs import app_state_with, given_up, read, service

pytestmark = pytest.mark.slow

URL = "http://127.0.0.1:1/"
INTERVAL = 15_000
LONGEST_WAIT = 15_000

RUNNING = [service(f"shop/job-{number:02}") for number in range(12)]
BROKEN = html_of(app_state_with(read(given_up("shop/a"), given_up("shop/b"), *RUNNING)))
HALF_REPAIRED = html_of(app_state_with(read(service("shop/a"), given_up("shop/b"), *RUNNING)))
REPAIRED = html_of(app_state_with(read(service("shop/a"), service("shop/b"), *RUNNING)))


@pytest.fixture(scope="module")
def chromium():
    with browser() as started:
        yield started


@contextlib.contextmanager
def phone_that_next_gets(chromium, html):
    """Open the page ``BROKEN``, whose refreshes get ``html``. They fail if that is None."""
    with chromium.new_context(viewport={"width": NARROW, "height": 640}) as context:
        page = context.new_page()
        page.clock.install(time=0)
        page.clock.pause_at(60)
        page.route(URL, lambda route: route.fulfill(body=BROKEN, content_type="text/html"))
        page.goto(URL)
        page.clock.run_for(1)
        page.route(URL, lambda route: route.fulfill(body=html, content_type="text/html") if html else route.abort())
        yield page


def top_of(element):
    return element.bounding_box()["y"]


def test_row_stays_in_place_when_a_problem_above_it_ends(chromium):
    with phone_that_next_gets(chromium, REPAIRED) as page:
        # Safari does not keep the place by itself.
        page.add_style_tag(content="html { overflow-anchor: none; }")
        row = page.get_by_role("row", name="job-03")
        row.evaluate("row => { row.scrollIntoView(); row.isOriginal = true; }")
        before = top_of(row)

        page.clock.run_for(INTERVAL)

        expect(page.get_by_role("region", name="Problems")).to_have_count(0)
        assert top_of(row) == pytest.approx(before, abs=1)
        assert row.evaluate("row => row.isOriginal")


@pytest.mark.parametrize("html", [HALF_REPAIRED, REPAIRED], ids=["half repaired", "repaired"])
def test_refreshed_page_equals_the_response(chromium, html):
    with phone_that_next_gets(chromium, html) as page:
        page.clock.run_for(INTERVAL)

        expect(page.locator("h1")).not_to_contain_text("shop/a")
        assert page.evaluate(
            """html => new DOMParser().parseFromString(html, "text/html").querySelector("main").outerHTML
                === document.querySelector("main").outerHTML""",
            html,
        )


def test_refresh_waits_for_the_end_of_a_click(chromium):
    with phone_that_next_gets(chromium, REPAIRED) as page:
        requests = []
        page.on("request", lambda request: requests.append(request.url))
        page.locator(".tile .value").first.hover()
        page.mouse.down()
        page.clock.run_for(INTERVAL + LONGEST_WAIT - 1000)
        assert requests == []

        page.mouse.up()
        page.clock.run_for(200)

        expect(page.get_by_role("region", name="Problems")).to_have_count(0)


def test_selected_command_delays_a_refresh_for_a_limited_time_and_stays_selected(chromium):
    with phone_that_next_gets(chromium, HALF_REPAIRED) as page:
        command = page.locator(".problem code").last
        command.click()
        page.clock.run_for(INTERVAL + LONGEST_WAIT - 1000)
        expect(page.locator(".problem code")).to_have_count(2)

        page.clock.run_for(2000)

        expect(page.locator(".problem code")).to_have_count(1)
        assert page.evaluate("getSelection().toString()") == "nomad job status -region=global -namespace=shop b"


def test_banner_about_a_failed_refresh_covers_no_focused_link(chromium):
    with phone_that_next_gets(chromium, None) as page:
        link = page.get_by_role("link", name="job-05")
        link.evaluate("link => { link.focus(); link.scrollIntoView(); scrollBy(0, -20); }")
        page.clock.run_for(INTERVAL)
        banner = page.get_by_role("alert")
        expect(banner).to_be_visible()

        for _ in range(3):
            assert top_of(page.locator(":focus")) >= top_of(banner) + banner.bounding_box()["height"] - 1
            page.keyboard.press("Shift+Tab")


@pytest.mark.parametrize("font_size", [16, 24, 32])
def test_large_text_breaks_no_option_and_no_word_of_the_menu_or_a_tile(chromium, font_size):
    with phone_that_next_gets(chromium, None) as page:
        page.add_style_tag(content=f"html, body {{ font-size: {font_size}px; }}")

        broken = page.locator("header nav, .tile, .problem code").evaluate_all(
            r"""all => all.flatMap(element => {
                const words = [];
                const texts = document.createTreeWalker(element, NodeFilter.SHOW_TEXT);
                const pattern = element.matches("code") ? /-[a-z]/g : /[A-Za-z]+/g;
                while (texts.nextNode()) {
                    for (const word of texts.currentNode.data.matchAll(pattern)) {
                        const range = new Range();
                        range.setStart(texts.currentNode, word.index);
                        range.setEnd(texts.currentNode, word.index + word[0].length);
                        words.push(range.getClientRects().length > 1 ? word[0] : "");
                    }
                }
                return words.filter(Boolean);
            })"""
        )

        assert broken == []
