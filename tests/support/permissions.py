"""Paths that the test may not look at, even if it runs as root."""

from __future__ import annotations

import os
from collections.abc import Iterator
from contextlib import chdir, contextmanager
from pathlib import Path

NOBODY = 65534


@contextmanager
def denied(directory: Path, name: str, mode: int = 0o000) -> Iterator[None]:
    """Work in ``directory`` as an ordinary user, while its entry ``name`` has ``mode``.

    Use relative paths meanwhile, because that user may not enter the parents of a temporary directory.
    """
    user = os.geteuid()
    directory.chmod(0o777)
    (directory / name).chmod(mode)
    with chdir(directory):
        os.seteuid(user or NOBODY)
        try:
            yield
        finally:
            os.seteuid(user)
            (directory / name).chmod(0o755)
