"""Questions about paths, with the same answer on every version of Python.

If permission is denied, ``Path.is_file`` and its relatives raise an error up to Python 3.13, and return False from 3.14
on. So use this module where the user must learn of that error, and ``os.path`` where it may count as "no".
"""

from __future__ import annotations

import errno
import os
import stat
from pathlib import Path

_LEADS_NOWHERE = (errno.ENOENT, errno.ENOTDIR, errno.ELOOP)


def is_file(path: Path) -> bool:
    """Return whether ``path`` leads to a regular file. Raise OSError if the system does not tell."""
    try:
        return stat.S_ISREG(path.stat().st_mode)
    except OSError as error:
        if error.errno in _LEADS_NOWHERE:
            return False
        raise


def list_files_below(directory: Path) -> list[Path]:
    """Return the regular files in ``directory`` and in its subdirectories, sorted. Raise OSError.

    A subdirectory that may not be read, such as ``lost+found``, is an error only if no file is found elsewhere.
    """
    denials: list[PermissionError] = []

    def keep_denial(error: OSError) -> None:
        if not isinstance(error, PermissionError):
            raise error
        denials.append(error)

    paths = [Path(folder, name) for folder, _, names in os.walk(directory, onerror=keep_denial) for name in names]
    files = sorted(filter(is_file, paths))
    if denials and not files:
        raise denials[0]
    return files
