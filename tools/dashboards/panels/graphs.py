"""Panels that show values and states over time."""

from __future__ import annotations

from collections.abc import Mapping

from grafana_foundation_sdk.builders import common as parts
from grafana_foundation_sdk.builders import dashboard
from grafana_foundation_sdk.builders.statetimeline import Panel as StateTimeline
from grafana_foundation_sdk.builders.timeseries import Panel as TimeSeries
from grafana_foundation_sdk.models import common, units
from grafana_foundation_sdk.models.dashboard import DynamicConfigValue, FieldColorModeId

from tools.dashboards.minimal import NOTE
from tools.dashboards.panels import frame
from tools.dashboards.panels.frame import BELOW, EXACT, FULL_WIDTH, NO_DATA, Queries
from tools.dashboards.queries import AGENT, limited
from tools.dashboards.shared.needs import EXPORTER, Need
from tools.dashboards.states import NOT_MONITORED, Color, States

MAX_LINES = 10
"""The lines of a graph that picks among many clients or jobs. The legend has room for this many."""

PAGE_SIZE = 20
"""The lines of a state timeline on one page."""

COARSE_POINTS = 100
"""The points of a line whose query reads a series of every client or job. Its cost grows with the number of points."""

_SHORTEST_AXIS = {
    EXACT: 4,
    units.Seconds: 0.1,
    units.PercentUnit: 1,
    units.OpsPerSecond: 1,
    units.BytesIEC: 2**20,
    units.Hertz: 1e6,
}
"""The value that an axis reaches at least, by its unit. Grafana would give a line of zeros an axis up to 100."""

_ONLY_IN_LEGEND = {
    "custom.hideFrom": {"legend": False, "tooltip": True, "viz": True},
    "custom.axisPlacement": "hidden",
    "color": {"mode": "fixed", "fixedColor": Color.UNKNOWN},
    "unit": EXACT,
}
"""The options of a count that has no line."""

_IN_FRONT = {
    "custom.stacking": {"mode": "none"},
    "custom.fillOpacity": 0,
    "custom.lineWidth": 2,
    "color": {"mode": "fixed", "fixedColor": Color.PLAIN},
}
"""The options of a line that is not part of a stack."""


def graph(
    title: str,
    description: str,
    queries: Queries,
    *,
    unit: str = EXACT,
    limit: float | None = None,
    colors: Mapping[str, Color] | None = None,
    is_stacked: bool = False,
    is_from_zero: bool = True,
    is_coarse: bool = False,
    left_out: str = "",
    note: str = NOTE,
    needs: Need = EXPORTER,
    width: int = 12,
    height: int = 7,
) -> TimeSeries:
    """Return a graph of values over time, with a dashed line at ``limit``.

    The keys of ``colors`` are patterns for whole names of series. Grafana colors any other series by its position.
    If the graph ``is_stacked``, the series with a color are parts of a whole, and any other series is a line in front.
    A graph that ``is_coarse`` has ``COARSE_POINTS``.
    While the query ``left_out`` returns clients, the legend has the ``note``.
    """
    if left_out:
        queries = {**frame.by_name(queries), note: f"count(group by ({AGENT}) ({left_out}))"}
    panel = (
        TimeSeries()
        .targets([query.range() for query in frame.targets(queries)])
        .unit(unit)
        .axis_soft_max(limit or _SHORTEST_AXIS[unit])
        .fill_opacity(60 if is_stacked else 0)
        .stacking(parts.StackingConfig().mode(common.StackingMode.NORMAL if is_stacked else common.StackingMode.NONE))
        .legend(_legend())
        .tooltip(parts.VizTooltipOptions().mode(common.TooltipDisplayMode.MULTI).sort(common.SortOrder.DESCENDING))
    )
    if unit == EXACT:
        panel.decimals(0)
    if is_from_zero:
        panel.min(0)
    if is_coarse:
        panel.max_data_points(COARSE_POINTS)
    if limit is not None:
        panel.thresholds(frame.thresholds({BELOW: Color.GOOD, limit: Color.BAD}))
        panel.thresholds_style(parts.GraphThresholdsStyleConfig().mode(common.GraphThresholdsStyleMode.DASHED))
    for pattern, color in (colors or {}).items():
        panel.override_by_regexp(pattern, [DynamicConfigValue("color", {"mode": "fixed", "fixedColor": color})])
    if colors and is_stacked:
        # Only the first part has a line, and none has points. A part that is 0 would draw them on top of the stack.
        panel.line_width(0).show_points(common.VisibilityMode.NEVER)
        panel.override_by_name(next(iter(colors)), [DynamicConfigValue("custom.lineWidth", 2)])
        for name in frame.by_name(queries):
            if name not in colors:
                panel.override_by_name(name, frame.properties(_IN_FRONT))
    if left_out:
        panel.override_by_name(note, frame.properties(_ONLY_IN_LEGEND))
    frame.shorten_names(panel, queries)
    return frame.framed(panel, title, description, needs, width, height).no_value(_without_lines(needs))


