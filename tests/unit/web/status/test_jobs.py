"""Jobs on the status page: the rows, the counts and the headline."""

from __future__ import annotations

import re
from collections.abc import Sequence
from html import unescape

import pytest
from msgspec.structs import replace

from nomad_exporter.conclusions.fleet_state import FleetState
from nomad_exporter.jobs.judge.one_job import judge_job
from nomad_exporter.jobs.judge.region import GapReason, RegionJobs
from nomad_exporter.jobs.judge.states import JOB_STATES, Condition
from nomad_exporter.jobs.read.model import Capability, DeploymentStatus, Outcome
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.verdicts.cluster import cluster_states
from nomad_exporter.verdicts.evaluate import evaluate
from nomad_exporter.verdicts.tone import Tone
from nomad_exporter.web.status.job_regions import COUNTED_AS
from nomad_exporter.web.status.jobs import MAX_ALL_JOBS, MAX_JOBS, build_jobs_overview
from nomad_exporter.web.status.overview import Overview, Selection, build_overview
from tests.support.fleets import AT, THRESHOLDS, Fleet, client, cluster, dead
from tests.support.pages import NOW, get, handle
from tests.support.region_jobs import (
    REGION,
    batch,
    deploying,
    gap,
    given_up,
    periodic,
    read,
    service,
    site_with,
    unread,
)
from tests.support.sentences import CLIENT_IS_READY, GIVEN_UP, WORKS, headline_without

WEST = RegionKey("default", "west")
REJECTED = Failure(FailureReason.UNAUTHORIZED, "the jobs token is rejected", remedy="Replace the token.")


def page_of(*regions: RegionJobs, target: str = "/", accept: str = "*/*") -> str:
    response = handle(site_with(*regions), get(target, accept=accept), NOW)
    assert response.status_code == 200, response.body
    return response.body.decode()


def lines_of(*regions: RegionJobs, prefix: str = "Job", target: str = "/") -> list[str]:
    return [line for line in page_of(*regions, target=target).splitlines() if line.startswith(prefix)]


def html_text(*regions: RegionJobs, target: str = "/") -> str:
    body = page_of(*regions, target=target, accept="text/html").partition("</style>")[2]
    return " ".join(unescape(re.sub("<[^>]*>", " ", body)).split())


# Rows.


def test_job_that_is_down_has_finding_age_cause_and_remedy() -> None:
    region = read(given_up(), after=read(service("shop/payments"), ago=900), ago=250)

    headline, row, remedy, summary, agent = page_of(region).splitlines()[:5]

    assert headline == "Status: critical: shop/payments is down"
    assert row == f"Job shop/payments: down: 0 of 2 running for 4m; {GIVEN_UP}"
    assert remedy.endswith("nomad job status -namespace=shop payments")
    assert summary == "Jobs of default/global: 1 job in the namespace shop: 1 needs attention"
    assert agent.startswith("OK a1 ready")
    assert f"shop/payments ✖ down 0 of 2 running for 4m; {GIVEN_UP}" in html_text(region)
    assert remedy.removeprefix("  Remedy: ") in html_text(region)
    assert "<code>nomad job status -namespace=shop payments</code>" in page_of(region, accept="text/html")


def test_age_at_the_first_read_is_a_lower_bound() -> None:
    assert "0 of 2 running for over 4m;" in page_of(read(given_up(), ago=250))


def test_failed_starts_do_not_reset_the_age_of_an_outage() -> None:
    down = read(service(running=0), after=read(service(), ago=900), ago=250)
    starting = read(service(running=0, starting=2), after=down, ago=60)
    down_again = read(service(running=0), after=starting, ago=30)

    assert "starting: 0 of 2 running for 4m;" in page_of(starting)
    assert "down: 0 of 2 running for 4m;" in page_of(down_again)


def test_age_is_not_attached_to_a_finding_that_may_be_younger() -> None:
    first = read(service(running=1, wanted=3), batch(outcome=Outcome.FAILURE), after=read(), ago=250)
    second = read(service(running=2, wanted=3), batch(outcome=Outcome.FAILURE), after=first)

    degraded, failed = lines_of(second, prefix="Job ")

    assert degraded == "Job shop/web: degraded: 2 of 3 running (degraded for 4m)"
    assert failed.endswith(" (faulty for 4m)")


