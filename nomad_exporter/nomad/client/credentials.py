"""The tokens and TLS contexts in use: agents with equal settings share them, and changed files are read again.

While a file is missing, incomplete, invalid or on a dead mount, the last good value stays in use.
"""

from __future__ import annotations

import math
import threading
import time
from collections.abc import Callable, Collection, Hashable, Iterable
from contextlib import nullcontext
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Generic, TypeVar

from nomad_exporter.base import logs
from nomad_exporter.base.credential_files import CredentialError
from nomad_exporter.nomad.agent import Agent, Tls
from nomad_exporter.nomad.client import tls
from nomad_exporter.nomad.client.blocking import BlockingCalls
from nomad_exporter.nomad.client.sockets import Waiting
from nomad_exporter.nomad.client.token_form import token_warning

TLS_SECONDS = 1.0
"""How often certificates and keys are compared with those that were read."""

TOKEN_SECONDS = 15.0
"""How often a token is read; a rejected one is read again at once."""

RETRY_SECONDS = 1.0
"""How long after an error the next attempt is due, at the latest."""

PATIENCE_SECONDS = 0.2
"""How long a poll waits for files if the last good value can be used."""

MAX_READS = 256
"""The maximum number of credentials that are read at the same time, each in a thread."""

K = TypeVar("K", bound=Hashable)
T = TypeVar("T")

Warn = Callable[[str], None]
"""Shows a warning to the user."""

_log = logs.get_logger(__name__)


@dataclass(slots=True, eq=False)
class _Entry(Generic[T]):
    """The last good value of a credential, the error of the newest read, and when the next one is due."""

    value: T | None = None
    error: Exception | None = None
    due: float = -math.inf


class _Reloading(Generic[K, T]):
    """Values that are loaded from files, by key. ``load`` receives the last good value, and may return it."""

    def __init__(
        self, load: Callable[[K, T | None], T], waiting: Waiting, check_seconds: float, patience: float
    ) -> None:
        self._load, self._waiting, self._check_seconds, self._patience = load, waiting, check_seconds, patience
        self._lock = threading.Lock()
        self._entries: dict[K, _Entry[T]] = {}
        self._reads = BlockingCalls[None]("credentials", MAX_READS)

    def get(self, key: K, setting: str, deadline: float, at_once: bool = False) -> T:
        """Return the value, as new as its files ``at_once``, else up to ``check_seconds`` older.

        Raises the error of ``load`` if there is no good value, and CredentialError for ``setting`` at the ``deadline``.
        """
        now = time.monotonic()
        with self._lock:
            entry = self._entries.setdefault(key, _Entry())
            is_due = at_once or now >= entry.due
            if is_due:
                entry.due = now + self._check_seconds
        has_value = entry.value is not None
        if is_due or not (has_value or entry.error):
            self._read(key, entry, min(deadline, now + self._patience) if has_value else deadline)
        if entry.value is not None:
            return entry.value
        if entry.error is None:
            raise CredentialError(None, "cannot be read in time", setting)
        raise entry.error.with_traceback(None)  # Several threads raise it, and each would add its frames.

    def _read(self, key: K, entry: _Entry[T], deadline: float) -> None:
        try:
            with self._waiting():
                self._reads.run(key, partial(self._refresh, key, entry), deadline)
        except TimeoutError:
            pass  # The read goes on.

    def _refresh(self, key: K, entry: _Entry[T]) -> None:
        """Load the value, or record the error."""
        try:
            entry.value, entry.error = self._load(key, entry.value), None
        except (CredentialError, OSError) as error:
            if entry.value is not None and str(error) != str(entry.error):
                _log.warning("failed to reload credentials, keeping the previous ones", error=error)
            entry.error = error.with_traceback(None)
            entry.due = min(entry.due, time.monotonic() + RETRY_SECONDS)

    def keep(self, keys: Collection[K]) -> None:
        """Drop all values except those of ``keys``."""
        with self._lock:
            self._entries = {key: entry for key, entry in self._entries.items() if key in keys}


class SharedCredentials:
    """The tokens and TLS contexts of all agents, read from their files. Safe for threads.

    ``waiting`` returns the context of a block in which a thread waits for a file. Files in use are checked every
    ``token_seconds`` and ``tls_seconds``; a poll with a good value waits for that for ``patience`` seconds at most.
    ``warn`` is called once for each new content of a token file that has no token's form.
    """

    def __init__(
        self,
        waiting: Waiting = nullcontext,
        token_seconds: float = TOKEN_SECONDS,
        tls_seconds: float = TLS_SECONDS,
        patience: float = PATIENCE_SECONDS,
        warn: Warn = _log.warning,
    ) -> None:
        self._warn = warn
        self._tokens = _Reloading[Path, str](self._read_token, waiting, token_seconds, patience)
        # One with the system's root certificates takes 900 kB.
        self._trusts = _Reloading[Tls, tls.Trust](tls.load_trust, waiting, tls_seconds, patience)

    def _read_token(self, file: Path, previous: str | None) -> str:
        token = tls.read_token(file)
        if token != previous and (warning := token_warning(token)):
            self._warn(f"{file} {warning}")
        return token

    def token(self, file: Path, deadline: float, at_once: bool = False) -> str:
        """Return the token in a file before ``deadline``, the newest one if ``at_once``. Raises CredentialError."""
        return self._tokens.get(file, "token_file", deadline, at_once)

    def trust(self, settings: Tls, deadline: float) -> tls.Trust:
        """Return the TLS context for ``settings`` before ``deadline``; another one after a change of the files.

        Raises CredentialError.
        """
        setting = next((name for name in ("ca_file", "ca_path", "cert_file") if getattr(settings, name)), "ca_file")
        return self._trusts.get(settings, setting, deadline)

    def keep(self, agents: Iterable[Agent]) -> None:
        """Drop what none of ``agents`` uses."""
        used = [*agents]
        self._tokens.keep({agent.credentials.token_file for agent in used if agent.credentials.token_file})
        self._trusts.keep({agent.tls for agent in used})
