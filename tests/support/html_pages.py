"""The status page as a browser receives it, and what a reader sees in it."""

from __future__ import annotations

import re
from html import unescape

from nomad_exporter.web.app_state import AppState
from tests.support.pages import NOW, get, handle

BROWSER = "text/html,application/xhtml+xml,application/xml;q=0.9,*/*;q=0.8"


def html_of(app_state: AppState, target: str = "/", status: int = 200) -> str:
    """Return the HTML of a page, which must have this status."""
    response = handle(app_state, get(target, accept=BROWSER), NOW)
    assert response.status_code == status, response.body
    return response.body.decode()


def text_of(html: str) -> str:
    """Return the text of a page or of a part of it, with single spaces."""
    shown = re.sub(r"<(head|script)\b.*?</\1>", "", html, flags=re.DOTALL)
    without_inline_tags = re.sub(r"</?(a|bdi|span|strong|time)\b[^>]*>", "", shown)
    return " ".join(unescape(re.sub("<[^>]*>", " ", without_inline_tags)).split())


def rows_of(html: str, table: str) -> list[list[str]]:
    """Return the texts of the cells in each row of a table. Return nothing if the page has no such table."""
    found = re.search(rf'<table [^>]*aria-label="{table}">.*?<tbody(.*?)</tbody>', html, re.DOTALL)
    rows = re.findall(r"<tr .*?</tr>", found[1] if found else "", re.DOTALL)
    return [[text_of(cell) for cell in re.findall(r"<t[hd] .*?</t[hd]>", row, re.DOTALL)] for row in rows]


def names_in(html: str, table: str = "Machines") -> list[str]:
    """Return the first cell of each row of a table."""
    return [row[0] for row in rows_of(html, table)]


def links_in(html: str) -> dict[str, str]:
    """Return the target of each link by its text. Of several links with one text, the first counts."""
    links = re.findall(r'<a [^>]*?href="([^"]*)"[^>]*>(.*?)</a>', html, re.DOTALL)
    return {text_of(text): unescape(url) for url, text in reversed(links)}


def tiles_of(html: str) -> list[str]:
    """Return the text of each tile."""
    return [text_of(tile) for tile in re.findall(r'<section class="card tile.*?</section>', html, re.DOTALL)]
