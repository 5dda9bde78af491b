"""The steps of a check: find the agents, poll them and judge them, once or until the answer is yes."""

from __future__ import annotations

import gc
import time
from collections.abc import Callable
from dataclasses import replace
from functools import cache
from typing import Protocol, TypeVar

from nomad_exporter.agents.judge.thresholds import Thresholds
from nomad_exporter.base import clock
from nomad_exporter.base import clock as system_clock
from nomad_exporter.base.clock import Clock, Instant
from nomad_exporter.cli.check import collect, reports
from nomad_exporter.cli.check.budget import polling_seconds
from nomad_exporter.cli.check.nodes import note_lines
from nomad_exporter.cli.check.result import CommandResult
from nomad_exporter.cli.check.search import Search
from nomad_exporter.cli.check.selection import Selection, agents_to_poll, require_agents
from nomad_exporter.cli.errors import print_line, print_warnings
from nomad_exporter.output.reports.report import CheckState

ATTEMPT_INTERVAL = 1.0
"""The minimum time from the start of one attempt to the start of the next attempt."""

MIN_ATTEMPT_SECONDS = 1.0
"""The minimum time that an attempt gets, so that the last attempt does not time out only because it began late."""

UNKNOWN_SECONDS = 30.0
"""How long the state may be UNKNOWN before waiting ends.

UNKNOWN can pass by itself. A server with an empty disk rejects a valid token until it has replicated the tokens, and a
certificate may be renewed while its agent restarts.
"""

_USUAL_GC_THRESHOLD = 700
"""The default of Python 3.11. The entry point sets a far higher threshold, which suits only a single attempt."""


class _HasState(Protocol):
    """The result of an attempt."""

    @property
    def state(self) -> CheckState: ...


_R = TypeVar("_R", bound=_HasState)


def run_check(
    question: str, selection: Selection, thresholds: Thresholds, timeout: float, wait_seconds: float | None
) -> CommandResult:
    """Return the answer to a question, and print the warnings that come up on the way.

    One attempt takes at most ``timeout`` seconds. With ``wait_seconds``, repeat the attempt until the answer is yes.
    """
    # The start-up counts against the timeout. It consists mostly of imports, so the CPU time approximates its length.
    attempt_seconds = polling_seconds(timeout, time.process_time())
    sources = reports.required_sources(question, thresholds)
    search = Search(selection.listed, selection.seeds, question, selection.names, selection.ephemeral)
    discovered = {seed.agent.cluster for seed in selection.seeds}
    warn_once = cache(print_line)

    def attempt(seconds: float) -> CommandResult:
        seconds_left = search.run(seconds, warn_once)
        names = search.names
        gap = search.find_gap()
        # Without discovery, an unknown name is a mistake, unless it can belong to an agent that is still starting.
        may_learn_name = wait_seconds is not None and search.has_nameless_agents
        if gap and (selection.seeds or may_learn_name):
            return CommandResult([gap], notes=list(note_lines(search.nodes, names)))
        require_agents(names, search.agents)
        agents = agents_to_poll(question, names, search.agents)
        fleet = collect.poll_agents(agents, search.agents, sources, seconds_left, warn_once)
        result = reports.check(
            question,
            fleet,
            names,
            clock.now(),
            thresholds,
            search.agents,
            nodes=search.nodes,
            discovered=discovered,
            find_expected=search.find_expected,
        )
        return replace(result, notes=list(note_lines(search.nodes, names, fleet)))

    result = ask(attempt, attempt_seconds, wait_seconds)
    print_warnings(search.warnings)
    return result


def ask(
    attempt: Callable[[float], _R],
    attempt_seconds: float,
    wait_seconds: float | None,
    *,
    is_final: Callable[[], bool] = lambda: False,
    is_doubt_passing: Callable[[], bool] = lambda: False,
) -> _R:
    """Make one attempt, or with ``wait_seconds`` repeat it as ``wait`` does. Each gets at most ``attempt_seconds``."""
    if wait_seconds is None:
        return attempt(attempt_seconds)

    def limited_attempt(seconds: float) -> _R:
        return attempt(min(seconds, attempt_seconds))

    gc.set_threshold(_USUAL_GC_THRESHOLD)
    return wait(
        limited_attempt,
        system_clock.now,
        time.sleep,
        wait_seconds,
        is_final=is_final,
        is_doubt_passing=is_doubt_passing,
    )


def wait(
    attempt: Callable[[float], _R],
    clock: Clock,
    sleep: Callable[[float], object],
    seconds: float,
    *,
    is_final: Callable[[], bool] = lambda: False,
    is_doubt_passing: Callable[[], bool] = lambda: False,
) -> _R:
    """Repeat ``attempt`` for ``seconds`` until its state is OK or its result ``is_final``, and return the last result.

    ``attempt`` receives the time that it may take. While ``is_doubt_passing``, UNKNOWN has a known end, so that
    ``UNKNOWN_SECONDS`` does not apply.
    """
    deadline = clock() + seconds
    unknown_since: Instant | None = None
    while True:
        began = clock()
        result = attempt(max(MIN_ATTEMPT_SECONDS, deadline.since(began)))
        ended = clock()
        if result.state is CheckState.OK or is_final():
            return result
        if result.state is CheckState.UNKNOWN and not is_doubt_passing():
            unknown_since = unknown_since or began
            if ended.since(unknown_since) >= UNKNOWN_SECONDS:
                return result
        else:
            unknown_since = None
        pause = max(0.0, ATTEMPT_INTERVAL - ended.since(began))
        if deadline.since(ended) <= pause:
            return result
        sleep(pause)
