"""The transformations with which Grafana makes one table of several queries.

A table has queries for its *rows*, whose series are joined by their labels, and queries for its *summary*, which
return no labels. The values of the summary are added to the first row, or make a row if there is none.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence

from grafana_foundation_sdk.models.dashboard import DataTransformerConfig, MatcherConfig

_WITHOUT_RAW_VALUES = DataTransformerConfig("filterFieldsByName", options={"exclude": {"pattern": "/^(Time|Value #)/"}})


def join(labels: Iterable[str], rows: Sequence[str], summary: Sequence[str]) -> list[DataTransformerConfig]:
    """Return the steps that join the queries, which are given by their letters. Only the ``labels`` are kept."""
    fields = {label: {"operation": "groupby", "aggregations": []} for label in labels}
    fields |= {summary_field(letter): {"operation": "aggregate", "aggregations": ["max"]} for letter in rows}
    # Grafana 10 forgets the letters in the first step, so the pattern says which queries it does not match.
    only_rows = MatcherConfig("byRefId", options=f"/^(?!{'|'.join(summary)})/")
    return [
        # This drops the results that are empty. If a result has no labels, the merge compares each row with each other
        # row, which takes 20 seconds for 5,000 rows.
        DataTransformerConfig("groupBy", filter_val=only_rows, options={"fields": fields}),
        DataTransformerConfig("merge", filter_val=only_rows, options={}),
        DataTransformerConfig("concatenate", options={}),
    ]


def summary_field(letter: str) -> str:
    """Return Grafana's name for the values of a query, which those of the summary keep."""
    return f"Value #{letter}"


def row_field(letter: str) -> str:
    """Return the name that the values of a query for rows have after ``join``."""
    return f"{summary_field(letter)} (max)"


def add_highest(title: str, fields: Sequence[str]) -> DataTransformerConfig:
    """Return the step that adds a column with the highest value of ``fields``, even if they are all missing."""
    options = {"mode": "reduceRow", "reduce": {"reducer": "max", "include": fields}, "alias": title}
    return DataTransformerConfig("calculateField", options=options)


def keep_texts_and_highest() -> list[DataTransformerConfig]:
    """Return the steps that make one row of the labels of all queries, and of their highest value."""
    # With an alias, a tile would show the alias instead of the labels.
    highest = {"mode": "reduceRow", "reduce": {"reducer": "max"}}
    return [
        DataTransformerConfig("merge", options={}),
        DataTransformerConfig("calculateField", options=highest),
        _WITHOUT_RAW_VALUES,
    ]


def sort_by(label: str) -> DataTransformerConfig:
    """Return the step that sorts the rows alphabetically. Rows with the same text keep the order of their queries."""
    return DataTransformerConfig("sortBy", options={"sort": [{"field": label}]})


def keep_columns(titles: Mapping[str, str]) -> list[DataTransformerConfig]:
    """Return the steps that remove the raw values, and give the other fields this order and these titles."""
    positions = {name: position for position, name in enumerate(titles)}
    options = {"renameByName": titles, "indexByName": positions, "excludeByName": {}}
    return [
        _WITHOUT_RAW_VALUES,
        DataTransformerConfig("organize", options=options),
    ]
