"""The threads for polls and for chores.

Workers are the threads for polls. Of these, one computes at a time while any number wait for their agents.

Python runs one thread at a time. If hundreds of threads are ready, each asks for the interpreter lock again and again,
and none makes progress. So a worker must hold the single *slot* to compute, and gives the slot up while it waits for
the network. A second slot would only delay scrapes.

A *chore* is work other than a poll, such as a reload. A chore can block, for example when it reads a file on a dead
mount. Each chore therefore has its own thread, and delays only itself.
"""

from __future__ import annotations

import math
import threading
import time
from collections import deque
from collections.abc import Callable, Iterator
from concurrent.futures import Future
from contextlib import contextmanager
from queue import SimpleQueue

from nomad_exporter.base import logs

SPARE_THREADS = 32
"""How many idle threads are kept for later calls. Further idle threads end."""

MAX_PAUSE_SECONDS = 7.0
"""The longest pause of the calls that can wait. It is less than half of the usual time between two scrapes."""

Call = Callable[[], object]

_Inbox = SimpleQueue[Call | None]
"""Where an idle thread waits for its next call. None tells the thread to end."""

_log = logs.get_logger(__name__)


class Workers:
    """Runs calls in threads, in the order in which they were submitted. Calls that can wait come after all others.

    An exception of a call is logged as an internal error, and does not affect the other calls.

    This class does not limit the number of threads, so the caller must limit the number of unfinished calls. If the
    operating system refuses another thread, a call waits until a thread is idle. ``clock`` returns monotonic seconds.
    """

    def __init__(self, name: str, clock: Callable[[], float] = time.monotonic) -> None:
        self.is_out_of_threads = False
        """Whether the operating system refused the latest attempt to start a thread."""
        self._name = name
        self._clock = clock
        self._lock = threading.Lock()
        self._is_slot_free = True
        self._is_stopped = False
        self._paused_until = -math.inf
        self._earliest_pause = -math.inf
        self._new_calls: deque[Call] = deque()
        self._calls_that_can_wait: deque[Call] = deque()
        self._resuming: deque[SimpleQueue[None]] = deque()  # Threads that have their response and need the slot again.
        self._without_slot: set[int] = set()  # The IDs of the threads that are inside ``waiting``.
        self._idle: list[_Inbox] = []
        self._threads: set[threading.Thread] = set()

    def submit(self, *calls: Call, can_wait: bool = False) -> None:
        """Run each call in a thread. Do nothing after ``stop``."""
        with self._lock:
            if not self._is_stopped:
                queue = self._calls_that_can_wait if can_wait else self._new_calls
                queue.extend(calls)
                self._pass_slot()

    @contextmanager
    def waiting(self) -> Iterator[None]:
        """Give the slot to other calls while the block waits for an agent, or computes for long.

        A long computation then shares the interpreter with the other calls instead of holding them up. Blocks may be
        nested. The thread takes the slot again at the end of the outermost block.
        """
        thread_id = threading.get_ident()
        if thread_id in self._without_slot:
            yield
            return
        with self._lock:
            self._without_slot.add(thread_id)
            self._is_slot_free = True
            self._pass_slot()
        try:
            yield
        finally:
            self._without_slot.discard(thread_id)
            self._take_slot()

    @contextmanager
    def pausing(self) -> Iterator[None]:
        """Hold back the calls that were submitted with ``can_wait``, so that the block gets more CPU time.

        The pause ends with the block, or at the first ``submit`` after ``MAX_PAUSE_SECONDS``. Pauses take at most half
        of the time. For example, after a pause of three seconds, no pause can begin for another three seconds.
        Only one thread at a time may call this.
        """
        began = self._clock()
        if began < self._earliest_pause:
            yield
            return
        with self._lock:
            self._paused_until = began + MAX_PAUSE_SECONDS
        try:
            yield
        finally:
            with self._lock:
                self._paused_until = min(self._paused_until, self._clock())
                duration = self._paused_until - began
                self._earliest_pause = self._paused_until + duration
                self._pass_slot()

    def stop(self) -> None:
        """Start no more calls. Running calls go on."""
        with self._lock:
            self._is_stopped = True
            self._new_calls.clear()
            self._calls_that_can_wait.clear()
            while self._idle:
                self._end_idle_thread()

    def join(self, seconds: float) -> bool:
        """After ``stop``, wait at most ``seconds`` for the threads. Return whether all of them have ended."""
        deadline = time.monotonic() + seconds
        with self._lock:
            threads = list(self._threads)
        for thread in threads:
            thread.join(max(0.0, deadline - time.monotonic()))
        return not any(thread.is_alive() for thread in threads)

    def _take_slot(self) -> None:
        """Wait for the slot. Threads get it in the order in which their agents responded."""
        with self._lock:
            if self._is_slot_free:
                self._is_slot_free = False
                return
            wake_up: SimpleQueue[None] = SimpleQueue()
            self._resuming.append(wake_up)
        wake_up.get()

    def _pass_slot(self) -> None:
        """Give a free slot to a resuming thread or, if there is none, to a new call. The caller holds the lock."""
        if not self._is_slot_free:
            return
        if self._resuming:
            self._is_slot_free = False
            self._resuming.popleft().put(None)
            return
        calls = self._new_calls
        if not calls and self._clock() >= self._paused_until:
            calls = self._calls_that_can_wait
        if calls and not self._idle:
            self._start_idle_thread()
        if calls and self._idle:
            self._is_slot_free = False
            inbox = self._idle.pop()  # The thread that became idle last.
            inbox.put(calls.popleft())

    def _start_idle_thread(self) -> None:
        """Add an idle thread, unless the operating system refuses it. The caller holds the lock."""
        inbox: _Inbox = SimpleQueue()
        # A daemon, so that a call that never ends does not keep the process alive.
        thread = threading.Thread(target=self._run_calls, args=(inbox,), name=self._name, daemon=True)
        try:
            thread.start()
        except RuntimeError:
            self.is_out_of_threads = True
            return
        self.is_out_of_threads = False
        self._threads.add(thread)
        self._idle.append(inbox)

    def _end_idle_thread(self) -> None:
        """Tell one idle thread to end. The caller holds the lock."""
        self._idle.pop().put(None)

    def _run_calls(self, inbox: _Inbox) -> None:
        """Run the calls that arrive in ``inbox``. This is the main function of each thread."""
        while call := inbox.get():
            try:
                call()
            except BaseException as error:  # noqa: BLE001  # A thread that ends with the slot would stop all calls.
                _log.internal_error(error, during=self._name)
            self._become_idle(inbox)
        with self._lock:
            self._threads.discard(threading.current_thread())

    def _become_idle(self, inbox: _Inbox) -> None:
        """Free the slot after a call, and offer this thread for the next call. End a thread if too many are idle."""
        with self._lock:
            self._is_slot_free = True
            self._idle.append(inbox)
            self._pass_slot()
            spare_threads = 0 if self._is_stopped else SPARE_THREADS
            if len(self._idle) > spare_threads:
                self._end_idle_thread()


