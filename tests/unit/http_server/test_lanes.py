"""Lanes: one call at a time, for clients that wait, who take turns."""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Callable
from functools import partial

import pytest

from nomad_exporter.http_server.http import Request
from nomad_exporter.http_server.lanes import ClientLeft, Lane
from tests.support.schedules import recorded_log
from tests.support.waiting import PATIENCE

Ask = Callable[..., "asyncio.Task[str]"]


class Trial:
    """A lane that is busy with a first call until ``finish``, and the calls that have run since then."""

    def __init__(self) -> None:
        self.lane, self.ran = Lane[str](), list[str]()
        self._begun, self._released = threading.Event(), threading.Event()

    async def start(self) -> None:
        self._first = self.ask("first", function=self._block)
        while not self._begun.is_set():
            await asyncio.sleep(0)

    def _block(self) -> str:
        self._begun.set()
        assert self._released.wait(PATIENCE)
        return "first"

    def ask(
        self, key: str, client: str = "", function: Callable[[], str] | None = None, left: asyncio.Future | None = None
    ) -> asyncio.Task[str]:
        request = Request("GET", "/", client=client, closed=left)
        return asyncio.create_task(self.lane.run(request, key, function or partial(self._run, key)))

    def _run(self, key: str) -> str:
        self.ran.append(key)
        return f"{key} {len(self.ran)}"

    async def finish(self, *tasks: asyncio.Task[str]) -> list[str]:
        """End the first call, and return the results of the others."""
        await asyncio.sleep(0)
        self._released.set()
        return [await task for task in (self._first, *tasks)][1:]


def test_equal_calls_that_wait_share_one_result() -> None:
    async def run() -> None:
        trial = Trial()
        await trial.start()
        tasks = [trial.ask(key, client) for key, client in (("a", "x"), ("a", "y"), ("b", "x"), ("a", "x"))]

        assert await trial.finish(*tasks) == ["a 1", "a 1", "b 2", "a 1"]

    asyncio.run(run())


def test_call_that_has_begun_is_not_shared() -> None:
    async def run() -> None:
        trial = Trial()
        await trial.start()
        later = trial.ask("first")

        assert await trial.finish(later) == ["first 1"]

    asyncio.run(run())


def test_clients_take_turns() -> None:
    async def run() -> list[str]:
        trial = Trial()
        await trial.start()
        crowd = [trial.ask(f"x{number}", "x") for number in range(4)]
        await trial.finish(*crowd, trial.ask("y1", "y"), trial.ask("y2", "y"))
        return trial.ran

    assert asyncio.run(run()) == ["x0", "y1", "x1", "y2", "x2", "x3"]


def test_nothing_runs_for_clients_that_have_left() -> None:
    async def run() -> None:
        trial, left = Trial(), asyncio.Future()
        await trial.start()
        gone = [trial.ask(f"x{number}", left=left) for number in range(300)]
        shared, staying = trial.ask("shared", left=left), trial.ask("shared")
        await asyncio.sleep(0)
        left.set_result(None)
        for task in (*gone, shared):
            with pytest.raises(ClientLeft):
                await task

        assert await trial.finish(staying) == ["shared 1"]
        assert trial.ran == ["shared"]

    asyncio.run(run())


def test_error_reaches_those_who_wait_and_ends_nothing() -> None:
    def fail() -> str:
        raise KeyError

    async def run() -> None:
        trial = Trial()
        await trial.start()
        failing, later = trial.ask("a", function=fail), trial.ask("b")
        with pytest.raises(KeyError):
            await trial.finish(failing)

        assert await later == "b 1"

    asyncio.run(run())


def test_error_is_logged_if_the_client_has_left_meanwhile() -> None:
    async def run() -> None:
        loop = asyncio.get_running_loop()
        lane = Lane[str]()
        left = loop.create_future()
        has_noticed = threading.Event()

        def fail() -> str:
            loop.call_soon_threadsafe(left.set_result, None)
            assert has_noticed.wait(PATIENCE)
            raise KeyError

        with pytest.raises(ClientLeft):
            await lane.run(Request("GET", "/", closed=left), "a", fail)
        has_noticed.set()
        await lane.run(Request("GET", "/"), "b", str)

    with recorded_log("nomad_exporter.http_server.lanes") as records:
        asyncio.run(run())

    assert [vars(record)["fields"]["error"] for record in records] == ["KeyError"]
