"""Questions about paths, with the same answer on every version of Python.

If permission is denied, ``Path.is_file`` and its relatives raise an error up to Python 3.13, and return False from 3.14
on. Use this module if the user must be told about a denied permission. Use ``os.path`` if a path that may not be looked
at can count as missing.
"""

from __future__ import annotations

import errno
import os
import stat
from pathlib import Path
from typing import NamedTuple

_LEADS_NOWHERE = (errno.ENOENT, errno.ENOTDIR, errno.ELOOP)


def is_file(path: Path) -> bool:
    """Return whether ``path`` leads to a regular file. Raise OSError for an error such as a denied permission."""
    try:
        return stat.S_ISREG(path.stat().st_mode)
    except OSError as error:
        if error.errno in _LEADS_NOWHERE:
            return False
        raise


class DirectoryContent(NamedTuple):
    """What is below a directory."""

    files: list[Path]
    """The regular files, sorted."""
    denials: list[PermissionError]
    """An error for each entry that may not be looked at, such as ``lost+found``."""


def list_below(directory: Path) -> DirectoryContent:
    """List ``directory`` and its subdirectories. Raise OSError for any error other than a denied permission."""
    files = []
    denials = []

    def keep_denial(error: OSError) -> None:
        if not isinstance(error, PermissionError):
            raise error
        denials.append(error)

    for folder, _, names in os.walk(directory, onerror=keep_denial):
        for name in names:
            path = Path(folder, name)
            try:
                if is_file(path):
                    files.append(path)
            except PermissionError as error:
                denials.append(error)
    return DirectoryContent(sorted(files), denials)