class Chore:
    """Runs ``work`` on request. Requests that arrive before a run begins share that run. Safe for threads.

    An exception of ``work`` is logged as an internal error, unless its type is among the ``expected`` types.
    """

    def __init__(self, name: str, work: Callable[[], None], *expected: type[Exception]) -> None:
        self._name = name
        self._work = work
        self._expected = expected
        self._lock = threading.Lock()
        self._next_run: Future[None] | None = None
        self._runs: SimpleQueue[Future[None]] = SimpleQueue()
        # The thread starts now, because polls may later use up the threads that the system allows.
        # It is a daemon, so that a blocked chore does not keep the process alive.
        threading.Thread(target=self._run_forever, name=name, daemon=True).start()

    def request(self) -> Future[None]:
        """Request a run, which begins now or after the current run.

        Return a future that is done when the requested run ends. If the run fails, the future has its exception.
        """
        with self._lock:
            if self._next_run is None:
                self._next_run = Future()
                self._runs.put(self._next_run)
            return self._next_run

    def _run_forever(self) -> None:
        while True:
            run = self._runs.get()
            with self._lock:
                self._next_run = None
            try:
                self._work()
            except Exception as error:  # noqa: BLE001  # The thread must survive for later requests.
                if not isinstance(error, self._expected):
                    _log.internal_error(error, during=self._name)
                run.set_exception(error)
            else:
                run.set_result(None)
