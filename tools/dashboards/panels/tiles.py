"""Tiles: panels with one large number, state or text."""

from __future__ import annotations

from collections.abc import Mapping

from grafana_foundation_sdk.builders import common as parts
from grafana_foundation_sdk.builders.stat import Panel as Stat
from grafana_foundation_sdk.models import common, units
from grafana_foundation_sdk.models.dashboard import DataTransformerConfig, DynamicConfigValue, MatcherConfig

from tools.dashboards.links import Link
from tools.dashboards.panels import frame, joining
from tools.dashboards.panels.frame import BELOW, EXACT, NO_DATA, NONE_IS_GOOD, NOT_EXPORTED, UNKNOWN, Queries, Steps
from tools.dashboards.queries import Parts, commented, with_label
from tools.dashboards.shared.needs import EXPORTER, Need
from tools.dashboards.states import NOT_MONITORED, Color, State, States

_HEIGHT = 3

# The size that Grafana would choose fills a tile to its edges, so that a word spills if its font is slightly wider.
_TEXT_SIZE = 22
SMALL_TEXT = 18
"""The size in pixels for names, for narrow tiles, and for tiles with two values."""

_GAP = 0.5
"""The value of a query that finds a gap in the data. It is higher than a count of 0, and lower than any other."""

_SWITCHED_OFF = 0.75
"""The value for ``NOT_MONITORED``, which explains a gap. A tile that can show it must have only whole numbers."""

_ABOUT_UNKNOWN = f' "{UNKNOWN.text}" means that no fault was found, but data is missing.'

_WHY_NOT_MONITORED = f'"{NOT_MONITORED.text}" if the data is switched off.'

TEXT_COLORS = (NO_DATA.color, Color.GOOD, Color.UNKNOWN, Color.NONE, Color.WARNING, Color.BAD)
"""The color of a ``text_tile`` for each result of its queries."""

_RANKS = {color: rank for rank, color in enumerate(TEXT_COLORS)}


def tile(
    title: str,
    description: str,
    queries: Queries,
    *,
    unit: str = EXACT,
    steps: Steps | None = None,
    states: States | None = None,
    link: Link | None = None,
    needs: Need = EXPORTER,
    width: int = 4,
    text_size: int = _TEXT_SIZE,
    has_names: bool = False,
) -> Stat:
    """Return a tile with the current value of each series.

    Grafana names the series only if there are several. With ``has_names``, it also names a single series.
    """
    has_background = bool(steps or states)
    named = dict(frame.by_name(queries))
    for query in commented(_switched_off(needs)):
        named[" "] = query  # Grafana would replace an empty name with the query.
    panel = (
        Stat()
        .targets([query.instant() for query in frame.targets(named)])
        .unit(unit)
        .thresholds(frame.thresholds(steps or {BELOW: Color.PLAIN}))
        .reduce_options(parts.ReduceDataOptions().calcs(["lastNotNull"]))
        .graph_mode(common.BigValueGraphMode.NONE)
        .color_mode(common.BigValueColorMode.BACKGROUND if has_background else common.BigValueColorMode.VALUE)
        .text_mode(common.BigValueTextMode.AUTO)
        .text(parts.VizTextDisplayOptions().value_size(text_size if width > 3 else SMALL_TEXT))
    )
    if has_names:
        panel.text_mode(common.BigValueTextMode.VALUE_AND_NAME)
    if link:
        panel.override_by_regexp(".*", [DynamicConfigValue("links", [link._asdict()])])
    frame.shorten_names(panel, queries)
    _show(panel, frame.by_number(states), has_background=has_background)
    return frame.framed(panel, title, description, needs, width, _HEIGHT)


def worst_tile(
    title: str,
    description: str,
    findings: Parts,
    states: States,
    *,
    link: Link | None = None,
    needs: Need = EXPORTER,
    width: int = 4,
) -> Stat:
    """Return a tile with the worst of the ``states`` that any series of the ``findings`` has."""
    highest = {comment: f"max({expr})" for comment, expr in findings.items()}
    panel = tile(title, description, "", states=states, link=link, needs=needs, width=width)
    return _combining(panel, {**highest, **_switched_off(needs)}, "max")


