"""Due times. Where there is one, it is the time that hashicorp/cronexpr, Nomad's library, computes."""

from __future__ import annotations

from datetime import datetime

import pytest
from hypothesis import given
from hypothesis import strategies as st

from nomad_exporter.jobs.judge import cron
from nomad_exporter.jobs.judge.cron import MAX_EXPRESSIONS, next_launch
from tests.support.work import work


def timestamp(text):
    return datetime.fromisoformat(text).timestamp()


SATURDAY = timestamp("2026-12-26T12:00Z")

DIALECT = [
    ("*/15 * * * *", "2026-12-26T12:15Z"),
    ("0 12 * * *", "2026-12-27T12:00Z"),
    ("  5,50   8-18/4 ? * ? ", "2026-12-26T12:05Z"),
    ("30 4 * * * 2028", "2028-01-01T04:30Z"),
    ("*/20 * * * * * *", "2026-12-26T12:00:20Z"),
    ("@hourly", "2026-12-26T13:00Z"),
    ("@daily", "2026-12-27T00:00Z"),
    ("@weekly", "2026-12-27T00:00Z"),
    ("@monthly", "2027-01-01T00:00Z"),
    ("@yearly", "2027-01-01T00:00Z"),
    ("@annually", "2027-01-01T00:00Z"),
    ("0 0 * March MON-fri", "2027-03-01T00:00Z"),
    ("0 0 * * 7", "2026-12-27T00:00Z"),
    ("0 0 * * 1-7", "2026-12-28T00:00Z"),
    ("0 5-5 * * *", "2026-12-27T05:00Z"),
    ("59/5 * * * *", "2026-12-26T12:59Z"),
    ("0 0 15 * tue", "2026-12-29T00:00Z"),
    ("0 0 28 * tue", "2026-12-28T00:00Z"),
    ("0 0 1-31 * tue", "2026-12-27T00:00Z"),
    ("0 0 */10 * tue", "2026-12-29T00:00Z"),
    ("0 0 L * *", "2026-12-31T00:00Z"),
    ("0 0 * * 5L", "2027-01-29T00:00Z"),
    ("0 0 * * 1#2,5L", "2027-01-11T00:00Z"),
    ("0 0 29 2 *", "2028-02-29T00:00Z"),
]

ZONES = {
    "half an hour ahead": ("0 9 * * *", "Asia/Kolkata", "2026-12-26T12:00Z", "2026-12-27T09:00+05:30"),
    "no name": ("0 9 * * *", "", "2026-12-26T12:00Z", "2026-12-27T09:00Z"),
    "into summer time": ("0 9 * * *", "Europe/Berlin", "2026-03-28T09:00+01:00", "2026-03-29T09:00+02:00"),
    "skipped time": ("30 2 * * *", "Europe/Berlin", "2026-03-28T02:30+01:00", "2026-03-30T02:30+02:00"),
    "skipped seconds": ("* * * * * * *", "Europe/Berlin", "2026-03-29T01:59:59+01:00", "2026-03-29T03:00+02:00"),
    "repeated time": ("30 2 * * *", "Europe/Berlin", "2026-10-24T02:30+02:00", "2026-10-25T02:30+02:00"),
    "in the repeated hour": ("*/5 * * * *", "Europe/Berlin", "2026-10-25T02:10+01:00", "2026-10-25T02:15+01:00"),
}


@pytest.mark.parametrize(("expression", "expected"), DIALECT)
def test_dialect_of_nomad(expression, expected):
    assert next_launch((expression,), "UTC", SATURDAY) == timestamp(expected)


@pytest.mark.parametrize(("expression", "zone", "after", "expected"), ZONES.values(), ids=ZONES)
def test_time_zones(expression, zone, after, expected):
    assert next_launch((expression,), zone, timestamp(after)) == timestamp(expected)


def test_earliest_of_several_expressions_counts():
    assert next_launch(("@daily", "0 14 * * *", "@monthly"), "UTC", SATURDAY + 0.5) == timestamp("2026-12-26T14:00Z")


@pytest.mark.parametrize(
    "crons",
    [
        (),
        ("",),
        ("* * * *",),
        ("@reboot",),
        ("60 * * * *",),
        ("*/0 * * * *",),
        ("0 22-2 * * *",),
        ("0 0 LW * *",),
        ("0 0 15W * *",),
        ("R * * * *",),
        ("0,,5 * * * *",),
        ("٥ * * * *",),
        ("0 0 30 2 *",),
        ("0 0 * * * 2020",),
        ("@daily", "0 0 30 2 *"),
        ("0," * 300 + "0 * * * *",),
        ("@daily",) * (MAX_EXPRESSIONS + 1),
        ("0 0 1 * 1",) * MAX_EXPRESSIONS,
    ],
    ids=lambda crons: str(crons)[:30],
)
def test_schedule_that_is_not_understood_or_never_launches_has_no_due_time(crons):
    assert next_launch(crons, "UTC", SATURDAY) is None


@pytest.mark.parametrize("zone", ["Mars/Olympus", "Local", "Europe", "../UTC", "/UTC", "a\0b", "x" * 5000, "zone.tab"])
def test_unknown_time_zone_has_no_due_time(zone):
    assert next_launch(("@daily",), zone, SATURDAY) is None


def test_time_that_summer_time_always_skips_has_no_due_time():
    assert next_launch(("30 2 * 3 0L",), "Europe/Berlin", SATURDAY) is None


def test_change_of_the_clocks_by_half_an_hour_has_no_due_time():
    assert next_launch(("35 2 * * *",), "Australia/Lord_Howe", timestamp("2026-10-03T22:00+10:30")) is None


def test_utc_needs_no_database_of_time_zones(monkeypatch):
    monkeypatch.delattr(cron, "ZoneInfo")

    assert next_launch.__wrapped__(("@hourly",), "UTC", SATURDAY) == SATURDAY + 3600


@pytest.mark.parametrize("expression", ["* * * 31 2,4,6,9,11 * *", "* * * * * * 2099", "* * 2 * 3 0L *"])
def test_impossible_expression_costs_no_more_than_a_few_ordinary_ones(expression):
    def cost(text):
        return work(lambda: next_launch.__wrapped__((text,), "Europe/Berlin", SATURDAY))

    next_launch.__wrapped__(("@daily",), "Europe/Berlin", SATURDAY)  # Imports the library.

    assert cost(expression) < 50 * cost("@daily")


@given(st.lists(st.text("0123456789*/-,#?LW_", min_size=1, max_size=4) | st.just("*"), min_size=5, max_size=8))
def test_any_expression_has_a_later_due_time_or_none(fields):
    due = next_launch((" ".join(fields),), "America/New_York", SATURDAY)

    assert due is None or due > SATURDAY


@pytest.mark.parametrize("time_zone", ["a/" * 499 + "b", "__init__/UTC"], ids=["deep", "module"])
def test_time_zone_that_is_no_name_of_a_zone_gives_no_launch(time_zone):
    assert next_launch(("@daily",), time_zone, 0.0) is None


@pytest.mark.parametrize("time_zone", ["America/Argentina/Buenos_Aires", "America/Port-au-Prince", "Etc/GMT+1"])
def test_time_zone_with_an_unusual_name_gives_a_launch(time_zone):
    assert next_launch(("@daily",), time_zone, 0.0) is not None
