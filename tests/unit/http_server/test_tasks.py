"""Tasks whose result nobody awaits."""

from __future__ import annotations

import asyncio

from nomad_exporter.http_server.tasks import start_task
from tests.support.schedules import recorded_log


def test_only_a_task_that_raises_is_logged() -> None:
    async def fail() -> None:
        raise KeyError

    async def run() -> None:
        endless = start_task(asyncio.sleep(3600), "cancelled")
        await asyncio.wait([start_task(fail(), "accept"), start_task(asyncio.sleep(0), "successful")])
        endless.cancel()
        await asyncio.wait([endless])

    with recorded_log("nomad_exporter.http_server.tasks") as records:
        asyncio.run(run())

    (fields,) = [vars(record)["fields"] for record in records]
    assert (fields["during"], fields["error"]) == ("accept", "KeyError")
