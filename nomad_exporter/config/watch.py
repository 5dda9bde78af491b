"""Detection of changes in the configuration file, for ``--config.auto-reload``."""

from __future__ import annotations

from pathlib import Path

WATCH_SECONDS = 5.0
"""How often a watched file is read."""


class FileWatch:
    """Detects that a file has changed and is no longer being written.

    It compares the content instead of the modification time. Kubernetes updates a mounted ConfigMap by replacing a
    symbolic link, and the new file can have any modification time.
    """

    def __init__(self, path: Path) -> None:
        self._path = path
        self._reported = self._read()
        self._last_read = self._reported

    def has_changed(self) -> bool:
        """Return True once for each change, as soon as two calls in a row have read the same new content."""
        content = self._read()
        is_being_written = content != self._last_read
        self._last_read = content
        # Half a file can be valid, so a file that is still being written must not be loaded.
        if is_being_written or content == self._reported:
            return False
        self._reported = content
        return True

    def _read(self) -> bytes | None:
        """Return the content of the file, or None if it cannot be read."""
        # Imported here, so that an exporter without a configuration file does not load PyYAML.
        from nomad_exporter.config.yaml import MAX_BYTES

        try:
            with self._path.open("rb") as stream:
                return stream.read(MAX_BYTES + 1)
        except OSError:
            return None
