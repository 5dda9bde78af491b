"""A name of a class has one meaning in the exporter, so that a search for the name finds one thing."""

import re
from collections import defaultdict
from functools import cache
from pathlib import Path

ROOT = Path(__file__).parents[3]


@cache
def modules_by_class() -> dict[str, list[str]]:
    """Return the modules that define a public class, by the name of the class."""
    modules = defaultdict(list)
    for path in sorted((ROOT / "nomad_exporter").rglob("*.py")):
        for name in re.findall(r"^ *class ([A-Z]\w*)[(:]", path.read_text(encoding="utf-8"), re.MULTILINE):
            modules[name].append(str(path.relative_to(ROOT)))
    return dict(modules)


def test_no_two_public_classes_share_a_name():
    shared = {name: modules for name, modules in modules_by_class().items() if len(modules) > 1}

    assert shared == {}


def test_words_of_the_architecture_name_classes_that_exist():
    page = (ROOT / "docs/development/architecture.md").read_text(encoding="utf-8")
    words = page.partition("## Words")[2].partition("\n## ")[0]
    classes = set(re.findall(r"`([A-Z]\w+)`", words))

    assert "Verdict" in classes
    assert classes - modules_by_class().keys() == set()
