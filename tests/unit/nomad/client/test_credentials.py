"""Credentials in use: shared, read again until that succeeds, and never in the way of a poll."""

from __future__ import annotations

import os
import ssl
import threading
import time
from collections.abc import Iterator
from contextlib import suppress
from functools import partial
from itertools import count
from pathlib import Path

import pytest
import trustme

from nomad_exporter.base.credential_files import CredentialError
from nomad_exporter.nomad.agent import Address, Agent, Tls
from nomad_exporter.nomad.client import credentials, tls, token_form
from nomad_exporter.nomad.client.credentials import SharedCredentials
from tests.support.transports import fresh_credentials
from tests.support.waiting import PATIENCE, eventually

pytestmark = pytest.mark.slow  # Real threads and timeouts.


@pytest.fixture
def token_file(tmp_path: Path) -> Path:
    file = tmp_path / "token"
    file.write_text("old")
    return file


@pytest.fixture
def mount(tmp_path: Path) -> Iterator[Path]:
    """Return a pipe that nobody writes to, which blocks its readers as a dead mount does."""
    pipe = tmp_path / "pipe"
    os.mkfifo(pipe)
    yield pipe
    release(pipe)


def release(pipe: Path) -> None:
    """Let the readers of a pipe, if there are any, read an empty file."""
    with suppress(OSError):
        os.close(os.open(pipe, os.O_WRONLY | os.O_NONBLOCK))


def soon() -> float:
    return time.monotonic() + 0.02


def later() -> float:
    return time.monotonic() + PATIENCE


# Files that change.


