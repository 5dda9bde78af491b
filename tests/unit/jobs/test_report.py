"""The report on jobs: which selection gets a yes, a no or no answer, and what the answer says."""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial

import pytest
from msgspec.structs import replace

from nomad_exporter.jobs.judge.region import SWITCHED_OFF, GapReason, JobsGap, RegionJobs
from nomad_exporter.jobs.read.model import DeploymentStatus, Job, JobKind
from nomad_exporter.jobs.report.answer import JobsReport, report_jobs
from nomad_exporter.jobs.report.entries import MAX_ENTRIES
from nomad_exporter.jobs.report.output import format_jobs_lines, jobs_to_dict
from nomad_exporter.jobs.report.selection import select_jobs
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.output.reports.remedy import Remedy
from tests.support.job_reports import PAYMENTS, deployed, periodic, region_of, service
from tests.support.sentences import GIVEN_UP, JOBS_OK
from tests.support.work import work

WEB = service("web")
UNREAD = service("api", running=None)
REJECTED = Failure(FailureReason.UNAUTHORIZED, "jobs token: HTTP 403", remedy="Replace the jobs token.")
TIMED_OUT = Failure(FailureReason.TIMEOUT, "no response", remedy="Raise the timeout.")


def report(regions: Sequence[RegionJobs], **selected: str) -> JobsReport:
    return report_jobs(regions, select_jobs(**selected))


def outcome(*regions: RegionJobs, **selected: str) -> str:
    """Return the state and the reason of the answer."""
    answer = report(regions, **selected).answer
    return f"{answer.state.name} {answer.reason}"


def without_jobs(name: str, reason: GapReason = GapReason.UNREAD) -> RegionJobs:
    return RegionJobs(RegionKey(*name.split("/")), JobsGap(reason, "of a cause", Remedy("Remove the cause.")))


def test_yes_names_its_regions_and_namespaces() -> None:
    regions = [region_of(WEB, service("shop/cart", is_stopped=True)), region_of(WEB, name="default/west", age=7.0)]

    result = report(regions)

    assert format_jobs_lines(result) == (
        f"OK all jobs: 2 of 2 {JOBS_OK}s default/global, default/west. "
        "Not counted: 1 stopped, scaled to 0, drained or disabled. "
        "Namespaces seen: default, shop. | jobs=3 down=0 starting=0 degraded=0 faulty=0 unknown=0"
    )
    assert result.age == 7.0


def test_worst_job_of_all_regions_decides() -> None:
    result = report([region_of(service("web", running=1)), region_of(PAYMENTS, name="lab/global")])

    first, *jobs, payments_remedy, web_remedy = format_jobs_lines(result).splitlines()

    assert first.startswith(
        f"CRITICAL all jobs: given_up: 0 of 2 {JOBS_OK}s default/global, lab/global. "
        "Not ok: shop/payments in lab/global (given_up: 0 of 2 running), "
        "default/web in default/global (partly_running: 1 of 2 running)."
    )
    assert jobs == [
        f"CRITICAL shop/payments in lab/global jobs: given_up: 0 of 2 running; {GIVEN_UP}.",
        "CRITICAL default/web in default/global jobs: partly_running: 1 of 2 running.",
    ]
    assert payments_remedy == f"  Remedy for shop/payments in lab/global: {result.answer.remedy}"
    assert web_remedy.endswith("-namespace=default web")


def test_answer_about_one_job_is_one_line_and_its_remedy() -> None:
    result = report([region_of(WEB, PAYMENTS)], job="payments")

    assert format_jobs_lines(result).splitlines() == [
        f"CRITICAL shop/payments jobs: given_up: 0 of 2 running; {GIVEN_UP}."
        " | jobs=1 down=1 starting=0 degraded=0 faulty=0 unknown=0",
        f"  Remedy: {result.answer.remedy}",
    ]


