"""The runbooks as the exporter serves them: docs/runbooks.md with links that work there, and HTML made from it.

In the manual, a runbook can borrow a part from another one, as in "**Look:** as for [`NomadJobDown`](#nomadjobdown)."
The served runbook has a copy of that part instead, because ``/runbooks?alert=NAME`` returns only one runbook.
"""

from __future__ import annotations

import re
from itertools import pairwise
from pathlib import Path

from markdown_it import MarkdownIt
from markdown_it.rules_core import StateCore

from nomad_exporter.web.manual import SECTIONS

LINKS = {
    **{f"troubleshooting.md#{reason}": f"reasons#{reason}" for each in SECTIONS.values() for reason in each},
    "troubleshooting.md#poll-failures": "reasons",
    "troubleshooting.md#verdict-reasons": "reasons",
}
"""The links to other documents that lead to a page of the exporter."""

_DOCS = Path(__file__).parent.parent.parent / "docs"
_TITLE = re.compile(r"^# (.+)$", re.MULTILINE)
_COMMENT = re.compile(r"^<!--.*?-->\n+", re.MULTILINE | re.DOTALL)
_CODE_OR_LINK = re.compile(r"^```.*?^```$|\[([^]]+)\]\(([^)\s]+)\)", re.MULTILINE | re.DOTALL)
_HEADING = re.compile(r"<h([2-6])>(.*?)</h\1>")
_BORROWED_PART = re.compile(r"^(?P<label>\*\*[\w ]+:\*\*) as for \[`(?P<alert>\w+)`\]\(#\w+\)\.$", re.MULTILINE)
_NEXT_PART = re.compile(r"\n+\*\*[\w ]+:\*\*")


def to_text(document: str) -> str:
    """Return the Markdown of docs/runbooks.md without comments, borrowed parts and links that lead to no page."""
    complete = _BORROWED_PART.sub(lambda found: _part(document, found["alert"], found["label"]), document)
    return _CODE_OR_LINK.sub(_resolve, _COMMENT.sub("", complete))


def _part(document: str, alert: str, label: str) -> str:
    """Return the part of an alert's runbook that begins with ``label``. Raises ValueError if there is none."""
    runbook = document.partition(f"\n## {alert}\n")[2].partition("\n## ")[0]
    _, found, rest = runbook.partition(f"\n{label}")
    if not found:
        raise ValueError(f"the runbook of {alert} must have the part {label}")
    return label + _NEXT_PART.split(rest)[0].rstrip()


def _resolve(found: re.Match[str]) -> str:
    text, target = found.groups()
    if not target or target.startswith(("#", "https://")):
        return found[0]
    if target in LINKS:
        return f"[{text}]({LINKS[target]})"
    document, _, _ = target.partition("#")
    if not document.endswith(".md"):
        return text
    # pip does not install the manual, so a path would lead nowhere.
    title = _TITLE.findall((_DOCS / document).read_text())[0]
    return f'{text} (see "{title}" in the manual)'


def to_html(text: str) -> str:
    """Return Markdown as HTML, with an anchor for each heading; HTML in the text stays text."""
    markdown = MarkdownIt("commonmark", {"html": False}).enable("table")
    markdown.core.ruler.push("label_cells", _label_cells)
    return _HEADING.sub(_anchor, markdown.render(text))


def _label_cells(state: StateCore) -> None:
    """Copy the header of each column to the ``data-label`` of its cells, which a narrow screen shows."""
    headers: list[str] = []
    column = 0
    for token, following in pairwise(state.tokens):
        match token.type:
            case "table_open":
                headers = []
            case "tr_open":
                column = 0
            case "th_open":
                headers.append("".join(part.content for part in following.children or ()))
            case "td_open":
                token.attrSet("data-label", headers[column])
                column += 1


def _anchor(found: re.Match[str]) -> str:
    """Return a heading with the anchor that GitHub makes, and with its own name as another."""
    level, title = found.groups()
    anchor = re.sub(r"<[^>]*>|[^\w\- ]", "", title).lower().replace(" ", "-")
    name = f'<a id="{title}" href="#{title}">{title}</a>' if re.fullmatch(r"[A-Z]\w+", title) else title
    return f'<h{level} id="{anchor}">{name}</h{level}>'
