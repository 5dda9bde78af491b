"""The HTML pages: the templates of this package, and the security headers of their responses."""

from __future__ import annotations

import base64
import hashlib
from collections.abc import Mapping
from functools import cache
from importlib.resources import files
from typing import TYPE_CHECKING, Any

from nomad_exporter import __version__
from nomad_exporter.base.text import printable
from nomad_exporter.server.http import HTML, Response

if TYPE_CHECKING:
    from jinja2 import Environment


def render_html(template: str, **values: Any) -> Response:
    """Return the response with a page; every value in it is escaped."""
    page = _environment().get_template(template).render(style=_style(), version=__version__, **values)
    return Response(200, page.encode(), HTML, _security_headers(_style()))


@cache
def _style() -> str:
    return files(__package__).joinpath("templates", "page.css").read_text()


@cache
def _environment() -> Environment:
    # Loaded with the first page, as few exporters serve one: the library takes 4 MB and 60 ms.
    from jinja2 import Environment, PackageLoader, StrictUndefined

    return Environment(
        loader=PackageLoader(__package__),
        autoescape=True,
        auto_reload=False,
        undefined=StrictUndefined,
        finalize=_finalize,
        trim_blocks=True,
        lstrip_blocks=True,
    )


def _finalize(value: object) -> object:
    """Return the value of an expression without characters that reorder the text around them."""
    return printable(value) if type(value) is str else value


@cache
def _security_headers(style: str) -> Mapping[str, str]:
    """Return the headers that allow this style: no script, no other source, no frame."""
    digest = base64.b64encode(hashlib.sha256(style.encode()).digest()).decode()
    policy = (
        f"default-src 'none'; style-src 'sha256-{digest}'; img-src data:; form-action 'none'; base-uri 'none'; "
        "frame-ancestors 'none'"
    )
    return {"Content-Security-Policy": policy, "Referrer-Policy": "no-referrer"}
