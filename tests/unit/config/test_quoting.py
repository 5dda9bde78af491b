"""What an error message may quote of a text that the user typed."""

from __future__ import annotations

import pytest

from nomad_exporter.config.quoting import MASK, mask_password, mask_unless_word


@pytest.mark.parametrize(
    ("text", "shown"),
    [
        pytest.param("http://user:hidden@nomad:99999", "http://********@nomad:99999", id="user-and-password"),
        pytest.param("http://user:hi@dden@nomad:99999", "http://********@nomad:99999", id="an-at-in-the-password"),
        pytest.param("user:hidden@nomad:4646", "********@nomad:4646", id="without-scheme"),
        pytest.param("http://nomad:99999", "http://nomad:99999", id="without-password"),
        pytest.param("soon", "soon", id="no-address"),
    ],
)
def test_mask_password_hides_user_and_password(text: str, shown: str) -> None:
    assert mask_password(text) == shown


@pytest.mark.parametrize(
    ("text", "shown"), [("ready\r", "ready<U+000D>"), ("\u200bagents", "<U+200B>agents"), ("5ec2e700\r", MASK)]
)
def test_word_shows_its_invisible_character_and_a_secret_stays_masked(text: str, shown: str) -> None:
    assert mask_unless_word(text) == shown
