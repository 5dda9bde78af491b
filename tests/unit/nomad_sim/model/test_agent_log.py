"""Tests of an agent's log: reading in order, and dropped lines."""

from __future__ import annotations

from hypothesis import given, settings
from hypothesis import strategies as st

from nomad_sim.model.agent_log import AgentLog, LogChunk, LogLine


def line(number: int) -> LogLine:
    return LogLine(float(number), "info", "client", f"line {number}")


def lines(first: int, last: int) -> tuple[LogLine, ...]:
    return tuple(line(number) for number in range(first, last + 1))


def log_of(count: int, limit: int) -> AgentLog:
    log = AgentLog(limit)
    for number in range(count):
        log.append(line(number))
    return log


def test_dropped_lines_are_counted_for_a_slow_reader() -> None:
    log = log_of(10, limit=3)

    assert log.read_from(2) == LogChunk(lines(7, 9), 5, 10)
    assert log.read_from(7) == LogChunk(lines(7, 9), 0, 10)
    assert log.read_from(8) == LogChunk(lines(8, 9), 0, 10)


def test_number_beyond_the_end_reads_nothing_and_continues() -> None:
    assert log_of(2, limit=3).read_from(100) == LogChunk((), 0, 2)


@given(limit=st.integers(1, 8), bursts=st.lists(st.integers(0, 12)))
@settings(deadline=None)
def test_every_line_is_read_once_in_order_or_counted_as_dropped(limit: int, bursts: list[int]) -> None:
    log, read, dropped, at = AgentLog(limit), list[LogLine](), 0, 0
    for burst in bursts:
        for number in range(log.next, log.next + burst):
            log.append(line(number))
        chunk = log.read_from(at)
        read += chunk.lines
        dropped, at = dropped + chunk.dropped, chunk.next

    assert [line.at for line in read] == sorted({line.at for line in read})
    assert len(read) + dropped == sum(bursts)
