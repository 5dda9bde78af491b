"""Which metrics the rules read, and how far back, as the text of their expressions says."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass

from tools.rules import Rule

_SECONDS = {"ms": 0.001, "s": 1, "m": 60, "h": 3600, "d": 86400, "w": 7 * 86400, "y": 365 * 86400}

_STRING = r"""(?:"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'|`[^`]*`)"""
_MATCHERS = rf"""\{{(?:{_STRING}|[^"'`}}])*\}}"""
_TOKEN = re.compile(
    rf"""
    \#[^\n]* | {_STRING}
    | (?:by|without|on|ignoring|group_left|group_right)\s*\([^)]*\)
    | (?:\[|offset\s)\s*(?P<duration>\w+)(?:\s*:[\s\w]*\])?
    | (?P<name>[A-Za-z_][\w:]*)(?:\s*{_MATCHERS})?
    | (?P<matchers>{_MATCHERS})
    | [()]
    """,
    re.VERBOSE,
)
"""The parts of PromQL that matter here. Comments, strings and lists of labels match only so that they are skipped."""


@dataclass
class Selector:
    """A place at which an expression reads metrics."""

    pattern: str
    """A regular expression for the whole names of the metrics."""
    seconds: float = 0.0
    """The sum of its range, its offset, and those of the subqueries around it."""


def seconds(duration: str) -> float:
    """Return the seconds of a duration of Prometheus, such as ``1d`` or ``2m30s``."""
    return sum(int(number) * _SECONDS[unit] for number, unit in re.findall(r"(\d+)(ms|[smhdwy])", duration))


def find_selectors(expression: str) -> list[Selector]:
    """Return the selectors of an expression. Functions and keywords count too, since no metric has such a name."""
    found: list[Selector] = []
    open_parentheses: list[int] = []
    # A range or an offset applies to the selectors from this index on.
    operand = 0
    for token in _TOKEN.finditer(expression):
        if token[0] == "(":
            open_parentheses.append(len(found))
        elif token[0] == ")":
            operand = open_parentheses.pop()
        elif token["duration"]:
            for selector in found[operand:]:
                selector.seconds += seconds(token["duration"])
        elif token["name"] or token["matchers"]:
            operand = len(found)
            found.append(Selector(token["name"] or _name_pattern(token["matchers"])))
    return found


def _name_pattern(matchers: str) -> str:
    name = re.search(r'__name__\s*=~?\s*"([^"]*)"', matchers)
    return name[1] if name else ".+"


def longest_ranges(selectors: Sequence[Selector], names: Iterable[str]) -> dict[str, float]:
    """Return how many seconds the selectors look back at each of the metrics ``names`` that they read at all."""
    longest = {}
    for name in set(names):
        ranges = [selector.seconds for selector in selectors if re.fullmatch(selector.pattern, name)]
        if ranges:
            longest[name] = max(ranges)
    return longest


def order_records(rules: Sequence[Rule]) -> list[int]:
    """Return the indexes of the recording rules, each after those of the records that it reads.

    Records that read each other keep the order of ``rules``, as in the first evaluation by Prometheus.
    """
    names = {index: rule["record"] for index, rule in enumerate(rules) if "record" in rule}
    inputs = {}
    for index in names:
        read = longest_ranges(find_selectors(rules[index]["expr"]), names.values())
        inputs[index] = {other for other, name in names.items() if name in read}
    # A record depends on more records than each of its inputs does, unless that input also depends on the record.
    return sorted(names, key=lambda index: len(_with_all_inputs(index, inputs)))


def _with_all_inputs(index: int, inputs: Mapping[int, set[int]]) -> set[int]:
    """Return the index of a record, and those of all records that it reads directly or through others."""
    found: set[int] = set()
    new = {index}
    while new:
        found |= new
        new = {other for each in new for other in inputs[each]} - found
    return found
