"""The stack of an exception as one line, without messages and values."""

from __future__ import annotations

import json
import re
from collections.abc import Callable

import pytest

from nomad_exporter.base import durations
from nomad_exporter.base.stacks import INNER_FRAMES, MAX_CAUSES, OUTER_FRAMES, format_stack, list_frames

HERE = "tests/unit/base/test_stacks.py"


def error_of(function: Callable[..., object], *arguments: object) -> Exception:
    try:
        function(*arguments)
    except Exception as error:  # noqa: BLE001
        return error
    pytest.fail("no exception")


def without_lines(error: Exception) -> str:
    return re.sub(r":\d+", "", format_stack(error))


def look_up(token: str) -> None:
    raise KeyError(token)


def test_frames_begin_where_the_exception_was_raised() -> None:
    raised_at = look_up.__code__.co_firstlineno + 1
    caught_at = error_of.__code__.co_firstlineno + 2

    assert format_stack(error_of(look_up, "hidden")) == f"{HERE}:{raised_at} look_up < {HERE}:{caught_at} error_of"


@pytest.mark.parametrize(
    ("function", "file", "is_in_exporter"),
    [(durations.seconds, "nomad_exporter/base/durations.py", True), (json.loads, "json/decoder.py", False)],
)
def test_file_is_relative_to_its_package(function: Callable[[str], object], file: str, is_in_exporter: bool) -> None:
    frame = list_frames(error_of(function, "hidden"))[0]

    assert (frame.file, frame.is_in_exporter) == (file, is_in_exporter)


def test_file_outside_of_a_package_has_no_directory() -> None:
    template = compile("1 / 0", "/home/someone/templates/status.html", "eval")

    assert list_frames(error_of(eval, template, {}))[0].file == "status.html"


@pytest.mark.parametrize(("has_cause", "relation"), [(True, "caused by"), (False, "while handling")])
def test_earlier_exception_follows(has_cause: bool, relation: str) -> None:
    def convert() -> None:
        try:
            look_up("hidden")
        except KeyError as error:
            raise ValueError("hidden") from (error if has_cause else None)

    assert without_lines(error_of(convert)) == (
        f"{HERE} convert < {HERE} error_of; {relation} KeyError in {HERE} look_up < {HERE} convert"
    )


def test_long_stack_keeps_both_ends() -> None:
    def recurse(depth: int) -> None:
        if depth == 0:
            look_up("hidden")
        recurse(depth - 1)

    frames = without_lines(error_of(recurse, 97)).split(" < ")

    assert len(frames) == INNER_FRAMES + 1 + OUTER_FRAMES
    assert frames[INNER_FRAMES] == f"({100 - INNER_FRAMES - OUTER_FRAMES} more)"
    assert (frames[0], frames[-1]) == (f"{HERE} look_up", f"{HERE} error_of")


def test_circle_of_causes_ends() -> None:
    error = KeyError("hidden")
    error.__cause__ = error

    assert format_stack(error) == "unknown place" + "; caused by KeyError in unknown place" * MAX_CAUSES
