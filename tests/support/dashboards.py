"""The dashboards as Grafana reads them: the files in grafana/, their panels, and their queries."""

from __future__ import annotations

import json
import re
import subprocess
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, replace
from functools import cache
from pathlib import Path
from typing import Any

from tests.support.prometheus import Prometheus
from tests.support.real_tools import require_tool
from tools.dashboards.panels.tiles import TEXT_COLORS
from tools.dashboards.states import Color

FILES = sorted((Path(__file__).parents[2] / "grafana").glob("*.json"))

WORKLOAD_BOARDS = ("Nomad / Jobs", "Nomad / Node")
"""The dashboards that show Nomad's own telemetry."""

SERVER_TELEMETRY = ("Nomad / Server / Resident memory", "Nomad / Server / Time to store and to commit")
"""The panels of the other dashboards that show that telemetry."""

GAP = 0.5
"""The value that a tile shows as "Unknown"."""

SWITCHED_OFF = 0.75
"""The value that a tile shows as "Not monitored"."""

TIMES = {"__range": "1h", "__interval": "1m", "__interval_ms": "60000", "__rate_interval": "2m", "__from": "0"}
"""Grafana's own variables, for series that have a sample in each minute from the Unix time 0 on."""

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
    """Yield the queries of all panels and annotations, as Prometheus gets them."""
    for board in map(load, FILES):
        for panel in panels(board):
            yield from _queries(board, panel).values()
        yield from _annotations(board)


def readings() -> Iterator[Query]:
    """Yield a query for each thing that a user sees, which combines the panel's queries as Grafana does.

    A tile with one value has the title of its panel. A column has its own title, and other queries have their letter.
    A tile with a text has that text in the label ``text``, and its value selects the color.
    """
    for board in map(load, FILES):
        for panel in panels(board):
            yield from _readings(board, panel)
        yield from _annotations(board)


def good_news() -> dict[str, str]:
    """Return a query for each reading that can be green, by its title. The query returns only the green series.

    A good number in a table counts as green, although its cell has no color, and so does the blue of a leader.
    """
    found = {}
    for board in map(load, FILES):
        for panel in panels(board):
            if panel["type"] == "timeseries":
                continue  # A graph has no color for good values, only a line at its limit.
            if is_text_tile(panel):
                color = f"max({with_letters(_queries(board, panel))})"
                found[f"{board['title']} / {panel['title']}"] = f"{color} == {TEXT_COLORS.index(Color.GOOD)}"
                continue
            for reading in _readings(board, panel):
                options = _options(panel, reading.title.rpartition(" / ")[2])
                good = _green_series(reading, options)
                if good:
                    found[reading.title] = " or ".join(good)
    return found


def _options(panel: Json, column: str) -> Json:
    """Return the options of a table's column, or those of any other panel."""
    if panel["type"] != "table":
        defaults: Json = panel["fieldConfig"]["defaults"]
        return defaults
    overrides = (each for each in panel["fieldConfig"]["overrides"] if each["matcher"]["options"] == column)
    return {option["id"]: option["value"] for override in overrides for option in override["properties"]}


def _green_series(reading: Query, options: Json) -> list[str]:
    """Return a query for each state and each range of values that is green."""
    expr = f"({reading.expr}\n)"
    states = {
        key: state
        for each in options.get("mappings", ())
        if each["type"] == "value"
        for key, state in each["options"].items()
    }
    green = {value: state["text"] for value, state in states.items() if state["color"] in (Color.GOOD, Color.LEADER)}
    if reading.title.endswith("/ Summary"):
        return [f'{expr} and label_replace(vector(1), "summary", "{text}", "", "")' for text in green.values()]

    found = [f"{expr} == {value}" for value in green]
    limits = options.get("thresholds", {}).get("steps", [])
    if len(limits) > 1:
        ends = [limit["value"] for limit in limits[1:]]
        unmapped = "".join(f" != {value}" for value in states)
        for limit, start, end in zip(limits, ["-Inf", *ends], [*ends, "Inf"], strict=True):
            if limit["color"] in (Color.GOOD, Color.NONE):
                found.append(f"{expr} >= {start} < {end}{unmapped}")
    return found


@cache
def readings_by_title() -> Mapping[str, Query]:
    """Return the ``readings`` by titles such as "Fleet / Alerts"."""
    return {query.title.removeprefix("Nomad / "): query for query in readings()}


def tile_text(shown: str, color: Color) -> dict[str, float]:
    """Return the reading of a tile that has this text and this color."""
    rank = 0 if shown == "No data" else TEXT_COLORS.index(color, 1)
    return {f'{{text="{shown}"}}': rank}


def with_letters(queries: Mapping[str, Query]) -> str:
    """Return the series of all queries, each with the letter of its query in the label ``query``."""
    return " or ".join(f'label_replace({each.expr}, "query", "{letter}", "", "")' for letter, each in queries.items())


def _queries(board: Json, panel: Json) -> dict[str, Query]:
    title = f"{board['title']} / {panel['title']}"
    return {
        target["refId"]: Query(
            board["title"],
            f"{title} / {target['refId']}",
            target["expr"],
            target.get("legendFormat", ""),
            _columns(panel),
        )
        for target in panel["targets"]
    }


def _annotations(board: Json) -> Iterator[Query]:
    for annotation in board["annotations"]["list"]:
        if "expr" in annotation:
            name = f"{board['title']} / annotation / {annotation['name']}"
            yield Query(board["title"], name, annotation["expr"], annotation["textFormat"], frozenset())


