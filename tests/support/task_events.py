"""Hand-made tasks with the events that Nomad gives them. Times are seconds after the start of a ``JobServer``."""

from __future__ import annotations

from tests.support.job_server import START


def event(kind, seconds, **fields):
    return {"Type": kind, "Time": int((START + seconds) * 10**9), **fields}


def crash(started, ended):
    """Return the events of a task that runs, exits with code 1, and is restarted by its restart policy."""
    return [
        event("Started", started),
        event("Terminated", ended, ExitCode=1),
        event("Restarting", ended, RestartReason="Restart within policy"),
    ]


def restart(started, ended, reason):
    """Return the events of a task that runs, and is restarted by a user, a template or a check."""
    return [
        event("Started", started),
        event("Restart Signaled", ended, RestartReason=reason),
        event("Terminated", ended, ExitCode=130, Signal=2),
        event("Restarting", ended, RestartReason="Restart within policy" if reason.startswith("healthcheck") else ""),
    ]


def task(state, *events, failed=False):
    """Return the state of a task, with the ten events that Nomad keeps."""
    return {"State": state, "Failed": failed, "Events": [event("Received", -3600), *events][-10:]}


def running_since(seconds, *earlier_events):
    return task("running", *earlier_events, event("Started", seconds))
