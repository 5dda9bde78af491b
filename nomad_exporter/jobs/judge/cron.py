"""Computes when Nomad launches a periodic job next. This is the only module that uses croniter."""

from __future__ import annotations

import math
import re
from datetime import UTC, datetime, timedelta, tzinfo
from functools import lru_cache
from zoneinfo import ZoneInfo, ZoneInfoNotFoundError

from nomad_exporter.jobs.judge.cron_dialect import translate

MAX_EXPRESSIONS = 24
"""The maximum number of plain expressions of one schedule. Each costs a fraction of a millisecond."""

MAX_YEARS = 5
"""How many years ahead a launch is searched. That finds 29 February, and soon ends the search for 30 February."""

_MAX_SKIPPED = 3
"""How many launches in a row may fall into an hour that the change to summer time skips."""

_ZONE_NAME = re.compile(r"[A-Za-z][A-Za-z0-9_+-]*(/[A-Za-z][A-Za-z0-9_+-]*){0,3}")

_CACHED_LAUNCHES = 4096
_SECOND = timedelta(seconds=1)
_MINUTE = timedelta(minutes=1)
_HOUR = timedelta(hours=1)
_DAY = timedelta(days=1)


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
        start = _end_of_gap(match, zone) - _SECOND
    raise ValueError("expression must match a time that exists")


def _timestamp(match: datetime, after: float) -> float:
    """Return the first Unix timestamp after ``after`` at which the clocks show ``match``.

    When summer time ends, an hour occurs twice. Nomad may then launch again before this time, which does no harm.
    """
    offset = match.utcoffset() or timedelta()
    offset_before = (match - _DAY).utcoffset() or timedelta()
    if (offset - offset_before) % _HOUR:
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
        local += _MINUTE
    return local
