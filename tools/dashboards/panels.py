"""One function for each kind of panel. Each takes a title, a description and plain queries.

``no_data`` is shown if the queries return nothing: what that means, or what to check.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from string import ascii_uppercase
from typing import TypeVar

from grafana_foundation_sdk.builders import common as parts
from grafana_foundation_sdk.builders import dashboard, prometheus
from grafana_foundation_sdk.builders.stat import Panel as Stat
from grafana_foundation_sdk.builders.statetimeline import Panel as StateTimeline
from grafana_foundation_sdk.builders.table import Panel as Table
from grafana_foundation_sdk.builders.timeseries import Panel as TimeSeries
from grafana_foundation_sdk.cog.builder import Builder
from grafana_foundation_sdk.models import common, units
from grafana_foundation_sdk.models.dashboard import (
    DashboardSpecialValueMapOptions,
    DataTransformerConfig,
    DynamicConfigValue,
    FieldColorModeId,
    Panel,
    SpecialValueMap,
    SpecialValueMatch,
    Threshold,
    ThresholdsMode,
    ValueMap,
    ValueMapping,
    ValueMappingResult,
)
from grafana_foundation_sdk.models.prometheus import PromQueryFormat

from tools.dashboards.states import Color, States

T = TypeVar("T")
P = TypeVar("P", Stat, StateTimeline, Table, TimeSeries)

Queries = str | Mapping[str, str]
"""A query, or queries by the name of their series, which may contain labels: ``{{agent}}``."""

Steps = Mapping[float, Color]
"""The color of values from each limit on."""

BELOW = float("-inf")
NONE_IS_GOOD: Steps = {BELOW: Color.GOOD, 1: Color.WARNING}

NOT_SCRAPED = "No data: check that Prometheus scrapes the exporter, and the variables above"

DATA_SOURCE = common.DataSourceRef(type_val="prometheus", uid="${datasource}")

MIN_COLUMN_WIDTH = 110
"""In pixels. With Grafana's default of 150, the last columns of a wide table are off the screen of a laptop."""

MAX_TILE_TEXT = 40
"""The most characters that a tile shows. Grafana shrinks a longer text until nobody can read it."""

PAGE_SIZE = 20
"""Rows of a state timeline on one page."""


def stat(
    title: str,
    description: str,
    queries: Queries,
    *,
    unit: str = units.Short,
    steps: Steps | None = None,
    states: States | None = None,
    is_name: bool = False,
    no_data: str = NOT_SCRAPED,
    width: int = 4,
) -> Builder[Panel]:
    """Return a panel with the current value of each series, or with its name if that is what counts."""
    panel = (
        Stat()
        .targets([query.instant() for query in _targets(queries)])
        .unit(unit)
        .thresholds(_thresholds(steps or {BELOW: Color.PLAIN}))
        .mappings([*_mappings(states), _color_without_value(Color.UNKNOWN)])
        .reduce_options(parts.ReduceDataOptions().calcs(["lastNotNull"]))
        .graph_mode(common.BigValueGraphMode.NONE)
        .color_mode(common.BigValueColorMode.BACKGROUND if steps or states else common.BigValueColorMode.VALUE)
        .text_mode(common.BigValueTextMode.NAME if is_name else common.BigValueTextMode.AUTO)
    )
    if len(no_data) > MAX_TILE_TEXT:
        description = f"{description}\n\nIf there is no data: {no_data.removeprefix('No data: ')}."
        no_data = "No data"
    return _framed(panel, title, description, no_data, width, 4)


def timeseries(
    title: str,
    description: str,
    queries: Queries,
    *,
    unit: str = units.Short,
    limit: float | None = None,
    colors: Mapping[str, Color] | None = None,
    no_data: str = NOT_SCRAPED,
    width: int = 12,
) -> Builder[Panel]:
    """Return a graph of values over time, with a dashed line at ``limit``.

    Series with ``colors`` by their name are parts of a whole, and are stacked.
    """
    panel = (
        TimeSeries()
        .targets([query.range() for query in _targets(queries)])
        .unit(unit)
        .min(0)
        .fill_opacity(60 if colors else 0)
        .stacking(parts.StackingConfig().mode(common.StackingMode.NORMAL if colors else common.StackingMode.NONE))
        .legend(_legend().display_mode(common.LegendDisplayMode.TABLE).calcs(["lastNotNull", "max"]))
        .tooltip(parts.VizTooltipOptions().mode(common.TooltipDisplayMode.MULTI).sort(common.SortOrder.DESCENDING))
    )
    if limit is not None:
        panel.thresholds(_thresholds({BELOW: Color.GOOD, limit: Color.BAD}))
        panel.thresholds_style(parts.GraphThresholdsStyleConfig().mode(common.GraphThresholdsStyleMode.DASHED))
    for name, color in (colors or {}).items():
        panel.override_by_name(name, [DynamicConfigValue("color", {"mode": "fixed", "fixedColor": color})])
    return _framed(panel, title, description, no_data, width, 8)


def timeline(
    title: str, description: str, queries: Queries, states: States, *, no_data: str = NOT_SCRAPED, height: int = 8
) -> Builder[Panel]:
    """Return a line for each series with its states over time, a page at a time."""
    panel = (
        StateTimeline()
        .targets([query.range() for query in _targets(queries)])
        .mappings(_mappings(states))
        .color_scheme(dashboard.FieldColor().mode(FieldColorModeId.FIXED).fixed_color(Color.UNKNOWN))
        .show_value(common.VisibilityMode.NEVER)
        .per_page(PAGE_SIZE)
        .legend(_legend())
    )
    return _framed(panel, title, description, no_data, 24, height)


