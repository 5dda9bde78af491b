"""Tables, whose columns are the labels and the values of one or more queries."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from string import ascii_uppercase

from grafana_foundation_sdk.builders import common as parts
from grafana_foundation_sdk.builders.table import Panel as Table
from grafana_foundation_sdk.models import common, units
from grafana_foundation_sdk.models.dashboard import DataTransformerConfig, MatcherConfig

from nomad_exporter.problems.metrics import PROBLEMS
from tools.dashboards.links import Link
from tools.dashboards.panels import frame, joining
from tools.dashboards.panels.frame import BELOW, EXACT, FULL_WIDTH, NO_DATA, Steps
from tools.dashboards.queries import JOINED, Parts, commented, limited
from tools.dashboards.shared.needs import EXPORTER, Need
from tools.dashboards.states import NOT_MONITORED, Color, State, States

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

_SUMMARY = "Summary"
"""The column that says why a table has no rows. It has the highest value of its row, and is hidden beside any other."""

# The values of that column. No other column has values below the limit.
_SUMMARY_LIMIT = -100
_SWITCHED_OFF = -101
_GAP = -102
_ALL_CLEAR = -103
_NO_DATA = -104

PARTLY_UNKNOWN = State("None found, but data is missing", Color.UNKNOWN)

_SINCE_POINTS = 200
"""How many moments the column "Since" checks. In a range of three hours, they are about a minute apart."""

# Widths are in pixels.
_LAPTOP_WIDTH = 1080
"""The room for columns in a window of 1,440 pixels, of which Grafana's menu takes 300."""

_MIN_NAME_WIDTH = 190
_LONG_NAME_WIDTH = 330
_CHARACTER_WIDTH = 7
_CELL_MARGIN = 18
_TITLE_MARGIN = 36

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
    """A column with the sentences in a label, in wrapped lines. Without a ``width``, it takes the remaining room."""

    title: str
    name: str
    width: int | None = None
    link: Link | None = None


@dataclass(frozen=True, slots=True)
class Hidden:
    """A label that is not shown, but that links can read by its ``title``.

    ``texts`` maps a value of the label to the text that a link gets instead.
    """

    title: str
    name: str
    texts: Mapping[str, str] = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class Value:
    """A column with the values of a query, or with the highest value of several queries.

    Without a ``title``, the query only contributes the labels of its series.
    """

    title: str
    expr: str | Parts
    unit: str = EXACT
    steps: Steps | None = None
    states: States | None = None
    link: Link | None = None


Column = Label | Sentences | Hidden | Value


@dataclass(frozen=True, slots=True)
class AllClear:
    """What a table says if it has no row, and the query that must return a series to prove the ``text``.

    While any of the ``gaps`` returns a series, the table says ``PARTLY_UNKNOWN`` instead.
    If what the table needs is switched off, it says ``unmonitored``.
    """

    text: str
    evidence: str
    gaps: Parts = field(default_factory=dict)
    unmonitored: str = NOT_MONITORED.text


def table(
    title: str,
    description: str,
    columns: Sequence[Column],
    *,
    sort: Sequence[str] = (),
    order: str = "",
    all_clear: AllClear | None = None,
    needs: Need = EXPORTER,
    height: int = 8,
) -> Table:
    """Return a table in which series with equal labels are one row.

    Without rows, the table shows ``all_clear`` or a grey ``NO_DATA``. ``sort`` has titles of columns, whose
    highest values come first. ``order`` instead names a label by which the rows are sorted alphabetically, and keeps
    rows with the same text in the order of their queries.
    """
    summary = commented({**_summary_queries(all_clear), **_switched_off(needs)})
    panel = _text_table([*(query for column in columns for query in _queries(column)), *summary])
    panel.transformations(_transformations(columns, len(summary), order))
    panel.sort_by([parts.TableSortByFieldState().display_name(name).desc(desc=True) for name in sort])
    panel.max_data_points(_SINCE_POINTS)
    for column in _widened(columns):
        if column.title:
            panel.override_by_name(column.title, frame.properties(_column_options(column)))
    _show_summary(panel, all_clear)
    return frame.framed(panel, title, description, needs, FULL_WIDTH, height)


def since(without_problem: str, by: str, rows: str, kinds: str) -> Value:
    """Return the column "Since": when ``without_problem`` was last 1, for each series of ``rows``.

    ``by`` are the labels that identify a row. If the selected time has no such moment, the cell has the start of the
    row's oldest problem whose kind matches the pattern ``kinds``.
    """
    seconds = f"max by ({by}) (max_over_time((time() * ({without_problem}))[$__range:$__interval]) > 0)"
    start = f'min by ({by}) ({PROBLEMS.name}{{kind=~"{kinds}", {JOINED}}})'
    return Value("Since", limited(f"1000 * ({seconds} or {start})", by, rows), units.DateTimeFromNow)


def matrix(title: str, description: str, expr: str, row: Label, column: str, states: States, *, needs: Need) -> Table:
    """Return a table with a row for each value of one label, a column for each of another, and a state in each cell."""
    grouping = {"rowField": row.name, "columnField": column, "valueField": "Value", "emptyValue": "null"}
    renaming = {"renameByName": {f"{row.name}\\{column}": row.title}, "indexByName": {}, "excludeByName": {}}
    panel = (
        _text_table([f"sort_desc({expr})"])
        .with_transformation(DataTransformerConfig("groupingToMatrix", options=grouping))
        .with_transformation(DataTransformerConfig("organize", options=renaming))
        .override_by_field_type("number", frame.properties(_color_options(frame.by_number(states))))
    )
    return frame.framed(panel, title, description, needs, FULL_WIDTH, 8)


