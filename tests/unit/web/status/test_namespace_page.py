"""The status page, the list of jobs and the search, narrowed to one namespace."""

import re
from dataclasses import replace
from html import unescape

import pytest

from nomad_exporter.jobs.events import JobChange, about_job
from nomad_exporter.jobs.judge.region import GapReason
from nomad_exporter.output.events.event import DatedEvent, Event
from nomad_exporter.problems.record.record import EndedProblem, Record
from nomad_exporter.problems.recorder import RecordWithAlerts
from tests.support.html_pages import html_of, links_in, names_in, rows_of, text_of
from tests.support.node_lists import down, judged, node
from tests.support.pages import NOW, get, handle
from tests.support.region_jobs import REGION, app_state_with, gap, given_up, key_of, read, service
from tests.support.situations import problems_of, with_dead

TEAM = "/?namespace=shop"
JOBS = read(service("shop/web"), given_up("data/etl"))
APP_STATE = app_state_with(JOBS)


def text_at(app_state, target=TEAM):
    return handle(app_state, get(target), NOW).body.decode()


def app_state_that_has(**record):
    return replace(APP_STATE, record_of=lambda *_: RecordWithAlerts(Record(at=NOW, **record)))


@pytest.mark.parametrize("target", [TEAM, "/jobs?namespace=shop", "/search?namespace=shop&q=e"])
def test_page_has_only_the_jobs_of_the_namespace(target):
    assert names_in(html_of(APP_STATE, target), "Jobs") == ["shop/web"]
    assert "shop/web" in text_at(APP_STATE, target)
    assert "etl" not in text_at(APP_STATE, target) + text_of(html_of(APP_STATE, target))


@pytest.mark.parametrize(
    ("app_state", "namespace", "expected"),
    [
        (APP_STATE, "shop", "ok: No job in the namespace shop has a problem"),
        (APP_STATE, "data", "critical: Job data/etl is down"),
        (APP_STATE, "*", "critical: Job data/etl is down"),
        (APP_STATE, "shpo", "unknown: No job is known in the namespace shpo"),
        (app_state_with(gap(GapReason.UNREAD)), "shop", "unknown: The state of jobs is unknown"),
        (
            app_state_with(gap(GapReason.NOT_MONITORED)),
            "shop",
            "unknown: No job is known in the namespace shop; jobs are",
        ),
        (app_state_that_has(), "data", "unknown: Something has just changed"),
    ],
)
def test_headline_is_green_only_for_jobs_that_were_seen_to_work(app_state, namespace, expected):
    assert text_at(app_state, f"/?namespace={namespace}").startswith(f"Status: {expected}")


@pytest.mark.parametrize(
    ("dead", "expected"),
    [(["s2", "s3"], "critical: Cluster default/global has no quorum"), (["s3", "c1"], "ok: No job in the namespace")],
)
def test_dead_machines_concern_a_team_at_once_if_the_servers_are_down(dead, expected):
    page = text_at(app_state_that_has(problems=problems_of(with_dead(*dead))))

    assert page.startswith(f"Status: {expected}")
    assert ("s2, s3 do not respond" in page) is ("s2" in dead)
    assert "c1" not in page


def test_problem_has_its_cause_but_not_the_other_effects_of_that_cause():
    broken = problems_of(jobs=[read(given_up("shop/web"), given_up("data/etl"))])
    lost, unrelated = problems_of(nodes={REGION: judged(down("c7"), down("c8"), *map(node, "abc"))})
    problems = [*(replace(each, cause=lost) for each in broken), lost, unrelated]
    ended = [EndedProblem(each, NOW, NOW, is_start_exact=True) for each in problems]

    page = text_at(app_state_that_has(problems=problems, ended=ended))

    assert page.startswith("Status: critical: Job shop/web is down: client c7 is lost\n")
    assert "Cause: client c7 is lost." in page.partition("Ended problems:")[2]
    assert not re.search("c8|etl", page)


def test_changes_are_those_of_the_namespace():
    web, etl = (about_job(REGION, key_of(name)) for name in ("shop/web", "data/etl"))
    events = [Event(JobChange.STOPPED, etl, combined=(etl, web)), Event(JobChange.ADDED, etl)]
    app_state = replace(APP_STATE, recent_events=lambda: [DatedEvent(NOW, event) for event in events])

    assert [change for _, change in rows_of(html_of(app_state, TEAM), "Recent changes")] == ["1 job stopped · shop/web"]


@pytest.mark.parametrize("path", ["/?", "/jobs?", "/machines?", "/search?q=web&", "/?agent=a1&"])
def test_links_filters_and_the_search_keep_the_namespace(path):
    page = html_of(APP_STATE, f"{path}namespace=shop")

    urls = [unescape(url) for url in re.findall('<a href="([^"]*)"', page)]
    of_pages = [url for url in urls if re.match(r"(\./|jobs|machines|search|health/jobs)(\?|$)", url)]
    undo = re.findall('aria-label="Namespace">.*?href="([^"]*)">all<', page, re.DOTALL)
    assert len(of_pages) > 6
    assert [url for url in of_pages if "namespace=" not in url] == undo
    assert '<input type="hidden" name="namespace" value="shop">' in page


@pytest.mark.parametrize(("start", "back"), [(TEAM, "./?namespace=shop"), ("/", "./")])
def test_page_of_a_job_leads_back_to_the_jobs_that_the_reader_has_seen(start, back):
    to_job = links_in(html_of(APP_STATE, start))["shop/web"]

    assert links_in(html_of(APP_STATE, to_job.removeprefix(".")))["Status"] == back


def test_list_of_jobs_offers_each_namespace():
    assert links_in(html_of(APP_STATE, "/jobs"))["data"] == "jobs?namespace=data"


def test_several_namespaces_are_refused():
    assert "namespace must be given once" in html_of(APP_STATE, "/jobs?namespace=shop&namespace=data", 400)


def test_namespace_stays_text():
    assert "<script" not in html_of(APP_STATE, "/?refresh=off&namespace=%22%3E%3Cscript%3E")
