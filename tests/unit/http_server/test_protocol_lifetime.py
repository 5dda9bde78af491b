"""When a connection ends and is freed, without sockets and on a simulated clock."""

import asyncio
import weakref
from unittest.mock import Mock

import pytest

from nomad_exporter.http_server.asgi import request_response
from nomad_exporter.http_server.http import text
from nomad_exporter.http_server.protocol import Connection, ConnectionGroup, ConnectionLimits

REQUEST = b"GET / HTTP/1.1\r\n\r\n"


async def respond(_):
    await asyncio.sleep(0)  # Like a handler that runs in a lane.
    return text(200, "ok")


def connect():
    transport = Mock(get_extra_info=lambda _: None, is_closing=lambda: False)
    group = ConnectionGroup(request_response(respond), ConnectionLimits())
    connection = Connection(group, Mock(), "", lambda: True)
    connection.connection_made(transport)
    return connection, transport


async def run_what_is_due():
    for _ in range(10):
        await asyncio.sleep(0)


async def second_of_abort(sent_by_second):
    now = 0
    asyncio.get_running_loop().time = lambda: now
    connection, transport = connect()
    for now in range(200):
        if now in sent_by_second:
            connection.data_received(sent_by_second[now])
        await run_what_is_due()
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


def test_connection_is_freed_at_once_after_a_reset():
    async def is_freed():
        connection, _ = connect()
        connection.data_received(REQUEST)
        await run_what_is_due()
        connection.connection_lost(ConnectionResetError())
        reference = weakref.ref(connection)
        del connection
        return reference() is None

    assert asyncio.run(is_freed())


def test_stop_discards_no_response_that_tls_has_not_reported_as_unsent():
    async def stopped_transport():
        connection, transport = connect()
        transport.get_write_buffer_size.return_value = 0
        connection.data_received(REQUEST)
        await run_what_is_due()
        connection.stop()
        return transport

    transport = asyncio.run(stopped_transport())

    assert (transport.close.called, transport.abort.called) == (True, False)


def test_stop_answers_all_pending_requests_and_asks_for_no_body():
    async def stop_after(requests):
        connection, transport = connect()
        connection.data_received(requests)
        connection.stop()
        await run_what_is_due()
        return [b"".join(call.args[0]) for call in transport.writelines.call_args_list]

    with_body = b"POST / HTTP/1.1\r\nExpect: 100-continue\r\nContent-Length: 1\r\n\r\n"
    responses = asyncio.run(stop_after(REQUEST + with_body))

    assert [response.split()[1] for response in responses] == [b"200", b"200"]
    assert [b"connection: close" in response for response in responses] == [False, True]
