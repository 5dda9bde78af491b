"""The cache of tokens and TLS contexts. Agents with equal settings share them, and changed files are read again.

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
from nomad_exporter.nomad.client import tls, token_form
from nomad_exporter.nomad.client.blocking import BlockingCalls
from nomad_exporter.nomad.client.network import Waiting

TLS_SECONDS = 1.0
"""How often the files of certificates and keys are checked for a change."""

TOKEN_SECONDS = 15.0
"""How often a token file is read. If an agent rejects the token, the file is read again at once."""

RETRY_SECONDS = 1.0
"""The longest time after an error until the files are read again."""

MAX_WAIT_SECONDS = 0.2
"""How long a poll waits while files are read again. After that time, the poll uses the last good value."""

MAX_READS = 256
"""The maximum number of credentials that are read at the same time, each in a thread."""

K = TypeVar("K", bound=Hashable)
T = TypeVar("T")

Warn = Callable[[str], None]
"""Shows a warning to the user."""

_log = logs.get_logger(__name__)


@dataclass(slots=True, eq=False)
class _Entry(Generic[T]):
    """The cached state of one credential."""

    value: T | None = None
    """The last good value."""
    error: Exception | None = None
    """The error of the newest read, or None if that read succeeded."""
    next_read_at: float = -math.inf
    """In monotonic seconds."""


class _FileCache(Generic[K, T]):
    """A cache of values that are loaded from files. ``load`` receives the key and the last good value."""

    def __init__(
        self,
        load: Callable[[K, T | None], T],
        waiting: Waiting,
        check_seconds: float,
        max_wait: float,
        *,
        can_keep_thread: bool,
    ) -> None:
        self._load = load
        self._waiting = waiting
        self._check_seconds = check_seconds
        self._max_wait = max_wait
        self._lock = threading.Lock()
        self._entries: dict[K, _Entry[T]] = {}
        self._reads = BlockingCalls[None]("credentials", MAX_READS, can_keep_thread=can_keep_thread)

    def get(self, key: K, setting: str, deadline: float, *, force: bool = False) -> T:
        """Return the cached value. Read the files again if ``force`` is set or ``check_seconds`` have passed.

        If there is no good value, raises the error of ``load``. If the first read has not ended by the ``deadline``,
        raises a CredentialError that names ``setting``.
        """
        now = time.monotonic()
        with self._lock:
            entry = self._entries.setdefault(key, _Entry())
            is_due = force or now >= entry.next_read_at
            if is_due:
                entry.next_read_at = now + self._check_seconds
        if entry.value is not None:
            if is_due:
                self._read(key, entry, min(deadline, now + self._max_wait))
        elif is_due or entry.error is None:
            # With neither a value nor an error, another thread is still in the first read. Wait for that read.
            self._read(key, entry, deadline)

        if entry.value is not None:
            return entry.value
        if entry.error is None:
            raise CredentialError(None, "cannot be read in time", setting)
        raise entry.error.with_traceback(None)  # Otherwise, each raise would add its frames to the cached error.

    def keep(self, keys: Collection[K]) -> None:
        """Drop every entry whose key is not in ``keys``."""
        with self._lock:
            self._entries = {key: entry for key, entry in self._entries.items() if key in keys}

    def _read(self, key: K, entry: _Entry[T], deadline: float) -> None:
        try:
            with self._waiting():
                self._reads.run(key, partial(self._refresh, key, entry), deadline)
        except TimeoutError:
            pass  # The read goes on in the background, and updates the entry when it ends.

    def _refresh(self, key: K, entry: _Entry[T]) -> None:
        """Load the value into the entry, or record the error there."""
        try:
            entry.value = self._load(key, entry.value)
        except (CredentialError, OSError) as error:
            if entry.value is not None and str(error) != str(entry.error):
                _log.warning("failed to reload credentials, keeping the previous ones", error=error)
            entry.error = error.with_traceback(None)
            entry.next_read_at = min(entry.next_read_at, time.monotonic() + RETRY_SECONDS)
        else:
            entry.error = None


class SharedCredentials:
    """The tokens and TLS contexts of all agents, read from their files. Safe for threads.

    Token files in use are checked every ``token_seconds``, and TLS files every ``tls_seconds``. A poll that has a good
    value waits at most ``max_wait`` seconds for such a check, inside the context that ``waiting`` returns.
    ``warn`` is called once for each new content of a token file that does not look like a token.

    Files are read in other threads, because a dead mount blocks its reader. With ``can_keep_threads``, each kind of
    credential keeps one such thread until the process ends. Otherwise most polls over TLS would start a thread.
    """

    def __init__(
        self,
        waiting: Waiting = nullcontext,
        token_seconds: float = TOKEN_SECONDS,
        tls_seconds: float = TLS_SECONDS,
        max_wait: float = MAX_WAIT_SECONDS,
        warn: Warn = _log.warning,
        *,
        can_keep_threads: bool = False,
    ) -> None:
        self._warn = warn
        self._can_keep_threads = can_keep_threads
        self._tokens = self._token_cache("token_file", waiting, token_seconds, max_wait)
        self._jobs_tokens = self._token_cache("jobs_token_file", waiting, token_seconds, max_wait)
        self._consul_tokens = self._token_cache(token_form.CONSUL_SETTING, waiting, token_seconds, max_wait)
        # Agents must share their TLS contexts: a context with the system's root certificates takes 900 kB.
        self._trusts = _FileCache[Tls, tls.Trust](
            tls.load_trust, waiting, tls_seconds, max_wait, can_keep_thread=can_keep_threads
        )

    def token(self, file: Path, deadline: float, *, force: bool = False) -> str:
        """Return the token in a file before ``deadline``. With ``force``, read the file again now.

        Raises CredentialError.
        """
        return self._tokens.get(file, "token_file", deadline, force=force)

    def jobs_token(self, file: Path, deadline: float, *, force: bool = False) -> str:
        """Return the token in a file as ``token`` does, but name the setting of the jobs token in errors."""
        return self._jobs_tokens.get(file, "jobs_token_file", deadline, force=force)

    def consul_token(self, file: Path, deadline: float, *, force: bool = False) -> str:
        """Return the token in a file as ``token`` does, but speak of Consul in errors and warnings."""
        return self._consul_tokens.get(file, token_form.CONSUL_SETTING, deadline, force=force)

    def trust(self, settings: Tls, deadline: float) -> tls.Trust:
        """Return the TLS context for ``settings`` before ``deadline``. It stays the same object until a file changes.

        Raises CredentialError.
        """
        return self._trusts.get(settings, _first_file_setting(settings), deadline)

    def keep(self, agents: Iterable[Agent]) -> None:
        """Drop the tokens and the TLS contexts that none of ``agents`` uses."""
        agents = list(agents)
        self._jobs_tokens.keep(
            {agent.credentials.jobs_token_file for agent in agents if agent.credentials.jobs_token_file}
        )
        token_files = {agent.credentials.token_file for agent in agents if agent.credentials.token_file}
        self._tokens.keep(token_files)
        self._consul_tokens.keep(token_files)
        self._trusts.keep({agent.tls for agent in agents})

    def _token_cache(self, setting: str, waiting: Waiting, seconds: float, max_wait: float) -> _FileCache[Path, str]:
        read = partial(self._read_token, setting)
        return _FileCache(read, waiting, seconds, max_wait, can_keep_thread=self._can_keep_threads)

    def _read_token(self, setting: str, file: Path, previous: str | None) -> str:
        token = token_form.read_token(file, setting)
        warning = token_form.token_warning(token, token_form.issuer_of(setting))
        if warning and token != previous:
            self._warn(f"{file} {warning}")
        return token


def _first_file_setting(settings: Tls) -> str:
    """Return the name of the setting to blame if the TLS files cannot be read in time."""
    for name in ("ca_file", "ca_path", "cert_file"):
        if getattr(settings, name):
            return name
    return "ca_file"