def problem_tile(
    title: str,
    description: str,
    count: str | Parts,
    *,
    evidence: str = "",
    gaps: Parts | None = None,
    steps: Steps = NONE_IS_GOOD,
    link: Link | None = None,
    needs: Need = EXPORTER,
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
        description += _ABOUT_UNKNOWN
    panel = tile(title, description, "", steps=steps, link=link, needs=needs, width=width)
    _show(panel, {str(_GAP): UNKNOWN}, has_background=True)
    return _combining(panel, {**queries, **_switched_off(needs)}, "max")


def detail_tile(
    title: str, description: str, expr: str, *, left_out: str, needs: Need, unit: str = EXACT, width: int = 4
) -> Stat:
    """Return a tile with a number that is not negative, and that is right only if no series of ``expr`` is left out.

    While the query ``left_out`` returns a series, the tile shows ``NOT_EXPORTED`` instead.
    """
    queries = {
        "The number. The tile shows the lowest result of its queries.": expr,
        f'"{NOT_EXPORTED.text}" if the exporter leaves out series of clients.': f"-group({left_out})",
        **_switched_off(needs),
    }
    panel = tile(title, description, "", unit=unit, needs=needs, width=width)
    _show(panel, {"-1": NOT_EXPORTED}, has_background=False)
    return _combining(panel, queries, "min")


def text_tile(
    title: str,
    description: str,
    words: Parts,
    colors: Mapping[Color, Parts],
    *,
    link: Link | None = None,
    needs: Need = EXPORTER,
    text_size: int = _TEXT_SIZE,
) -> Stat:
    """Return a tile with a text such as "2 of 3".

    Each of the ``words`` returns its text in a label of its own, as ``word`` and ``number_word`` do.
    ``colors`` has the queries that find a reason for each color, and the last such color of ``TEXT_COLORS`` wins.
    Instead of its words, a grey tile says ``UNKNOWN``, and a tile without a reason for any color says ``NO_DATA``.
    """
    queries = {f"Text: {comment}.": f"0 * {expr}" for comment, expr in words.items()}
    for color, reasons in colors.items():
        for reason, expr in reasons.items():
            queries[f"Color: {reason}."] = f"{_RANKS[color]} * group({expr})"
    if needs.switched_off:
        switched_off = word("switched_off", NOT_MONITORED.text, needs.switched_off)
        queries[_WHY_NOT_MONITORED] = f"{_RANKS[NOT_MONITORED.color]} * {switched_off}"
    queries[f'"{NO_DATA.text}" without another result. The highest result selects the color.'] = "vector(0)"

    if UNKNOWN.color in colors:
        description += _ABOUT_UNKNOWN
    steps = {rank or BELOW: color for rank, color in enumerate(TEXT_COLORS)}
    panel = tile(title, description, "", steps=steps, link=link, needs=needs, text_size=text_size)
    panel.targets(frame.table_targets(commented(queries)))
    panel.transformations(joining.keep_texts_and_highest())
    panel.override_by_field_type("string", frame.properties({"unit": units.String}))
    for rank, state in {0: NO_DATA, _RANKS[UNKNOWN.color]: UNKNOWN}.items():
        with_rank = MatcherConfig("byValue", options={"reducer": "max", "op": "eq", "value": rank})
        panel.with_override(with_rank, frame.properties({"displayName": state.text}))
    # If a tile shows all values, Grafana names each row by its labels.
    panel.reduce_options(parts.ReduceDataOptions().calcs([]).values(values=True))
    return panel.text_mode(common.BigValueTextMode.NAME).orientation(common.VizOrientation.HORIZONTAL)


def word(label: str, text: str, condition: str) -> str:
    """Return the ``text`` for a ``text_tile`` while the query ``condition`` has a series."""
    return with_label(f"group({condition})", label, text)


def number_word(label: str, number: str, template: str = "") -> str:
    """Return the result of the query ``number`` for a ``text_tile``, in place of the ``$1`` of a ``template``."""
    plain = f'count_values("{label}", {number})'
    if not template:
        return plain
    return f'label_replace({plain}, "{label}", "{template}", "{label}", "(.+)")'


def share_words(members: str) -> Parts:
    """Return words such as "2 of 3". ``members`` has the value 1 for each member that works, and 0 for each other."""
    return {
        "those that work": number_word("working", f"sum({members})"),
        "all": number_word("all", f"count({members})", "of $1"),
    }


def _switched_off(needs: Need) -> Parts:
    if not needs.switched_off:
        return {}
    return {_WHY_NOT_MONITORED: f"{_SWITCHED_OFF} * group({needs.switched_off})"}


def _combining(panel: Stat, queries: Parts, reducer: str) -> Stat:
    """Return the tile with the ``max`` or the ``min`` of the results of queries, which must have no labels."""
    panel.targets(frame.table_targets(commented(queries)))
    panel.with_transformation(DataTransformerConfig("merge", options={}))
    options = {"mode": "reduceRow", "reduce": {"reducer": reducer}, "replaceFields": True}
    return panel.with_transformation(DataTransformerConfig("calculateField", options=options))


def _show(panel: Stat, shown: States, *, has_background: bool) -> None:
    # Without a background, the color is that of the text, which must not be transparent.
    not_monitored = NOT_MONITORED if has_background else State(NOT_MONITORED.text, Color.PLAIN)
    mappings = frame.value_mappings({**shown, str(_SWITCHED_OFF): not_monitored})
    panel.mappings([*mappings, frame.color_without_value(NO_DATA.color)])
