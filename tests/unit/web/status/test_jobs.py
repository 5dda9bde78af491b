"""Jobs on the status page: their problems as text and as HTML, and their counts."""

from __future__ import annotations

import re

import pytest

from nomad_exporter.jobs.judge.one_job import judge_job
from nomad_exporter.jobs.judge.region import GapReason, RegionJobs
from nomad_exporter.jobs.read.model import Ending, Outcome
from nomad_exporter.nomad.agent import UNKNOWN_REGION, RegionKey
from tests.support.html_pages import text_of
from tests.support.pages import NOW, get, handle
from tests.support.region_jobs import app_state_with, batch, deploying, gap, given_up, periodic, read, service, unread
from tests.support.sentences import GIVEN_UP


def page_of(*regions: RegionJobs, target: str = "/", accept: str = "*/*") -> str:
    response = handle(app_state_with(*regions), get(target, accept=accept), NOW)
    assert response.status_code == 200, response.body
    return response.body.decode()


def lines_of(*regions: RegionJobs, prefix: str = "Job", target: str = "/") -> list[str]:
    return [line for line in page_of(*regions, target=target).splitlines() if line.startswith(prefix)]


def html_text(*regions: RegionJobs, target: str = "/") -> str:
    return text_of(page_of(*regions, target=target, accept="text/html"))


def test_job_that_is_down_has_finding_age_cause_and_remedy() -> None:
    region = read(given_up(), after=read(service("shop/payments"), ago=900), ago=250)
    remedy = judge_job(given_up(), NOW.wall).remedy_in("global")

    assert page_of(region).splitlines()[:10] == [
        "Status: critical: Job shop/payments is down",
        "",
        "Problems:",
        "  critical: Job shop/payments is down (does not page)",
        f"    shop/payments (for 4m): 0 of 2 running; {GIVEN_UP}.",
        "      nomad job status -region=global -namespace=shop payments",
        f"    Remedy: {remedy.own_advice}",
        "    Runbook: /runbooks?alert=NomadJobDown",
        "",
        "Jobs of default/global: 1 job in the namespace shop: 1 down",
    ]
    row = f"shop/payments for 4m · 0 of 2 running; {GIVEN_UP}. {remedy.command}"
    assert f"✖ Job shop/payments is down does not page {row} What to do: {remedy.own_advice}" in html_text(region)
    assert f"<code>{remedy.command}</code>" in re.sub("</?span.*?>", "", page_of(region, accept="text/html"))


def test_deployment_is_mentioned_without_alarm() -> None:
    region = read(deploying())

    assert "\nNotices:\n  notice: Job shop/web is being deployed\n    shop/web (for over 1m): " in page_of(region)
    assert "Notices – Job shop/web is being deployed" in html_text(region)
    assert "<title>✔ a1 is ready</title>" in page_of(region, accept="text/html")


def test_rows_name_the_region_if_there_are_several() -> None:
    assert "    shop/payments in lab/west (" in page_of(read(), read(given_up(), region=RegionKey("lab", "west")))


def test_id_stays_text_and_its_command_is_complete() -> None:
    job_id = "<b>|'" + "x" * 200
    region = read(given_up(f"shop/{job_id}"))
    command = f"""nomad job status -region=global -namespace=shop '<b>|'"'"'{"x" * 200}'"""

    assert lines_of(region, prefix="      nomad ")[0].endswith(command)
    assert command in html_text(region)
    assert "<b>" not in page_of(region, accept="text/html")


@pytest.mark.parametrize("accept", ["*/*", "text/html"])
def test_id_cannot_forge_or_reorder_a_line(accept: str) -> None:
    page = page_of(read(given_up("shop/a\nOK\x1b\u202e")), accept=accept)

    assert "shop/a OK" in page
    assert not {"\x1b", "\u202e"} & set(page)


# Counts.


def test_other_jobs_are_counted_as_what_they_are() -> None:
    region = read(
        given_up(),
        service("shop/a"),
        service("lab/b"),
        deploying(name="shop/c"),
        service("shop/d", is_stopped=True),
        service("shop/e", 0, 0),
        unread("shop/f"),
        periodic(last_success=NOW.wall),
        batch(ending=Ending(Outcome.SUCCESS)),
    )

    assert lines_of(region, prefix="Jobs of") == [
        "Jobs of default/global: 9 jobs in the namespaces lab, shop: 1 down, 1 unknown, 2 running, "
        "1 being deployed, 1 periodic, 1 succeeded, 1 scaled to 0, 1 stopped"
    ]
    assert "Jobs ✖ 5 of 7 OK 1 down 1 unknown Not counted: 1 scaled to 0 1 stopped" in html_text(region)
    assert "9 jobs in the namespaces lab, shop" in html_text(region)


def test_tile_does_not_present_unknown_jobs_as_broken() -> None:
    region = read(given_up(), unread("shop/a"), unread("shop/b"))

    assert "Jobs ✖ 2 unknown of 3 1 down 2 unknown" in html_text(region)


def test_empty_list_does_not_claim_that_there_are_no_jobs() -> None:
    assert lines_of(read()) == ["Jobs of default/global: No jobs found. With ACLs, check what the jobs token may list"]


@pytest.mark.parametrize(
    ("reason", "text"),
    [
        (GapReason.NOT_MONITORED, "not monitored"),
        (GapReason.UNREAD, "the jobs have not been read"),
        (GapReason.OUTDATED, "the last read of the jobs is out of date"),
        (GapReason.CHECKS_UNKNOWN, "checks unknown"),
    ],
)
def test_gap_stands_in_place_of_the_counts(reason: GapReason, text: str) -> None:
    assert lines_of(gap(reason)) == [f"Jobs of default/global: {text}"]


def test_region_that_no_server_has_named_is_left_out() -> None:
    nameless = gap(GapReason.NOT_MONITORED, RegionKey("production", UNKNOWN_REGION))

    assert lines_of(nameless) == ["Jobs of production: not monitored"]


def test_cluster_filter_selects_jobs_and_the_page_of_an_agent_has_none() -> None:
    regions = (read(service()), read(given_up(), region=RegionKey("lab", "global")))

    assert "payments" in html_text(*regions)
    assert "payments" not in html_text(*regions, target="/?cluster=default")
    assert "1 of 1 OK" in html_text(*regions, target="/?cluster=default")
    assert lines_of(*regions, target="/?agent=a1") == []


def test_title_and_icon_follow_the_jobs() -> None:
    page = page_of(read(given_up()), accept="text/html")

    assert "<title>✖ Job shop/payments is down</title>" in page
    assert "%23d03a2f" in page
    assert page.index("<h2>Problems") < page.index("<h2>Jobs")
