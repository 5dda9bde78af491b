"""Filter expressions of lists."""

from __future__ import annotations

import pytest

from nomad_sim.api.filters import matches

NODE = {"Name": "c1", "TLSEnabled": False}


@pytest.mark.parametrize(
    ("expression", "expected"),
    [
        ("TLSEnabled == false", True),
        ('Name not matches "^c"', False),
        ("Name contains `1` or Name == c2 and Name == c3", True),
        (r'Name == "\x63\x31"', True),
        (r"Name == `\x63\x31`", False),
        (r'Name != "a \" or Name == c2"', True),
        ("not (Name == c2 or Name == c1) and Name != c3", False),
    ],
)
def test_expression_is_evaluated(expression, expected):
    assert matches(expression, NODE) is expected


@pytest.mark.parametrize(
    "expression", ["Name = c1", "Size == 1", "(Name == c1", "Name == c1)", "Name ==", 'Name matches "("']
)
def test_invalid_expression_is_refused(expression):
    with pytest.raises(ValueError, match=r"unknown|missing|unexpected"):
        matches(expression, NODE)