@pytest.mark.parametrize("selected", [{"job": "web"}, {"namespace": "default"}, {"job": "web", "namespace": "*"}])
def test_jobs_outside_the_selection_do_not_count(selected: dict[str, str]) -> None:
    assert outcome(region_of(WEB, PAYMENTS, service("lab/api", running=None)), **selected) == "OK ok"


@pytest.mark.parametrize(
    ("job", "reason"),
    [
        (service("idle", is_stopped=True), "stopped"),
        (service("idle", running=0, wanted=0), "scaled_to_zero"),
        (periodic("idle", is_enabled=False), "disabled"),
    ],
)
def test_idle_job_is_a_no_only_by_name(job: Job, reason: str) -> None:
    region = region_of(job)

    assert outcome(region) == outcome(region, namespace="default") == "OK ok"
    assert outcome(region, job="idle") == f"CRITICAL {reason}"


@pytest.mark.parametrize(
    ("status", "words"),
    [
        (DeploymentStatus.RUNNING, "in progress"),
        (DeploymentStatus.AWAITING_PROMOTION, "waits for promotion"),
        (DeploymentStatus.PAUSED, "paused"),
        (DeploymentStatus.WAITING_FOR_REGION, "waits for another region"),
        (DeploymentStatus.ROLLED_BACK, "rolled back"),
    ],
)
def test_harmless_deployment_is_a_yes_that_mentions_it(status: DeploymentStatus, words: str) -> None:
    regions = [region_of(deployed("web", status))]

    about_all = jobs_to_dict(report(regions))
    about_one = jobs_to_dict(report(regions, job="web"))

    assert f"Deployments: default/web ({words})." in about_all["message"]
    for document in (about_all, about_one):
        assert document["ok"]
        assert [(each["nomad_job"], each["status"]) for each in document["details"]["deployments"]] == [("web", status)]


def test_failed_deployment_is_a_no() -> None:
    assert outcome(region_of(deployed("web", DeploymentStatus.FAILED))) == "CRITICAL deployment_failed"


@pytest.mark.parametrize("reason", GapReason)
@pytest.mark.parametrize("selected", [{}, {"job": "web"}, {"job": "missing"}, {"namespace": "missing"}])
def test_region_without_verdicts_prevents_a_yes_and_a_not_found(reason: GapReason, selected: dict[str, str]) -> None:
    assert outcome(region_of(WEB), without_jobs("lab/global", reason), **selected) == f"UNKNOWN {reason}"


def test_cluster_that_is_not_monitored_is_named_with_the_way_around_it() -> None:
    regions = [region_of(WEB), RegionJobs(RegionKey("lab", "global"), SWITCHED_OFF), without_jobs("test/global")]

    answer = report(regions).answer

    assert "The jobs of lab/global are not monitored: they are switched off." in answer.message
    assert "Also without an answer: test/global (unread)." in answer.message
    assert str(answer.remedy).endswith("select their cluster or region.")


@pytest.mark.parametrize("selected", [{}, {"job": "payments"}])
def test_gap_that_the_answer_only_names_gets_its_own_line(selected: dict[str, str]) -> None:
    regions = [region_of(PAYMENTS), without_jobs("lab/global"), without_jobs("test/global")]

    lines = format_jobs_lines(report(regions, **selected)).splitlines()

    assert [line.split()[1] for line in lines[1:4]] == ["shop/payments", "lab/global", "test/global"]


def test_nothing_is_counted_without_a_read() -> None:
    result = report([without_jobs("default/global")])

    assert (jobs_to_dict(result)["details"], jobs_to_dict(result)["ages"]) == ({}, {})
    assert format_jobs_lines(result).splitlines() == [
        "UNKNOWN all jobs: unread: The jobs of default/global have not been fully read: of a cause.",
        "  Remedy: Remove the cause.",
    ]


