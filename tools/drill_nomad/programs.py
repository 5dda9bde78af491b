"""A program that the drill can stop and start again."""

from __future__ import annotations

import contextlib
import os
import signal
import subprocess
from collections.abc import Mapping, Sequence
from pathlib import Path

from tools.drill_nomad import leftovers

STOP_SECONDS = 60.0


class Program:
    """A command, and its process while it runs. The output of all its starts is in the file ``log``."""

    def __init__(self, command: Sequence[str], environment: Mapping[str, str], log: Path) -> None:
        self.log = log
        self._command = command
        self._environment = environment
        self._process: subprocess.Popen[bytes] | None = None

    @property
    def is_started(self) -> bool:
        """Whether the drill has started the program, and has not stopped it since."""
        return self._process is not None

    def has_crashed(self) -> bool:
        """Return whether the program has ended by itself."""
        process = self._process
        return process is not None and process.poll() is not None

    def start(self) -> None:
        """Start the program."""
        with self.log.open("ab") as log:
            self._process = subprocess.Popen(
                self._command,
                cwd=self.log.parent,
                env=self._environment,
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=subprocess.STDOUT,
                start_new_session=True,  # Ctrl-C is for the drill, which then ends everything in order.
            )

    def stop(self, number: signal.Signals = signal.SIGTERM) -> None:
        """Send a signal to the program alone, and wait for its end."""
        process = self._process
        self._process = None
        if process:
            process.send_signal(number)
            process.wait(STOP_SECONDS)

    def freeze(self) -> None:
        """Suspend the program alone. Its connections stay open, and nothing answers on them."""
        if self._process:
            self._process.send_signal(signal.SIGSTOP)

    def thaw(self) -> None:
        """Let a suspended program go on."""
        if self._process:
            self._process.send_signal(signal.SIGCONT)

    def power_off(self, number: signal.Signals = signal.SIGKILL) -> None:
        """Stop the program, and kill all that it has started, such as the tasks of a client."""
        descendants = leftovers.descendants(self._process.pid) if self._process else []
        self.stop(number)
        for descendant in descendants:
            with contextlib.suppress(ProcessLookupError, ChildProcessError):
                os.kill(descendant, signal.SIGKILL)
                # The drill has adopted the process. A restarted client would take a zombie for its running task.
                os.waitpid(descendant, 0)
