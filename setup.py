"""Refuse to build a package whose setup files are broken. Everything else about the build is in ``pyproject.toml``.

In a checkout, the setup files are symbolic links, and setuptools packs the files to which they lead.
Without this check, it would silently leave out a broken link, and pack a link that git has written as a text file.
"""

from __future__ import annotations

from pathlib import Path

SETUP_FILES = Path("nomad_exporter/setup_files")


def check_setup_files(directory: Path) -> None:
    """Raise SystemExit if a file below ``directory`` is a broken link, or holds only the path that a link would."""
    for path in sorted(directory.rglob("*")):
        if not path.exists():
            raise SystemExit(f"{path} must link to a file that exists (got {path.readlink()})")
        if path.is_file() and path.read_bytes().startswith(b"../"):
            raise SystemExit(
                f"{path} must be a symbolic link (got a text file with the link's path). "
                "This checkout was made without symbolic links. "
                "Clone it again with `git clone --config core.symlinks=true`, or install the wheel of a release."
            )


if __name__ == "__main__":
    # Only a build has setuptools, and the tests import this module.
    from setuptools import setup  # type: ignore[import-untyped]  # setuptools ships no types

    check_setup_files(SETUP_FILES)
    setup()
