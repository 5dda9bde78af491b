"""Which connection ends when there are too many."""

from __future__ import annotations

from dataclasses import dataclass

from nomad_exporter.http_server.connection_limit import find_surplus


@dataclass(frozen=True)
class Connected:
    host: str
    began: float
    is_idle: bool = True


def crowd(host: str, number: int, *, is_idle: bool = True) -> list[Connected]:
    return [Connected(host, float(second), is_idle) for second in range(number)]


NEW = Connected("10.0.0.9", 99.0)


def test_there_is_room_up_to_the_limit() -> None:
    assert find_surplus([*crowd("10.0.0.1", 9), NEW], NEW, limit=10) is None


def test_oldest_connection_of_the_largest_crowd_ends() -> None:
    few, many = crowd("10.0.0.1", 4), crowd("10.0.0.2", 6)

    assert find_surplus([*few, *many, NEW], NEW, limit=10) is many[0]


def test_client_beyond_its_share_ends_its_own_connection() -> None:
    own = crowd(NEW.host, 6)

    assert find_surplus([*own, NEW], NEW, limit=9) is own[0]


def test_connection_that_waits_for_its_response_stays() -> None:
    busy, idle = crowd("10.0.0.1", 9, is_idle=False), Connected("10.0.0.1", 50.0)

    assert find_surplus([*busy, idle, NEW], NEW, limit=10) is idle
    assert find_surplus([*busy, *busy, NEW], NEW, limit=10) is NEW
