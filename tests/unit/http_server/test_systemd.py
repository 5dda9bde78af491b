"""Messages to systemd, on real sockets."""

from __future__ import annotations

import logging
import os
import socket
from pathlib import Path

import pytest

from nomad_exporter.base.clock import Instant
from nomad_exporter.http_server.systemd import READY, alive_interval, notifier, reloading
from tests.support.schedules import recorded_log


@pytest.mark.parametrize("is_abstract", [False, True], ids=["path", "abstract"])
def test_message_reaches_the_socket(is_abstract: bool, tmp_path: Path) -> None:
    name = f"@nomad-exporter-{os.getpid()}" if is_abstract else str(tmp_path / "notify")
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
        systemd.bind(name.replace("@", "\0"))
        notifier({"NOTIFY_SOCKET": name})(READY)

        assert systemd.recv(100) == b"READY=1"


def test_reload_has_its_time_in_microseconds() -> None:
    assert reloading(Instant(wall=9.0, monotonic=1.5)).splitlines() == ["RELOADING=1", "MONOTONIC_USEC=1500000"]


def test_missing_socket_is_only_logged(tmp_path: Path) -> None:
    with recorded_log("nomad_exporter.http_server.systemd") as records:
        notifier({"NOTIFY_SOCKET": str(tmp_path / "missing")})(READY)

    assert [(record.levelno, record.getMessage()) for record in records] == [(logging.WARNING, "cannot notify systemd")]


@pytest.mark.parametrize(("watchdog", "seconds"), [("3000000", 0.5), ("600000000", 5), ("", 5), ("0", 5), ("soon", 5)])
def test_signs_of_life_follow_the_watchdog(watchdog, seconds):
    assert alive_interval({"NOTIFY_SOCKET": "@systemd", "WATCHDOG_USEC": watchdog}) == seconds
    assert alive_interval({"WATCHDOG_USEC": watchdog}) is None
