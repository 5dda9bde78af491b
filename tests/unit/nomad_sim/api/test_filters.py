"""Filter expressions of lists."""

from __future__ import annotations

import pytest

from nomad_sim.api.filters import matches

NODE = {"Name": "c1", "TLSEnabled": False, "Drivers": {"exec": {"Events": [{"Code": 0}, {"Code": 2}]}}, "Meta": None}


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
        ("any Drivers as _, d { any d.Events as e { e.Code != 0 and Name == c1 } }", True),
        ("any Drivers as _, d { any d.Events as e { e.Code == 1 } }", False),
        ("any Drivers as name { name == exec }", True),
        ("any Meta as _, value { value == 1 }", False),
        ("Meta is empty and Drivers.exec.Events is not empty", True),
        ("Meta is not empty or Drivers is empty", False),
    ],
)
def test_expression_is_evaluated(expression, expected):
    assert matches(expression, NODE) is expected


@pytest.mark.parametrize(
    "expression",
    ["Name = c1", "Size == 1", "(Name == c1", "Name == c1)", "Name ==", 'Name matches "("', "any Meta as m { m == 1"],
)
def test_invalid_expression_is_refused(expression):
    with pytest.raises(ValueError, match=r"unknown|missing|unexpected"):
        matches(expression, NODE)
