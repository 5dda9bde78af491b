"""A real browser: Debian's Chromium, driven by Playwright."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Literal

from axe_playwright_python.sync_playwright import Axe
from playwright.sync_api import Browser, Page, sync_playwright

from tests.support.real_tools import require_tool
from tests.support.waiting import PATIENCE

ColorScheme = Literal["light", "dark"]

WIDE = 1400
TABLET = 800
NARROW = 360


@dataclass
class OpenPage:
    """An open page: what it asked for, and what the browser said about it."""

    page: Page
    requests: list[str] = field(default_factory=list)
    console: list[str] = field(default_factory=list)

    @property
    def width(self) -> int:
        """The width of the content, which exceeds that of the window if the reader has to scroll sideways."""
        return int(self.page.evaluate("document.documentElement.scrollWidth"))

    def accessibility_problems(self) -> list[str]:
        """Return what axe finds: the rule, and the elements that break it."""
        found = Axe().run(self.page).response["violations"]
        return [f"{each['id']}: {[node['html'] for node in each['nodes']]}" for each in found]


@contextlib.contextmanager
def browser() -> Iterator[Browser]:
    """Run a browser within the block."""
    program = require_tool("chromium")
    flags = ["--no-sandbox", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking"]
    with sync_playwright() as playwright:
        started = playwright.chromium.launch(executable_path=program, args=flags)
        yield started
        started.close()


@contextlib.contextmanager
def opened(browser: Browser, url: str, width: int = WIDE, scheme: ColorScheme = "light") -> Iterator[OpenPage]:
    """Open a page within the block, in a window of this width."""
    context = browser.new_context(viewport={"width": width, "height": 900}, color_scheme=scheme)
    page = context.new_page()
    opened_page = OpenPage(page)
    page.on("request", lambda request: opened_page.requests.append(request.url))
    page.on("console", lambda message: opened_page.console.append(message.text))
    page.on("pageerror", lambda error: opened_page.console.append(str(error)))
    page.goto(url, timeout=PATIENCE * 1000)
    yield opened_page
    context.close()
