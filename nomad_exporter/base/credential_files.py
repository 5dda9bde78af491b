"""Reads tokens, certificates and keys from files, and explains what is wrong with a file that cannot be used."""

from __future__ import annotations

import errno
import os
import ssl
import tempfile
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path
from typing import IO

from nomad_exporter.base.text import hint_at_invisible

EXHAUSTED = {errno.EMFILE, errno.ENFILE, errno.ENOMEM, errno.ENOBUFS}
"""The error numbers for a lack of open files or memory. They are not the fault of an agent or of a file."""

MAX_BYTES = 4 * 1024 * 1024
"""The maximum size of a credential file. The certificates of all public CAs take 0.3 MiB."""

_MEMORY_FOLDER = Path("/proc/self/fd")
"""The folder of the files that ``as_file`` creates in memory."""

_EXPECTED_CONTENTS: Mapping[str, str] = {
    "token_file": "a file with the token",
    "jobs_token_file": "a file with the token",
    "consul_token_file": "a file with the token",
    "ca_file": "a PEM file with CA certificates",
    "ca_path": "a directory with CA certificates",
    "cert_file": "a PEM file with the certificate",
    "key_file": "a PEM file with the private key",
}
"""What the path in each setting must lead to."""

_PEM_BLOCKS: Mapping[str, tuple[str, str]] = {
    "ca_file": ("a CA certificate", "CERTIFICATE"),
    "cert_file": ("a certificate", "CERTIFICATE"),
    "key_file": ("a private key", "... PRIVATE KEY"),
}
"""The block that the PEM file of each setting must contain: its name in messages, and its label in the file."""

_CERTIFICATE_PROBLEMS: Mapping[str, str] = {
    "KEY_VALUES_MISMATCH": "does not belong to {key}",
    "KEY_TYPE_MISMATCH": "does not belong to {key}",
    "NO_CERTIFICATE_ASSIGNED": "does not belong to {key}",
    "EE_KEY_TOO_SMALL": "has too short a key; RSA needs 2048 bits",
    "CA_KEY_TOO_SMALL": "has too short a key; RSA needs 2048 bits",
    "CA_MD_TOO_WEAK": "is signed with a weak hash; issue it with SHA-256",
    "UNKNOWN_CERTIFICATE_TYPE": "cannot be loaded with {key}",
}
"""Why OpenSSL rejects a well-formed certificate, by its reason code."""


class CredentialError(Exception):
    """A token, CA, certificate or key file that cannot be used.

    Pass None as ``path`` if it is not known whether the file exists.
    """

    setting: str
    """The setting that names the file, such as ``key_file``. It may be empty."""
    file: str
    """The path of the file. It is empty if no such file exists, or if the file is only in memory."""
    summary: str
    """The message without the directory, which clients of the exporter need not know."""
    why_not_found: str = ""
    """What the system has said if the path leads to no file. Otherwise empty."""

    def __init__(self, path: Path | None, problem: str, setting: str = "") -> None:
        self.setting = setting
        is_in_memory = path is not None and _is_in_memory(path)
        if path is not None and not is_in_memory and os.path.lexists(path):
            self.file = str(path)
            self.summary = f"{path.name}: {problem}"
            super().__init__(f"{path}: {problem}")
            return
        # A path that does not exist is never quoted. The user may have set the secret itself instead of its path.
        hint = hint_at_invisible(str(path or ""))
        if path is not None and not is_in_memory:
            self.why_not_found = f"{problem}{hint}"
        if not is_in_memory:
            expected = _EXPECTED_CONTENTS.get(setting, "a file or directory")
            problem = f"must be the path of {expected} ({problem}){hint}"
        self.file = ""
        self.summary = f"{setting} {problem}".strip()
        super().__init__(problem)


def read(path: Path, setting: str = "token_file") -> str:
    """Return the text of a token file without leading and trailing white space. Raise CredentialError."""
    content = _read_bytes(path, setting)
    try:
        return content.decode("utf-8-sig").strip()
    except UnicodeDecodeError:
        raise CredentialError(path, "not UTF-8 text; save the file as UTF-8") from None


