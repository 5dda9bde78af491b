"""How a message shows the characters that a user cannot see."""

import pytest

from nomad_exporter.base.text import hint_at_invisible, reveal


def test_reveal_shows_the_code_of_each_invisible_character():
    assert reveal("a b\r\u200bü\x1b") == "a b<U+000D><U+200B>ü<U+001B>"


@pytest.mark.parametrize(
    ("text", "hint"),
    [
        ("secret\r", " (got a carriage return, U+000D, at the end)"),
        ("secret ", " (got a space, U+0020, at the end)"),
        ("\ufeffsecret", " (got a byte order mark, U+FEFF, at the start)"),
        (" sec\u2060ret", " (got an invisible character, U+2060, inside)"),
        ("two wörds", ""),
        ("", ""),
    ],
)
def test_hint_names_an_invisible_character_and_no_other(text, hint):
    assert hint_at_invisible(text) == hint
