"""The HTML pages: the templates of this package, and the security headers of their responses."""

from __future__ import annotations

import base64
import hashlib
import re
from collections.abc import Mapping
from functools import cache
from importlib.resources import files
from typing import TYPE_CHECKING, Any

from nomad_exporter import __version__
from nomad_exporter.agents.judge.reasons import OUTAGE_RECOVERY_GUIDE
from nomad_exporter.base.text import printable
from nomad_exporter.http_server.http import HTML, HTTPError, Request, Response
from nomad_exporter.web.selection import first_value

if TYPE_CHECKING:
    from jinja2 import Environment

_OPTION = re.compile(r"(?<![^\s(>])(--?[a-z][\w.=-]*)")
"""An option of a command, such as ``-namespace=shop``."""


def accepts_html(request: Request) -> bool:
    """Return whether the client asks for HTML, as a browser does and curl does not."""
    return "text/html" in request.headers.get("accept", "")


def render_html(template: str, **values: Any) -> Response:
    """Render a template into a response. All ``values`` are escaped."""
    page = _environment().get_template(template).render(version=__version__, **values)
    return Response(200, page.encode(), HTML, _security_headers())


def render_error(error: HTTPError, request: Request, paths: Mapping[str, str] | None = None) -> Response:
    """Return the page that refuses a request. It has the menu, and the words of a search for the reader to correct.

    ``paths`` are offered as links, each with its summary.
    """
    page = render_html(
        "error.html",
        root="../" * (request.path.count("/") - 1),
        heading="This page does not exist" if error.status_code == 404 else "This page cannot be shown",
        detail=error.detail,
        paths=paths or {},
        words=first_value(request, "q"),
    )
    return Response(error.status_code, page.body, HTML, {**page.headers, **error.headers, "Vary": "Accept"})


@cache
def _read(name: str) -> str:
    return files(__package__).joinpath("templates", name).read_text(encoding="utf-8")


@cache
def _environment() -> Environment:
    # The import takes 4 MB and 60 ms, and few exporters ever serve HTML. So it waits for the first page.
    from jinja2 import Environment, PackageLoader, StrictUndefined

    environment = Environment(
        loader=PackageLoader(__package__),
        autoescape=True,
        auto_reload=False,
        undefined=StrictUndefined,
        finalize=_finalize,
        trim_blocks=True,
        lstrip_blocks=True,
    )
    environment.globals.update(
        recovery_guide=OUTAGE_RECOVERY_GUIDE, style=_read("page.css"), script=_read("refresh.js"), root=""
    )
    environment.filters.update(split_at_options=_OPTION.split, with_marked_options=_with_marked_options)
    return environment


def _with_marked_options(html: str) -> str:
    """Return our own HTML with the markup that the macro ``whole_options`` gives to a text."""
    return _OPTION.sub(r'<span class="option">\1</span>', html)


def _finalize(value: object) -> object:
    """Replace the control characters in the value of a template expression. They could reorder the text around them."""
    return printable(value) if type(value) is str else value


@cache
def _security_headers() -> Mapping[str, str]:
    """Return the headers that allow only the page's own style sheet and script, and no other site and no framing."""
    policy = (
        f"default-src 'none'; style-src {_hash_source('page.css')}; script-src {_hash_source('refresh.js')}; "
        "img-src data:; connect-src 'self'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'"
    )
    return {"Content-Security-Policy": policy, "Referrer-Policy": "no-referrer"}


def _hash_source(name: str) -> str:
    digest = hashlib.sha256(_read(name).encode()).digest()
    return f"'sha256-{base64.b64encode(digest).decode()}'"
