"""The queries of docs/metrics.md, by the comment above each."""

import re
from pathlib import Path

PAGE = (Path(__file__).parents[2] / "docs/metrics.md").read_text()

QUERIES, JOINS = (
    dict(query.removeprefix("# ").split("\n", 1) for query in block.split("\n\n"))
    for block in re.findall(r"```promql\n(.+?)```", PAGE, re.DOTALL)
)
