"""Sizes in bytes, for the limits of responses and files."""

from __future__ import annotations

KIB = 1024
MIB = 1024 * KIB


def format_size(size: int) -> str:
    """Return a number of bytes as a text, such as ``64 KiB`` or ``1 MiB``."""
    if size % MIB == 0:
        return f"{size // MIB} MiB"
    return f"{size // KIB} KiB"
