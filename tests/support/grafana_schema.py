"""The part of Grafana's dashboard format (schema version 42) that our dashboards use.

Decoding is strict: a key, a type or a value that is not listed here is an error. Grafana ignores such keys in silence.
"""

from __future__ import annotations

from typing import Literal

import msgspec

Text = dict[str, str]


class Strict(msgspec.Struct, rename="camel", forbid_unknown_fields=True, kw_only=True):
    """A JSON object without other keys than its fields."""


class DataSource(Strict):
    type: Literal["prometheus", "grafana"]
    uid: Literal["${datasource}", "-- Grafana --"]


# Fields: units, colors, texts.


class Threshold(Strict):
    value: float | None
    color: str


class Thresholds(Strict):
    mode: Literal["absolute"]
    steps: list[Threshold]


class MappedText(Strict):
    text: str
    color: str
    index: int


class TextMapping(Strict, tag="value"):
    options: dict[str, MappedText]


class NullOptions(Strict):
    match: Literal["null"]
    result: Text


class NullMapping(Strict, tag="special"):
    options: NullOptions


ValueMapping = TextMapping | NullMapping


class Color(Strict):
    mode: Literal["fixed"]
    fixed_color: str


class Custom(Strict):
    """The options of graphs, timelines and table cells together."""

    align: Literal["auto"] = "auto"
    inspect: bool = False
    filterable: bool = False
    min_width: float = 0
    cell_options: Text = {}
    fill_opacity: float = 0
    line_width: float = 0
    show_points: Literal["auto", "never"] = "auto"
    axis_soft_max: float = 0
    stacking: Text = {}
    thresholds_style: Text = {}


class Defaults(Strict):
    no_value: str
    unit: str = ""
    min: float = 0
    decimals: int = 0
    color: Color | None = None
    mappings: list[ValueMapping] = []
    thresholds: Thresholds | None = None
    custom: Custom | None = None


class ValueTest(Strict):
    reducer: Literal["max"]
    op: Literal["lt", "eq"]
    value: int


class Matcher(Strict):
    id: Literal["byName", "byRegexp", "byType", "byValue"]
    options: str | ValueTest


class Link(Strict):
    title: str
    url: str


class UnitProperty(Strict, tag_field="id", tag="unit"):
    value: str


class NoValueProperty(Strict, tag_field="id", tag="noValue"):
    value: str


class NameProperty(Strict, tag_field="id", tag="displayName"):
    value: str


class StackingProperty(Strict, tag_field="id", tag="custom.stacking"):
    value: dict[Literal["mode"], Literal["none"]]


class FillProperty(Strict, tag_field="id", tag="custom.fillOpacity"):
    value: int


class MappingsProperty(Strict, tag_field="id", tag="mappings"):
    value: list[ValueMapping]


class ThresholdsProperty(Strict, tag_field="id", tag="thresholds"):
    value: Thresholds


class CellProperty(Strict, tag_field="id", tag="custom.cellOptions"):
    value: dict[Literal["type", "mode", "wrapText"], str | bool]


class WrapProperty(Strict, tag_field="id", tag="custom.wrapText"):
    value: bool


class InspectProperty(Strict, tag_field="id", tag="custom.inspect"):
    value: bool


class HiddenProperty(Strict, tag_field="id", tag="custom.hidden"):
    value: bool


class HideFromProperty(Strict, tag_field="id", tag="custom.hideFrom.viz"):
    value: bool


class LinksProperty(Strict, tag_field="id", tag="links"):
    value: list[Link]


class ColorProperty(Strict, tag_field="id", tag="color"):
    value: Color


class WidthProperty(Strict, tag_field="id", tag="custom.width"):
    value: int


class MinWidthProperty(Strict, tag_field="id", tag="custom.minWidth"):
    value: int


class AlignProperty(Strict, tag_field="id", tag="custom.align"):
    value: Literal["left"]


class FilterableProperty(Strict, tag_field="id", tag="custom.filterable"):
    value: bool