def ranking_graph(
    title: str,
    description: str,
    queries: Queries,
    *,
    unit: str = EXACT,
    limit: float | None = None,
    colors: Mapping[str, Color] | None = None,
    left_out: str = "",
    needs: Need = EXPORTER,
    width: int = FULL_WIDTH,
) -> TimeSeries:
    """Return a graph for the lines that ``highest`` picks, with a legend that begins with the highest line."""
    legend = (
        _legend()
        .display_mode(common.LegendDisplayMode.TABLE)
        .placement(common.LegendPlacement.RIGHT)
        .calcs(["lastNotNull", "max"])
        .sort_by("Max")
        .sort_desc(sort_desc=True)
    )
    panel = graph(
        title,
        description,
        queries,
        unit=unit,
        limit=limit,
        colors=colors,
        is_coarse=True,
        left_out=left_out,
        needs=needs,
        width=width,
    )
    if width < FULL_WIDTH:
        return panel.legend(legend.placement(common.LegendPlacement.BOTTOM)).height(8)
    return panel.legend(legend).height(9)


def highest(expr: str, ranking: str, by: str = "", count: int = MAX_LINES) -> str:
    """Limit ``expr`` to the ``count`` highest series of ``ranking``. The labels ``by``, or else all, join the two.

    ``ranking`` must read ``WHOLE_RANGE`` or ``EACH_STEP``. A new ranking at each step would add a line for every series
    that was ever high.
    """
    return limited(expr, by, f"topk({count}, {ranking})")


def all_but_highest(expr: str, ranking: str, count: int) -> str:
    """Return the series of ``expr`` that ``highest`` leaves out. Both queries must have the same labels."""
    return f"{expr} unless topk({count}, {ranking})"


def timeline(
    title: str,
    description: str,
    queries: Queries,
    states: States,
    *,
    is_coarse: bool = False,
    is_strip: bool = False,
    needs: Need = EXPORTER,
    height: int = 8,
) -> StateTimeline:
    """Return a line for each series with its states over time, a page at a time.

    A timeline that ``is_strip`` has few lines. To save height, it has no pages, and its bars replace the legend.
    """
    panel = (
        StateTimeline()
        .targets([query.range() for query in frame.targets(queries)])
        .mappings(frame.value_mappings(frame.by_number(states)))
        .color_scheme(dashboard.FieldColor().mode(FieldColorModeId.FIXED).fixed_color(Color.UNKNOWN))
        .show_value(common.VisibilityMode.AUTO if is_strip else common.VisibilityMode.NEVER)
        .per_page(PAGE_SIZE)
        .legend(_legend().show_legend(show_legend=not is_strip))
    )
    if is_coarse:
        panel.max_data_points(COARSE_POINTS)
    frame.shorten_names(panel, queries)
    return frame.framed(panel, title, description, needs, FULL_WIDTH, height).no_value(_without_lines(needs))


def _without_lines(needs: Need) -> str:
    """Return the text of an empty panel. It is fixed, so it cannot tell a fault from data that is switched off."""
    return f"{NOT_MONITORED.text}, or no data" if needs.switched_off else NO_DATA.text


def legend_with(calculation: str) -> parts.VizLegendOptions:
    """Return a legend that has a value of each line, such as its ``max``."""
    return _legend().calcs([calculation])


def _legend() -> parts.VizLegendOptions:
    return parts.VizLegendOptions().show_legend(show_legend=True).placement(common.LegendPlacement.BOTTOM)
