"""Logging: one line per event on standard error, in the configured format and from the configured level."""

from __future__ import annotations

import json
import logging
import re
import subprocess
import sys
import threading
from collections.abc import Callable, Iterator
from functools import partial
from types import SimpleNamespace
from typing import Any

import pytest

from nomad_exporter.base import logs
from nomad_exporter.base.logs import QUIET_SECONDS
from tests.support.waiting import PATIENCE, PROCESS_PATIENCE

LOG = logs.get_logger("nomad_exporter.some.module")


@pytest.fixture(autouse=True)
def _restore_loggers() -> Iterator[None]:
    """Restore the process's loggers after each test."""
    root, package = logging.getLogger(), logging.getLogger("nomad_exporter")
    before = [*root.handlers]
    handlers, propagate, level = package.handlers, package.propagate, package.level
    yield
    for handler in {*root.handlers} - {*before}:
        if isinstance(handler, logging.NullHandler):
            root.removeHandler(handler)
    package.handlers, package.propagate = handlers, propagate
    package.setLevel(level)


def written(capfd: pytest.CaptureFixture[str]) -> str:
    """Return what was written to standard error."""
    for handler in logging.getLogger("nomad_exporter").handlers:
        handler.flush()
    return capfd.readouterr().err


def logged(capfd: pytest.CaptureFixture[str]) -> str:
    """Return the one line that was logged, without the line feed."""
    text = written(capfd)
    line, end, rest = text.partition("\n")
    assert end, "no line was logged"
    assert not rest, f"more than one line: {text!r}"
    return line


def test_logfmt_line_has_time_level_message_and_fields(capfd: pytest.CaptureFixture[str]) -> None:
    logs.set_up("info", "logfmt")

    LOG.info("poll failed", agent="n1", polls=3)

    line = logged(capfd)
    assert re.fullmatch(
        r'time=\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z level=info msg="poll failed" agent=n1 polls=3', line
    )


