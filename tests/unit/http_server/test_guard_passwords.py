"""Passwords: when bcrypt decides, and what is remembered."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence

import bcrypt
import pytest

from nomad_exporter.http_server.guard import MAX_VERIFIED, Passwords
from nomad_exporter.http_server.http import Request
from tests.support.web_files import HASH, PASSWORD

RIGHT, WRONG = PASSWORD.encode(), b"wrong"


REQUEST = Request("GET", "/")


@pytest.fixture
def checked(monkeypatch: pytest.MonkeyPatch) -> list[bytes]:
    """Return the passwords that bcrypt has checked so far; only those that begin with ``RIGHT`` are right."""
    seen: list[bytes] = []

    def check(password: bytes, _: bytes) -> bool:
        seen.append(password)
        return password.startswith(RIGHT)

    monkeypatch.setattr(bcrypt, "checkpw", check)
    return seen


def verify(passwords: Passwords, *credentials: tuple[str, bytes], hashed: str = HASH) -> Sequence[bool]:
    """Verify all credentials at the same time."""

    async def verify_all() -> Sequence[bool]:
        return await asyncio.gather(*(passwords.verify({"alice": hashed}, *each, REQUEST) for each in credentials))

    return asyncio.run(verify_all())


def test_right_password_is_checked_once(checked: list[bytes]) -> None:
    passwords = Passwords()

    assert verify(passwords, ("alice", RIGHT), ("alice", RIGHT)) == [True, True]
    assert verify(passwords, ("alice", RIGHT)) == [True]
    assert checked == [RIGHT]


def test_wrong_password_is_checked_each_time(checked: list[bytes]) -> None:
    passwords = Passwords()

    assert [verify(passwords, ("alice", WRONG)) for _ in range(2)] == [[False], [False]]
    assert checked == [WRONG, WRONG]


@pytest.mark.parametrize("user", ["alice", "bob", "nobody"])
def test_every_wrong_password_takes_the_same_work(user: str, monkeypatch: pytest.MonkeyPatch) -> None:
    users = {"alice": "$2b$05$hash", "bob": "$2b$08$hash"}
    rounds: list[int] = []
    monkeypatch.setattr(bcrypt, "checkpw", lambda _, hashed: rounds.append(1 << int(hashed[4:6])))
    monkeypatch.setattr(bcrypt, "hashpw", lambda _, salt: rounds.append(1 << int(salt[4:6])))

    assert not asyncio.run(Passwords().verify(users, user, WRONG, REQUEST))
    assert sum(rounds) == 1 << 8


def test_wrong_passwords_for_unknown_users_delay_a_user_by_one_check(checked: list[bytes]) -> None:
    users = {"alice": HASH}

    async def log_in() -> None:
        passwords = Passwords()
        guesses = [
            asyncio.create_task(passwords.verify(users, f"user-{number}", b"%d" % number, REQUEST))
            for number in range(100)
        ]
        await asyncio.sleep(0)
        assert await passwords.verify(users, "alice", RIGHT, REQUEST)
        for guess in guesses:
            guess.cancel()

    asyncio.run(log_in())

    assert checked == [RIGHT]


def test_unknown_user_is_refused_with_the_password_of_another(checked: list[bytes]) -> None:
    passwords = Passwords()

    assert verify(passwords, ("alice", RIGHT)) == [True]
    assert verify(passwords, ("bob", RIGHT)) == [False]


@pytest.mark.parametrize("user", ["alice", "nobody", ""])
@pytest.mark.parametrize("password", [RIGHT, HASH.encode() + RIGHT], ids=["password", "hash and password"])
def test_cached_password_of_a_removed_user_admits_nobody(user: str, password: bytes) -> None:
    passwords = Passwords()
    assert verify(passwords, ("alice", RIGHT)) == [True]

    assert not asyncio.run(passwords.verify({"bob": HASH}, user, password, REQUEST))


def test_unknown_user_does_not_share_the_check_of_a_user() -> None:
    user = ("alice", RIGHT)
    unknown = ("nobody", HASH.encode() + RIGHT)

    assert verify(Passwords(), user, unknown) == [True, False]
    assert verify(Passwords(), unknown, user) == [False, True]


def test_changed_hash_is_checked_again(checked: list[bytes]) -> None:
    passwords = Passwords()
    verify(passwords, ("alice", RIGHT))
    verify(passwords, ("alice", RIGHT), hashed=HASH[:-1] + "x")

    assert checked == [RIGHT, RIGHT]


def test_number_of_remembered_passwords_is_limited(checked: list[bytes]) -> None:
    passwords = Passwords()
    credentials = [("alice", RIGHT + b"%d" % number) for number in range(MAX_VERIFIED + 1)]
    verify(passwords, *credentials)
    checked.clear()
    verify(passwords, credentials[0])
    verify(passwords, credentials[-1])

    assert checked == [credentials[0][1]]


def test_only_the_first_72_bytes_of_a_password_count() -> None:
    hashed = bcrypt.hashpw(b"x" * 72, bcrypt.gensalt(4)).decode()

    assert verify(Passwords(), ("alice", b"x" * 100), ("alice", b"x" * 71), hashed=hashed) == [True, False]
