"""The wiring: what a failed reload leaves unchanged, and how often the problems are looked for."""

from __future__ import annotations

import logging
import sys
import threading
import time
from collections.abc import Iterator
from contextlib import closing
from dataclasses import replace

import pytest

from nomad_exporter.app.exporter import Exporter
from nomad_exporter.app.runtime import Runtime
from nomad_exporter.config.errors import ConfigError, DocumentError
from nomad_exporter.config.model import Config, build_config
from nomad_exporter.http_server.systemd import READY
from nomad_exporter.nomad.client import token_form
from nomad_exporter.nomad.client.transport import Transport
from nomad_exporter.web.app_state import ReloadError
from tests.support.answers import AGENT, REFUSED
from tests.support.recordings import situation
from tests.support.rendering import own_page
from tests.support.schedules import recorded_log
from tests.support.sentences import RELOAD_FAILED_IN_LOG
from tests.support.settings import settings
from tests.support.simulated_exporter import SimulatedExporter
from tests.support.waiting import PATIENCE, eventually

CONFIG = build_config(settings(), (AGENT,))
ERRORS = [
    DocumentError("fleet.yml:3: agents[0].adress: unknown key"),
    ConfigError("key_file", "requires {}", "cert_file"),
]


@pytest.fixture
def records() -> Iterator[list[logging.LogRecord]]:
    """Yield the records that the module logs."""
    with recorded_log("nomad_exporter.app.exporter") as records:
        yield records


def failing_exporter(error: Exception) -> Exporter:
    """Return an exporter, not started, whose configuration has an ``error`` since its start."""

    def load_config() -> Config:
        raise error

    return Exporter(CONFIG, load_config)


def metrics(exporter: Exporter) -> str:
    return own_page(exporter.app_state.self_metrics)


@pytest.mark.parametrize("error", ERRORS, ids=lambda error: type(error).__name__)
def test_failed_reload_raises_one_line_and_changes_nothing(error: Exception) -> None:
    exporter = failing_exporter(error)
    before = exporter.app_state

    with pytest.raises(ReloadError) as raised:
        exporter.reload()

    assert str(raised.value) == str(error)
    assert exporter.app_state is before
    assert "nomad_exporter_config_last_reload_successful 0" in metrics(exporter)


@pytest.mark.parametrize("error", ERRORS, ids=lambda error: type(error).__name__)
def test_failed_reload_by_signal_is_one_log_line(error: Exception, records: list[logging.LogRecord]) -> None:
    failing_exporter(error).request_reload()
    eventually(lambda: records)

    (record,) = records
    assert (record.levelname, record.getMessage()) == ("ERROR", RELOAD_FAILED_IN_LOG)
    assert {key: str(value) for key, value in vars(record)["fields"].items()} == {"error": str(error)}


def test_reload_that_stops_halfway_is_recorded_as_failed(monkeypatch: pytest.MonkeyPatch) -> None:
    with_jobs = build_config(settings(jobs=True), (AGENT,))
    exporter = Exporter(CONFIG, lambda: with_jobs)
    monkeypatch.setitem(sys.modules, "nomad_exporter.app.jobs", None)  # As after an upgrade without a restart.

    with pytest.raises(ImportError):
        exporter.reload()

    assert "nomad_exporter_config_last_reload_successful 0" in metrics(exporter)


def test_reload_is_logged_and_recorded(records: list[logging.LogRecord]) -> None:
    exporter = Exporter(CONFIG, lambda: CONFIG)
    exporter.reload()

    assert [(record.getMessage(), vars(record)["fields"]) for record in records] == [("reloaded", {"agents": 1})]
    assert "nomad_exporter_config_last_reload_successful 1" in metrics(exporter)


def test_exporter_that_does_not_poll_reports_nothing_to_systemd() -> None:
    messages: list[str] = []

    def notify(message: str) -> bool:
        messages.append(message)
        return True

    Exporter(CONFIG, lambda: CONFIG, notify=notify).report_to_systemd()

    assert messages == []


def test_end_of_a_reload_is_reported_until_systemd_takes_the_message() -> None:
    replies = iter([False, False, True])
    others = build_config(settings(), (replace(AGENT, name="s2"),))
    exporter = Exporter(CONFIG, lambda: others, notify=lambda message: message != READY or next(replies))
    exporter.reload()
    for _ in range(5):
        exporter.report_to_systemd()

    assert next(replies, None) is None


@pytest.mark.no_cover  # The simulation runs on greenlets.
@pytest.mark.parametrize(
    ("names", "has_died", "seconds"), [("a", False, 15), ("a", True, 5), ("ab", False, 5)], ids=["calm", "dead", "two"]
)
def test_only_a_single_healthy_agent_is_judged_less_often(names, has_died, seconds):
    answers = REFUSED if has_died else situation("2.0.5/healthy/c1-client")
    with closing(SimulatedExporter(dict.fromkeys(names, answers))) as exporter:
        exporter.run(60.5)
        ages = []
        for _ in range(30):
            exporter.run(1.0)
            ages.append(int(exporter.get("/health/problems").headers["Age"]))

    assert max(ages) + 1 == seconds


def test_polls_share_one_thread_for_reading_a_credential_file(monkeypatch, tmp_path):
    shared = []
    readers = []
    monkeypatch.setattr(token_form, "read_token", lambda *_: readers.append(threading.current_thread()) or "token")

    def connect(agent, credentials, network):
        shared.append(credentials)
        return Transport(agent, credentials, network)

    Exporter(CONFIG, lambda: CONFIG, runtime=Runtime(transport=connect))
    [credentials] = shared
    for name in "abc":
        credentials.token(tmp_path / name, time.monotonic() + PATIENCE)

    assert readers == [readers[0]] * 3