def load_ca_file(context: ssl.SSLContext, path: Path) -> None:
    """Make ``context`` trust the CA certificates in a PEM file. Raise CredentialError."""
    # This checks the size first. OpenSSL would read a device such as /dev/zero forever.
    _read_bytes(path, "ca_file")
    try:
        context.load_verify_locations(path)
    except ssl.SSLError:
        raise _not_pem_error(path, "ca_file") from None
    except OSError as error:
        raise _read_error(path, error, "ca_file") from None


def load_key_pair(context: ssl.SSLContext, cert_file: Path, key_file: Path) -> None:
    """Make ``context`` use a certificate and its private key, both in PEM format. Raise CredentialError."""
    _read_bytes(cert_file, "cert_file")
    check_key(key_file)
    try:
        context.load_cert_chain(cert_file, key_file, password=_no_passphrase)
    except ssl.SSLError as error:
        problem = _CERTIFICATE_PROBLEMS.get(error.reason)
        if problem:
            raise CredentialError(cert_file, problem.format(key=_describe_key(key_file))) from None
        # OpenSSL does not say which of the two files it cannot parse.
        if _has_certificates(cert_file):
            raise _not_pem_error(key_file, "key_file") from None
        raise _not_pem_error(cert_file, "cert_file") from None
    except OSError as error:
        raise _read_error(cert_file, error, "cert_file") from None


def check_key(path: Path) -> None:
    """Raise CredentialError unless a file has a PEM private key without a passphrase."""
    content = _read_bytes(path, "key_file")
    if b"PRIVATE KEY-----" not in content:
        raise _not_pem_error(path, "key_file")
    if b"BEGIN ENCRYPTED" in content or b"4,ENCRYPTED" in content:
        raise CredentialError(path, "key is encrypted; remove its passphrase (openssl pkey -in FILE -out NEW_FILE)")


@contextmanager
def as_file(credential: Path | str) -> Iterator[Path]:
    """Yield a path from which ``credential`` can be read. The credential is either a path or the text of a file."""
    if isinstance(credential, Path):
        yield credential
        return
    # Python loads certificates and keys only from files, but a key must not be written to a disk.
    with _open_file_in_memory() as file:
        file.write(credential.encode())
        file.flush()
        yield _MEMORY_FOLDER / str(file.fileno())


def _open_file_in_memory() -> IO[bytes]:
    if hasattr(os, "memfd_create"):
        return os.fdopen(os.memfd_create("credential"), "wb")
    # Builds of Python for old C libraries, such as conda's builds, have no memfd_create.
    return tempfile.TemporaryFile(dir="/dev/shm")


def _is_in_memory(path: Path) -> bool:
    return path.parent == _MEMORY_FOLDER


def _describe_key(key_file: Path) -> str:
    if _is_in_memory(key_file):
        return "the key"
    return f"the key {key_file.name}"


def _read_bytes(path: Path, setting: str) -> bytes:
    """Return the content of a file. Raise CredentialError if it cannot be read or is larger than ``MAX_BYTES``."""
    try:
        with path.open("rb") as stream:
            content = stream.read(MAX_BYTES + 1)
    except OSError as error:
        raise _read_error(path, error, setting) from None
    if len(content) > MAX_BYTES:
        raise CredentialError(path, f"larger than {MAX_BYTES // 2**20} MiB")
    return content


def _has_certificates(path: Path) -> bool:
    try:
        load_ca_file(ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT), path)
    except CredentialError:
        return False
    return True


def _not_pem_error(path: Path, setting: str) -> CredentialError:
    name, label = _PEM_BLOCKS[setting]
    problem = f"not {name} in PEM format, which is ASCII text with -----BEGIN {label}----- alone on a line"
    return CredentialError(path, problem, setting)


def _read_error(path: Path, error: OSError, setting: str) -> Exception:
    """Return the exception to raise for a file that cannot be read."""
    if error.errno in EXHAUSTED:
        return error  # The file is not at fault.
    return CredentialError(path, str(error.strerror), setting)


def _no_passphrase() -> str:
    # Without this callback, OpenSSL would ask for the passphrase of an encrypted key on the terminal.
    return ""
