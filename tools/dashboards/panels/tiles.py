"""Tiles: panels with one large number, state or name."""

from __future__ import annotations

from grafana_foundation_sdk.builders import common as parts
from grafana_foundation_sdk.builders.stat import Panel as Stat
from grafana_foundation_sdk.models import common
from grafana_foundation_sdk.models.dashboard import DynamicConfigValue

from tools.dashboards.links import Link
from tools.dashboards.panels import frame
from tools.dashboards.panels.frame import (
    BELOW,
    EXACT,
    NEEDS_EXPORTER,
    NO_DATA,
    NONE_IS_GOOD,
    NOT_EXPORTED,
    PARTLY_UNKNOWN,
    Queries,
    Steps,
)
from tools.dashboards.queries import with_label
from tools.dashboards.states import Color, States

_HEIGHT = 3


def tile(
    title: str,
    description: str,
    queries: Queries,
    *,
    unit: str = EXACT,
    steps: Steps | None = None,
    states: States | None = None,
    link: Link | None = None,
    needs: str = NEEDS_EXPORTER,
    width: int = 4,
) -> Stat:
    """Return a tile with the current value of each series."""
    panel = (
        Stat()
        .targets([query.instant() for query in frame.targets(queries)])
        .unit(unit)
        .thresholds(frame.thresholds(steps or {BELOW: Color.PLAIN}))
        .reduce_options(parts.ReduceDataOptions().calcs(["lastNotNull"]))
        .graph_mode(common.BigValueGraphMode.NONE)
        .color_mode(common.BigValueColorMode.BACKGROUND if steps or states else common.BigValueColorMode.VALUE)
        .text_mode(common.BigValueTextMode.AUTO)
    )
    if link:
        panel.override_by_regexp(".*", [DynamicConfigValue("links", [link._asdict()])])
    return frame.framed(_showing(panel, frame.by_number(states)), title, description, needs, width, _HEIGHT)


def problem_tile(
    title: str,
    description: str,
    count: str,
    *,
    gaps: str,
    steps: Steps = NONE_IS_GOOD,
    link: Link | None = None,
    needs: str = NEEDS_EXPORTER,
    width: int = 4,
) -> Stat:
    """Return a tile with a number of problems, of which some may go unnoticed.

    ``gaps`` returns a series for each part of the selection that is not measured. While there is a gap, a count of 0
    proves nothing, and the tile shows ``PARTLY_UNKNOWN`` instead.
    """
    expr = f"({count}) > 0\nor ({count}) - (group({gaps}) or vector(0))"
    description += f' "{PARTLY_UNKNOWN.text}" means that none was found, but a part of the selection has no data.'
    panel = tile(title, description, expr, steps=steps, link=link, needs=needs, width=width)
    return _showing(panel, {"-1": PARTLY_UNKNOWN})


def detail_tile(title: str, description: str, expr: str, *, left_out: str, needs: str, width: int = 4) -> Stat:
    """Return a tile with a number that is not negative, and that is right only if no series of ``expr`` is left out.

    While the query ``left_out`` returns a series, the tile shows ``NOT_EXPORTED`` instead.
    """
    panel = tile(title, description, f"-group({left_out})\nor {expr}", needs=needs, width=width)
    return _showing(panel, {"-1": NOT_EXPORTED})


def name_tile(title: str, description: str, expr: str, label: str, *, needs: str = NEEDS_EXPORTER) -> Stat:
    """Return a tile with the text of a label. The text is red if its series has the value 0."""
    # A tile that shows names is blank without a series, so the query itself must say that there is no data.
    fallback = with_label("vector(-1)", label, NO_DATA.text)
    queries = {f"{{{{{label}}}}}": f"{expr}\nor on () {fallback}"}
    panel = tile(title, description, queries, steps={BELOW: NO_DATA.color, 0: Color.BAD, 1: Color.PLAIN}, needs=needs)
    panel.orientation(common.VizOrientation.HORIZONTAL)
    return panel.text_mode(common.BigValueTextMode.NAME).color_mode(common.BigValueColorMode.VALUE)


def _showing(panel: Stat, shown: States) -> Stat:
    return panel.mappings([*frame.value_mappings(shown), frame.color_without_value(NO_DATA.color)])
