"""The table of ended problems on the status page, and on the page of a job."""

from dataclasses import replace

from nomad_exporter.cluster.jobs.read.model import JobKey
from nomad_exporter.problems.kinds import Kind
from nomad_exporter.problems.problem import About, Problem
from nomad_exporter.problems.record.record import EndedProblem, Record
from nomad_exporter.web.status.ended_problems import MAX_CONFIRMED, MAX_UNCONFIRMED
from tests.support.html_pages import html_of, rows_of, text_of
from tests.support.pages import NOW, get, handle
from tests.support.region_jobs import REGION, read, service, site_with

LOST = Problem(kind=Kind.NODE_LOST, region=REGION, name="c1", message="It is lost.", remedy=None, is_confirmed=True)
DOWN = replace(LOST, kind=Kind.JOB_DOWN, name="shop/web", about=About(job_key=JobKey("shop", "web")), cause=LOST)


def ended(problem, minutes_ago=60, minutes=10):
    end = NOW + -60 * minutes_ago
    return EndedProblem(problem, end + -60 * minutes, end, is_start_exact=True)


def site_after(*problems):
    record = Record(at=NOW, ended=problems)
    return replace(site_with(read(service())), record_of=lambda *_: record)


def rows(site, target="/"):
    return [details for _, details in rows_of(html_of(site, target), "Ended problems")]


def test_ended_problem_has_its_duration_and_its_cause_and_the_newest_is_first():
    site = site_after(ended(DOWN, minutes_ago=90, minutes=12), ended(replace(LOST, is_confirmed=False), minutes=2))

    assert rows(site) == [
        "Client c1 is lost · lasted for 2m · It is lost. It ended before it was confirmed.",
        "Job shop/web is down · lasted for 12m · Cause: client c1 is lost.",
    ]
    assert "Cause: client c1 is lost." in handle(site, get("/"), NOW).body.decode()


def test_page_of_a_job_has_only_its_own_ended_problems():
    site = site_after(ended(DOWN), ended(LOST))

    assert rows(site, "/?job=web") == rows(site_after(ended(DOWN)))


def test_day_of_reboots_does_not_push_out_a_confirmed_problem():
    reboots = [ended(replace(LOST, is_confirmed=False), minutes_ago=1)] * MAX_CONFIRMED
    site = site_after(ended(DOWN), *reboots)

    assert len(rows(site)) == MAX_UNCONFIRMED + 1
    assert rows(site)[-1].startswith("Job shop/web")
    assert f"{MAX_CONFIRMED - MAX_UNCONFIRMED} more" in text_of(html_of(site, "/"))
    assert len(rows(site, "/?all")) == MAX_CONFIRMED + 1
