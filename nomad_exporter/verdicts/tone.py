"""Tones: how bad the state of an agent or a cluster is."""

from __future__ import annotations

from enum import StrEnum


class Tone(StrEnum):
    """How bad something is, the worst first: its colour and its symbol on the page."""

    BAD = "bad"
    WARN = "warn"
    UNKNOWN = "unknown"
    OK = "ok"