def test_worst_jobs_of_all_regions_come_first_and_critical_jobs_first_among_equals() -> None:
    east = read(batch("a/failed", outcome=Outcome.FAILURE), service("a/degraded", 1), given_up("a/down"))
    west = read(given_up("z/vital"), service("z/starting", 0, starting=1), region=WEST, critical=("z/vital",))

    assert [line.partition(":")[0] for line in lines_of(east, west, prefix="Job ")] == [
        "Job z/vital in default/west (critical)",
        "Job a/down in default/global",
        "Job z/starting in default/west",
        "Job a/degraded in default/global",
        "Job a/failed in default/global",
    ]


def test_deployments_are_mentioned_without_alarm() -> None:
    statuses = (DeploymentStatus.RUNNING, DeploymentStatus.ROLLED_BACK, DeploymentStatus.AWAITING_PROMOTION)
    region = read(*(deploying(status, name=f"shop/{index}") for index, status in enumerate(statuses)))

    waiting, rolled_back, running = lines_of(region, prefix="Job ")

    causes = {status: judge_job(deploying(status), NOW.wall).cause for status in statuses}
    assert causes[DeploymentStatus.AWAITING_PROMOTION] in waiting
    assert causes[DeploymentStatus.ROLLED_BACK] in rolled_back
    assert running == f"Job shop/0: ok: 2 of 2 running; {causes[DeploymentStatus.RUNNING]} (last change 1m ago)"
    assert "<title>✔ a1 is ready</title>" in page_of(region, accept="text/html")


@pytest.mark.parametrize(("target", "limit"), [("/", MAX_JOBS), ("/?all=1", MAX_ALL_JOBS)])
def test_list_is_limited_and_counts_the_rest(target: str, limit: int) -> None:
    region = read(*(given_up(f"shop/j{number}") for number in range(600)))

    assert len(lines_of(region, prefix="Job ", target=target)) == limit
    assert f"Jobs not listed: {600 - limit} more needing attention" in lines_of(region, target=target)
    text = html_text(region, target=target)
    assert f"{600 - limit} more needing attention" in text
    assert ("list more jobs" in text) is (limit == MAX_JOBS)


def test_id_stays_text_and_its_command_is_complete() -> None:
    job_id = "<b>|'" + "x" * 200
    region = read(given_up(f"shop/{job_id}"))
    command = f"""nomad job status -namespace=shop '<b>|'"'"'{"x" * 200}'"""

    assert lines_of(region, prefix="  Remedy")[0].endswith(command)
    assert command in html_text(region)
    assert "<b>" not in page_of(region, accept="text/html")


@pytest.mark.parametrize("accept", ["*/*", "text/html"])
def test_id_cannot_forge_or_reorder_a_line(accept: str) -> None:
    page = page_of(read(given_up("shop/a\nOK\x1b\u202e")), accept=accept)

    assert "shop/a OK" in page
    assert not {"\x1b", "\u202e"} & set(page)


# Counts and notes.


def test_every_state_that_needs_no_attention_is_counted() -> None:
    assert set(COUNTED_AS) == {state for state, row in JOB_STATES.items() if Condition.OK in row.conditions}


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
        batch(outcome=Outcome.SUCCESS),
    )

    assert lines_of(region, prefix="Jobs of") == [
        "Jobs of default/global: 9 jobs in the namespaces lab, shop: 1 needs attention, 1 unread, 2 running, "
        "1 being deployed, 1 periodic, 1 succeeded, 1 scaled to 0, 1 stopped"
    ]
    assert "Unread: shop/f." in html_text(region)


def test_empty_list_does_not_claim_that_there_are_no_jobs() -> None:
    assert lines_of(read()) == ["Jobs of default/global: no job in any namespace that the token may list"]


def test_missing_capabilities_are_named_with_their_namespaces_and_effects() -> None:
    namespaces = {
        "lab": frozenset({Capability.READ_JOB, Capability.READ_JOB_SCALING}),
        "shop": frozenset({Capability.READ_JOB}),
    }
    region = read(unread("lab/db"), service(has_details=False), namespaces=namespaces)

    for text in (page_of(region), html_text(region)):
        assert "The capability read-job-scaling is missing in the namespace lab. Not detected: whether services" in text
        assert "The capability read-job is missing. Not detected: deployments" in text
        assert "--nomad.jobs-token-file must have read-job" in text


def test_rejected_token_is_shown_with_its_own_remedy_only() -> None:
    region = read(service(), failure=REJECTED, namespaces={"shop": frozenset({Capability.READ_JOB})})

    for text in (page_of(region), html_text(region)):
        assert "the jobs token is rejected). Replace the token." in text
        assert "Not detected: deployments" in text
        assert "must have read-job" not in text


