"""Programs and other real parts that some tests need, such as Prometheus."""

from __future__ import annotations

import importlib
import os
import shutil
import sys
from pathlib import Path
from types import ModuleType
from typing import NoReturn

import pytest

_PATH = os.pathsep.join((str(Path(sys.prefix, "bin")), os.environ.get("PATH", os.defpath)))


def require_tool(program: str) -> str:
    """Return the path of ``program``. If it is missing, skip the test, or fail it if REQUIRE_REAL_PARTS is set."""
    return shutil.which(program, path=_PATH) or _missing(program)


def require_module(name: str) -> ModuleType:
    """Return the module ``name``; if it is missing, as above."""
    try:
        return importlib.import_module(name)
    except ImportError:
        _missing(name)


def require_file(path: Path) -> Path:
    """Return ``path``; if there is no such file, as above."""
    return path if path.exists() else _missing(path.name)


def skip_or_fail(reason: str) -> NoReturn:
    """Skip the test because this machine lacks something, or fail the test if REQUIRE_REAL_PARTS is set."""
    if os.environ.get("REQUIRE_REAL_PARTS"):
        pytest.fail(f"{reason}, and REQUIRE_REAL_PARTS is set")
    pytest.skip(reason)


def _missing(part: str) -> NoReturn:
    skip_or_fail(f"{part} is not installed")
