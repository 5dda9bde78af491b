"""A recurring problem during a pause: the status page says what is true now."""

from __future__ import annotations

from dataclasses import replace

import pytest

from nomad_exporter.agents.judge.tone import Tone
from nomad_exporter.jobs.judge.region import GapReason
from nomad_exporter.problems.finders.all_problems import find_problems
from nomad_exporter.problems.record.record import first_record, next_step
from nomad_exporter.problems.recorder import RecordWithAlerts
from nomad_exporter.web.status.overview import build_overview
from tests.support.html_pages import html_of, text_of
from tests.support.node_lists import REGION, down, judged, node
from tests.support.region_jobs import app_state_with, gap, given_up, read, service, unread
from tests.support.situations import situation_of, with_dead

PAYMENTS = "shop/payments"
RUNS_NOW = "Job shop/payments runs now, but keeps failing"


def with_jobs(*jobs):
    return situation_of(jobs=[read(*jobs)])


def record_after(broken, present):
    """Return the record of the ``present`` situation, after the faults of ``broken`` have come four times."""
    # These jobs name no cause, so normal work could explain them, and they would not count as starts.
    faults = [replace(problem, is_excused=False) for problem in find_problems(broken)]
    now = present.now + -240.0
    record = first_record(now)
    for found in [faults, [], faults, [], faults, [], faults, find_problems(present)]:
        now += 30.0
        record = next_step(record, found, now).record
    return record


def overview_after(broken, present):
    return build_overview(present, RecordWithAlerts(record_after(broken, present)))


def test_job_that_runs_during_a_pause_is_not_called_down():
    overview = overview_after(with_jobs(given_up()), with_jobs(service(PAYMENTS)))

    [group] = overview.problems.groups
    tile = overview.tiles[-1]
    assert (overview.tone, overview.headline.main, group.title) == (Tone.WARN, RUNS_NOW, RUNS_NOW)
    assert (tile.tone, tile.value, tile.note) == (Tone.WARN, "1 of 1", RUNS_NOW)
    assert group.advice.startswith("Find out why the fault keeps coming back. If it is back: ")


def test_page_of_the_job_agrees():
    record = record_after(with_jobs(given_up()), with_jobs(service(PAYMENTS)))
    app_state = replace(app_state_with(read(service(PAYMENTS))), record_of=lambda *_: RecordWithAlerts(record))

    assert f"▲ {RUNS_NOW}" in text_of(html_of(app_state, "/?job=payments"))


def test_job_that_is_down_again_is_not_named_with_a_job_that_runs():
    overview = overview_after(with_jobs(given_up("a/a"), given_up()), with_jobs(service("a/a"), given_up()))

    assert overview.tone is Tone.BAD
    assert overview.headline.main == "Job shop/payments is down, again and again"
    assert [group.title for group in overview.problems.groups][1:] == ["Job a/a runs now, but keeps failing"]


@pytest.mark.parametrize(
    "region",
    [
        pytest.param(read(service(PAYMENTS, running=1)), id="degraded"),
        pytest.param(read(service(PAYMENTS, is_stopped=True)), id="stopped"),
        pytest.param(read(), id="purged"),
        pytest.param(gap(GapReason.OUTDATED), id="not read"),
    ],
)
def test_job_is_said_to_run_only_if_it_was_seen_running(region):
    overview = overview_after(with_jobs(given_up()), situation_of(jobs=[region]))

    assert (overview.tone, overview.headline.main) == (Tone.BAD, "Job shop/payments keeps failing")


@pytest.mark.parametrize(
    ("job", "tone"),
    [(service(PAYMENTS), Tone.WARN), (unread(PAYMENTS), Tone.WARN), (service(PAYMENTS, running=1), Tone.BAD)],
)
def test_outage_of_the_servers_turns_no_repaired_job_red(job, tone):
    outdated = replace(gap(GapReason.OUTDATED), outdated=read(job).known)

    overview = overview_after(with_jobs(given_up()), situation_of(jobs=[outdated]))

    assert (overview.tone, overview.headline.main) == (tone, "Job shop/payments keeps failing")


@pytest.mark.parametrize(
    ("broken", "present", "expected"),
    [
        (situation_of(with_dead("s3")), situation_of(with_dead()), "s3 keeps failing"),
        (
            situation_of(nodes={REGION: judged(down("c1"))}),
            situation_of(nodes={REGION: judged(node("c1"))}),
            "Client c1 keeps failing",
        ),
    ],
)
def test_machine_that_is_back_is_not_called_dead(broken, present, expected):
    assert overview_after(broken, present).headline.main == expected
