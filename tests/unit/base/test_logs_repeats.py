"""The rate limit for log lines that repeat."""

from __future__ import annotations

from nomad_exporter.base.logs import MAX_LIMITED_EVENTS, QUIET_SECONDS, RepeatLimit


def test_each_admitted_event_has_the_repeats_since_the_previous_one() -> None:
    limit = RepeatLimit()
    times = [0.0, 1.0, QUIET_SECONDS - 0.1, QUIET_SECONDS, QUIET_SECONDS + 1, 5 * QUIET_SECONDS, 6 * QUIET_SECONDS]

    assert [limit.admit("bug", now) for now in times] == [0, None, None, 2, None, 1, 0]


def test_events_beyond_the_maximum_share_one_limit() -> None:
    limit = RepeatLimit()

    admitted = [key for key in range(10 * MAX_LIMITED_EVENTS) if limit.admit(key, 0.0) is not None]

    assert admitted == list(range(MAX_LIMITED_EVENTS + 1))
    assert limit.admit("further", QUIET_SECONDS) == 9 * MAX_LIMITED_EVENTS - 1
    assert limit.admit(0, QUIET_SECONDS) == 0