@pytest.mark.parametrize("selected", [{}, {"job": "api"}, {"namespace": "default"}])
def test_unread_job_prevents_a_yes(selected: dict[str, str]) -> None:
    assert outcome(region_of(WEB, UNREAD), **selected) == "UNKNOWN unread"


@pytest.mark.parametrize("selected", [{}, {"job": "payments"}, {"namespace": "shop"}])
def test_broken_job_is_a_no_whatever_is_unread(selected: dict[str, str]) -> None:
    regions = [without_jobs("a/global"), region_of(service("shop/api", running=None), PAYMENTS)]

    assert outcome(*regions, **selected) == "CRITICAL given_up"


def test_failure_explains_the_unread_jobs() -> None:
    result = report([region_of(WEB, UNREAD, failure=TIMED_OUT)])

    assert f"1 of 2 {JOBS_OK} default/global. Unknown: 1." in result.answer.message
    assert [str(entry.remedy) for entry in result.failing] == ["Raise the timeout."]


def test_failure_that_took_nothing_from_the_selected_jobs_is_no_gap() -> None:
    assert outcome(region_of(service("web", has_details=False), UNREAD, failure=TIMED_OUT), job="web") == "OK ok"


def test_rejected_jobs_token_prevents_a_yes() -> None:
    answer = report([region_of(service("web", has_details=False), failure=REJECTED)]).answer

    assert (answer.reason, str(answer.remedy)) == ("unread", "Replace the jobs token.")


def test_job_that_cannot_be_decoded_may_be_any_job_that_is_not_found() -> None:
    region = region_of(WEB, omitted={"jobs": 1})

    assert outcome(region) == outcome(region, job="missing") == "UNKNOWN unread"
    assert outcome(region, job="web") == "OK ok"


@pytest.mark.parametrize(
    ("job", "aspects"),
    [
        (WEB, []),
        (service("web", has_details=False), ["allocations", "deployments", "service_checks"]),
        (service("web", has_details=False, is_stopped=True), []),
        (
            replace(service("log", has_details=False), kind=JobKind.SYSTEM),
            ["allocations", "deployments", "service_checks", "system_job_nodes"],
        ),
        (periodic("backup", has_details=False), ["allocations", "schedules"]),
    ],
)
def test_yes_says_what_was_not_checked(job: Job, aspects: list[str]) -> None:
    document = jobs_to_dict(report([region_of(job)]))

    assert document["ok"]
    assert document["details"]["not_checked"] == aspects
    assert ("needs the capability read-job" in document["message"]) == bool(aspects)


@pytest.mark.parametrize("job", [service("web", has_details=False), periodic("web", has_details=False)])
def test_yes_about_one_job_says_once_what_was_not_checked(job: Job) -> None:
    message = report([region_of(job)], job="web").answer.message

    assert message.endswith(" not monitored. Facts that need the capability read-job were not read.")


def test_region_without_any_job_is_a_yes_that_says_so() -> None:
    answer = report([region_of()]).answer

    assert (answer.ok, answer.message) == (True, "No job is seen in cluster default/global. Namespaces seen: none.")


def test_no_region_is_no_yes() -> None:
    assert outcome() == "UNKNOWN not_monitored"


@pytest.mark.parametrize(
    ("selected", "reason", "hint"),
    [
        ({"job": "pay"}, "unknown_job", "Check the spelling"),
        ({"job": "payments", "namespace": "default"}, "unknown_job", "the job payments and the namespace shop"),
        ({"job": "shop/payments"}, "unknown_job", "the job payments and the namespace shop"),
        ({"namespace": "shops"}, "unknown_namespace", "Check the spelling"),
    ],
)
def test_unknown_name_lists_the_namespaces(selected: dict[str, str], reason: str, hint: str) -> None:
    answer = report([region_of(WEB, PAYMENTS)], **selected).answer

    assert (answer.state.name, answer.reason) == ("UNKNOWN", reason)
    assert answer.message.endswith("Namespaces seen: default, shop.")
    assert hint in answer.remedy.advice


