"""The page of one job."""

from __future__ import annotations

import re
from dataclasses import replace

import pytest
from msgspec import structs

from nomad_exporter.jobs.causes import PlacementReason
from nomad_exporter.jobs.judge.region import GapReason
from nomad_exporter.jobs.read.model import Capability, Group, JobKind, PeriodicSchedule
from nomad_exporter.nomad.agent import RegionKey
from nomad_sim.options import Options
from tests.simulation.incidents.demo import SimulatedDemo
from tests.support.html_pages import BROWSER, html_of, links_in, names_in, rows_of, text_of
from tests.support.pages import NOW, get, handle
from tests.support.region_jobs import REGION, app_state_with, deploying, gap, given_up, periodic, read, service

WEST = RegionKey("default", "west")


def test_healthy_job_has_a_page_with_its_groups():
    groups = (Group(name="app", wanted=2, running=2), Group(name="cache", wanted=1, running=1, canaries=1))
    page = html_of(app_state_with(read(service(groups=groups), given_up())), "/?job=web")

    assert "<title>✔ shop/web: running</title>" in page
    assert rows_of(page, "Task groups") == [
        ["app", "2 of 2 running", "none monitored", ""],
        ["cache", "1 of 1 running, 1 as a canary", "none monitored", ""],
    ]
    assert "payments" not in page


def test_broken_job_has_its_cause_and_its_remedy():
    group = Group(name="app", wanted=2, running=0, queued=2, placement_reason=PlacementReason.MEMORY)
    region = read(service(groups=(group,)))
    verdict = region.known.not_ok[0].verdict
    page = html_of(app_state_with(region), "/?job=web")

    [[_, allocations, _, cause]] = rows_of(page, "Task groups")
    assert allocations == "0 of 2 running, 2 waiting for a client"
    assert "memory" in cause
    assert f"What to do: {verdict.remedy_in('global').advice}" in text_of(page)


@pytest.mark.parametrize(
    ("job", "expected"),
    [
        (deploying(version=7), "Version 7 is being deployed, 1 of 2 new allocations healthy."),
        (service(), "The current version has no deployment that is in progress or has failed."),
        (service(has_details=False), "Deployments were not read."),
        (service(is_read=False), "Deployments were not read completely."),
    ],
)
def test_deployment_is_described_only_as_far_as_it_was_read(job, expected):
    assert f"Deployment {expected}" in text_of(html_of(app_state_with(read(job)), "/?job=web"))


def test_periodic_job_has_its_schedule_and_its_runs():
    scheduled = structs.replace(periodic(last_success=NOW.wall), schedule=PeriodicSchedule(crons=("0 3 * * *",)))
    text = text_of(html_of(app_state_with(read(scheduled)), "/?job=backup"))

    assert "Schedule 0 3 * * * (UTC) Launch due 2026-11-25 03:00 UTC" in text
    assert "Last successful run 2026-11-24 06:00 UTC" in text
    assert "Deployment" not in text


@pytest.mark.parametrize("kind", [JobKind.PERIODIC, JobKind.PARAMETERIZED])
def test_job_with_runs_is_green_only_if_a_run_is_known(kind):
    jobs = [periodic("shop/known", last_success=NOW.wall), periodic("shop/new")]
    app_state = app_state_with(read(*(structs.replace(job, kind=kind) for job in jobs)))

    assert [row[1] for row in rows_of(html_of(app_state), "Jobs")] == [f"✔ {kind}", "– without result"]


@pytest.mark.parametrize(("region", "is_down"), [("global", False), ("west", True)])
def test_link_of_a_notification_opens_the_job_in_its_region(region, is_down):
    app_state = app_state_with(read(service("shop/a&b")), read(given_up("shop/a&b"), region=WEST))

    text = text_of(html_of(app_state, f"/?region={region}&cluster=default&namespace=shop&job=a%26b"))

    assert f"default/{region}" in text
    assert ("given up" in text) is is_down


def test_page_says_what_is_not_detected_in_the_region():
    region = read(service(has_details=False), namespaces={"shop": {Capability.READ_JOB}})

    assert "The capability read-job is missing" in html_of(app_state_with(region), "/?job=web")


