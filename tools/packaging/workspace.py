"""The folders of a build, and the programs that work in them."""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

import click

ROOT = Path(__file__).parents[2]
DIST = ROOT / "dist"
BUILD = ROOT / "build/packages"


def run(program: str, *arguments: str | Path, **variables: str) -> str:
    """Run a program of this environment, or at an absolute path, and return its output. Raises ClickException."""
    command = [Path(sys.executable).parent / program, *arguments]
    ended = subprocess.run(command, cwd=ROOT, env=os.environ | variables, capture_output=True, text=True, check=False)
    if ended.returncode:
        raise click.ClickException(f"{program} failed:\n{ended.stdout}{ended.stderr}".rstrip())
    return ended.stdout


def source_time() -> int:
    """Return the time of the last commit, in seconds since the epoch."""
    try:
        return int(subprocess.check_output(["git", "log", "-1", "--format=%ct"], cwd=ROOT, stderr=subprocess.DEVNULL))
    except (OSError, subprocess.CalledProcessError):
        # The forge's archive of a tag has no history, but its files have the time of the commit.
        return int((ROOT / "pyproject.toml").stat().st_mtime)


def set_times(folder: Path) -> None:
    """Set the time of a folder and of everything in it to SOURCE_DATE_EPOCH."""
    seconds = int(os.environ["SOURCE_DATE_EPOCH"])
    for path in (folder, *folder.rglob("*")):
        os.utime(path, (seconds, seconds))