@dataclass(frozen=True, slots=True)
class Column:
    """The values of a query in a table. Without a ``title``, the query only contributes the labels of its series."""

    title: str
    expr: str
    unit: str = units.Short
    steps: Steps | None = None
    states: States | None = None


def table(
    title: str,
    description: str,
    labels: Mapping[str, str],
    columns: Sequence[Column],
    *,
    sort: str = "",
    links: Mapping[str, Mapping[str, str]] | None = None,
    no_data: str = NOT_SCRAPED,
    width: int = 24,
    height: int = 8,
) -> Builder[Panel]:
    """Return a table with a column for each label, by the title of the column, and then ``columns``.

    Series with equal labels are one row. ``sort`` is the title of a column: its highest value is first. ``links`` are
    addresses by the title of the column and the text of the link.
    """
    panel = (
        Table()
        .targets([query.instant().format(PromQueryFormat.TABLE) for query in _targets_of(columns)])
        .with_transformation(DataTransformerConfig("merge", options={}))
        .with_transformation(DataTransformerConfig("organize", options=_organize(labels, columns)))
        .unit(units.Short)
        .cell_options(common.TableAutoCellOptions())
        .min_width(MIN_COLUMN_WIDTH)
        .filterable(filterable=True)
    )
    # Otherwise each empty cell would show ``no_data``, and a job named 2024 would be shown and linked as "2.02 K".
    panel.override_by_regexp(".*", [DynamicConfigValue("noValue", "–"), DynamicConfigValue("unit", units.String)])
    for column in filter(lambda column: column.title, columns):
        panel.override_by_name(column.title, _column_config(column))
    for name, addresses in (links or {}).items():
        cell = [{"title": text, "url": address} for text, address in addresses.items()]
        panel.override_by_name(name, [DynamicConfigValue("links", cell)])
    if sort:
        panel.sort_by([parts.TableSortByFieldState().display_name(sort).desc(desc=True)])
    return _framed(panel, title, description, no_data, width, height)


def matrix(
    title: str, description: str, expr: str, row: str, column: str, states: States, *, no_data: str = NOT_SCRAPED
) -> Builder[Panel]:
    """Return a table with a row for each value of one label, a column for each of another, and a state in each cell."""
    grouping = {"rowField": row, "columnField": column, "valueField": "Value"}
    panel = (
        Table()
        .targets([query.instant().format(PromQueryFormat.TABLE) for query in _targets(expr)])
        .with_transformation(DataTransformerConfig("groupingToMatrix", options=grouping))
        .unit(units.Short)
        .mappings(_mappings(states))
        .cell_options(_COLORED)
    )
    return _framed(panel, title, description, no_data, 24, 8)


def _framed(panel: P, title: str, description: str, no_data: str, width: int, height: int) -> P:
    panel.datasource(DATA_SOURCE).title(title).description(description).no_value(no_data)
    return panel.span(width).height(height)


# Queries. Grafana refers to the queries of a panel by letters.


def _targets(queries: Queries) -> list[prometheus.Dataquery]:
    named = {"": queries} if isinstance(queries, str) else queries
    return [
        prometheus.Dataquery().expr(expr).ref_id(letter).legend_format(name)
        for letter, (name, expr) in _lettered(named.items())
    ]


def _lettered(items: Iterable[T]) -> list[tuple[str, T]]:
    return list(zip(ascii_uppercase, items, strict=False))


# Tables.

_COLORED = common.TableColoredBackgroundCellOptions(mode=common.TableCellBackgroundDisplayMode.BASIC)


def _targets_of(columns: Sequence[Column]) -> list[prometheus.Dataquery]:
    return [prometheus.Dataquery().expr(column.expr).ref_id(letter) for letter, column in _lettered(columns)]


def _organize(labels: Mapping[str, str], columns: Sequence[Column]) -> dict[str, object]:
    """Return the names, the order and the hidden fields of a table with the results of several queries."""
    values = {
        f"Value #{letter}" if len(columns) > 1 else "Value": column.title for letter, column in _lettered(columns)
    }
    titles = {**labels, **{name: title for name, title in values.items() if title}}
    return {
        "renameByName": titles,
        "indexByName": {name: position for position, name in enumerate(titles)},
        "excludeByName": dict.fromkeys(["Time", *(name for name, title in values.items() if not title)], True),
    }


def _column_config(column: Column) -> list[DynamicConfigValue]:
    config: list[tuple[str, object]] = [("unit", column.unit)]
    if column.steps:
        config.append(("thresholds", _thresholds(column.steps).build()))
    if column.states or column.steps:
        config.append(("mappings", [*_mappings(column.states), _color_without_value(Color.NONE)]))
        config.append(("custom.cellOptions", _COLORED))
    return [DynamicConfigValue(name, value) for name, value in config]


# Colors and texts.


def _thresholds(steps: Steps) -> dashboard.ThresholdsConfig:
    limits = [Threshold(None if limit == BELOW else limit, color) for limit, color in steps.items()]
    return dashboard.ThresholdsConfig().mode(ThresholdsMode.ABSOLUTE).steps(limits)


def _mappings(states: States | None) -> list[ValueMapping]:
    """Return the text and the color for the number of each state."""
    numbered = enumerate((states or {}).values())
    texts = {str(number): ValueMappingResult(state.text, state.color, index=number) for number, state in numbered}
    return [ValueMap(texts)] if texts else []


def _color_without_value(color: Color) -> ValueMapping:
    """Return the color of a missing value. Without it, Grafana takes the lowest threshold, which is often green."""
    return SpecialValueMap(DashboardSpecialValueMapOptions(SpecialValueMatch.NULL, ValueMappingResult(color=color)))


def _legend() -> parts.VizLegendOptions:
    return parts.VizLegendOptions().show_legend(show_legend=True).placement(common.LegendPlacement.BOTTOM)