def test_read_that_is_out_of_date_keeps_its_faults_and_proves_no_health():
    outdated = replace(gap(GapReason.OUTDATED), age=600.0, outdated=read(service(), given_up()).known)
    app_state = app_state_with(outdated)

    assert [row[:2] for row in rows_of(html_of(app_state), "Jobs")] == [
        ["shop/payments", "✖ down"],
        ["shop/web", "? unknown"],
    ]
    text = text_of(html_of(app_state, "/?job=web"))
    assert "When it was last read: 2 of 2 running." in text
    assert "✔" not in text


@pytest.mark.parametrize(("critical", "expected"), [("shop/web", "✖ down"), ("shop/*", "– stopped")])
def test_stopped_job_is_down_only_if_it_is_meant_to_run(critical, expected):
    app_state = app_state_with(read(service(is_stopped=True), critical=(critical,)))

    assert rows_of(html_of(app_state), "Jobs")[0][1] == expected


@pytest.mark.parametrize("query", ["job=web", "job=WEB", "job=shop/web", "job=web&namespace=shop&region=global"])
def test_job_is_found_as_people_name_it(query):
    assert "<title>✔ shop/web: running" in html_of(app_state_with(read(service(), service("shop/web2"))), f"/?{query}")


def test_ambiguous_and_unknown_names_lead_to_a_choice():
    app_state = app_state_with(read(service("a/web"), service("b/web"), service("b/db")))

    assert names_in(html_of(app_state, "/?job=web", status=400), "Jobs") == ["a/web", "b/web"]
    assert names_in(html_of(app_state, "/?job=d", status=404), "Jobs") == ["b/db"]
    assert handle(app_state, get("/?job=d"), NOW).body.startswith(b"No job is known as d\n")


def test_unread_job_is_not_simply_called_unknown():
    assert "are not known, because the cause" in html_of(app_state_with(gap(GapReason.UNREAD)), "/?job=web", status=404)


def test_odd_id_stays_text_and_its_links_lead_to_the_job():
    job_id = "<b>&x=1#@ /é"
    app_state = app_state_with(
        read(service(f"shop/{job_id}")), ui_urls={REGION: "https://n.example.org", WEST: "https://west"}
    )

    page = html_of(app_state, "/" + links_in(html_of(app_state))[f"shop/{job_id}"].removeprefix("./"))

    assert "<b>" not in page
    assert links_in(page)["Open in Nomad"] == (
        "https://n.example.org/ui/jobs/%3Cb%3E%26x%3D1%23%40%20%2F%C3%A9@shop?region=global"
    )
    assert handle(app_state, get("/" + links_in(page)["Verdict on this job"]), NOW).status_code == 200


@pytest.mark.parametrize(
    ("job", "line"),
    [
        (service(), "Status: ok: shop/web: running: 2 of 2 running"),
        (service(is_stopped=True), "Status: unknown: shop/web: stopped: stopped"),
    ],
)
def test_text_of_a_job_is_ok_only_if_the_job_works(job, line):
    assert handle(app_state_with(read(job)), get("/?job=web"), NOW).body.decode().splitlines()[0] == line


@pytest.mark.ci
@pytest.mark.no_cover
def test_strip_and_changes_show_a_past_fault_and_the_time_without_reads(tmp_path):
    demo = SimulatedDemo(Options(interval=15), tmp_path)
    for name, fault in (("jobs", "crash-all"), ("jobs", "repair"), ("s1", "kill"), ("s2", "kill")):
        demo.pass_time(120)
        demo.do(name, fault)
    demo.pass_time(180)
    _, page = demo.get("/?job=payments", accept=BROWSER)
    _, text = demo.get("/?job=payments")
    _, other = demo.get("/?job=cart")
    demo.stop()

    assert re.search(r"\[ +\.X+\.+\?+\] shop/payments unknown for ", text), text
    assert re.search(r"\[ +\.+\?+\] shop/cart unknown for ", other), other
    changes = [change for _, change in rows_of(page, "Recent changes")]
    assert changes[-1].startswith("shop/payments down")
    assert all(change.startswith("shop/payments ") for change in changes)
