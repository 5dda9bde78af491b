"""The evidence of a scenario: its steps, each change of the problems and the alerts, and each notification."""

from __future__ import annotations

import os
import time
from collections import defaultdict
from collections.abc import Callable, Set
from pathlib import Path


class Timeline:
    """A file that grows while the scenario runs."""

    def __init__(self, file: Path) -> None:
        self.loads: list[float] = []
        """The machine's load at each sample."""
        self.ever: dict[str, set[str]] = defaultdict(set)
        """All lines that each source has had."""
        self._file = file
        self._seen: dict[str, Set[str]] = {}
        file.write_text("")

    def note(self, text: str) -> None:
        """Append a line with the time."""
        with self._file.open("a") as stream:
            stream.write(f"{time.strftime('%H:%M:%S', time.gmtime())} {text}\n")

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