def _readings(board: Json, panel: Json) -> Iterator[Query]:
    title = f"{board['title']} / {panel['title']}"
    own = _queries(board, panel)
    if is_text_tile(panel):
        yield replace(own["A"], title=title, expr=_text_and_color(panel, own), names="{{text}}")
        return
    if panel["type"] == "stat" and not steps(panel, "merge") and panel["options"]["textMode"] == "auto":
        yield replace(own["A"], title=title, expr=" or ".join(f"({each.expr})" for each in own.values()))
        return
    unused = dict(own)
    calculations = steps(panel, "calculateField")
    for step in calculations:
        fields = step["reduce"].get("include")
        letters = [field.removeprefix("Value #")[0] for field in fields] if fields else list(own)
        expr = f"{step['reduce']['reducer']} without (query) ({with_letters({each: own[each] for each in letters})})"
        if step.get("alias") == "Summary":
            # The other queries of the summary are part of no column.
            letters = [field[-1] for field in fields if not field.endswith("(max)")]
            expr = _summary(panel, expr)
        yield replace(own["A"], title=f"{title} / {step['alias']}" if fields else title, expr=expr)
        for letter in letters:
            del unused[letter]
    yield from unused.values()


def is_text_tile(panel: Json) -> bool:
    return bool(panel["options"].get("textMode") == "name")


_WORD_LABEL = re.compile(r'count_values\(\s*"(\w+)"|"(\w+)", "[^"]+", "", ""|group by \((version)\)')


def _text_and_color(panel: Json, own: Mapping[str, Query]) -> str:
    color = f"max({with_letters(own)})"
    row = color
    labels = []
    for query in own.values():
        if found := _WORD_LABEL.search(query.expr):
            label = "".join(found.groups(""))
            row += f" * on () group_left ({label}) (group by ({label}) ({query.expr}) or on () vector(1))"
            labels.append(f'"{label}"')
    joined = f'label_join({row}, "text", " ", {", ".join(labels)})'
    texts = [f'max by (text) (label_replace({joined}, "text", "$1", "text", " *(.*?) *"))']
    for override in panel["fieldConfig"]["overrides"]:
        if override["matcher"]["id"] == "byValue":
            value = override["matcher"]["options"]["value"]
            texts.insert(
                0, f'label_replace({color} == {value}, "text", "{override["properties"][0]["value"]}", "", "")'
            )
    return " or on () ".join(texts)


def _summary(panel: Json, highest: str) -> str:
    """Return a series with the text of a table's summary in the label ``summary``, if that column is visible."""
    *_, hidden, visible = panel["fieldConfig"]["overrides"]
    [mappings] = [option["value"] for option in hidden["properties"] if option["id"] == "mappings"]
    expr = f'count_values("summary", max({highest}) < {visible["matcher"]["options"]["value"]})'
    for value, shown in mappings[0]["options"].items():
        expr = f'label_replace({expr}, "summary", {json.dumps(shown["text"])}, "summary", "{value}")'
    return expr


def steps(panel: Json, kind: str) -> list[Json]:
    """Return the options of the panel's transformations of one kind."""
    return [step["options"] for step in panel.get("transformations", ()) if step["id"] == kind]


def _columns(panel: Json) -> frozenset[str]:
    joined = (name for each in steps(panel, "groupBy") for name in each["fields"] if not name.startswith("Value"))
    grouped = (each[key] for each in steps(panel, "groupingToMatrix") for key in ("rowField", "columnField"))
    return frozenset((*joined, *grouped))


def expand(expr: str, variables: Variables) -> str:
    """Return ``expr`` with the values of the variables. Raises KeyError if one is unknown."""
    return re.sub(r"\$([a-z_]\w*)", lambda found: variables[found[1]], expr)


def expand_to_all(expr: str, times: Variables) -> str:
    """Return ``expr`` with everything selected. ``times`` has Grafana's own variables, such as ``__range``."""
    return expand(re.sub(r"\$[a-z]\w*", ".*", expr), times)


def select_all(board: Json, prometheus: Prometheus, **fixed: str) -> Variables:
    """Return the variables as Grafana does if all values are selected; ``fixed`` are values chosen by hand."""
    times = {"__rate_interval": "5s", "__range": "5m", "__interval": "1s", "__interval_ms": "1000", "__from": "0"}
    selected = times | fixed
    for variable in board["templating"]["list"]:
        if variable["query"].startswith("label_values(") and variable["name"] not in fixed:
            [(series, label)] = re.findall(r"^label_values\((.+), (\w+)\)$", variable["query"])
            values = prometheus.label_values(label, expand(series, selected))
            assert values, f"the variable {label} has no values"
            selected[variable["name"]] = variable.get("allValue") or "|".join(values)
    return selected


def assert_results(
    series: Mapping[str, float | str],
    results: Mapping[str, Mapping[str, float]],
    folder: Path,
    minute: int = 0,
    times: Variables = TIMES,
    last_minute: int = 0,
    interval: str = "1m",
) -> None:
    """Assert that each expression in ``results`` has these values, by their labels, at ``minute``.

    ``series`` have a value for each ``interval``, in promtool's notation. Every variable selects everything.
    A query that looks ahead sees their samples up to ``last_minute``.
    """
    cases = [
        {
            "expr": expand_to_all(expr, times),
            "eval_time": f"{minute}m",
            "exp_samples": [{"labels": labels, "value": value} for labels, value in samples.items()],
        }
        for expr, samples in results.items()
    ]
    # promtool stores samples only up to the time of its last case.
    cases.append({"expr": "nothing", "eval_time": f"{last_minute}m"})
    inputs = [{"series": name, "values": str(values)} for name, values in series.items()]
    file = folder / "test.yml"
    test = {"interval": interval, "input_series": inputs, "promql_expr_test": cases}
    file.write_text(json.dumps({"tests": [test]}))
    ended = subprocess.run([require_tool("promtool"), "test", "rules", file], capture_output=True, text=True)
    assert ended.returncode == 0, ended.stdout + ended.stderr
