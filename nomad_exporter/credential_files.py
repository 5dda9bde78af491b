"""Credential files: their checks, their loading into a TLS context, and whether they have changed."""

from __future__ import annotations

import errno
import os
import ssl
import tempfile
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path
from typing import IO

EXHAUSTED = {errno.EMFILE, errno.ENFILE, errno.ENOMEM, errno.ENOBUFS}
"""Error numbers that the exporter's own machine causes, never an agent and no file."""


MAX_BYTES = 4 * 1024 * 1024
"""The maximum size of a credential file; the certificates of all public CAs take 0.3 MiB."""

_IN_MEMORY = Path("/proc/self/fd")
"""The folder of the files that ``as_file`` makes."""


_CONTENTS: Mapping[str, str] = {
    "token_file": "a file with the token",
    "ca_file": "a PEM file with CA certificates",
    "ca_path": "a directory with CA certificates",
    "cert_file": "a PEM file with the certificate",
    "key_file": "a PEM file with the private key",
}
"""What the path in a setting must lead to."""


class CredentialError(Exception):
    """A token, CA, certificate or key file that cannot be used.

    ``path`` is None if nothing is known to exist there. ``setting`` is the key in ``_CONTENTS`` of the setting with the
    path. ``file`` is the path, and empty if nothing exists there. ``summary`` is the message for clients of the
    exporter, who need not know the directory.
    """

    def __init__(self, path: Path | None, problem: str, setting: str = "") -> None:
        is_in_memory = path is not None and path.parent == _IN_MEMORY
        # A path that does not exist may be the secret itself, set instead of the path of its file.
        self.file = str(path) if path and not is_in_memory and os.path.lexists(path) else ""
        if not self.file and not is_in_memory:
            problem = f"must be the path of {_CONTENTS.get(setting, 'a file or directory')} ({problem})"
        self.summary = f"{path.name}: {problem}" if path and self.file else f"{setting} {problem}".strip()
        super().__init__(f"{self.file}: {problem}" if self.file else problem)


@contextmanager
def as_file(credential: Path | str) -> Iterator[Path]:
    """Yield a path of ``credential``, which is itself a path, or the text of a file."""
    # Python loads certificates and keys from files only, and a key must not be written to a disk.
    if isinstance(credential, Path):
        yield credential
        return
    with _file_in_memory() as file:
        # What cannot be encoded is no part of a credential: the checks of the file then name the mistake.
        file.write(credential.encode(errors="replace"))
        file.flush()
        yield _IN_MEMORY / str(file.fileno())


def _file_in_memory() -> IO[bytes]:
    if hasattr(os, "memfd_create"):
        return os.fdopen(os.memfd_create("credential"), "wb")
    # Builds of Python for old C libraries lack it, such as those of conda.
    return tempfile.TemporaryFile(dir="/dev/shm")


def read(path: Path, setting: str = "token_file") -> str:
    """Return the text of a credential file without leading and trailing white space. Raises CredentialError."""
    try:
        return _read_bytes(path, setting).decode().strip()
    except UnicodeDecodeError:
        raise CredentialError(path, "not UTF-8 text") from None


def _read_bytes(path: Path, setting: str) -> bytes:
    """Return the content of a file, of which no more is read than a credential can have. Raises CredentialError."""
    try:
        with path.open("rb") as stream:
            content = stream.read(MAX_BYTES + 1)
    except OSError as error:
        raise _unusable(path, error, setting) from None
    if len(content) > MAX_BYTES:
        raise CredentialError(path, f"larger than {MAX_BYTES >> 20} MiB")
    return content


def load_ca_file(context: ssl.SSLContext, path: Path) -> None:
    """Trust the CA certificates in a PEM file. Raises CredentialError."""
    _read_bytes(path, "ca_file")  # OpenSSL would read a device such as /dev/zero without an end.
    try:
        context.load_verify_locations(path)
    except ssl.SSLError:
        raise CredentialError(path, "not a CA certificate in PEM format") from None
    except OSError as error:
        raise _unusable(path, error, "ca_file") from None


def load_key_pair(context: ssl.SSLContext, cert_file: Path, key_file: Path) -> None:
    """Use a certificate and its private key, both in PEM format. Raises CredentialError."""
    check_certificate(cert_file)
    check_key(key_file)
    try:
        context.load_cert_chain(cert_file, key_file, password=_no_passphrase)
    except ssl.SSLError as error:
        problem = "does not belong to" if error.reason in _MISMATCHES else "cannot be loaded with"
        key = "the key" if key_file.parent == _IN_MEMORY else f"the key {key_file.name}"
        raise CredentialError(cert_file, f"{problem} {key}") from None
    except OSError as error:
        raise _unusable(cert_file, error, "cert_file") from None


_MISMATCHES = {"KEY_VALUES_MISMATCH", "KEY_TYPE_MISMATCH", "NO_CERTIFICATE_ASSIGNED"}
"""OpenSSL's reason codes for a certificate and a key that are no pair; the last one if their types differ."""


def check_certificate(path: Path) -> None:
    """Raise CredentialError unless the file holds a certificate in PEM format."""
    if "CERTIFICATE-----" not in read(path, "cert_file"):
        raise CredentialError(path, "not a certificate in PEM format")


def check_key(path: Path) -> None:
    """Raise CredentialError unless the file holds a private key in PEM format that needs no passphrase."""
    text = read(path, "key_file")
    if "PRIVATE KEY-----" not in text:
        raise CredentialError(path, "not a private key in PEM format")
    if "BEGIN ENCRYPTED" in text or "4,ENCRYPTED" in text:
        raise CredentialError(path, "key is encrypted; remove its passphrase (openssl pkey -in FILE -out NEW_FILE)")


def _unusable(path: Path, error: OSError, setting: str) -> Exception:
    """Return the error for a file that cannot be read; the exporter's own lack of resources remains what it is."""
    return error if error.errno in EXHAUSTED else CredentialError(path, f"{error.strerror}", setting)


def _no_passphrase() -> str:
    # Without a passphrase, OpenSSL would prompt for that of an encrypted key on the terminal.
    return ""


Fingerprint = tuple[tuple[str, int, int, int], ...]
"""Path, inode, size and modification time of each file; a changed file differs in one of them."""


def fingerprint(files: Iterable[Path]) -> Fingerprint:
    """Return the fingerprint of these files, of which some may be missing."""
    return tuple(_file_fingerprint(path) for path in files)


def _file_fingerprint(path: Path) -> tuple[str, int, int, int]:
    try:
        stat = path.stat()
    except OSError:
        return str(path), 0, 0, 0
    return str(path), stat.st_ino, stat.st_size, stat.st_mtime_ns