class LineWidthProperty(Strict, tag_field="id", tag="custom.lineWidth"):
    value: int


class HiddenAreas(Strict):
    legend: bool
    tooltip: bool
    viz: bool


class HideSeriesProperty(Strict, tag_field="id", tag="custom.hideFrom"):
    value: HiddenAreas


class AxisPlacementProperty(Strict, tag_field="id", tag="custom.axisPlacement"):
    value: Literal["hidden"]


class Override(Strict):
    matcher: Matcher
    properties: list[
        UnitProperty
        | NoValueProperty
        | NameProperty
        | StackingProperty
        | FillProperty
        | MappingsProperty
        | ThresholdsProperty
        | CellProperty
        | WrapProperty
        | InspectProperty
        | HiddenProperty
        | HideFromProperty
        | LinksProperty
        | ColorProperty
        | WidthProperty
        | MinWidthProperty
        | AlignProperty
        | FilterableProperty
        | LineWidthProperty
        | HideSeriesProperty
        | AxisPlacementProperty
    ]


class FieldConfig(Strict):
    defaults: Defaults
    overrides: list[Override]


# Panels.


class Target(Strict):
    ref_id: str
    expr: str
    instant: bool
    range: bool
    legend_format: str = ""
    format: Literal["table"] = "table"


class GridPos(Strict):
    x: int
    y: int
    w: int
    h: int


class Organize(Strict):
    rename_by_name: Text
    index_by_name: dict[str, int]
    exclude_by_name: dict[str, bool]


class OrganizeFields(Strict, tag_field="id", tag="organize"):
    options: Organize


class QueryFilter(Strict):
    id: Literal["byRefId"]
    options: str


class Grouping(Strict):
    operation: Literal["groupby", "aggregate"]
    aggregations: list[Literal["max"]]


class GroupBy(Strict, tag_field="id", tag="groupBy"):
    filter: QueryFilter
    options: dict[Literal["fields"], dict[str, Grouping]]


class Merge(Strict, tag_field="id", tag="merge"):
    options: dict[str, None]
    filter: QueryFilter | None = None


class Concatenate(Strict, tag_field="id", tag="concatenate"):
    options: dict[str, None]


class RowReducer(Strict):
    reducer: Literal["max", "min"]
    include: list[str] = []


class Calculation(Strict):
    mode: Literal["reduceRow"]
    reduce: RowReducer
    alias: str = ""
    replace_fields: bool = False


class CalculateField(Strict, tag_field="id", tag="calculateField"):
    options: Calculation


class FilterFields(Strict, tag_field="id", tag="filterFieldsByName"):
    options: dict[Literal["exclude"], dict[Literal["pattern"], str]]


class SortBy(Strict, tag_field="id", tag="sortBy"):
    options: dict[Literal["sort"], list[dict[Literal["field"], str]]]


class RenameByRegex(Strict, tag_field="id", tag="renameByRegex"):
    options: dict[Literal["regex", "renamePattern"], str]


class Matrix(Strict, tag_field="id", tag="groupingToMatrix"):
    options: Text


class Panel(Strict, kw_only=True):
    """What all panels but headings have."""

    id: int
    title: str
    description: str
    datasource: DataSource
    grid_pos: GridPos
    targets: list[Target]
    field_config: FieldConfig
    transparent: bool
    repeat_direction: Literal["h"]
    max_data_points: int = 0
    interval: str = ""


class Legend(Strict):
    show_legend: bool
    display_mode: Literal["list", "table"]
    placement: Literal["bottom", "right"]
    calcs: list[Literal["lastNotNull", "max", "min"]]
    sort_by: Literal["Max"] = "Max"
    sort_desc: bool = False


class Tooltip(Strict):
    mode: Literal["single", "multi"]
    sort: Literal["asc", "desc"]


class Reduce(Strict):
    calcs: list[Literal["lastNotNull"]]
    values: bool = False