@pytest.mark.parametrize("reason", GapReason)
def test_gap_has_its_cause_and_its_remedy(reason: GapReason) -> None:
    words = reason.replace("_", " ")

    assert f"Jobs of default/global: {words}: the cause\n  Remedy: The remedy.\n" in page_of(gap(reason))
    assert f"{words} the cause The remedy." in html_text(gap(reason))


def test_jobs_without_a_problem_follow_the_agents_in_the_text() -> None:
    _, after_headline = page_of(read(service())).split("\n", 1)

    assert after_headline.startswith(f"OK a1 ready: {CLIENT_IS_READY}\n\nJobs of default/global: 1 job ")


def test_cluster_filter_selects_jobs_and_the_page_of_an_agent_has_none() -> None:
    regions = (read(service()), read(given_up(), region=RegionKey("lab", "global")))

    assert "payments" in html_text(*regions)
    assert "payments" not in html_text(*regions, target="/?cluster=default")
    assert "1 running" in html_text(*regions, target="/?cluster=default")
    assert lines_of(*regions, target="/?agent=a1") == []


# The headline.


def overview_of(fleet: Fleet, regions: Sequence[RegionJobs]) -> Overview:
    snapshots = [replace(snapshot, region=REGION.name) for snapshot in fleet.values()]
    evaluations = evaluate(snapshots, snapshots, AT, THRESHOLDS)
    clusters = cluster_states(evaluations, {"default"}, AT, THRESHOLDS)
    jobs = build_jobs_overview(regions, NOW)
    return build_overview(evaluations, clusters, Selection(), FleetState(), AT, jobs=jobs)


@pytest.mark.parametrize(
    ("regions", "tone", "headline"),
    [
        ([read(service(), deploying(name="shop/api"))], Tone.OK, WORKS),
        ([read(service(), namespaces={"shop": {Capability.READ_JOB}})], Tone.OK, WORKS),
        ([gap(GapReason.NOT_MONITORED)], Tone.OK, f"{WORKS}; jobs are not monitored"),
        ([gap(GapReason.UNREAD)], Tone.UNKNOWN, "The state of jobs is unknown"),
        ([read(), gap(GapReason.OUTDATED, WEST)], Tone.UNKNOWN, "The state of jobs in default/west is unknown"),
        ([read(unread(), service("shop/api"))], Tone.UNKNOWN, "The state of 1 job is unknown"),
        ([read(service(), failure=REJECTED)], Tone.WARN, "Jobs are read only in part"),
        ([read(given_up(), unread())], Tone.BAD, "shop/payments is down"),
        ([read(service(running=0, starting=1))], Tone.WARN, "shop/web does not run yet"),
        ([read(service(running=1))], Tone.WARN, "shop/web is degraded"),
        ([read(batch(outcome=Outcome.FAILURE))], Tone.WARN, "shop/import needs attention"),
        ([read(service("a/a", 1), given_up())], Tone.BAD, "shop/payments is down; 1 more job needs attention"),
        ([read(*(given_up(f"a/{n}") for n in range(99)))], Tone.BAD, "a/0 is down; 98 more jobs need attention"),
        ([read(given_up("a/" + "x" * 999))], Tone.BAD, f"a/{'x' * 57}… is down"),
        (
            [gap(GapReason.NOT_MONITORED), read(given_up(), region=WEST)],
            Tone.BAD,
            "shop/payments is down in default/west; jobs in default/global are not monitored",
        ),
    ],
)
def test_headline_of_a_working_cluster(regions: list[RegionJobs], tone: Tone, headline: str) -> None:
    overview = overview_of(cluster(3), regions)

    assert (overview.tone, overview.headline) == (tone, headline)


@pytest.mark.parametrize(
    ("voters", "lost", "headline"),
    [
        (3, ["s2", "s3"], headline_without(["s2", "s3"])),
        (3, ["s3"], f"{headline_without(['s3'])}; shop/payments is down"),
        (5, ["s5"], f"{headline_without(['s5'], voters=5)}; shop/payments is down"),
        (3, ["c1"], "1 agent is not ready; shop/payments is down"),
    ],
)
def test_faults_of_servers_and_agents_come_before_jobs(voters: int, lost: list[str], headline: str) -> None:
    fleet = {**cluster(voters), "c1": client()}
    fleet |= {name: dead(fleet[name]) for name in lost}

    overview = overview_of(fleet, [read(given_up())])

    assert (overview.tone, overview.headline) == (Tone.BAD, headline)


def test_title_and_icon_follow_the_jobs() -> None:
    page = page_of(read(given_up()), accept="text/html")

    assert "<title>✖ shop/payments is down</title>" in page
    assert "%23d03a2f" in page
    assert page.index("<caption>Jobs") < page.index(">Agents</h2>")
