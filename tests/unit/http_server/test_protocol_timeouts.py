"""When a connection that waits for its client is aborted, on a simulated clock."""

import asyncio
from unittest.mock import Mock

import pytest

from nomad_exporter.http_server.asgi import request_response
from nomad_exporter.http_server.http import text
from nomad_exporter.http_server.protocol import Connection, ConnectionGroup, ConnectionLimits

REQUEST = b"GET / HTTP/1.1\r\n\r\n"


async def respond(_):
    return text(200, "ok")


async def second_of_abort(sent_by_second):
    now = 0
    asyncio.get_running_loop().time = lambda: now
    transport = Mock(get_extra_info=lambda _: None, is_closing=lambda: False)
    group = ConnectionGroup(request_response(respond), ConnectionLimits())
    connection = Connection(group, Mock(), "", lambda: True)
    connection.connection_made(transport)
    for now in range(200):
        if now in sent_by_second:
            connection.data_received(sent_by_second[now])
        for _ in range(3):  # Let the event loop run the request and the timers.
            await asyncio.sleep(0)
        if transport.abort.called:
            return now
    return None


@pytest.mark.parametrize(
    ("sent_by_second", "expected"),
    [
        pytest.param({5: b"GET", 9: b" /", 14: b" HTTP"}, 15, id="head that trickles in"),
        pytest.param({0: REQUEST[:3], 8: REQUEST[3:] + b"GET"}, 18, id="next head in the same packet"),
        pytest.param({0: REQUEST, 60: REQUEST}, 135, id="idle after a response"),
    ],
)
def test_each_head_has_10_seconds_and_an_idle_connection_75(sent_by_second, expected):
    assert asyncio.run(second_of_abort(sent_by_second)) == expected
