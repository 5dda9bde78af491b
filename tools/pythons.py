"""Print the path of each other supported version of Python on this machine: in PATH, or installed by pyenv."""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

SUPPORTED = ("3.11", "3.12", "3.13", "3.14", "3.15")
"""The versions that are tested and packaged; deploy/packages/nfpm.yaml requires one of them."""


def find_python(version: str) -> Path | None:
    """Return a Python of this version that can make a virtual environment; None if there is none."""
    pyenv = Path(os.environ.get("PYENV_ROOT") or Path.home() / ".pyenv")
    for folder in (*map(Path, os.get_exec_path()), *pyenv.glob(f"versions/{version}.*/bin")):
        python = Path(folder, f"python{version}")
        # A shim of pyenv exists also for versions that it refuses to run.
        trial = [str(python), "-c", "import ensurepip, ssl"]
        if os.access(python, os.X_OK) and subprocess.run(trial, capture_output=True, check=False).returncode == 0:  # noqa: S603  # a Python
            return python
    return None


if __name__ == "__main__":
    others = (version for version in SUPPORTED if not sys.version.startswith(f"{version}."))
    print(*filter(None, map(find_python, others)))
