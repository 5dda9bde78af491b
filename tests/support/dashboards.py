"""The dashboards as Grafana reads them: the files in grafana/, their panels, and their queries."""

from __future__ import annotations

import json
import re
import subprocess
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from tests.support.prometheus import Prometheus
from tests.support.real_tools import require_tool

FILES = sorted((Path(__file__).parents[2] / "grafana").glob("*.json"))

WORKLOAD_BOARDS = ("Nomad / Jobs", "Nomad / Node")
"""The dashboards that show Nomad's own telemetry."""

Json = dict[str, Any]


Variables = Mapping[str, str]


@dataclass(frozen=True)
class Query:
    """A query of a panel or annotation.

    ``names`` is the format of the names of its series; ``columns`` are the labels that a table uses.
    """

    board: str
    title: str
    expr: str
    names: str
    columns: frozenset[str]

    def __str__(self) -> str:
        return self.title

    @property
    def rows(self) -> str:
        """The query without the series that stands in for an empty table."""
        return f"({self.expr}) and on (summary) vector(1)"

    def name(self, labels: Mapping[str, str]) -> str:
        """Return the name that Grafana shows for a series."""
        return re.sub(r"\{\{(\w+)\}\}", lambda found: labels[found[1]], self.names)


def load(file: Path) -> Json:
    board: Json = json.loads(file.read_text())
    return board


def panels(board: Json) -> Iterator[Json]:
    """Yield all panels except headings, also those of closed rows."""
    for panel in board["panels"]:
        yield from panel["panels"] if panel["type"] == "row" else [panel]


def queries() -> Iterator[Query]:
    """Yield the queries of all panels and annotations."""
    for board in map(load, FILES):
        for panel in panels(board):
            for target in panel["targets"]:
                name = f"{board['title']} / {panel['title']} / {target['refId']}"
                yield Query(board["title"], name, target["expr"], target.get("legendFormat", ""), _columns(panel))
        for annotation in board["annotations"]["list"]:
            if "expr" in annotation:
                name = f"{board['title']} / annotation / {annotation['name']}"
                yield Query(board["title"], name, annotation["expr"], annotation["textFormat"], frozenset())


def _columns(panel: Json) -> frozenset[str]:
    options = [transformation["options"] for transformation in panel.get("transformations", ())]
    renamed = (name for each in options for name in each.get("renameByName", ()) if not name.startswith("Value"))
    grouped = (each[key] for each in options for key in ("rowField", "columnField") if key in each)
    sorted_by = (key["field"] for each in options for key in each.get("sort", ()))
    return frozenset((*renamed, *grouped, *sorted_by)) - {"summary"}


def expand(expr: str, variables: Variables) -> str:
    """Return ``expr`` with the values of the variables. Raises KeyError if one is unknown."""
    return re.sub(r"\$([a-z_]\w*)", lambda found: variables[found[1]], expr)


def expand_to_all(expr: str, times: Variables) -> str:
    """Return ``expr`` with everything selected. ``times`` has Grafana's own variables, such as ``__range``."""
    return expand(re.sub(r"\$[a-z]\w*", ".*", expr), times)


def select_all(board: Json, prometheus: Prometheus, **fixed: str) -> Variables:
    """Return the variables as Grafana does if all values are selected; ``fixed`` are values chosen by hand."""
    selected = {"__rate_interval": "5s", "__range": "5m", "__interval": "1s", **fixed}
    for variable in board["templating"]["list"]:
        if variable["query"].startswith("label_values(") and variable["name"] not in fixed:
            [(series, label)] = re.findall(r"^label_values\((.+), (\w+)\)$", variable["query"])
            values = prometheus.label_values(label, expand(series, selected))
            assert values, f"the variable {label} has no values"
            selected[variable["name"]] = variable.get("allValue") or "|".join(values)
    return selected


def assert_results(
    series: Mapping[str, float | str], results: Mapping[str, Mapping[str, float]], folder: Path, minute: int = 0
) -> None:
    """Assert that each expression in ``results`` has these values, by their labels, at ``minute``.

    ``series`` have a value for each minute, in promtool's notation. Every variable selects everything.
    """
    times = {"__range": "1h", "__interval": "1m", "__rate_interval": "2m"}
    cases = [
        {
            "expr": expand_to_all(expr, times),
            "eval_time": f"{minute}m",
            "exp_samples": [{"labels": labels, "value": value} for labels, value in samples.items()],
        }
        for expr, samples in results.items()
    ]
    inputs = [{"series": name, "values": str(values)} for name, values in series.items()]
    file = folder / "test.yml"
    file.write_text(json.dumps({"tests": [{"interval": "1m", "input_series": inputs, "promql_expr_test": cases}]}))
    ended = subprocess.run([require_tool("promtool"), "test", "rules", file], capture_output=True, text=True)
    assert ended.returncode == 0, ended.stdout + ended.stderr
