"""Translates Nomad's cron expressions into plain ones, which every cron library reads in the same way.

Nomad uses hashicorp/cronexpr. Libraries disagree with it about six fields, and about ranges and steps such as ``5-5``,
``1-7`` and ``59/5``. A plain expression therefore has all seven fields, and lists its values one by one.
"""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

MAX_LENGTH = 500
"""The maximum number of characters of an expression."""

_ALIASES: Mapping[str, str] = {
    "@yearly": "0 0 1 1 *",
    "@annually": "0 0 1 1 *",
    "@monthly": "0 0 1 * *",
    "@weekly": "0 0 * * 0",
    "@daily": "0 0 * * *",
    "@hourly": "0 * * * *",
}

_SPAN = re.compile(r"(?:\*|(?P<first>\w+)(?:-(?P<last>\w+))?)(?:/(?P<step>[0-9]+))?")
_NTH_WEEKDAY = re.compile(r"(?P<weekday>\w+)#(?P<week>[1-5])")


def _numbered(names: str, first: int) -> dict[str, int]:
    """Return numbers from ``first`` on, by the full names and by their first three letters."""
    return {form: number for number, name in enumerate(names.split(), first) for form in (name, name[:3])}


@dataclass(frozen=True, slots=True)
class _Field:
    """The values that a field of an expression allows."""

    lowest: int
    highest: int
    names: Mapping[str, int] = field(default_factory=dict)

    def parse(self, text: str) -> int:
        """Return the number of a single value. Raise ValueError if the field does not allow it."""
        number = self.names[text] if text in self.names else int(text)
        if not self.lowest <= number <= self.highest:
            raise ValueError(f"value must be from {self.lowest} to {self.highest} (got {number})")
        return number


_MINUTE_OR_SECOND = _Field(0, 59)
_HOUR = _Field(0, 23)
_DAY = _Field(1, 31)
_MONTH = _Field(
    1, 12, _numbered("january february march april may june july august september october november december", 1)
)
_WEEKDAY = _Field(0, 6, {**_numbered("sunday monday tuesday wednesday thursday friday saturday", 0), "7": 0})
_YEAR = _Field(1970, 2099)


def translate(expression: str) -> Sequence[str]:
    """Return plain expressions, with seconds first, that together match the same times as an expression of Nomad.

    Raise ValueError if the expression is invalid, or uses ``W`` for the nearest working day.
    """
    if len(expression) > MAX_LENGTH or not expression.isascii():
        raise ValueError(f"expression must have at most {MAX_LENGTH} ASCII characters")
    fields = _ALIASES.get(expression.strip(), expression).lower().split()
    if len(fields) == 5:
        fields.append("*")
    if len(fields) == 6:
        fields.insert(0, "0")
    second, minute, hour, day, month, weekday, year = fields
    time = f"{_list(second, _MINUTE_OR_SECOND)} {_list(minute, _MINUTE_OR_SECOND)} {_list(hour, _HOUR)}"
    months = _list(month, _MONTH)
    years = _list(year, _YEAR)

    # If both the day and the weekday are restricted, either may match.
    dates = [f"{days} {months} *" for days in _days(day)]
    dates += [f"* {months} {weekdays}" for weekdays in _weekdays(weekday)]
    return [f"{time} {date} {years}" for date in dates or [f"* {months} *"]]


def _is_unrestricted(text: str) -> bool:
    return any(item in ("*", "?") for item in text.split(","))


def _days(text: str) -> list[str]:
    """Return the alternatives for the day of the month, or none if it is not restricted. ``l`` is the last day."""
    if _is_unrestricted(text):
        return []
    items = text.split(",")
    special = ["l"] if "l" in items else []
    return special + _plain_alternative([item for item in items if item != "l"], _DAY)


def _weekdays(text: str) -> list[str]:
    """Return the alternatives for the day of the week, or none if it is not restricted."""
    if _is_unrestricted(text):
        return []
    special = []
    plain = []
    for item in text.split(","):
        nth = _NTH_WEEKDAY.fullmatch(item)
        if nth:
            special.append(f"{_WEEKDAY.parse(nth['weekday'])}#{nth['week']}")
        elif item.endswith("l"):  # The last such weekday of the month.
            special.append(f"l{_WEEKDAY.parse(item.removesuffix('l'))}")
        else:
            plain.append(item)
    return special + _plain_alternative(plain, _WEEKDAY)


def _plain_alternative(items: Sequence[str], allowed: _Field) -> list[str]:
    return [_list(",".join(items), allowed)] if items else []


def _list(text: str, allowed: _Field) -> str:
    """Return the values of a field as a list of numbers, or as ``*``."""
    if _is_unrestricted(text):
        return "*"
    values = {value for item in text.split(",") for value in _expand(item, allowed)}
    return ",".join(map(str, sorted(values)))


def _expand(item: str, allowed: _Field) -> range:
    """Return the values of ``5``, ``5-20``, ``*/2``, ``5/2`` or ``5-20/2``."""
    span = _SPAN.fullmatch(item)
    if span is None:
        raise ValueError("item must be a value, a range or a step")
    first = allowed.parse(span["first"]) if span["first"] else allowed.lowest
    if not span["last"] and not span["step"]:
        return range(first, first + 1)
    last = allowed.parse(span["last"]) if span["last"] else allowed.highest
    # Nomad ends a range up to Sunday on Saturday, so that 1-7 does not include Sunday.
    if allowed is _WEEKDAY and last == 0:
        last = allowed.highest
    step = int(span["step"] or 1)
    if first > last or not 1 <= step <= allowed.highest:
        raise ValueError("range must ascend, by a step that fits the field")
    return range(first, last + 1, step)
