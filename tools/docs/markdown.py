"""Markdown: tables, sections and code marks."""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence

Row = Sequence[str]

_CODE = re.compile(
    r"""
      (?<=\()https://[\w./-]+(?=\))                 # a URL in parentheses
    | https?://(?![\w[])                             # http:// as a scheme, without a host
    | \bnomad-exporter\ init\ DIR\b | \bnomad\ tls\ cert\ create\ -cli\b  # a command in a sentence
    | \bnomad-agent-ca\.pem\b                        # a file of Nomad
    | --[a-z][\w-]*(?:\.[a-z][\w-]*)*                # a flag
    | (?<![\w./])/(?:-/)?[a-z][\w-]*(?:/[\w-]+)*     # a path
    | \?[a-z]+\b(?:\[\])?                            # a query parameter
    | (?<=\()(?:nomad|systemctl|journalctl|df|openssl|timeout)\ [\w /?'-]+(?=\))  # a command in parentheses
    | \b[a-z]+/[a-z]+\.json\b                       # a file
    | \b(?:user:password|host:port|unix:path)\b
    | \b[a-z]+:(?:read|write)\b                      # a capability
    | \b(?:list-jobs|read-job(?:-scaling)?)\b        # a capability in a namespace
    | \b[a-z]+\.<[a-z]+>\.[a-z]+\b                   # a name in a certificate
    | \b[a-z]+(?:\.[A-Za-z_]+(?:\[\])?)+(?<!\.)      # a path in JSON
    | \b[A-Za-z]+\[\](?:\.[A-Za-z]+)*                # a list in JSON
    | \b[a-z][a-z0-9]*(?:_[a-z0-9]+)+\b              # a snake_case identifier
    | \b[A-Z]+(?:_[A-Z]+)+\b                         # an environment variable
    """,
    re.VERBOSE,
)


def mark_code(text: str) -> str:
    """Return ``text`` with code marks around flags, paths, commands and identifiers."""
    return _CODE.sub(lambda found: _mark(found[0]), text)


def _mark(word: str) -> str:
    if word.startswith("https://") and word != "https://":
        return f"<{word}>"
    return f"`{word}`"


def split_sentences(text: str) -> str:
    """Return ``text`` with one sentence a line."""
    return re.sub(r"(?<=[.!?]) (?=[A-Z0-9])", "\n", text)


def code_list(names: Iterable[str]) -> str:
    return ", ".join(f"`{name}`" for name in names)


def format_table(head: Row, rows: Iterable[Row]) -> str:
    lines = [head, ["---"] * len(head), *([cell.replace("|", "\\|") for cell in row] for row in rows)]
    return "".join(f"| {' | '.join(line)} |\n" for line in lines)


def format_sections(sections: Iterable[tuple[str, str]]) -> str:
    """Return sections of the third level, each a heading and a body that ends with a line feed."""
    return "\n".join(f"### {heading}\n\n{body}" for heading, body in sections)
