"""Files that are read again while the exporter runs: when one has changed, and what it must not lose."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path

from nomad_exporter import logs
from nomad_exporter.config.errors import ConfigError, DocumentError
from nomad_exporter.credential_files import Fingerprint, fingerprint
from nomad_exporter.server.guard import WebConfig

LASTING = ("agents", "tls_server_config", "client_ca", "client_auth_type", "client_allowed_sans", "basic_auth_users")
"""Keys that only a restart can remove: without them, the exporter would monitor this machine, or serve everyone."""

Keys = frozenset[str]
"""The keys that a file sets to a value."""


def refuse_loss(file: Path | None, before: Keys, after: Keys) -> None:
    """Raise DocumentError if ``file`` no longer sets one of the ``LASTING`` keys, or anything at all."""
    # Content that was lost by accident looks like a decision.
    lost = [key for key in LASTING if key in before - after] if after else sorted(before)
    if lost:
        raise DocumentError(f"{file} no longer sets {', '.join(lost)}; restart the exporter if that is intended")


# The web configuration.


WEB_WATCH_SECONDS = 1.0
"""How often the files are compared with those that were read."""

_log = logs.get_logger(__name__)


def load_web_config(file: Path | None) -> WebConfig:
    """Return the web configuration in a file. Raises ConfigError or DocumentError."""
    if file is None:
        return WebConfig()
    from nomad_exporter.config import web_file  # PyYAML would be a tenth of the start of an exporter without a file.

    return web_file.read(file)


class CurrentWebConfig:
    """``value`` is the newest configuration that is valid and has not lost what protects the pages.

    The first one must be valid: raises ConfigError or DocumentError. After each change of the files, ``on_reload`` is
    called with whether it is in use.
    """

    def __init__(self, file: Path | None, on_reload: Callable[[bool], object] = lambda _: None) -> None:
        self._file, self._on_reload = file, on_reload
        self.value = WebConfig()
        self._newest: Fingerprint = ()
        self._error = ""
        self._read()

    def refresh(self) -> None:
        """Read the files again if one has changed, or if the last change was not valid."""
        before, self._newest = self._newest, fingerprint(self.value.files)
        # A file that changes may be incomplete.
        if self._newest != before or (self._newest == self.value.fingerprint and not self._error):
            return
        try:
            self._read()
        except (ConfigError, DocumentError, OSError) as error:
            self._report(str(error))
        else:
            self._error = ""
            _log.info("reloaded the web configuration")
            self._on_reload(True)

    def _read(self) -> None:
        value = load_web_config(self._file)
        refuse_loss(self._file, self.value.keys, value.keys)
        self.value, self._newest = value, value.fingerprint

    def _report(self, error: str) -> None:
        """Log an error, unless it is the same as before."""
        if error != self._error:
            _log.error("failed to reload the web configuration, keeping the previous one", error=error)
            self._on_reload(False)
        self._error = error


# The configuration file.


WATCH_SECONDS = 5.0
"""How often a watched file is read; it is loaded once two readings in a row are equal."""


class FileWatch:
    """Notices that the content of the file at ``path`` has changed since the creation of this object, and rests.

    The content decides, because a mounted ConfigMap changes by a symbolic link, with any modification time. A file that
    cannot be read has no content.
    """

    def __init__(self, path: Path) -> None:
        self._path = path
        self._content = self._newest = self._read()

    def has_changed(self) -> bool:
        """Return whether the content is that of the last call, and differs from that of the last change."""
        before, self._newest = self._newest, self._read()
        # Half a file can be valid, so a file that is still being written must not be loaded.
        if self._newest != before or self._newest == self._content:
            return False
        self._content = self._newest
        return True

    def _read(self) -> bytes | None:
        from nomad_exporter.config.yaml import MAX_BYTES  # Imported here: without a file, PyYAML is not loaded.

        try:
            with self._path.open("rb") as stream:
                return stream.read(MAX_BYTES + 1)
        except OSError:
            return None
