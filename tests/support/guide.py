"""The configurations that docs/reference/prometheus.md prints, so that tests run what users copy."""

from __future__ import annotations

import re
from pathlib import Path

GUIDE = (Path(__file__).parents[2] / "docs/reference/prometheus.md").read_text()


def yaml_block(text: str) -> str:
    """Return the only YAML block of the guide that contains ``text``."""
    blocks = re.findall(r"^```yaml\n(.+?)^```$", GUIDE, re.DOTALL | re.MULTILINE)
    [block] = [block for block in blocks if text in block]
    return block