class StatOptions(Strict):
    graph_mode: Literal["none"]
    color_mode: Literal["value", "background"]
    text_mode: Literal["auto", "name", "value_and_name"]
    reduce_options: Reduce
    text: dict[Literal["valueSize"], int]
    justify_mode: Literal["auto"]
    orientation: Literal["auto", "horizontal"]
    percent_change_color_mode: Literal["standard"]
    show_percent_change: bool
    wide_layout: bool


class Stat(Panel, tag_field="type", tag="stat"):
    options: StatOptions
    transformations: list[Merge | CalculateField | FilterFields | RenameByRegex] = []


class TimeSeriesOptions(Strict):
    legend: Legend
    tooltip: Tooltip


class TimeSeries(Panel, tag_field="type", tag="timeseries"):
    options: TimeSeriesOptions
    transformations: list[RenameByRegex] = []


class StateTimelineOptions(Strict):
    legend: Legend
    tooltip: Tooltip
    show_value: Literal["never", "auto"]
    row_height: float
    merge_values: bool
    align_value: Literal["left"]
    per_page: int = 0


class StateTimeline(Panel, tag_field="type", tag="state-timeline"):
    options: StateTimelineOptions
    transformations: list[RenameByRegex] = []


class Sort(Strict):
    display_name: str
    desc: bool


class TableOptions(Strict):
    frame_index: int
    show_header: bool
    show_type_icons: bool
    cell_height: Literal["sm"]
    sort_by: list[Sort] = []


class Table(Panel, tag_field="type", tag="table"):
    options: TableOptions
    transformations: list[
        GroupBy | Merge | Concatenate | CalculateField | SortBy | FilterFields | OrganizeFields | Matrix
    ]


class Row(Strict, tag_field="type", tag="row"):
    id: int
    title: str
    collapsed: bool
    grid_pos: GridPos
    panels: list[Stat | TimeSeries | StateTimeline | Table]


# The dashboard.


class Option(Strict):
    text: str
    value: str


class DataSourceVariable(Strict, tag_field="type", tag="datasource"):
    name: str
    label: str
    query: Literal["prometheus"]
    current: Option
    multi: bool
    include_all: bool
    allow_custom_value: bool
    skip_url_sync: bool


class QueryVariable(Strict, tag_field="type", tag="query"):
    name: str
    label: str
    query: str
    datasource: DataSource
    multi: bool
    include_all: bool
    allow_custom_value: bool
    skip_url_sync: bool
    refresh: Literal[1, 2]
    sort: Literal[1]
    regex: str = ""
    all_value: str = ""
    current: Option | None = None


class Variables(Strict):
    variables: list[DataSourceVariable | QueryVariable] = msgspec.field(name="list")


class Annotation(Strict):
    """The fields from ``expr`` on belong to the data source Prometheus."""

    name: str
    datasource: DataSource
    enable: bool
    hide: bool
    built_in: int
    icon_color: str
    type: Literal["dashboard"] = "dashboard"
    expr: str = ""
    step: str = ""
    title_format: str = ""
    text_format: str = ""
    use_value_for_time: bool = False


class Annotations(Strict):
    annotations: list[Annotation] = msgspec.field(name="list")


class BoardLink(Strict):
    type: Literal["dashboards"]
    title: str
    tags: list[str]
    as_dropdown: bool
    include_vars: bool
    keep_time: bool
    target_blank: bool
    icon: str
    tooltip: str


class TimeRange(Strict):
    begin: str = msgspec.field(name="from")
    to: str


class Dashboard(Strict):
    uid: str
    title: str
    description: str
    tags: list[str]
    schema_version: Literal[42]
    editable: bool
    graph_tooltip: int
    refresh: str
    time: TimeRange
    timezone: Literal["browser"]
    fiscal_year_start_month: int
    links: list[BoardLink]
    templating: Variables
    annotations: Annotations
    panels: list[Stat | TimeSeries | StateTimeline | Table | Row]
