"""Writes a generated file, and tells whether that has changed it."""

from __future__ import annotations

import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent


def write(path: Path, text: str) -> None:
    """Write a file of the repository, and print whether it has changed."""
    name = path.resolve().relative_to(ROOT)
    if path.exists() and path.read_text() == text:
        sys.stdout.write(f"{name} is up to date\n")
    else:
        path.write_text(text)
        sys.stdout.write(f"{name} has changed\n")
