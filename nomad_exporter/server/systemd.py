"""Messages to systemd, which starts the exporter as a service of the type ``notify``."""

from __future__ import annotations

import re
import socket
from collections.abc import Callable, Mapping

from nomad_exporter.base import logs
from nomad_exporter.base.clock import Instant

READY = "READY=1"
STOPPING = "STOPPING=1"
ALIVE = "WATCHDOG=1"

SEND_SECONDS = 0.1
"""How long a message waits while systemd reads none."""

ALIVE_SECONDS = 5.0
"""The longest time between two signs of life."""

Notify = Callable[[str], bool]
"""Sends a message, and returns whether that succeeded. Never raises."""

_log = logs.get_logger(__name__)


def reloading(now: Instant) -> str:
    """Return the message that a reload has begun; ``READY`` ends the reload."""
    # Without the time, newer versions of systemd do not recognize the end of the reload.
    return f"RELOADING=1\nMONOTONIC_USEC={int(now.monotonic * 1_000_000)}"


def alive_interval(environment: Mapping[str, str]) -> float | None:
    """Return the seconds between signs of life, at least six in the time of the watchdog; None without systemd."""
    if not environment.get("NOTIFY_SOCKET"):
        return None
    watchdog = re.fullmatch(r"[1-9][0-9]{0,19}", environment.get("WATCHDOG_USEC", ""))
    return min(int(watchdog[0]) / 1e6 / 6, ALIVE_SECONDS) if watchdog else ALIVE_SECONDS


def notifier(environment: Mapping[str, str]) -> Notify:
    """Return the function that sends messages to the socket in NOTIFY_SOCKET; without it, there is nobody to notify."""
    path = environment.get("NOTIFY_SOCKET")
    return (lambda message: _send(path, message)) if path else (lambda _: True)


def _send(path: str, message: str) -> bool:
    # The address of an abstract socket starts with a null byte, which no variable can contain.
    address = f"\0{path[1:]}" if path.startswith("@") else path
    try:
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as connection:
            connection.settimeout(SEND_SECONDS)
            connection.sendto(message.encode(), address)
    except OSError as error:
        _log.warning("cannot notify systemd", socket=path, error=error)
        return False
    return True
