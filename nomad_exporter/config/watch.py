"""Reloads of files while the exporter runs: how a change is detected, and what a reload must not remove."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from pathlib import Path

from nomad_exporter.base import logs
from nomad_exporter.base.credential_files import Fingerprint, fingerprint
from nomad_exporter.base.text import format_list
from nomad_exporter.config.errors import ConfigError, DocumentError
from nomad_exporter.config.model import Config
from nomad_exporter.discovery.trust import Seed
from nomad_exporter.nomad.agent import Agent
from nomad_exporter.server.guard import WebConfig

PROTECTED_KEYS = (
    "agents",
    "tls_server_config",
    "client_ca",
    "client_auth_type",
    "client_allowed_sans",
    "basic_auth_users",
)
"""Keys that only a restart can remove: without them, the exporter would monitor this machine, or serve everyone."""

Keys = frozenset[str]
"""The keys that a file sets to a value."""


def reject_removed_keys(file: Path | None, before: Keys, after: Keys) -> None:
    """Raise DocumentError if ``file`` no longer sets one of the ``PROTECTED_KEYS``, or has become empty."""
    # A key that a template or an editor has lost looks the same as a key that was removed on purpose.
    removed = [key for key in PROTECTED_KEYS if key in before - after] if after else sorted(before)
    if removed:
        raise _removal_error(file, ", ".join(removed))


def _removal_error(file: Path | None, removed: str) -> DocumentError:
    return DocumentError(f"{file} no longer sets {removed}; restart the exporter if that is intended")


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
    """The web configuration in use. ``value`` is the newest one that is valid and has not lost a protected key.

    Raises ConfigError or DocumentError if the first configuration is invalid. After each change of the files,
    ``on_reload`` is called with whether the reload succeeded.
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
        reject_removed_keys(self._file, self.value.keys, value.keys)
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


def reject_unsafe_reload(before: Config, after: Config) -> None:
    """Raise DocumentError if a reload would lose one of the ``PROTECTED_KEYS``, or a seed's ``allow``."""
    reject_removed_keys(after.file, before.keys, after.keys)
    addresses = [str(seed.agent.address) for seed in after.seeds if _has_lost_allow(seed, before.seeds)]
    if addresses:
        raise _removal_error(after.file, f"allow for {format_list(addresses)}")


def _has_lost_allow(seed: Seed, earlier_seeds: Sequence[Seed]) -> bool:
    """Return whether ``seed`` has no ``allow``, although an earlier seed of its region or at its address had one."""
    if seed.allow:
        return False
    same_region = [earlier for earlier in earlier_seeds if _can_share_region(earlier.agent, seed.agent)]
    if any(earlier.allow for earlier in same_region):
        return True
    # One load balancer can be the seed of several regions, of which only some have ``allow``.
    if any(earlier.agent.address == seed.agent.address for earlier in same_region):
        return False
    # The address identifies a seed whose cluster or region was renamed in the same edit.
    return any(earlier.allow for earlier in earlier_seeds if earlier.agent.address == seed.agent.address)


def _can_share_region(one: Agent, other: Agent) -> bool:
    """Return whether two seeds can lead to the same agents. A seed without a region can lead to any of its cluster."""
    if one.cluster != other.cluster:
        return False
    return not one.region or not other.region or one.region == other.region


class FileWatch:
    """Detects that a file has changed and is no longer being written.

    It compares the content, because Kubernetes updates a mounted ConfigMap through a symbolic link, with any
    modification time. A file that cannot be read has no content.
    """

    def __init__(self, path: Path) -> None:
        self._path = path
        self._content = self._newest = self._read()

    def has_changed(self) -> bool:
        """Return True once for each change, as soon as two calls in a row have read the same new content."""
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
