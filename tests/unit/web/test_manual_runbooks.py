"""The page of runbooks, and what it is made of."""

from __future__ import annotations

import re
from urllib.parse import urljoin

import pytest

from nomad_exporter.http_server.http import Response
from nomad_exporter.web.routes import ROUTES
from tests.support.pages import NOW, app_state_of, fleet, get, handle
from tools.docs.runbooks import to_html, to_text

APP_STATE = app_state_of(fleet("a1"))

BROWSER = "text/html,application/xhtml+xml"


def runbooks(query: str = "", accept: str = "*/*") -> Response:
    response = handle(APP_STATE, get(f"/runbooks{query}", accept=accept), NOW)
    assert response.status_code == 404 or response.headers["Vary"] == "Accept"
    return response


def anchors(page: str) -> list[str]:
    return re.findall(r' id="([^"]+)"', page)


def test_browser_finds_an_alert_by_both_anchors() -> None:
    found = anchors(runbooks(accept=BROWSER).body.decode())

    assert {"NomadQuorumLost", "nomadquorumlost"} <= set(found)
    assert len(found) == len(set(found))


@pytest.mark.ci
def test_every_link_leads_somewhere() -> None:
    page = runbooks(accept=BROWSER).body.decode()
    links = [urljoin("/runbooks", link).partition("#") for link in re.findall(r'<a [^>]*href="([^":]+)"', page)]
    pages = {path: handle(APP_STATE, get(path, accept=BROWSER), NOW).body.decode() for path, _, _ in links}

    assert {"/", "/reasons", "/runbooks"} <= pages.keys() <= {route.path for route in ROUTES}
    assert [(path, anchor) for path, _, anchor in links if anchor and anchor not in anchors(pages[path])] == []


def test_other_clients_receive_markdown() -> None:
    response = runbooks()

    assert response.media_type.startswith("text/plain")
    assert b"\n## NomadQuorumLost\n" in response.body


@pytest.mark.parametrize("name", ["NomadQuorumLost", "nomadquorumlost"])
def test_alert_selects_its_section(name: str) -> None:
    text = runbooks(f"?alert={name}").body.decode()

    assert text.startswith("## NomadQuorumLost\n")
    assert text.count("\n## ") == 0


def test_notices_are_found_like_an_alert() -> None:
    assert runbooks("?alert=Notices").body.startswith(b"## Notices\n")
    assert "Notices" in anchors(runbooks(accept=BROWSER).body.decode())


def test_browser_is_sent_to_the_section() -> None:
    response = runbooks("?alert=nomadquorumlost", accept=BROWSER)

    assert (response.status_code, response.headers["Location"]) == (302, "runbooks#NomadQuorumLost")


@pytest.mark.parametrize(
    ("name", "closest"), [("NomadQuorumLoss", "NomadQuorumLost"), ("quorum", "NomadQuorumLost"), ("%22%3E", "none")]
)
def test_unknown_alert_is_404_with_the_closest(name: str, closest: str) -> None:
    response = runbooks(f"?alert={name}")

    assert response.status_code == 404
    assert response.body.endswith(f"(closest: {closest})\n".encode())


# What `make docs` writes.


@pytest.mark.parametrize(
    ("document", "text"),
    [
        ("[a](#nomadnoleader)", "[a](#nomadnoleader)"),
        ("[a](https://example.org/)", "[a](https://example.org/)"),
        ("[`tls`](troubleshooting.md#tls)", "[`tls`](reasons#tls)"),
        ("[a](troubleshooting.md#status-page)", 'a (see "Troubleshooting" in the manual)'),
        ("[a](../prometheus/alertmanager.yml)", "a"),
        ("```sh\n[a](b.md)\n```", "```sh\n[a](b.md)\n```"),
        ("<!-- begin alerts -->\n\n| a |\n", "| a |\n"),
    ],
)
def test_text_has_only_links_that_work(document: str, text: str) -> None:
    assert to_text(document) == text


def test_borrowed_part_is_copied() -> None:
    lender = "\n## A\n\n**Look:**\n\n```sh\nls\n```\n\n**Do:** wait.\n**Not** too long.\n"
    borrower = "\n## B\n\n**Look:** as for [`A`](#a).\n\n**Do:** as for [`A`](#a).\nThen go.\n"

    assert to_text(lender + borrower) == lender + lender.replace("## A", "## B") + "Then go.\n"


def test_borrowed_part_must_exist() -> None:
    with pytest.raises(ValueError, match="the runbook of A must have the part"):
        to_text("\n## A\n\n**Do:** wait.\n\n## B\n\n**Look:** as for [`A`](#a).\n")


def test_cells_are_labelled_with_the_headers_of_their_own_table() -> None:
    page = to_html('| A | `b` |\n| - | - |\n| 1 | 2 |\n| 3 | 4 |\n\n| "C" |\n| - |\n| 5 |\n')

    assert re.findall(r'<td data-label="([^"]*)">', page) == ["A", "b", "A", "b", "&quot;C&quot;"]


def test_markup_stays_text() -> None:
    page = to_html("# <script>\n\n<img src=x>\n\n[a](javascript:alert)\n")

    assert not re.search(r"<(script|img|a )", page)
