"""Tables, whose columns are the labels and the values of one or more queries."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace

from grafana_foundation_sdk.builders import common as parts
from grafana_foundation_sdk.builders import prometheus
from grafana_foundation_sdk.builders.table import Panel as Table
from grafana_foundation_sdk.models import common, units
from grafana_foundation_sdk.models.dashboard import DataTransformerConfig, DynamicConfigValue
from grafana_foundation_sdk.models.prometheus import PromQueryFormat

from tools.dashboards.links import Link
from tools.dashboards.panels import frame
from tools.dashboards.panels.frame import BELOW, EXACT, FULL_WIDTH, NEEDS_EXPORTER, NO_DATA, PARTLY_UNKNOWN, Steps
from tools.dashboards.queries import with_label
from tools.dashboards.states import Color, State, States

_EMPTY_CELL = State("–", Color.NONE)

_COLORED = common.TableColoredBackgroundCellOptions(mode=common.TableCellBackgroundDisplayMode.BASIC)

# Grafana 12 has renamed the options for wrapping and hiding, and each version ignores the names that it does not know.
# Grafana 10 cannot wrap lines, but shows the whole text if the cell is inspected.
_WRAPPED = {
    "custom.cellOptions": common.TableAutoCellOptions(wrap_text=True),
    "custom.wrapText": True,
    "custom.inspect": True,
}
_HIDDEN = {"custom.hidden": True, "custom.hideFrom.viz": True}

_SUMMARY_VALUE = -1
"""The value of the row that stands in for an empty table. It is shown as an empty cell."""

_SINCE_POINTS = 200
"""How many moments the column "Since" checks. In a range of three hours, they are about a minute apart."""

# Widths are in pixels.
_LAPTOP_WIDTH = 1300
_MIN_NAME_WIDTH = 190
_LONG_NAME_WIDTH = 330
_CHARACTER_WIDTH = 7
_CELL_MARGIN = 36

_LONGEST_VALUES: Mapping[str, str] = {units.DateTimeFromNow: "a few seconds ago"}
"""The longest text in a cell, for the units whose texts are longer than ``_LONGEST_NUMBER``."""

_LONGEST_NUMBER = "999 MiB"


@dataclass(frozen=True, slots=True)
class Label:
    """A column with the text of a label.

    ``width`` is the least width in pixels. The columns without one are for long names, and share the room that the
    others leave. ``colors`` maps the text of a cell to its color.
    """

    title: str
    name: str
    width: int | None = None
    colors: Mapping[str, Color] | None = None
    link: Link | None = None


@dataclass(frozen=True, slots=True)
class Sentences:
    """A column with the sentences in a label. It takes the room that the others leave, and wraps its lines."""

    title: str
    name: str


@dataclass(frozen=True, slots=True)
class Hidden:
    """A label that is not shown, but that links can read by its ``title``."""

    title: str
    name: str


@dataclass(frozen=True, slots=True)
class Value:
    """A column with the values of a query. Without a ``title``, the query only contributes the labels of its series."""

    title: str
    expr: str
    unit: str = EXACT
    steps: Steps | None = None
    states: States | None = None
    link: Link | None = None


Column = Label | Sentences | Hidden | Value


@dataclass(frozen=True, slots=True)
class AllClear:
    """What a table says if it has no row, and the query that must return a series to prove the ``text``.

    While the query ``gaps`` returns a series, the table says ``PARTLY_UNKNOWN`` instead.
    """

    text: str
    evidence: str
    gaps: str = ""


def table(
    title: str,
    description: str,
    columns: Sequence[Column],
    *,
    sort: Sequence[str] = (),
    order: str = "",
    all_clear: AllClear | None = None,
    needs: str = NEEDS_EXPORTER,
    height: int = 8,
) -> Table:
    """Return a table in which series with equal labels are one row.

    The first ``Value`` must have a series for every row, and no negative values. If it has no series, the table shows
    the green ``all_clear`` or a grey ``NO_DATA``. ``sort`` has titles of columns, whose highest values come first.
    For an order that no column shows, ``order`` names a label by which the rows are sorted alphabetically.
    """
    first, *others = (column for column in columns if isinstance(column, Value))
    summary = _summary_column(all_clear)
    queries = [_or_summary(first.expr, summary.name, all_clear), *(column.expr for column in others)]
    panel = _text_table(queries).with_transformation(DataTransformerConfig("merge", options={}))
    fields: list[Column] = [summary, *columns]
    if order:
        panel.with_transformation(DataTransformerConfig("sortBy", options={"sort": [{"field": order}]}))
        fields.append(Label("", order))
    panel.with_transformation(DataTransformerConfig("organize", options=_organize(fields)))
    panel.sort_by([parts.TableSortByFieldState().display_name(name).desc(desc=True) for name in sort])
    panel.max_data_points(_SINCE_POINTS)
    for column in (summary, *_widened(columns)):
        if column.title:
            panel.override_by_name(column.title, _properties(_column_options(column, is_first=column is first)))
    return frame.framed(panel, title, description, needs, FULL_WIDTH, height)


def since(without_problem: str, by: str, rows: str) -> Value:
    """Return the column "Since": when ``without_problem`` was last 1, for each series of ``rows``.

    ``by`` are the labels that identify a row. The cell is empty if the selected time has no such moment.
    """
    seconds = f"max by ({by}) (max_over_time((time() * ({without_problem}))[$__range:$__interval]) > 0)"
    return Value("Since", f"1000 * {seconds}\nand on ({by}) ({rows})", units.DateTimeFromNow)


def matrix(title: str, description: str, expr: str, row: Label, column: str, states: States, *, needs: str) -> Table:
    """Return a table with a row for each value of one label, a column for each of another, and a state in each cell."""
    grouping = {"rowField": row.name, "columnField": column, "valueField": "Value", "emptyValue": "null"}
    renaming = {"renameByName": {f"{row.name}\\{column}": row.title}, "indexByName": {}, "excludeByName": {}}
    panel = (
        _text_table([f"sort_desc({expr})"])
        .with_transformation(DataTransformerConfig("groupingToMatrix", options=grouping))
        .with_transformation(DataTransformerConfig("organize", options=renaming))
        .override_by_field_type("number", _properties(_color_options(frame.by_number(states))))
    )
    return frame.framed(panel, title, description, needs, FULL_WIDTH, 8)


def _text_table(queries: Sequence[str]) -> Table:
    """Return a table whose cells are plain text until an override says otherwise."""
    targets = [prometheus.Dataquery().expr(expr).ref_id(letter) for letter, expr in frame.lettered(queries)]
    return (
        Table()
        .targets([target.instant().format(PromQueryFormat.TABLE) for target in targets])
        # With any other unit, or with none, a job named 007 would be shown and linked as "7".
        .unit(units.String)
        .cell_options(common.TableAutoCellOptions())
        .min_width(_MIN_NAME_WIDTH)
        # Grafana would repeat the panel's text for missing data in each empty cell.
        .override_by_regexp(".*", _properties({"noValue": _EMPTY_CELL.text}))
    )


# The row of an empty table. Grafana's own text for missing data cannot tell "nothing is wrong" from "nothing is known",
# and does not appear at all in a table of several queries.


def _summary_column(all_clear: AllClear | None) -> Label:
    colors = {NO_DATA.text: NO_DATA.color}
    if all_clear:
        colors[all_clear.text] = Color.GOOD
    if all_clear and all_clear.gaps:
        colors[PARTLY_UNKNOWN.text] = PARTLY_UNKNOWN.color
    return Label("Summary", "summary", colors=colors)


def _or_summary(rows: str, label: str, all_clear: AllClear | None) -> str:
    """Return ``rows``, or else one series whose ``label`` says why there are no rows."""
    alternatives = [rows]
    if all_clear and all_clear.gaps:
        with_gaps = f"group({all_clear.evidence})\nand on () ({all_clear.gaps})"
        alternatives.append(with_label(f"{_SUMMARY_VALUE} * {with_gaps}", label, PARTLY_UNKNOWN.text))
    if all_clear:
        alternatives.append(with_label(f"{_SUMMARY_VALUE} * group({all_clear.evidence})", label, all_clear.text))
    alternatives.append(with_label(f"vector({_SUMMARY_VALUE})", label, NO_DATA.text))
    return "\nor on () ".join(alternatives)


# Columns.


def _organize(columns: Sequence[Column]) -> dict[str, object]:
    """Return the titles, the order and the hidden fields of a table."""
    values = [column for column in columns if isinstance(column, Value)]
    value_names = (f"Value #{letter}" if len(values) > 1 else "Value" for letter, _ in frame.lettered(values))
    titles = {next(value_names) if isinstance(column, Value) else column.name: column.title for column in columns}
    shown = {name: title for name, title in titles.items() if title}
    hidden = ["Time", *(name for name in titles if name not in shown)]
    return {
        "renameByName": shown,
        "indexByName": {name: position for position, name in enumerate(shown)},
        "excludeByName": dict.fromkeys(hidden, True),
    }


def _column_options(column: Column, *, is_first: bool) -> Mapping[str, object]:
    if isinstance(column, Sentences):
        return _WRAPPED
    if isinstance(column, Hidden):
        return _HIDDEN
    options = _label_options(column) if isinstance(column, Label) else _value_options(column, is_first=is_first)
    if column.link:
        options["links"] = [column.link._asdict()]
    return options


def _label_options(column: Label) -> dict[str, object]:
    options: dict[str, object] = {"custom.filterable": True}
    if column.width:
        options |= _width_options(column.width)
    if column.colors:
        options |= _color_options({text: State(text, color) for text, color in column.colors.items()})
    return options


def _value_options(column: Value, *, is_first: bool) -> dict[str, object]:
    shown = frame.by_number(column.states)
    if is_first:
        shown[str(_SUMMARY_VALUE)] = _EMPTY_CELL
    options = {"unit": column.unit, **_width_options(_width(column))}
    if column.states:
        options["custom.align"] = "left"
    if column.states or column.steps:
        options |= _color_options(shown, column.steps)
    elif shown:
        options["mappings"] = frame.value_mappings(shown)
    return options


def _width(column: Column) -> int:
    """Return the pixels that a column can use."""
    if isinstance(column, Sentences):
        return _LAPTOP_WIDTH
    if isinstance(column, Hidden):
        return 0
    if isinstance(column, Label):
        return column.width or _LONG_NAME_WIDTH
    texts = [column.title, _LONGEST_VALUES.get(column.unit, _LONGEST_NUMBER)]
    texts += [state.text for state in (column.states or {}).values()]
    return _CELL_MARGIN + _CHARACTER_WIDTH * max(map(len, texts))


def _widened(columns: Sequence[Column]) -> list[Column]:
    """Return the columns, with the room that they leave on the screen of a laptop divided among the labels."""
    spare = max(0, _LAPTOP_WIDTH - sum(_width(column) for column in columns if column.title))
    share = spare // sum(isinstance(column, Label) for column in columns)
    return [
        replace(column, width=column.width + share) if isinstance(column, Label) and column.width else column
        for column in columns
    ]


def _width_options(width: int) -> dict[str, object]:
    # Grafana does not let a column be narrower than its minimum, whatever its width is.
    return {"custom.width": width, "custom.minWidth": width}


def _color_options(shown: States, steps: Steps | None = None) -> dict[str, object]:
    """Return the options of a colored column. A cell that is empty or has an unexpected value gets no color."""
    # Good numbers stay plain, because one bad cell is hard to find among many green ones.
    colors = {limit: Color.NONE if color is Color.GOOD else color for limit, color in (steps or {}).items()}
    return {
        "thresholds": frame.thresholds(colors or {BELOW: Color.NONE}).build(),
        "mappings": [*frame.value_mappings(shown), frame.color_without_value(Color.NONE)],
        "custom.cellOptions": _COLORED,
    }


def _properties(options: Mapping[str, object]) -> list[DynamicConfigValue]:
    return [DynamicConfigValue(name, value) for name, value in options.items()]
