"""Worker threads: one for each call that blocks, used again, and few when the calls have ended."""

from __future__ import annotations

import threading
from collections.abc import Iterator
from contextlib import nullcontext, suppress
from functools import partial
from types import SimpleNamespace

import pytest

from nomad_exporter.schedule import workers as module
from nomad_exporter.schedule.workers import Workers
from tests.support.schedules import Calls, recorded_log
from tests.support.waiting import PATIENCE, eventually


class Gate:
    """Calls that block until the test opens the gate."""

    def __init__(self) -> None:
        self.entered = Calls()
        self._open = threading.Event()

    def __call__(self) -> None:
        self.entered()
        assert self._open.wait(PATIENCE)

    def open(self) -> None:
        self._open.set()


@pytest.fixture
def clock() -> SimpleNamespace:
    return SimpleNamespace(now=0.0)


@pytest.fixture
def workers(clock) -> Iterator[Workers]:
    workers = Workers("test", lambda: clock.now)
    yield workers
    workers.stop()
    assert workers.join(PATIENCE)


def threads() -> int:
    return sum(thread.name == "test" for thread in threading.enumerate())


def test_calls_run_in_their_order(workers: Workers) -> None:
    numbers: list[int] = []
    done = Calls()

    def run(number: int) -> None:
        numbers.append(number)
        done()

    for number in range(50):
        workers.submit(partial(run, number))

    assert done.wait_for(50)
    assert numbers == [*range(50)]


def is_paused(workers: Workers) -> bool:
    """Return whether a later call overtakes a call that can wait, although the workers are idle."""
    order: list[str] = []
    workers.submit(partial(order.append, "client"), can_wait=True)
    workers.submit(partial(order.append, "server"))
    eventually(lambda: "server" in order)
    return order[0] == "server"


def test_pause_holds_only_the_calls_that_can_wait_until_its_end(workers: Workers) -> None:
    done = Calls()

    with workers.pausing():
        assert is_paused(workers)
        workers.submit(done, can_wait=True)

    assert done.wait_for(1)


def test_pause_expires(workers: Workers, clock) -> None:
    with workers.pausing():
        clock.now += module.MAX_PAUSE_SECONDS

        assert not is_paused(workers)


@pytest.mark.parametrize(("gap", "has_effect"), [(2.9, False), (3.0, True)])
def test_pauses_take_at_most_half_of_the_time(workers: Workers, clock, gap: float, has_effect: bool) -> None:
    with workers.pausing():
        clock.now += 3.0
    clock.now += gap

    with workers.pausing():
        assert is_paused(workers) is has_effect


def test_calls_that_can_wait_run_after_later_calls(workers: Workers) -> None:
    order: list[str] = []
    gate = Gate()
    done = Calls()
    workers.submit(gate)
    workers.submit(partial(order.append, "client"), done, can_wait=True)
    workers.submit(partial(order.append, "server"))

    gate.open()

    assert done.wait_for(1)
    assert order == ["server", "client"]


def test_one_call_computes_at_a_time(workers: Workers) -> None:
    gate, calls = Gate(), Calls()
    workers.submit(gate)
    assert gate.entered.wait_for(1)
    workers.submit(calls)

    assert calls.number == 0
    gate.open()
    assert calls.wait_for(1)


def test_calls_that_wait_delay_no_other_call(workers: Workers) -> None:
    gate, calls = Gate(), Calls()

    def wait() -> None:
        with workers.waiting():
            gate()

    for _ in range(100):
        workers.submit(wait)
    assert gate.entered.wait_for(100)
    workers.submit(calls)

    assert calls.wait_for(1)
    gate.open()


def test_exception_while_waiting_keeps_the_slot(workers: Workers) -> None:
    caught, calls = Calls(), Calls()

    def wait() -> None:
        with suppress(TimeoutError), workers.waiting():
            raise TimeoutError
        caught()

    workers.submit(wait, wait, wait)
    workers.submit(calls)

    assert caught.wait_for(3)
    assert calls.wait_for(1)


@pytest.mark.parametrize("error", [KeyError, SystemExit])
@pytest.mark.parametrize("is_waiting", [False, True], ids=["computing", "waiting"])
def test_exception_of_a_call_is_logged_and_frees_the_slot(
    workers: Workers, error: type[BaseException], is_waiting: bool
) -> None:
    calls = Calls()

    def fail() -> None:
        with workers.waiting() if is_waiting else nullcontext():
            raise error("hidden-text")

    with recorded_log(module.__name__) as records:
        workers.submit(fail)
        eventually(lambda: bool(records))
        workers.submit(calls)
        assert calls.wait_for(1)

    (record,) = records
    fields = vars(record)["fields"]
    assert record.getMessage() == "internal error"
    assert (fields["during"], fields["error"]) == ("test", error.__name__)
    assert "hidden-text" not in str(vars(record))


def test_idle_thread_is_used_again(workers: Workers) -> None:
    calls = Calls()
    for _ in range(20):
        workers.submit(calls)
        assert calls.wait_for(1)

    assert threads() == 1


def test_spare_threads_stay_and_further_ones_end(workers: Workers, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(module, "SPARE_THREADS", 3)
    gate = Gate()

    def wait() -> None:
        with workers.waiting():
            gate()

    for _ in range(10):
        workers.submit(wait)
    assert gate.entered.wait_for(10)
    gate.open()

    eventually(lambda: threads() == 3)


def test_call_waits_while_threads_are_refused(workers: Workers, monkeypatch: pytest.MonkeyPatch) -> None:
    gate, calls = Gate(), Calls()

    def wait() -> None:
        with workers.waiting():
            gate()

    workers.submit(wait)
    assert gate.entered.wait_for(1)

    with monkeypatch.context() as patch:
        patch.setattr(threading.Thread, "start", refuse)
        workers.submit(calls)
        workers.submit(calls)
    assert workers.is_out_of_threads
    gate.open()

    assert calls.wait_for(2)


def refuse(_: threading.Thread) -> None:
    raise RuntimeError("can't start new thread")


def test_no_call_starts_after_stop(workers: Workers) -> None:
    calls = Calls()
    workers.stop()
    workers.submit(calls)

    assert workers.join(PATIENCE)
    assert calls.number == 0


def test_join_waits_for_running_calls(workers: Workers) -> None:
    gate = Gate()
    workers.submit(gate)
    assert gate.entered.wait_for(1)
    workers.stop()

    assert not workers.join(0.0)
    gate.open()
    assert workers.join(PATIENCE)


def test_threads_do_not_keep_the_process(workers: Workers) -> None:
    gate = Gate()
    workers.submit(gate)

    assert all(thread.daemon for thread in threading.enumerate() if thread.name == "test")
    gate.open()


def test_call_without_the_slot_does_not_free_the_slot_of_another_call(workers: Workers) -> None:
    before_request, computing, after_request, later = Gate(), Gate(), Calls(), Calls()

    def read_long_list() -> None:
        with workers.waiting():
            before_request()
            with workers.waiting():
                pass
            after_request()

    workers.submit(read_long_list, computing, later)
    assert computing.entered.wait_for(1)
    before_request.open()

    assert after_request.wait_for(1)
    assert later.number == 0
    computing.open()
    assert later.wait_for(1)
