"""Tiles: panels with one large number, state or name."""

from __future__ import annotations

from grafana_foundation_sdk.builders import common as parts
from grafana_foundation_sdk.builders.stat import Panel as Stat
from grafana_foundation_sdk.models import common
from grafana_foundation_sdk.models.dashboard import DataTransformerConfig, DynamicConfigValue

from tools.dashboards.links import Link
from tools.dashboards.panels import frame
from tools.dashboards.panels.frame import (
    BELOW,
    EXACT,
    NEEDS_EXPORTER,
    NO_DATA,
    NONE_IS_GOOD,
    NOT_EXPORTED,
    UNKNOWN,
    Queries,
    Steps,
)
from tools.dashboards.queries import Parts, commented, with_label
from tools.dashboards.states import Color, States

_HEIGHT = 3

# The size that Grafana would choose fills a tile to its edges, so that a word spills if its font is slightly wider.
_TEXT_SIZE = 28
SMALL_TEXT = 18
"""The size in pixels for names, and for tiles with two values."""

_GAP = 0.5
"""The value of a query that finds a gap in the data. It is higher than a count of 0, and lower than any other."""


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
    text_size: int = _TEXT_SIZE,
    has_names: bool = False,
) -> Stat:
    """Return a tile with the current value of each series.

    Grafana names the series only if there are several. With ``has_names``, it also names a single series.
    """
    panel = (
        Stat()
        .targets([query.instant() for query in frame.targets(queries)])
        .unit(unit)
        .thresholds(frame.thresholds(steps or {BELOW: Color.PLAIN}))
        .reduce_options(parts.ReduceDataOptions().calcs(["lastNotNull"]))
        .graph_mode(common.BigValueGraphMode.NONE)
        .color_mode(common.BigValueColorMode.BACKGROUND if steps or states else common.BigValueColorMode.VALUE)
        .text_mode(common.BigValueTextMode.AUTO)
        .text(parts.VizTextDisplayOptions().value_size(text_size))
    )
    if has_names:
        panel.text_mode(common.BigValueTextMode.VALUE_AND_NAME)
    if link:
        panel.override_by_regexp(".*", [DynamicConfigValue("links", [link._asdict()])])
    frame.shorten_names(panel, queries)
    return frame.framed(_showing(panel, frame.by_number(states)), title, description, needs, width, _HEIGHT)


def worst_tile(
    title: str,
    description: str,
    findings: Parts,
    states: States,
    *,
    link: Link | None = None,
    needs: str = NEEDS_EXPORTER,
    width: int = 4,
) -> Stat:
    """Return a tile with the worst of the ``states`` that any series of the ``findings`` has."""
    highest = {comment: f"max({expr})" for comment, expr in findings.items()}
    panel = tile(title, description, "", states=states, link=link, needs=needs, width=width)
    return _combining(panel, highest, "max")


def problem_tile(
    title: str,
    description: str,
    count: str | Parts,
    *,
    evidence: str = "",
    gaps: Parts | None = None,
    steps: Steps = NONE_IS_GOOD,
    link: Link | None = None,
    needs: str = NEEDS_EXPORTER,
    width: int = 4,
) -> Stat:
    """Return a tile with a number of problems, of which some may go unnoticed.

    Of several counts, the tile shows the highest.
    If ``count`` has no series without problems, ``evidence`` must return a series to prove that they are 0.
    ``gaps`` return a series for each part of the selection that is not measured. While there is a gap, a count of 0
    proves nothing, and the tile shows ``UNKNOWN`` instead.
    """
    if isinstance(count, str):
        count = {"The count. The tile shows the highest result of all its queries.": count}
    queries = dict(count)
    if evidence:
        queries["0 if anything was measured."] = f"0 * group({evidence})"
    for cause, expr in (gaps or {}).items():
        queries[f'"{UNKNOWN.text}" if {cause}.'] = f"{_GAP} * group({expr})"
    if gaps:
        description += f' "{UNKNOWN.text}" means that none was found, but data is missing.'
    panel = tile(title, description, "", steps=steps, link=link, needs=needs, width=width)
    return _showing(_combining(panel, queries, "max"), {str(_GAP): UNKNOWN})


def detail_tile(title: str, description: str, expr: str, *, left_out: str, needs: str, width: int = 4) -> Stat:
    """Return a tile with a number that is not negative, and that is right only if no series of ``expr`` is left out.

    While the query ``left_out`` returns a series, the tile shows ``NOT_EXPORTED`` instead.
    """
    queries = {
        "The number. The tile shows the lowest result of its queries.": expr,
        f'"{NOT_EXPORTED.text}" if the exporter leaves out series of clients.': f"-group({left_out})",
    }
    panel = tile(title, description, "", needs=needs, width=width)
    return _showing(_combining(panel, queries, "min"), {"-1": NOT_EXPORTED})


def name_tile(title: str, description: str, expr: str, label: str, *, needs: str = NEEDS_EXPORTER) -> Stat:
    """Return a tile with the text of a label. The text is red if its series has the value 0."""
    # A tile that shows names is blank without a series, so the query itself must say that there is no data.
    fallback = with_label("vector(-1)", label, NO_DATA.text)
    queries = {f"{{{{{label}}}}}": f"{expr} or on () {fallback}"}
    steps = {BELOW: NO_DATA.color, 0: Color.BAD, 1: Color.PLAIN}
    panel = tile(title, description, queries, steps=steps, needs=needs, text_size=SMALL_TEXT)
    panel.orientation(common.VizOrientation.HORIZONTAL)
    return panel.text_mode(common.BigValueTextMode.NAME).color_mode(common.BigValueColorMode.VALUE)


def _combining(panel: Stat, queries: Parts, reducer: str) -> Stat:
    """Return the tile with the ``max`` or the ``min`` of the results of queries, which must have no labels."""
    panel.targets(frame.table_targets(commented(queries)))
    panel.with_transformation(DataTransformerConfig("merge", options={}))
    options = {"mode": "reduceRow", "reduce": {"reducer": reducer}, "replaceFields": True}
    return panel.with_transformation(DataTransformerConfig("calculateField", options=options))


def _showing(panel: Stat, shown: States) -> Stat:
    return panel.mappings([*frame.value_mappings(shown), frame.color_without_value(NO_DATA.color)])
