"""Repetition of a check until its answer is yes, its time is up, or waiting cannot help."""

from __future__ import annotations

from collections.abc import Callable

from nomad_exporter.base.clock import Clock
from nomad_exporter.cli.check.reports import Result
from nomad_exporter.verdicts.report import CheckState

PAUSE_SECONDS = 1.0
"""How long after the begin of an attempt the next one begins, if the first has ended by then."""

MIN_ATTEMPT_SECONDS = 1.0
"""The least time for an attempt: the last one must not time out only because it began late."""

# A server with an empty disk rejects a valid token until it has replicated the tokens, and a certificate may be renewed
# together with the agent.
UNKNOWN_SECONDS = 30.0
"""How long the state may be UNKNOWN before waiting ends."""


def wait(attempt: Callable[[float], Result], clock: Clock, sleep: Callable[[float], object], seconds: float) -> Result:
    """Repeat ``attempt`` for ``seconds`` until its state is OK, and return the last result.

    ``attempt`` receives the time that it may take.
    """
    end, unknown_since = clock() + seconds, None
    while True:
        began = clock()
        result = attempt(max(MIN_ATTEMPT_SECONDS, end.since(began)))
        now = clock()
        unknown_since = (unknown_since or began) if result.state is CheckState.UNKNOWN else None
        is_hopeless = unknown_since is not None and now.since(unknown_since) >= UNKNOWN_SECONDS
        pause = max(0.0, PAUSE_SECONDS - now.since(began))
        if result.state is CheckState.OK or is_hopeless or end.since(now) <= pause:
            return result
        sleep(pause)
