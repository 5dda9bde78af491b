"""The evidence of a scenario: its steps, each change of the problems and the alerts, and each notification."""

from __future__ import annotations

import contextlib
import os
import shutil
import textwrap
import time
from collections import defaultdict
from collections.abc import Callable, Iterator, Set
from pathlib import Path

from tools.drill_nomad.alerts.notifications import Notification
from tools.drill_nomad.cluster import Cluster


class Timeline:
    """The files that grow while the scenario runs: ``timeline.txt``, and ``messages.txt`` with the whole texts."""

    def __init__(self, folder: Path) -> None:
        self.notifications: list[Notification] = []
        self.loads: list[float] = []
        """The machine's load at each sample."""
        self.ever: dict[str, set[str]] = defaultdict(set)
        """All lines that each source has had."""
        self._seen: dict[str, Set[str]] = {}
        self._file = folder / "timeline.txt"
        self._file.write_text("")
        self._messages = folder / "messages.txt"
        self._messages.write_text("")

    def note(self, text: str) -> None:
        """Append a line with the time."""
        _append(self._file, text)

    def receive(self, notification: Notification) -> None:
        """Keep a notification, and write it into both files."""
        self.notifications.append(notification)
        heading = f"to {notification.receiver}: {notification.title}"
        self.note(f"notification {heading} {notification.alerts}")
        _append(self._messages, f"{heading}\n{textwrap.indent(notification.text.strip(), '    ')}\n")

    def sample(self, **sources: Callable[[], Set[str]]) -> None:
        """Note the lines that each source has gained or lost since the last sample."""
        self.loads.append(os.getloadavg()[0])
        for name, read in sources.items():
            try:
                lines = read()
            except OSError:
                lines = {"(no answer)"}
            else:
                self.ever[name] |= lines
            earlier = self._seen.get(name, set())
            for line in sorted(earlier - lines):
                self.note(f"- {name} {line}")
            for line in sorted(lines - earlier):
                self.note(f"+ {name} {line}")
            self._seen[name] = lines


@contextlib.contextmanager
def timeline_with_logs(name: str, cluster: Cluster, evidence: Path | None) -> Iterator[Timeline]:
    """Provide a timeline in a folder of this name, and put all logs beside it at the end of the block."""
    folder = (evidence or cluster.folder) / name
    folder.mkdir(exist_ok=True)
    try:
        yield Timeline(folder)
    finally:
        for log in cluster.folder.glob("*.log"):
            shutil.copy(log, folder)


def _append(file: Path, text: str) -> None:
    with file.open("a") as stream:
        stream.write(f"{time.strftime('%H:%M:%S', time.gmtime())} {text}\n")
