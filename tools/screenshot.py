"""Take the README's picture: the status page of a simulated cluster that has a dead server and a broken job.

The cluster runs in simulated time, so that the strips show a whole hour.
"""

from __future__ import annotations

import time
from pathlib import Path
from tempfile import TemporaryDirectory

from nomad_sim.options import Options
from tests.simulation.incidents.demo import SimulatedDemo
from tests.support.browser import browser
from tests.support.html_pages import BROWSER

PICTURE = Path(__file__).parent.parent / "docs" / "status.png"

WIDTH = 1280

EVENTS = (
    (20, "jobs", "crash-one"),
    (5, "jobs", "repair"),
    (30, "s2", "kill"),
    (2, "jobs", "crash-all"),
)
"""The minutes until each fault, and whom the fault hits."""

LAST_MINUTES = 4

FONT = "body { font-family: Cantarell, system-ui, sans-serif; }"
"""What system-ui is on a Linux desktop (Debian: fonts-cantarell), and not on a server."""


def main() -> None:
    """Save the picture, which ends with the table of jobs."""
    html = _page_after_events()
    with browser() as chromium:
        page = chromium.new_page(viewport={"width": WIDTH, "height": 800})
        page.set_content(html)
        page.add_style_tag(content=FONT)
        bottom = page.get_by_role("table", name="Jobs").evaluate("table => table.getBoundingClientRect().bottom")
        page.screenshot(path=PICTURE, full_page=True, clip={"x": 0, "y": 0, "width": WIDTH, "height": bottom + 8})


def _page_after_events() -> str:
    with TemporaryDirectory() as folder:
        demo = SimulatedDemo(Options(clients=4, interval=15), Path(folder), start=time.time() - 3600)
        for minutes, name, fault in EVENTS:
            demo.pass_time(60 * minutes)
            demo.do(name, fault)
        demo.pass_time(60 * LAST_MINUTES)
        _, html = demo.get("/?refresh=off", accept=BROWSER)
        demo.stop()
    return html


if __name__ == "__main__":
    main()
