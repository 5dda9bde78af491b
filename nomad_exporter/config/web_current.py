"""The web configuration that is in use, which follows changes of its files while the exporter runs."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path

from nomad_exporter.base import logs
from nomad_exporter.base.fingerprints import Fingerprint, fingerprint
from nomad_exporter.config.errors import ConfigError, DocumentError
from nomad_exporter.config.reload import reject_removed_keys
from nomad_exporter.http_server.guard import WebConfig

WEB_WATCH_SECONDS = 1.0
"""How often the files of the web configuration are checked for changes."""

_log = logs.get_logger(__name__)


def load_web_config(file: Path | None) -> WebConfig:
    """Return the web configuration in ``file``, or the default without a file. Raises ConfigError or DocumentError."""
    if file is None:
        return WebConfig()
    # Imported here, because loading PyYAML would add a tenth to the start-up time of an exporter without a file.
    from nomad_exporter.config import web_file

    return web_file.read(file)


class CurrentWebConfig:
    """Holds in ``value`` the newest valid web configuration. A reload must not remove ``reload.PROTECTED_KEYS``.

    Raises ConfigError or DocumentError if the first configuration is invalid. After each change of the files,
    ``on_reload`` is called with whether the reload succeeded.
    """

    def __init__(self, file: Path | None, on_reload: Callable[[bool], object] = lambda _: None) -> None:
        self._file = file
        self._on_reload = on_reload
        self.value = WebConfig()
        self._last_fingerprint: Fingerprint = ()
        self._last_error = ""
        self._load()

    def refresh(self) -> None:
        """Read the files again if one of them has changed, or if the last attempt failed."""
        current = fingerprint(self.value.files)
        is_being_written = current != self._last_fingerprint
        self._last_fingerprint = current
        if is_being_written:
            return  # A file may be incomplete, so wait until two calls in a row see the same files.
        if current == self.value.fingerprint and not self._last_error:
            return
        try:
            self._load()
        except (ConfigError, DocumentError, OSError) as error:
            self._report_failure(str(error))
        else:
            self._last_error = ""
            _log.info("reloaded the web configuration")
            self._on_reload(True)

    def _load(self) -> None:
        value = load_web_config(self._file)
        reject_removed_keys(self._file, self.value.keys, value.keys)
        self.value = value
        self._last_fingerprint = value.fingerprint

    def _report_failure(self, error: str) -> None:
        """Log a failed reload, unless the previous attempt failed with the same error."""
        if error != self._last_error:
            _log.error("failed to reload the web configuration, keeping the previous one", error=error)
            self._on_reload(False)
        self._last_error = error
