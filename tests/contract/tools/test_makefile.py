"""Plain ``make`` tells a newcomer what there is to run."""

import re
import subprocess
from pathlib import Path

ROOT = Path(__file__).parents[3]


def test_plain_make_lists_every_target():
    phony = re.findall(r"^\.PHONY: (.+)", (ROOT / "Makefile").read_text(), re.MULTILINE)
    targets = set(" ".join(phony).split()) - {"help"}

    ended = subprocess.run(["make"], cwd=ROOT, capture_output=True, text=True, check=True)  # noqa: S607

    listed = re.findall(r"^  (\S+)  ", ended.stdout, re.MULTILINE)
    assert set(listed) == targets
