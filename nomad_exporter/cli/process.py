"""Preparation of the process for any command: its standard streams, its environment and its signals."""

from __future__ import annotations

import os
import signal
import sys
from types import FrameType
from typing import NoReturn

LIBRARY_VARIABLES = (
    *("PROMETHEUS_MULTIPROC_DIR", "prometheus_multiproc_dir"),  # prometheus_client: a file for each metric
    *("PROMETHEUS_DISABLE_CREATED_SERIES", "PROMETHEUS_LEGACY_NAME_VALIDATION"),  # prometheus_client
    *("WEB_CONCURRENCY", "FORWARDED_ALLOW_IPS"),  # uvicorn
    *("REQUESTS_CA_BUNDLE", "CURL_CA_BUNDLE"),  # requests
    "SSLKEYLOGFILE",  # urllib3: a file with the keys of all TLS connections
    "PYTHONASYNCIODEBUG",  # uvloop
)
"""Variables that would change how our libraries behave. Other software leaves them in a pod or an image."""

_STOP_SIGNALS = (signal.SIGTERM, signal.SIGINT)


def open_standard_streams() -> None:
    """Open the null device for each standard stream that the caller has closed."""
    # Otherwise a socket would get the descriptor of the closed stream, and printed lines would go into the socket.
    for descriptor in range(3):
        try:
            os.fstat(descriptor)
        except OSError:
            os.open(os.devnull, os.O_RDWR)


def remove_library_variables() -> None:
    """Remove the ``LIBRARY_VARIABLES``. Call this before importing the libraries, as some read them at import."""
    for name in LIBRARY_VARIABLES:
        os.environ.pop(name, None)


def set_up_signals() -> None:
    """Let SIGTERM and SIGINT end the process at once, and hold back SIGHUP."""
    # In a container the command is process 1. The kernel drops signals to process 1 unless it has a handler for them.
    handler = _exit_as_if_killed if os.getpid() == 1 else signal.SIG_DFL
    for number in _STOP_SIGNALS:
        signal.signal(number, handler)
    # By default, SIGHUP ends the process. A blocked signal stays pending until the exporter serves and can reload.
    signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGHUP})


def exit_cleanly_on_signals() -> None:
    """Let SIGTERM and SIGINT end the process with exit code 0, until the server installs its own handlers."""
    for number in _STOP_SIGNALS:
        signal.signal(number, _exit_cleanly)


def _exit_as_if_killed(number: int, _: FrameType | None) -> NoReturn:
    """Exit at once, with the exit code that a shell reports for a process that the signal has killed."""
    os._exit(128 + number)


def _exit_cleanly(_: int, __: FrameType | None) -> NoReturn:
    sys.exit(0)
