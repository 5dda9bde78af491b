"""What all kinds of panels have in common: title, size, queries, colors, and the text for missing data."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from string import ascii_uppercase
from typing import TypeVar

from grafana_foundation_sdk.builders import dashboard, prometheus
from grafana_foundation_sdk.builders.stat import Panel as Stat
from grafana_foundation_sdk.builders.statetimeline import Panel as StateTimeline
from grafana_foundation_sdk.builders.table import Panel as Table
from grafana_foundation_sdk.builders.timeseries import Panel as TimeSeries
from grafana_foundation_sdk.cog.builder import Builder
from grafana_foundation_sdk.cog.variants import Dataquery
from grafana_foundation_sdk.models import common
from grafana_foundation_sdk.models.dashboard import (
    DashboardSpecialValueMapOptions,
    DataTransformerConfig,
    DynamicConfigValue,
    SpecialValueMap,
    SpecialValueMatch,
    Threshold,
    ThresholdsMode,
    ValueMap,
    ValueMapping,
    ValueMappingResult,
)
from grafana_foundation_sdk.models.prometheus import PromQueryFormat

from tools.dashboards.shared.needs import Need
from tools.dashboards.states import Color, State, States

T = TypeVar("T")
P = TypeVar("P", Stat, StateTimeline, Table, TimeSeries)

Queries = str | Mapping[str, str]
"""A query, or queries by the name of their series, which may contain labels: ``{{agent}}``."""

Steps = Mapping[float, Color]
"""The color of values from each limit on."""

BELOW = float("-inf")
NONE_IS_GOOD: Steps = {BELOW: Color.GOOD, 1: Color.WARNING}
ANY_IS_BAD: Steps = {BELOW: Color.GOOD, 1: Color.BAD}

NO_DATA = State("No data", Color.UNKNOWN)
"""What every panel shows if its queries return nothing. An empty result never proves that all is well."""

UNKNOWN = State("Unknown", Color.UNKNOWN)
"""What a tile shows if it has found no problem, but a part of the selection has no data, or all of it."""

NOT_EXPORTED = State("Not exported", Color.UNKNOWN)
"""What a tile shows if a setting of the exporter leaves out series that the tile needs."""

EXACT = "locale"
"""The unit of counts and indexes. Grafana's ``short`` would show 12,345,678 and 12,341,678 both as "12.3 Mil"."""

DATA_SOURCE = common.DataSourceRef(type_val="prometheus", uid="${datasource}")

FULL_WIDTH = 24

# Unlike PromQL, Grafana's patterns can refer to an earlier group. Grafana matches the whole name of a series.
_DOUBLE_NAME = r"(.* in )?([^/]+) ?/ ?\2(: [^/]*)?"


def framed(panel: P, title: str, description: str, needs: Need, width: int, height: int) -> P:
    """Return the panel with its texts and its size. ``needs`` tells a user who sees no data what to check."""
    panel.datasource(DATA_SOURCE).title(title).no_value(NO_DATA.text)
    panel.description(f"{description}\n\nThis panel needs {needs.text}.")
    return panel.span(width).height(height)


def by_name(queries: Queries) -> Mapping[str, str]:
    """Return the queries by the name of their series. A single query has an empty name."""
    return {"": queries} if isinstance(queries, str) else queries


def targets(queries: Queries) -> list[prometheus.Dataquery]:
    """Return the queries as Grafana stores them."""
    return [
        prometheus.Dataquery().expr(expr).ref_id(letter).legend_format(name)
        for letter, (name, expr) in lettered(by_name(queries).items())
    ]


def shorten_names(panel: Stat | StateTimeline | TimeSeries, queries: Queries) -> None:
    """Let the panel name a series "east" instead of "east/east" if its cluster and its region are equal."""
    if any("{{nomad_region}}" in name for name in by_name(queries)):
        options = {"regex": _DOUBLE_NAME, "renamePattern": "$1$2$3"}
        panel.with_transformation(DataTransformerConfig("renameByRegex", options=options))


def table_targets(queries: Iterable[str]) -> list[Builder[Dataquery]]:
    """Return queries of the present whose results are tables."""
    stored = (prometheus.Dataquery().expr(expr).ref_id(letter) for letter, expr in lettered(queries))
    return [target.instant().format(PromQueryFormat.TABLE) for target in stored]


def lettered(items: Iterable[T]) -> list[tuple[str, T]]:
    """Return each item with the letter by which Grafana refers to its query."""
    return [(ascii_uppercase[position], item) for position, item in enumerate(items)]


def properties(options: Mapping[str, object]) -> list[DynamicConfigValue]:
    """Return the options of an override as Grafana stores them."""
    return [DynamicConfigValue(name, value) for name, value in options.items()]


def thresholds(steps: Steps) -> dashboard.ThresholdsConfig:
    """Return the steps as Grafana stores them."""
    limits = [Threshold(None if limit == BELOW else limit, color) for limit, color in steps.items()]
    return dashboard.ThresholdsConfig().mode(ThresholdsMode.ABSOLUTE).steps(limits)


def by_number(states: States | None) -> dict[str, State]:
    """Return the states by the number that a query returns for each."""
    return {str(number): state for number, state in enumerate((states or {}).values())}


def value_mappings(shown: States) -> list[ValueMapping]:
    """Return the mappings that show each value in the keys of ``shown`` as its state."""
    results = {
        value: ValueMappingResult(state.text, state.color, index=index)
        for index, (value, state) in enumerate(shown.items())
    }
    return [ValueMap(results)] if results else []


def color_without_value(color: Color) -> ValueMapping:
    """Return the color of a missing value. Without it, Grafana takes the lowest threshold, which is often green."""
    return SpecialValueMap(DashboardSpecialValueMapOptions(SpecialValueMatch.NULL, ValueMappingResult(color=color)))
