"""No module imports a test file or a conftest, so that a change to one test file cannot break another."""

import re
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[3]

# Parsing all modules with ``ast`` would take seconds.
IMPORT = re.compile(r"^ *(?:from \S+ )?import (?:\([^)]*\)|[^#\n]+)", re.MULTILINE)
TEST_MODULE = re.compile(r"\b(?:test_\w+|conftest)\b")


def imports_of_tests(source: str) -> list[str]:
    """Return the import statements in ``source`` that name a test file or a conftest."""
    return [statement for statement in IMPORT.findall(source) if TEST_MODULE.search(statement)]


def test_no_module_imports_a_test_file_or_a_conftest():
    found = [
        f"{path.relative_to(ROOT)}: {statement}"
        for folder in ("tests", "tools")
        for path in sorted((ROOT / folder).rglob("*.py"))
        for statement in imports_of_tests(path.read_text(encoding="utf-8"))
    ]

    assert found == [], "move shared helpers to a module beside the tests or in tests/support/, fixtures to a conftest"


@pytest.mark.parametrize(
    "statement",
    [
        "from tests.unit.test_a import helper",
        "from tests.unit import (\n    helpers,\n    test_a,\n)",
        "import tests.unit.test_a as a",
        "    from .conftest import helper",
    ],
    ids=["name", "module", "alias", "relative"],
)
def test_each_spelling_of_an_import_is_found(statement):
    assert imports_of_tests(f"import os\n{statement}\n") == [statement]