def test_file_is_read_once_for_all_agents(token_file: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    reads = count()
    monkeypatch.setattr(token_form, "read_token", lambda *_: f"read {next(reads)}")
    shared = SharedCredentials(token_seconds=PATIENCE)

    assert {shared.token(token_file, later()) for _ in range(100)} == {"read 0"}


def test_rejected_token_is_read_at_once(token_file: Path) -> None:
    shared = SharedCredentials(token_seconds=PATIENCE, max_wait=PATIENCE)
    shared.token(token_file, later())
    token_file.write_text("new")

    assert shared.token(token_file, later()) == "old"
    assert shared.token(token_file, later(), force=True) == "new"


def test_settings_share_a_context_only_if_they_are_equal() -> None:
    shared, settings = SharedCredentials(), [Tls(skip_verify=True), Tls(skip_verify=True), Tls(server_name="s1")]
    first, equal, other = (shared.trust(each, later()) for each in settings)

    assert first is equal is not other


def test_keep_drops_what_no_agent_uses() -> None:
    shared, used, unused = SharedCredentials(), Tls(skip_verify=True), Tls(server_name="s1")
    before = {each: shared.trust(each, later()) for each in (used, unused)}

    shared.keep([Agent("a", Address("http", "127.0.0.1", 4646), tls=used)])

    assert shared.trust(used, later()) is before[used]
    assert shared.trust(unused, later()) is not before[unused]


# Files that cannot be read.


def test_renewed_certificate_is_loaded_once_its_key_becomes_readable(
    token_file: Path, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    shared, settings, load = fresh_credentials(), Tls(skip_verify=True, ca_file=token_file), tls.context
    monkeypatch.setattr(tls, "context", lambda _: load(Tls(skip_verify=True)))
    before = shared.trust(settings, later())
    token_file.write_text("renewed")

    monkeypatch.setattr(tls, "context", partial(refuse, token_file))
    meanwhile = [shared.trust(settings, later()) for _ in range(3)]
    monkeypatch.setattr(tls, "context", lambda _: load(Tls(skip_verify=True)))

    assert meanwhile == [before] * 3
    assert shared.trust(settings, later()) is not before
    assert [record.levelname for record in caplog.records] == ["WARNING"]


def refuse(file: Path, _: Tls) -> None:
    raise CredentialError(file, "Permission denied")


@pytest.mark.parametrize("content", ["", " \n", "two\nlines"])
def test_last_good_token_is_kept(token_file: Path, content: str) -> None:
    shared = fresh_credentials()
    shared.token(token_file, later())
    token_file.write_text(content)

    assert shared.token(token_file, later()) == "old"


def test_token_that_appears_late_is_not_awaited_for_long(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(credentials, "RETRY_SECONDS", 0)
    shared = SharedCredentials(token_seconds=PATIENCE)
    with pytest.raises(CredentialError):
        shared.token(tmp_path / "token", later())

    (tmp_path / "token").write_text("new")

    assert shared.token(tmp_path / "token", later()) == "new"


def test_dead_mount_ends_a_first_read_at_the_deadline(mount: Path) -> None:
    with pytest.raises(CredentialError, match="cannot be read in time"):
        SharedCredentials().token(mount, soon())


def test_dead_mount_delays_no_other_file(mount: Path, token_file: Path) -> None:
    shared = SharedCredentials()
    with pytest.raises(CredentialError):
        shared.token(mount, soon())

    assert shared.token(token_file, later()) == "old"


@pytest.mark.parametrize("can_keep_threads", [False, True])
def test_token_on_a_mount_that_dies_stays_in_use(token_file: Path, mount: Path, can_keep_threads: bool) -> None:
    earlier_threads = reading_threads()
    shared = SharedCredentials(token_seconds=0, can_keep_threads=can_keep_threads)
    shared.token(token_file, later())
    mount.replace(token_file)

    assert {shared.token(token_file, later()) for _ in range(3)} == {"old"}
    assert len(reading_threads() - earlier_threads) == 1
    release(token_file)


def reading_threads() -> set[threading.Thread]:
    return {thread for thread in threading.enumerate() if thread.name == "credentials"}


# Threads that are kept.


def kept_credentials() -> SharedCredentials:
    return SharedCredentials(token_seconds=0, tls_seconds=0, max_wait=PATIENCE, can_keep_threads=True)


def test_one_thread_checks_the_tls_files_for_all_polls(monkeypatch: pytest.MonkeyPatch) -> None:
    readers = []
    monkeypatch.setattr(tls, "load_trust", lambda *_: readers.append(threading.current_thread()) or "trust")
    shared = kept_credentials()

    for _ in range(20):
        shared.trust(Tls(), later())

    assert readers == [readers[0]] * 20
    assert readers[0] is not threading.current_thread()


def test_kept_thread_gives_a_rotated_file_to_the_poll_that_checks_it(token_file: Path, tmp_path: Path) -> None:
    settings = Tls(ca_file=tmp_path / "ca.pem")
    shared = kept_credentials()

    for token in ("first", "second", "third"):
        ca_pem = trustme.CA().cert_pem.bytes()
        (tmp_path / "new.pem").write_bytes(ca_pem)
        (tmp_path / "new.pem").replace(settings.ca_file)
        token_file.write_text(token)

        assert shared.token(token_file, later()) == token
        assert shared.trust(settings, later()).cas == (ssl.PEM_cert_to_DER_cert(ca_pem.decode()),)


def test_kept_thread_on_a_dead_mount_blocks_no_poll_and_no_other_file(tmp_path: Path, mount: Path) -> None:
    dying = Tls(ca_file=tmp_path / "dying.pem")
    other = Tls(ca_file=tmp_path / "other.pem")
    for settings in (dying, other):
        trustme.CA().cert_pem.write_to_path(settings.ca_file)
    shared = kept_credentials()
    before = shared.trust(dying, later())
    mount.replace(dying.ca_file)

    assert shared.trust(dying, soon()) is before
    assert shared.trust(other, later()).cas
    assert shared.trust(dying, soon()) is before
    release(dying.ca_file)


def test_only_one_thread_is_kept_after_a_mount_has_returned(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    has_returned = threading.Event()
    monkeypatch.setattr(token_form, "read_token", lambda *_: has_returned.wait(PATIENCE) and "token")
    earlier_threads = reading_threads()
    shared = kept_credentials()
    for name in "abc":
        with pytest.raises(CredentialError):
            shared.token(tmp_path / name, soon())
    assert len(reading_threads() - earlier_threads) == 3

    has_returned.set()

    eventually(lambda: len(reading_threads() - earlier_threads) == 1)
    assert shared.token(tmp_path / "d", later()) == "token"
