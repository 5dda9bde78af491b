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

from nomad_exporter.base.file_formats import CERTIFICATE, PRIVATE_KEY, decode, find_pem_cause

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

_PEM_BLOCKS: Mapping[str, tuple[str, bytes]] = {
    "ca_file": ("a CA certificate", CERTIFICATE),
    "cert_file": ("a certificate", CERTIFICATE),
    "key_file": ("a private key", PRIVATE_KEY),
}
"""Name and label of what the PEM file of a setting must hold."""


class CredentialError(Exception):
    """A token, CA, certificate or key file that cannot be used.

    ``path`` is None if nothing is known to exist there. ``setting`` is the key in ``_CONTENTS`` of the setting with the
    path. ``file`` is the path, and empty if nothing exists there. ``summary`` is the message for clients of the
    exporter, who need not know the directory.
    """

    def __init__(self, path: Path | None, problem: str, setting: str = "") -> None:
        self.setting = setting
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


def read(path: Path) -> str:
    """Return the text of a token file without leading and trailing white space. Raises CredentialError."""
    try:
        return decode(_read_bytes(path, "token_file")).strip()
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
    content = _read_bytes(path, "ca_file")  # OpenSSL would read a device such as /dev/zero without an end.
    try:
        context.load_verify_locations(path)
    except ssl.SSLError:
        raise _not_pem(path, content, "ca_file") from None
    except OSError as error:
        raise _unusable(path, error, "ca_file") from None


def load_key_pair(context: ssl.SSLContext, cert_file: Path, key_file: Path) -> None:
    """Use a certificate and its private key, both in PEM format. Raises CredentialError."""
    certificate, key = _read_pem(cert_file, "cert_file"), check_key(key_file)
    try:
        context.load_cert_chain(cert_file, key_file, password=_no_passphrase)
    except ssl.SSLError as error:
        if problem := _REFUSALS.get(error.reason):
            name = "the key" if key_file.parent == _IN_MEMORY else f"the key {key_file.name}"
            raise CredentialError(cert_file, problem.format(name)) from None
        # OpenSSL does not say which of the two files it cannot parse.
        if _has_certificates(cert_file):
            raise _not_pem(key_file, key, "key_file") from None
        raise _not_pem(cert_file, certificate, "cert_file") from None
    except OSError as error:
        raise _unusable(cert_file, error, "cert_file") from None


_REFUSALS: Mapping[str, str] = {
    **dict.fromkeys(("KEY_VALUES_MISMATCH", "KEY_TYPE_MISMATCH", "NO_CERTIFICATE_ASSIGNED"), "does not belong to {}"),
    **dict.fromkeys(("EE_KEY_TOO_SMALL", "CA_KEY_TOO_SMALL"), "has too short a key; RSA needs 2048 bits"),
    "CA_MD_TOO_WEAK": "is signed with a weak hash; issue it with SHA-256",
    "UNKNOWN_CERTIFICATE_TYPE": "cannot be loaded with {}",
}
"""The problem of a well-formed certificate, by OpenSSL's reason code; ``{}`` is the key."""


def _has_certificates(path: Path) -> bool:
    try:
        load_ca_file(ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT), path)
    except CredentialError:
        return False
    return True


def check_key(path: Path) -> bytes:
    """Return the content of a file. Raises CredentialError unless it is a PEM private key without a passphrase."""
    content = _read_pem(path, "key_file")
    if b"BEGIN ENCRYPTED" in content or b"4,ENCRYPTED" in content:
        raise CredentialError(path, "key is encrypted; remove its passphrase (openssl pkey -in FILE -out NEW_FILE)")
    return content


def _read_pem(path: Path, setting: str) -> bytes:
    content, (_, label) = _read_bytes(path, setting), _PEM_BLOCKS[setting]
    if label not in content:
        raise _not_pem(path, content, setting)
    return content


def _not_pem(path: Path, content: bytes, setting: str) -> CredentialError:
    name, label = _PEM_BLOCKS[setting]
    cause = find_pem_cause(content, label)
    return CredentialError(path, f"not {name} in PEM format" + (f": {cause}" if cause else ""), setting)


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
