"""Tests of the intervals and timeouts."""

from __future__ import annotations

from nomad_sim.model.timing import Timing


def test_every_range_has_ordered_bounds() -> None:
    ranges = [value for name in Timing.__slots__ if isinstance(value := getattr(Timing(), name), tuple)]

    assert ranges
    assert all(0 < start <= end for start, end in ranges)


def test_timeouts_exceed_several_heartbeats_and_latencies() -> None:
    timing = Timing()

    assert timing.election_timeout[0] > 3 * (timing.heartbeat_interval[1] + timing.latency[1])
    assert timing.leader_lease_timeout > 2 * (timing.heartbeat_interval[1] + timing.latency[1])
