"""The prose and the links of a Markdown document."""

from __future__ import annotations

import re


def prose(text: str) -> str:
    """Return ``text`` without code blocks."""
    return re.sub(r"^```.*?^```$", "", text, flags=re.DOTALL | re.MULTILINE)


def links(text: str) -> list[str]:
    """Return the targets of all links that stay in the repository."""
    without_code = re.sub(r"`[^`\n]+`", "", prose(text))
    return [link for link in re.findall(r"\]\(([^)\s]+)\)", without_code) if not re.match(r"[a-z]+:", link)]
