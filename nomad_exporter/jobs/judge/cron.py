"""Computes when Nomad launches a periodic job next. This is the only module that uses croniter."""

from __future__ import annotations

import math
import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta, tzinfo
from functools import lru_cache
from zoneinfo import ZoneInfo, ZoneInfoNotFoundError

MAX_EXPRESSIONS = 24
"""The maximum number of plain expressions of one schedule. Each costs a fraction of a millisecond."""

MAX_YEARS = 5
"""How many years ahead a launch is searched. That finds 29 February, and soon ends the search for 30 February."""

_MAX_SKIPPED = 3
"""How many launches in a row may fall into an hour that the change to summer time skips."""

_ZONE_NAME = re.compile(r"[A-Za-z][A-Za-z0-9_+-]*(/[A-Za-z][A-Za-z0-9_+-]*){0,3}")

_CACHED_LAUNCHES = 4096
_ONE_SECOND = timedelta(seconds=1)
_ONE_MINUTE = timedelta(minutes=1)
_ONE_HOUR = timedelta(hours=1)
_ONE_DAY = timedelta(days=1)

MAX_EXPRESSION_LENGTH = 500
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


@lru_cache(_CACHED_LAUNCHES)
def next_launch(crons: tuple[str, ...], time_zone: str, after: float) -> float | None:
    """Return the first launch after the Unix timestamp ``after``.

    Return None if an expression or the time zone cannot be read, or if an expression has no further launch. In that
    last case, Nomad ignores some of the other expressions as well.
    """
    if len(crons) > MAX_EXPRESSIONS:
        return None
    try:
        zone = _load_zone(time_zone)
        expressions = [plain for cron in crons for plain in translate(cron)]
        if len(expressions) > MAX_EXPRESSIONS:
            return None
        return min((_next_match(expression, zone, after) for expression in expressions), default=None)
    except (ValueError, OverflowError, OSError, ZoneInfoNotFoundError):  # croniter's errors are ValueErrors.
        return None


def _load_zone(name: str) -> tzinfo:
    # UTC needs no database of time zones. The name "Local", for the zone of Nomad's leader, is in no database.
    if name in ("", "UTC"):
        return UTC
    # ZoneInfo imports the directories in a name as packages, which can raise any exception.
    if not _ZONE_NAME.fullmatch(name):
        raise ValueError("time zone must be a name such as Europe/Berlin")
    return ZoneInfo(name)


def _next_match(expression: str, zone: tzinfo, after: float) -> float:
    """Return the first time after ``after`` at which the clocks of ``zone`` match. Raise ValueError if there is none.

    croniter sees only times without a zone, because it would make up for a time that summer time skips. Nomad does not.
    """
    # The import takes some 50 ms, and most commands judge no schedule.
    from croniter import croniter

    start = datetime.fromtimestamp(math.floor(after), zone).replace(tzinfo=None, fold=0)
    for _ in range(_MAX_SKIPPED):
        matches = croniter(expression, start, second_at_beginning=True, max_years_between_matches=MAX_YEARS)
        match: datetime = matches.get_next(datetime)
        if _exists(match, zone):
            return _timestamp(match.replace(tzinfo=zone), after)
        start = _end_of_gap(match, zone) - _ONE_SECOND
    raise ValueError("expression must match a time that exists")


def _timestamp(match: datetime, after: float) -> float:
    """Return the first Unix timestamp after ``after`` at which the clocks show ``match``.

    When summer time ends, an hour occurs twice. Nomad may then launch again before this time, which does no harm.
    """
    offset = match.utcoffset() or timedelta()
    offset_before = (match - _ONE_DAY).utcoffset() or timedelta()
    if (offset - offset_before) % _ONE_HOUR:
        raise ValueError("clocks must change by whole hours, or else Nomad leaves out launches")
    if match.timestamp() > after:
        return match.timestamp()
    return match.replace(fold=1).timestamp()


def _exists(local: datetime, zone: tzinfo) -> bool:
    """Return whether the clocks of ``zone`` ever show this time."""
    timestamp = local.replace(tzinfo=zone).timestamp()
    return datetime.fromtimestamp(timestamp, zone).replace(tzinfo=None) == local


def _end_of_gap(skipped: datetime, zone: tzinfo) -> datetime:
    """Return the first time that the clocks of ``zone`` show after a time that they skip."""
    local = skipped.replace(second=0)
    while not _exists(local, zone):
        local += _ONE_MINUTE
    return local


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

    Nomad uses hashicorp/cronexpr. Libraries disagree with it about six fields, and about ranges and steps such as
    ``5-5``, ``1-7`` and ``59/5``. A plain expression therefore has all seven fields, and lists its values one by one.
    """
    if len(expression) > MAX_EXPRESSION_LENGTH or not expression.isascii():
        raise ValueError(f"expression must have at most {MAX_EXPRESSION_LENGTH} ASCII characters")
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
