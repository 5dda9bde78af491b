"""Closed lists whose names have rows."""

import pytest

from nomad_exporter.base.rows import RowEnum


def test_member_is_its_label_and_has_its_row():
    class Colour(RowEnum):
        RED = "red", (255, 0, 0)

    assert (f"{Colour.RED}", Colour("red").row) == ("red", (255, 0, 0))


def test_name_without_a_row_is_refused():
    with pytest.raises(TypeError, match="row"):

        class Colour(RowEnum):
            RED = "red"


def test_copied_row_that_keeps_its_label_is_refused():
    with pytest.raises(ValueError, match="GREEN"):

        class Colour(RowEnum):
            RED = "red", (255, 0, 0)
            GREEN = "red", (0, 255, 0)
