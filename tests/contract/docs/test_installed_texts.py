"""No text of the installed program points to a file of the source, which pip does not install."""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[3]
PACKAGES = ("nomad_exporter", "nomad_sim")

SOURCE_FILE = re.compile(r"(?<![\w/.-])(?:docs|deploy|examples|helm|tools)/\S*|\b(?!runbooks\.md)\w[\w-]*\.md\b")
"""A folder that only the source has, or a page of the manual. The package has its own ``runbooks.md``."""

OTHER_FILES = ("*.yml", "*.tmpl", "*.hcl", "*.html", "*.md", "nomad-*.json")
"""The files that ``init`` writes, and the files that the exporter serves."""


def strings_of(module: Path) -> Iterator[str]:
    """Yield the string literals of a module, except its docstrings."""
    nodes = list(ast.walk(ast.parse(module.read_text())))
    docstrings = {node.value for node in nodes if isinstance(node, ast.Expr)}
    for node in nodes:
        if isinstance(node, ast.Constant) and isinstance(node.value, str) and node not in docstrings:
            yield node.value


def files(*patterns: str) -> list[Path]:
    return [path for package in PACKAGES for pattern in patterns for path in (ROOT / package).rglob(pattern)]


@pytest.mark.ci
def test_no_message_points_to_a_file_of_the_source() -> None:
    # Parsing is slow, so only the modules that may have such a message are parsed.
    suspects = [module for module in files("*.py") if SOURCE_FILE.search(module.read_text())]

    assert [(module.name, text) for module in suspects for text in strings_of(module) if SOURCE_FILE.search(text)] == []


def test_no_shipped_file_points_to_a_file_of_the_source() -> None:
    assert [(path.name, found) for path in files(*OTHER_FILES) for found in SOURCE_FILE.findall(path.read_text())] == []


def test_all_advice_prunes_a_server_that_it_forces_to_leave():
    # Without -prune, the member stays as left, and the leader keeps removing a new server at its address.
    modules = [module for module in files("*.py") if "force-leave" in module.read_text()]
    texts = [text for module in modules for text in strings_of(module)]
    texts += [path.read_text() for path in (*files(*OTHER_FILES), *(ROOT / "docs").rglob("*.md"))]

    commands = {command for text in texts for command in re.findall(r"server\s+force-leave(?: -prune)?", text)}

    assert commands == {"server force-leave -prune"}


def test_retry_setting_never_stands_without_its_warning_about_older_versions():
    pages = [*ROOT.glob("*.md"), *(ROOT / "docs").rglob("*.md"), *(ROOT / "deploy").rglob("*.hcl")]
    texts = {path: path.read_text() for path in (*files("*.py", *OTHER_FILES), *pages)}
    with_setting = {path: text for path, text in texts.items() if "nomad_retry" in text}

    warning = re.compile(r"Before Nomad 1\.5\.17, 1\.6\.10 and 1\.7\.7, .* switches off `?function_denylist")

    assert with_setting
    assert [path for path, text in with_setting.items() if not warning.search(text)] == []
