"""Writing of the files. No file is left half written, and none is replaced without permission."""

from __future__ import annotations

import os
import shlex
import shutil
from collections.abc import Collection, Iterable, Iterator, Mapping
from contextlib import suppress
from enum import StrEnum
from pathlib import Path
from tempfile import TemporaryDirectory

import click


class FileOutcome(StrEnum):
    """What has happened to a file. The value is the word that is printed."""

    CREATED = "created"
    UNCHANGED = "unchanged"
    """The file already had the right content."""
    KEPT = "kept"
    """The file has another content, and was not touched."""
    REPLACED = "replaced"


def write_files(
    directory: Path, files: Mapping[Path, str], *, replaceable: Collection[Path]
) -> dict[Path, FileOutcome]:
    """Write ``files`` below ``directory``, but keep each existing file that is not ``replaceable``.

    Raises ClickException for the first file that cannot be written.
    """
    outcomes = {}
    for name, text in sorted(files.items()):
        path = directory / name
        try:
            outcomes[name] = _write(path, text.encode(), can_replace=name in replaceable)
        except OSError as error:
            raise click.ClickException(f"cannot write {path}: {error.strerror}") from None
    return outcomes


def format_outcomes(directory: Path, outcomes: Mapping[Path, FileOutcome]) -> str:
    """Return one line for each file."""
    return "".join(f"{outcome:9} {directory / name}\n" for name, outcome in outcomes.items())


def read_links(paths: Iterable[Path]) -> dict[Path, Path]:
    """Return the target of each path that is a symbolic link."""
    links = {}
    for path in paths:
        with suppress(OSError):
            links[path] = path.readlink()
    return links


def describe_replaced_links(links: Mapping[Path, Path]) -> Iterator[str]:
    """Yield a warning for each of the former ``links`` that is now a file."""
    remaining = read_links(links)
    for path, target in links.items():
        if path not in remaining:
            command = shlex.join(["ln", "-sf", "--", str(target), str(path)])
            yield (
                f"{path} was a link to {target}, and init has replaced the link with a file. "
                "The target is unchanged, and editing it no longer has any effect. "
                f"To use the target again, merge the new file into it, and run: {command}"
            )


def _write(path: Path, content: bytes, *, can_replace: bool) -> FileOutcome:
    if not os.path.lexists(path):
        _write_atomically(path, content)
        return FileOutcome.CREATED
    if _has_content(path, content):
        return FileOutcome.UNCHANGED
    if not can_replace:
        return FileOutcome.KEPT
    _write_atomically(path, content)
    return FileOutcome.REPLACED


def _has_content(path: Path, content: bytes) -> bool:
    return os.path.isfile(path) and path.stat().st_size == len(content) and path.read_bytes() == content


def _write_atomically(path: Path, content: bytes) -> None:
    """Put a whole file at ``path``, with the permissions of the old file. Replace a link, and not its target."""
    path.parent.mkdir(parents=True, exist_ok=True)
    # Unlike a temporary file, a file in a temporary directory gets the usual mode, so that Prometheus can read it.
    with TemporaryDirectory(prefix=".", dir=path.parent) as temporary:
        draft = Path(temporary, "draft")
        draft.write_bytes(content)
        if os.path.isfile(path):
            _copy_permissions(path, draft)
        draft.replace(path)


def _copy_permissions(source: Path, target: Path) -> None:
    """Copy the mode, and as far as this user may, the group and the owner, through which Prometheus may read."""
    shutil.copymode(source, target)
    status = source.stat()
    with suppress(OSError):
        os.chown(target, -1, status.st_gid)
        os.chown(target, status.st_uid, -1)