def test_json_line_is_one_object_with_the_same_fields(capfd: pytest.CaptureFixture[str]) -> None:
    logs.set_up("info", "json")

    LOG.warning("poll failed", agent="n1", polls=3)

    fields = json.loads(logged(capfd))
    assert re.fullmatch(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z", fields.pop("time"))
    assert fields == {"level": "warn", "msg": "poll failed", "agent": "n1", "polls": "3"}


@pytest.mark.parametrize(
    ("value", "expected"),
    [
        pytest.param("10.0.0.1:4646", "10.0.0.1:4646", id="plain"),
        pytest.param("größe", "größe", id="non-ascii-letters"),
        pytest.param("", '""', id="empty"),
        pytest.param("two parts", '"two parts"', id="space"),
        pytest.param("große Namen", '"große Namen"', id="non-ascii-letters-with-space"),
        pytest.param('say "no"', r'"say \"no\""', id="quote"),
        pytest.param("a=b", '"a=b"', id="equals"),
        pytest.param("a\\b", r'"a\\b"', id="backslash"),
        pytest.param("one\ntwo\r\n", r'"one\ntwo\r\n"', id="line-feed"),
        pytest.param("\x1b[31mred", r'"\u001b[31mred"', id="terminal-escape"),
        pytest.param("null\x00", r'"null\u0000"', id="null"),
    ],
)
def test_logfmt_value_is_quoted_if_necessary(value: str, expected: str, capfd: pytest.CaptureFixture[str]) -> None:
    logs.set_up("info", "logfmt")

    LOG.info("event", detail=value)

    assert logged(capfd).partition(" detail=")[2] == expected


@pytest.mark.parametrize("log_format", logs.FORMATS)
def test_text_of_an_agent_stays_on_one_line(log_format: str, capfd: pytest.CaptureFixture[str]) -> None:
    logs.set_up("info", log_format)

    LOG.info("event", detail="one\ntime=2026 level=error msg=forged\r\n")

    assert "forged" in logged(capfd)


@pytest.mark.parametrize("log_format", logs.FORMATS)
def test_internal_error_has_type_and_stack_but_no_message(log_format: str, capfd: pytest.CaptureFixture[str]) -> None:
    logs.set_up("info", log_format)

    try:
        int("hidden-text")
    except ValueError as error:
        LOG.internal_error(error, during="poll")

    line = logged(capfd)
    assert "ValueError" in line
    assert re.search(r"tests/unit/base/test_logs\.py:\d+ test_internal_error_has_type_and_stack", line)
    assert "hidden-text" not in line


def test_exception_method_logs_no_message(capfd: pytest.CaptureFixture[str]) -> None:
    logs.set_up("info", "logfmt")

    LOG.exception("failed", exc_info=ValueError("hidden-text"))

    assert logged(capfd).endswith(" msg=failed")


def log_error_of(function: Callable[..., object], *arguments: object) -> None:
    try:
        function(*arguments)
    except Exception as error:  # noqa: BLE001
        LOG.internal_error(error, during="poll")


def test_repeats_of_an_internal_error_are_counted(
    capfd: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    logs.set_up("error", "json")

    for second in (0.0, 1.0, 2.0, QUIET_SECONDS):
        monkeypatch.setattr(logs, "time", SimpleNamespace(monotonic=partial(float, second)))
        log_error_of(int, f"text {second}")

    lines = [json.loads(line) for line in written(capfd).splitlines()]
    assert [line.get("suppressed") for line in lines] == [None, "2"]


def test_internal_error_suppresses_no_error_of_another_origin(capfd: pytest.CaptureFixture[str]) -> None:
    logs.set_up("error", "json")

    log_error_of(lambda: int("text"))
    log_error_of(lambda: int("text"))
    log_error_of(int, "text")
    log_error_of(int, None)

    assert len(written(capfd).splitlines()) == 4


UNCAUGHT = """
import asyncio, logging, threading, uvloop
from nomad_exporter.base import logs

def bug():
    raise KeyError("hidden-text")

async def call_soon():
    asyncio.get_running_loop().call_soon(bug)
    await asyncio.sleep(0)

logs.set_up_early()
"""


def error_output(*statements: str) -> str:
    """Return what a process prints on standard error when it runs ``UNCAUGHT`` and then the statements."""
    script = "\n".join([UNCAUGHT, *statements])
    return subprocess.run(
        [sys.executable, "-c", script], capture_output=True, text=True, timeout=PROCESS_PATIENCE, check=True
    ).stderr


@pytest.mark.slow
@pytest.mark.parametrize("set_up", ["", "logs.set_up('error', 'logfmt')"], ids=["command", "exporter"])
@pytest.mark.parametrize(
    ("statement", "fields"),
    [
        ("t = threading.Thread(target=bug, name='poll'); t.start(); t.join()", "during=thread thread=poll"),
        ("uvloop.run(call_soon())", "during=callback library=asyncio"),
        ("type('Leaky', (), {'__del__': lambda _: bug()})()", "during=finalizer"),
    ],
    ids=["thread", "event loop", "finalizer"],
)
@pytest.mark.ci
def test_uncaught_exception_is_an_internal_error(set_up: str, statement: str, fields: str) -> None:
    (line,) = error_output(set_up, statement).splitlines()

    assert f'level=error msg="internal error" {fields} error=KeyError stack="<string>:6 bug < ' in line
    assert "hidden-text" not in line


@pytest.mark.slow
def test_exception_that_ends_the_process_is_an_internal_error() -> None:
    script = UNCAUGHT + "raise asyncio.CancelledError('hidden-text')"

    process = subprocess.run(
        [sys.executable, "-c", script], capture_output=True, text=True, timeout=PROCESS_PATIENCE, check=False
    )

    (line,) = process.stderr.splitlines()
    assert 'msg="internal error" during=thread thread=MainThread error=CancelledError' in line
    assert "hidden-text" not in line


@pytest.mark.slow
def test_line_that_cannot_be_formatted_reveals_no_message() -> None:
    output = error_output(
        "try: bug()",
        "except KeyError: logs.get_logger('nomad_exporter').error('%d', 'no number')",
    )

    assert "hidden-text" not in output


def test_errors_of_libraries_wait_for_no_lock(capfd: pytest.CaptureFixture[str]) -> None:
    logs.set_up("error", "json")
    handler = logs._LibraryErrors()
    record = logging.makeLogRecord({"name": "asyncio", "exc_info": (KeyError, KeyError(), None)})
    thread = threading.Thread(target=handler.handle, args=(record,), daemon=True)

    handler.acquire()
    thread.start()
    thread.join(PATIENCE)
    is_blocked = thread.is_alive()
    handler.release()

    assert not is_blocked
    assert json.loads(logged(capfd))["library"] == "asyncio"


@pytest.mark.slow
def test_cancelled_response_is_no_internal_error() -> None:
    assert error_output("logging.getLogger('uvicorn.error').error('text', exc_info=asyncio.CancelledError())") == ""


@pytest.mark.parametrize("name", ["from", "message", "name", "args"])
def test_field_may_have_the_name_of_a_record_attribute(name: str, capfd: pytest.CaptureFixture[str]) -> None:
    logs.set_up("info", "json")
    fields: dict[str, Any] = {name: "value"}

    LOG.info("event", **fields)

    assert json.loads(logged(capfd))[name] == "value"


@pytest.mark.parametrize(
    ("level", "expected"),
    [
        ("debug", ["debug", "info", "warn", "error"]),
        ("info", ["info", "warn", "error"]),
        ("warn", ["warn", "error"]),
        ("error", ["error"]),
    ],
)
def test_lower_levels_are_not_logged(level: str, expected: list[str], capfd: pytest.CaptureFixture[str]) -> None:
    logs.set_up(level, "logfmt")

    for number in (logging.DEBUG, logging.INFO, logging.WARNING, logging.ERROR):
        LOG.log(number, "event")

    assert re.findall(r"level=(\w+)", written(capfd)) == expected


def test_level_without_short_name_keeps_its_name(capfd: pytest.CaptureFixture[str]) -> None:
    logs.set_up("info", "logfmt")

    LOG.critical("event")

    assert " level=critical " in logged(capfd)


def test_second_set_up_replaces_the_first(capfd: pytest.CaptureFixture[str]) -> None:
    logs.set_up("info", "logfmt")
    logs.set_up("info", "json")

    LOG.info("event")

    assert json.loads(logged(capfd))["msg"] == "event"


def test_log_of_a_library_is_not_written() -> None:
    script = (
        "import logging; from nomad_exporter.base import logs; logs.set_up('debug', 'logfmt');"
        "logging.getLogger('urllib3').error('Authorization: hidden-text')"
    )

    process = subprocess.run(
        [sys.executable, "-c", script], capture_output=True, text=True, timeout=PROCESS_PATIENCE, check=True
    )

    assert (process.stdout, process.stderr) == ("", "")


@pytest.mark.parametrize("character", ["\x85", "\u2028", "\x9b"], ids=["nel", "line-separator", "csi"])
@pytest.mark.parametrize("log_format", logs.FORMATS)
def test_control_character_is_escaped(log_format: str, character: str, capfd: pytest.CaptureFixture[str]) -> None:
    logs.set_up("info", log_format)

    LOG.info("event", detail=f"one{character}two")

    assert character not in written(capfd)
