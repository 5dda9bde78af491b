"""The table of ended problems on the status page, and on the page of a job."""

from dataclasses import replace

from nomad_exporter.base.clock import Instant
from nomad_exporter.jobs.read.model import JobKey
from nomad_exporter.problems.kinds import Kind
from nomad_exporter.problems.problem import About, Problem
from nomad_exporter.problems.record.record import EndedProblem, Record
from nomad_exporter.problems.recorder import RecordWithAlerts
from nomad_exporter.web.status.ended_problems import MAX_CONFIRMED, MAX_UNCONFIRMED
from tests.support.html_pages import html_of, rows_of, text_of
from tests.support.pages import NOW, get, handle
from tests.support.region_jobs import REGION, app_state_with, read, service

LOST = Problem(kind=Kind.NODE_LOST, region=REGION, name="c1", message="It is lost.", remedy=None, is_confirmed=True)
DOWN = replace(LOST, kind=Kind.JOB_DOWN, name="shop/web", about=About(job_key=JobKey("shop", "web")), cause=LOST)


def ended(problem, minutes_ago=60, minutes=10):
    end = NOW + -60 * minutes_ago
    return EndedProblem(problem, end + -60 * minutes, end, is_start_exact=True, may_have_notified=problem.is_confirmed)


def app_state_after(*problems):
    record = Record(at=NOW, ended=problems)
    return replace(app_state_with(read(service())), record_of=lambda *_: RecordWithAlerts(record))


def rows(app_state, target="/"):
    return [details for _, details in rows_of(html_of(app_state, target), "Ended problems")]


def test_ended_problem_has_its_duration_and_its_cause_and_the_newest_is_first():
    app_state = app_state_after(
        ended(DOWN, minutes_ago=90, minutes=12), ended(replace(LOST, is_confirmed=False), minutes=2)
    )

    assert rows(app_state) == [
        "Client c1 is lost · lasted for 2m · It is lost. "
        "It ended too soon for an alert, so nobody was notified by the exporter.",
        "Job shop/web is down · lasted for 12m · Cause: client c1 is lost.",
    ]
    assert "Cause: client c1 is lost." in handle(app_state, get("/"), NOW).body.decode()


def test_ended_problem_has_its_start_its_end_its_seconds_and_its_whole_name():
    name = "shop/" + "x" * 200
    began = Instant(monotonic=NOW.monotonic - 95, wall=3600.0)
    app_state = app_state_after(EndedProblem(replace(DOWN, name=name), began, began + 95, is_start_exact=True))

    line = f"  1970-01-01 01:00:00Z to 01:01:35Z Job {name} is down (lasted for 1m35s)\n"
    assert line in handle(app_state, get("/"), NOW).body.decode()


def test_page_of_a_job_has_only_its_own_ended_problems():
    app_state = app_state_after(ended(DOWN), ended(LOST))

    assert rows(app_state, "/?job=web") == rows(app_state_after(ended(DOWN)))


def test_day_of_reboots_does_not_push_out_a_confirmed_problem():
    reboots = [ended(replace(LOST, is_confirmed=False), minutes_ago=1)] * MAX_CONFIRMED
    app_state = app_state_after(ended(DOWN), *reboots)

    assert len(rows(app_state)) == MAX_UNCONFIRMED + 1
    assert rows(app_state)[-1].startswith("Job shop/web")
    assert f"{MAX_CONFIRMED - MAX_UNCONFIRMED} more" in text_of(html_of(app_state, "/"))
    assert len(rows(app_state, "/?all")) == MAX_CONFIRMED + 1


def outage(minutes_ago):
    s1, s2 = (replace(LOST, kind=Kind.AGENT_SILENT, name=name) for name in ("s1", "s2"))
    quorum = replace(LOST, kind=Kind.QUORUM_LOST, name="", message="s1, s2 are not responding.", cause=s1)
    waiting = [replace(LOST, kind=Kind.AGENT_NOT_READY, name=name, cause=quorum) for name in ("s3", "c1")]
    return [ended(each, minutes_ago, minutes=2) for each in (quorum, *waiting, s2)] + [ended(s1, minutes_ago)]


def test_each_outage_is_one_row_with_its_effects():
    app_state = app_state_after(*outage(90), *outage(30))

    assert rows(app_state) == 2 * [
        "s1, s2 do not respond · lasted for 10m · s1 for 10m: It is lost. s2 for 2m: It is lost. "
        "As a result: Cluster default/global has no quorum · lasted for 2m "
        "As a result: c1, s3 are not ready · lasted for 2m"
    ]
    assert "As a result: c1 is not ready" in rows(app_state, "/?all")[0]
    assert b"    as a result: c1, s3 are not ready (lasted for 2m)\n" in handle(app_state, get("/"), NOW).body


def test_lost_quorum_names_all_servers_while_its_cause_lasts():
    quorum, *_ = outage(30)

    assert rows(app_state_after(quorum))[0].endswith("s1, s2 are not responding.")


def test_jobs_without_a_common_cause_keep_their_own_rows():
    jobs = [replace(DOWN, name=name, cause=None) for name in ("shop/web", "shop/api")]

    assert len(rows(app_state_after(*map(ended, jobs)))) == 2


def test_client_that_is_lost_for_hours_takes_in_no_later_loss():
    assert len(rows(app_state_after(ended(LOST, minutes=600), ended(replace(LOST, name="c2"))))) == 2


def test_effect_that_stays_long_after_its_cause_has_its_own_row():
    app_state = app_state_after(ended(LOST), ended(DOWN, minutes_ago=20, minutes=50))

    assert rows(app_state)[0] == "Job shop/web is down · lasted for 50m · Cause: client c1 is lost."


def test_effect_that_begins_while_its_cause_recovers_is_listed_with_that_cause():
    app_state = app_state_after(ended(LOST), ended(DOWN, minutes_ago=59.5, minutes=0.25))

    assert rows(app_state)[0].endswith("As a result: Job shop/web is down · lasted for 15s")


def test_duration_of_an_effect_leaves_out_its_pauses():
    app_state = app_state_after(
        ended(LOST, minutes=600), ended(DOWN, minutes_ago=300, minutes=3), ended(DOWN, minutes=3)
    )

    assert rows(app_state)[0].endswith("As a result: Job shop/web is down · lasted for 6m")
