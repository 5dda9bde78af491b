"""What a request must pass before it is answered."""

from __future__ import annotations

import asyncio
from base64 import b64encode
from dataclasses import dataclass

import pytest

from nomad_exporter.http_server.guard import Guard, RateLimit, WebConfig
from nomad_exporter.http_server.http import Request, Response, text
from tests.support.web_files import HASH, PASSWORD

USERS = {"alice": HASH}


async def respond(_: Request) -> Response:
    return text(200, "served", {"X-Frame-Options": "deny"})


def ask(guard: Guard, authorization: str = "") -> Response:
    headers = {"authorization": authorization} if authorization else {}
    return asyncio.run(guard.protect(respond)(Request("GET", "/", headers=headers)))


def basic(credentials: str) -> str:
    return f"Basic {b64encode(credentials.encode()).decode()}"


def test_everyone_is_served_without_users() -> None:
    assert ask(Guard(WebConfig)).status_code == 200


@pytest.mark.parametrize(
    ("authorization", "status"),
    [
        (basic(f"alice:{PASSWORD}"), 200),
        (basic(f"alice:{PASSWORD}").replace("Basic", "basic"), 200),
        (basic("alice:wrong"), 401),
        (basic("alice:"), 401),
        (basic(f"bob:{PASSWORD}"), 401),
        (basic("alice"), 401),
        ("", 401),
        ("Basic", 401),
        ("Basic *", 401),
        ("Bearer token", 401),
    ],
)
def test_only_the_right_password_is_served(authorization: str, status: int) -> None:
    response = ask(Guard(lambda: WebConfig(users=USERS)), authorization)

    assert response.status_code == status
    assert ("WWW-Authenticate" in response.headers) is (status == 401)


def test_configured_headers_replace_those_of_the_response() -> None:
    guard = Guard(lambda: WebConfig(headers={"X-Frame-Options": "sameorigin"}, users=USERS))

    assert ask(guard).headers["X-Frame-Options"] == "sameorigin"
    assert ask(guard, basic(f"alice:{PASSWORD}")).headers["X-Frame-Options"] == "sameorigin"


@dataclass
class Clock:
    now: float = 0.0

    def __call__(self) -> float:
        return self.now


def test_rate_limit_allows_a_burst_and_then_one_request_per_interval() -> None:
    clock = Clock()
    guard = Guard(lambda: WebConfig(rate_limit=RateLimit(interval=2, burst=3)), clock)

    assert [ask(guard).status_code for _ in range(5)] == [200, 200, 200, 429, 429]
    clock.now = 2
    assert [ask(guard).status_code for _ in range(2)] == [200, 429]
    clock.now = 100
    assert [ask(guard).status_code for _ in range(4)] == [200, 200, 200, 429]