def _text_table(queries: Sequence[str]) -> Table:
    """Return a table whose cells are plain text until an override says otherwise."""
    return (
        Table()
        .targets(frame.table_targets(queries))
        # With any other unit, or with none, a job named 007 would be shown and linked as "7".
        .unit(units.String)
        .cell_options(common.TableAutoCellOptions())
        .min_width(_MIN_NAME_WIDTH)
        # Grafana would repeat the panel's text for missing data in each empty cell.
        .override_by_regexp(".*", frame.properties({"noValue": _EMPTY_CELL.text}))
    )


# The row of an empty table. Grafana's own text for missing data cannot tell "nothing is wrong" from "nothing is known",
# and does not appear at all in a table of several queries.


def _summary_queries(all_clear: AllClear | None) -> Parts:
    no_data = f"vector({_NO_DATA})"
    if not all_clear:
        return {f'A table without rows says "{NO_DATA.text}".': no_data}
    comment = f'A table without rows says "{all_clear.text}", or else "{NO_DATA.text}".'
    queries = {comment: f"{_ALL_CLEAR} * group({all_clear.evidence}) or {no_data}"}
    for cause, expr in all_clear.gaps.items():
        queries[f"A table without rows says that data is missing if {cause}."] = f"{_GAP} * group({expr})"
    return queries


def _switched_off(needs: Need) -> Parts:
    if not needs.switched_off:
        return {}
    return {"A table without rows says what is not monitored.": f"{_SWITCHED_OFF} * group({needs.switched_off})"}


def _show_summary(panel: Table, all_clear: AllClear | None) -> None:
    shown = {str(_NO_DATA): NO_DATA, str(_SWITCHED_OFF): NOT_MONITORED}
    if all_clear:
        shown[str(_ALL_CLEAR)] = State(all_clear.text, Color.GOOD)
        shown[str(_SWITCHED_OFF)] = replace(NOT_MONITORED, text=all_clear.unmonitored)
        shown[str(_GAP)] = PARTLY_UNKNOWN
    panel.override_by_name(_SUMMARY, frame.properties({**_color_options(shown), "custom.align": "left", **_HIDDEN}))
    without_rows = MatcherConfig("byValue", options={"reducer": "max", "op": "lt", "value": _SUMMARY_LIMIT})
    panel.with_override(without_rows, frame.properties(dict.fromkeys(_HIDDEN, False)))


# Columns.


def _queries(column: Column) -> list[str]:
    if not isinstance(column, Value):
        return []
    return [column.expr] if isinstance(column.expr, str) else commented(column.expr)


def _transformations(columns: Sequence[Column], summary_queries: int, order: str) -> list[DataTransformerConfig]:
    """Return the steps from the queries to the columns. The queries of the summary follow those of the columns."""
    letters = iter(ascii_uppercase)
    rows: list[str] = []
    additions = []
    for column in columns:
        own = [next(letters) for _ in _queries(column)]
        rows += own
        if own and column.title:
            additions.append(joining.add_highest(column.title, [*map(joining.row_field, own)]))
    summary = [next(letters) for _ in range(summary_queries)]
    all_values = [*map(joining.row_field, rows), *map(joining.summary_field, summary)]

    titles = {_SUMMARY: _SUMMARY}
    titles |= {each.title if isinstance(each, Value) else each.name: each.title for each in columns if each.title}
    return [
        *joining.join((column.name for column in columns if not isinstance(column, Value)), rows, summary),
        *additions,
        joining.add_highest(_SUMMARY, all_values),
        *([joining.sort_by(order)] if order else []),
        *joining.keep_columns(titles),
    ]


def _column_options(column: Column) -> Mapping[str, object]:
    match column:
        case Hidden():
            texts = {key: State(text, Color.NONE) for key, text in column.texts.items()}
            return {**_HIDDEN, "mappings": frame.value_mappings(texts)}
        case Sentences():
            options = {**_WRAPPED, **(_width_options(column.width) if column.width else {})}
        case Label():
            options = _label_options(column)
        case Value():
            options = _value_options(column)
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


def _value_options(column: Value) -> dict[str, object]:
    options = {"unit": column.unit, **_width_options(_width(column))}
    if column.states:
        options["custom.align"] = "left"
    if column.states or column.steps:
        options |= _color_options(frame.by_number(column.states), column.steps)
    return options


def _width(column: Column) -> int:
    """Return the pixels that a column can use."""
    if isinstance(column, Sentences):
        return _LAPTOP_WIDTH
    if isinstance(column, Hidden):
        return 0
    if isinstance(column, Label):
        return column.width or _LONG_NAME_WIDTH
    texts = [_LONGEST_VALUES.get(column.unit, _LONGEST_NUMBER)]
    texts += [state.text for state in (column.states or {}).values()]
    for_cells = _CELL_MARGIN + _CHARACTER_WIDTH * max(map(len, texts))
    for_title = _TITLE_MARGIN + _CHARACTER_WIDTH * len(column.title)
    return max(for_cells, for_title)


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
