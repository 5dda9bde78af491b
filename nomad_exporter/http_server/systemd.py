"""Messages to systemd, which starts the exporter as a service of the type ``notify``."""

from __future__ import annotations

import re
import socket
from collections.abc import Callable, Mapping
from functools import partial

from nomad_exporter.base import logs
from nomad_exporter.base.clock import Instant

READY = "READY=1"
STOPPING = "STOPPING=1"
ALIVE = "WATCHDOG=1"

SEND_SECONDS = 0.1
"""How long sending a message may block if systemd does not read its socket."""

ALIVE_SECONDS = 5.0
"""The longest time between two ``ALIVE`` messages."""

_MESSAGES_PER_WATCHDOG = 6
"""How many ``ALIVE`` messages are sent, at least, within the timeout of the watchdog."""

Notify = Callable[[str], bool]
"""Sends a message, and returns whether that succeeded. Never raises."""

_log = logs.get_logger(__name__)


def reloading(now: Instant) -> str:
    """Return the message that a reload has begun. ``READY`` ends the reload."""
    # Without the time, newer versions of systemd do not recognize the end of the reload.
    return f"RELOADING=1\nMONOTONIC_USEC={int(now.monotonic * 1_000_000)}"


def alive_interval(environment: Mapping[str, str]) -> float | None:
    """Return the seconds between two ``ALIVE`` messages, or None if systemd expects no messages."""
    if not environment.get("NOTIFY_SOCKET"):
        return None
    watchdog = re.fullmatch(r"[1-9][0-9]{0,19}", environment.get("WATCHDOG_USEC", ""))
    if not watchdog:
        return ALIVE_SECONDS
    timeout = int(watchdog[0]) / 1e6
    return min(timeout / _MESSAGES_PER_WATCHDOG, ALIVE_SECONDS)


def notifier(environment: Mapping[str, str]) -> Notify:
    """Return a function that sends messages to NOTIFY_SOCKET. If that variable is not set, it discards them."""
    path = environment.get("NOTIFY_SOCKET")
    if not path:
        return lambda _: True
    return partial(_send, path)


def _send(path: str, message: str) -> bool:
    address = path
    if path.startswith("@"):
        # The address of an abstract socket starts with a null byte. No variable can contain that, so systemd writes @.
        address = "\0" + path.removeprefix("@")
    try:
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as connection:
            connection.settimeout(SEND_SECONDS)
            connection.sendto(message.encode(), address)
    except OSError as error:
        _log.warning("cannot notify systemd", socket=path, error=error)
        return False
    return True
