"""Remove what Nomad leaves behind on Linux when its agents are killed: processes, mounts and cgroups."""

from __future__ import annotations

import contextlib
import ctypes
import os
import shutil
import signal
from collections.abc import Iterable, Iterator
from pathlib import Path

_LIBC = ctypes.CDLL(None, use_errno=True)
_PR_SET_CHILD_SUBREAPER = 36
_MNT_DETACH = 2

_CGROUPS = Path("/sys/fs/cgroup")

STOP_SIGNALS = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)


@contextlib.contextmanager
def uninterrupted() -> Iterator[None]:
    """Ignore Ctrl-C and the other signals to stop within the block."""
    handlers = {number: signal.signal(number, signal.SIG_IGN) for number in STOP_SIGNALS}
    try:
        yield
    finally:
        for number, handler in handlers.items():
            signal.signal(number, handler)


def adopt_orphans() -> None:
    """Make this process the parent of each of its descendants whose own parent ends.

    Executors, log monitors and tasks outlive their agent on purpose, and leave its process group.
    """
    if _LIBC.prctl(_PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0):
        raise OSError(ctypes.get_errno(), "cannot adopt orphaned processes")


def kill_descendants() -> None:
    """Kill all processes that descend from this process, and wait for their end. Call ``adopt_orphans`` first."""
    children = _children()
    while children:
        for child in children:
            os.kill(child, signal.SIGKILL)
        for child in children:
            os.waitpid(child, 0)
        children = _children()


def descendants(ancestor: int) -> list[int]:
    """Return the processes that descend from a process, each after its parent."""
    parents = _parents()
    found = [ancestor]
    for process in found:
        found.extend(child for child, parent in parents.items() if parent == process)
    return found[1:]


def _children() -> list[int]:
    return [child for child, parent in _parents().items() if parent == os.getpid()]


def _parents() -> dict[int, int]:
    parents = {}
    for process in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):  # The process has just ended.
            _, _, after_name = (process / "stat").read_bytes().rpartition(b")")
            parents[int(process.name)] = int(after_name.split()[1])
    return parents


def remove_cgroups(allocation_ids: Iterable[str]) -> None:
    """Remove the empty cgroups that a client with root has named after these allocations."""
    prefixes = tuple(allocation_ids)
    for parent, cgroups, _ in os.walk(_CGROUPS, topdown=False):
        for name in cgroups:
            if name.startswith(prefixes):
                with contextlib.suppress(OSError):
                    Path(parent, name).rmdir()


def remove_folder(folder: Path) -> None:
    """Unmount everything in ``folder``, such as the secrets of tasks, and delete the folder."""
    for line in reversed(Path("/proc/self/mounts").read_text().splitlines()):
        mount_point = line.split()[1].replace(r"\040", " ")
        # Deleting the folder must not reach into another file system.
        if Path(mount_point).is_relative_to(folder) and _LIBC.umount2(mount_point.encode(), _MNT_DETACH):
            raise OSError(ctypes.get_errno(), "cannot unmount", mount_point)
    shutil.rmtree(folder)
