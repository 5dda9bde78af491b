"""Take the README's picture: the status page while a simulated cluster has a dead server and a broken job."""

from __future__ import annotations

from pathlib import Path

from playwright.sync_api import Page

from tests.support.browser import browser
from tests.support.demo import running_demo
from tests.support.waiting import eventually

PICTURE = Path(__file__).parent.parent / "docs" / "status.png"

WIDTH = 1280

SECONDS = 60.0
"""Timeout until the status page shows what the picture needs."""

EXPECTED = ("Nomad has given up", "nomad job promote", "1 not live", "would_lose_quorum")
"""What the status page says once the exporter has noticed all faults."""

FONT = "body { font-family: Cantarell, system-ui, sans-serif; }"
"""What system-ui is on a Linux desktop (Debian: fonts-cantarell), and not on a server."""


def main() -> None:
    """Break a job, deploy a canary, kill a follower, and save the picture."""
    with running_demo() as demo, browser() as chromium:
        page = chromium.new_page(viewport={"width": WIDTH, "height": 800}, bypass_csp=True)
        page.goto(f"{demo.exporter}/?refresh=off")
        _wait_for(page, "5 of 5 agents ready", "5 running")
        follower = next(name for name, fields in demo.agents().items() if "follower" in fields)
        demo.do("jobs", "crash-all").raise_for_status()
        demo.do("jobs", "deploy-canary").raise_for_status()
        demo.do(follower, "kill").raise_for_status()
        _wait_for(page, *EXPECTED)
        page.add_style_tag(content=FONT)
        bottom = page.get_by_role("table", name="Agents").evaluate("table => table.getBoundingClientRect().bottom")
        page.screenshot(path=PICTURE, full_page=True, clip={"x": 0, "y": 0, "width": WIDTH, "height": bottom})


def _wait_for(page: Page, *texts: str) -> None:
    """Reload the status page until it shows all ``texts`` at once."""

    def has_all_texts() -> bool:
        page.reload()
        shown = page.inner_text("main")
        return all(text in shown for text in texts)

    eventually(has_all_texts, SECONDS)


if __name__ == "__main__":
    main()