def test_job_in_several_namespaces_needs_its_namespace() -> None:
    region = region_of(WEB, service("shop/web"))

    assert report([region], job="web").answer.message == "Several namespaces have a job web: default, shop."
    assert outcome(region, job="web") == "UNKNOWN ambiguous_job"
    assert outcome(region, job="web", namespace="shop") == "OK ok"


def test_job_in_several_clusters_needs_its_cluster() -> None:
    regions = [region_of(WEB), region_of(WEB, name="lab/global")]

    assert outcome(*regions, job="web", namespace="default") == "UNKNOWN ambiguous_job"


def test_job_in_several_regions_must_run_in_each() -> None:
    east = region_of(WEB, name="default/east")
    stopped = region_of(service("web", is_stopped=True), name="default/west")

    assert outcome(east, region_of(WEB, name="default/west"), job="web") == "OK ok"
    assert outcome(east, stopped, job="web") == "CRITICAL stopped"
    assert outcome(east, stopped, job="web", region="east") == "OK ok"


def test_unknown_region_lists_the_regions() -> None:
    answer = report([region_of(WEB)], region="west").answer

    assert (answer.reason, answer.message) == ("unknown_region", "No region is called west (known: global).")


@pytest.mark.parametrize("nameless", [region_of(PAYMENTS, name="default/unknown"), without_jobs("default/unknown")])
@pytest.mark.parametrize("job", ["", "payments"])
def test_region_without_a_name_may_or_may_not_be_the_selected_one(nameless: RegionJobs, job: str) -> None:
    assert outcome(nameless, region="west", job=job) == "UNKNOWN unread"


def test_gap_leaves_out_a_region_without_a_name() -> None:
    assert report([without_jobs("production/unknown")]).answer.message.startswith("The jobs of production ")


def test_id_cannot_forge_a_line_or_performance_data() -> None:
    result = report([region_of(service("a|b=1\nOK", running=0))])

    lines = format_jobs_lines(result).splitlines()

    assert [line.split()[0] for line in lines] == ["CRITICAL", "CRITICAL", "Remedy:"]
    assert "".join(lines).count("|") == 1
    assert jobs_to_dict(result)["failing"][0]["nomad_job"] == "a|b=1\nOK"


def many_jobs(count: int) -> list[RegionJobs]:
    """Return a region with ``count`` broken jobs and as many deployments."""
    broken = [service(f"shop/broken-{number}", running=0) for number in range(count)]
    deploying = [deployed(f"shop/new-{number}", DeploymentStatus.RUNNING) for number in range(count)]
    return [region_of(*broken, *deploying)]


def test_lists_are_capped_and_counts_are_exact() -> None:
    document = jobs_to_dict(report(many_jobs(50)))

    assert len(document["failing"]) == len(document["details"]["deployments"]) == MAX_ENTRIES
    assert (document["details"]["jobs"], document["details"]["conditions"]["down"]) == (100, 50)
    assert document["message"].count("and 45 more.") == 2


def test_lines_count_the_jobs_that_they_leave_out_and_share_their_advice() -> None:
    *_, omission, remedy = format_jobs_lines(report(many_jobs(50))).splitlines()

    assert omission.startswith("  Not listed: 30 more.")
    assert remedy.startswith("  Remedy for shop/broken-0, shop/broken-1, ")
    assert remedy.endswith("-namespace=shop broken-0")


@pytest.mark.ci
@pytest.mark.parametrize("selected", [{}, {"namespace": "shop"}, {"job": "broken-1"}, {"job": "missing"}])
def test_work_does_not_depend_on_the_number_of_jobs(selected: dict[str, str]) -> None:
    def answer(regions: Sequence[RegionJobs]) -> None:
        jobs_to_dict(report(regions, **selected))

    few, many = (work(partial(answer, many_jobs(count)), "nomad_exporter") for count in (30, 600))

    assert many == few
