"""The server of the benchmark answers all requests about the room, and its layouts are what their names say."""

from __future__ import annotations

import time

import pytest

from nomad_exporter.nomad.reply import Reply
from tools.bench.__main__ import SERVER
from tools.bench.region import Region
from tools.bench.room_cost import CHANGED_JOBS, read_for_an_hour
from tools.bench.room_layout import Layout, RoomAPI

CLIENTS = 10


@pytest.mark.ci
@pytest.mark.parametrize(
    ("layout", "short_clients"),
    [(Layout(CLIENTS), 0), (Layout(CLIENTS, count=1), 0), (Layout(CLIENTS, is_nearly_full=True), CLIENTS)],
    ids=str,
)
def test_layout_is_judged_and_later_reads_ask_only_for_the_changed_jobs(layout, short_clients) -> None:
    api = RoomAPI(layout, time.time())

    with Region(SERVER, 4646, CLIENTS, api, None) as region:

        def send(path, *_, **__):
            head, _, body = region.respond(path, accepts_gzip=False).partition(b"\r\n\r\n")
            return Reply(200, body, dict(line.split(b": ") for line in head.lower().splitlines()[1:]))

        first, *later = read_for_an_hour(api, send)

    assert len(first.room.names) == short_clients
    assert [read.requests for read in later] == [first.requests - api.size + CHANGED_JOBS] * 3
