"""Fingerprints of files, which show that a file has changed without reading it."""

from __future__ import annotations

from collections.abc import Iterable
from pathlib import Path

_FileFingerprint = tuple[str, int, int, int]
"""The path, inode, size and modification time of a file."""

Fingerprint = tuple[_FileFingerprint, ...]
"""The state of several files. It changes when one of them is written, replaced, created or removed."""


def fingerprint(files: Iterable[Path]) -> Fingerprint:
    """Return the current fingerprint of ``files``. A file may be missing."""
    return tuple(_file_fingerprint(path) for path in files)


def _file_fingerprint(path: Path) -> _FileFingerprint:
    try:
        stat = path.stat()
    except OSError:
        return str(path), 0, 0, 0
    return str(path), stat.st_ino, stat.st_size, stat.st_mtime_ns
