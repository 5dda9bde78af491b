"""The events between the reads of the jobs of a region."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import replace

import pytest

from nomad_exporter.jobs.events import KnownRegions, compare_jobs
from nomad_exporter.jobs.judge.region import GapReason, RegionJobs
from nomad_exporter.jobs.read.model import DeploymentStatus, Ending, Group, Job, Outcome
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.output.events.event import Event
from tests.support.pages import NOW
from tests.support.region_jobs import batch, deploying, gap, given_up, periodic, read, service, unread

RUNS = service()
DOWN = service(running=0)
STARTING = service(running=0, starting=2)
DEGRADED = service(running=1)
REPLACING = service(running=1, starting=1)
STOPPED = service(running=0, is_stopped=True)
UNREAD = unread()
DEPLOYING = deploying()
AWAITING = deploying(DeploymentStatus.AWAITING_PROMOTION)
FAILED = deploying(DeploymentStatus.FAILED)
ROLLED_BACK = deploying(DeploymentStatus.ROLLED_BACK)
WITHOUT_DETAILS = service(has_details=False)
GOOD_RUN = periodic(last_success=NOW.wall - 60)
BAD_RUN = periodic(last_failure=NOW.wall - 120)
OTHER = service("shop/other")


def events_of(*reads: RegionJobs) -> list[Event]:
    known: KnownRegions = {}
    events = []
    for each in reads:
        known, found = compare_jobs(known, [each])
        events += found
    return events


def changes_of(*reads: RegionJobs) -> list[str]:
    return [event.kind.name for event in events_of(*reads)]


def story(*versions: Job | None) -> list[str]:
    """Return the changes of a job that has these facts in successive reads. None means that it is not listed."""
    return changes_of(*(read(OTHER, job) if job else read(OTHER) for job in versions))


@pytest.mark.parametrize("job", [RUNS, DOWN, STOPPED, DEPLOYING, FAILED, BAD_RUN])
def test_first_read_and_its_repetition_have_no_events(job: Job) -> None:
    assert story(job, job) == []


@pytest.mark.parametrize(
    ("versions", "changes"),
    [
        ((RUNS, STOPPED, STARTING, RUNS), ["job_stopped", "job_started"]),
        ((DOWN, STOPPED), ["job_stopped"]),
        ((DEPLOYING, deploying(is_stopped=True), RUNS), ["job_stopped", "job_started"]),
        ((UNREAD, unread(is_stopped=True)), ["job_stopped"]),
        ((RUNS, service(running=0, wanted=0)), ["job_scaled"]),
        ((DOWN, service(running=0, wanted=0)), ["job_scaled"]),
        ((None, RUNS, None), ["job_added", "job_removed"]),
        ((None, deploying(running=0)), ["job_added", "deployment_started", "job_down"]),
        ((None, STARTING, DOWN), ["job_added", "job_down"]),
        ((STOPPED, None), []),
        ((None, batch(ending=Ending(Outcome.SUCCESS)), None), []),
        ((None, batch(ending=Ending(Outcome.FAILURE)), None), ["job_faulty"]),
    ],
)
def test_stops_scaling_and_registration(versions: tuple[Job | None, ...], changes: list[str]) -> None:
    assert story(*versions) == changes


@pytest.mark.parametrize(
    ("versions", "changes"),
    [
        ((RUNS, DOWN, STARTING, RUNS), ["job_down", "job_recovered"]),
        ((RUNS, DOWN, STARTING, DOWN, STARTING, DOWN), ["job_down"]),
        ((RUNS, DEGRADED, DOWN, DEGRADED, RUNS), ["job_degraded", "job_down", "job_degraded", "job_recovered"]),
        ((DOWN, given_up("shop/web"), RUNS), ["job_recovered"]),
        ((RUNS, REPLACING, RUNS, STARTING, RUNS), []),
        ((periodic(), BAD_RUN, GOOD_RUN), ["job_faulty", "job_recovered"]),
    ],
)
def test_problems_and_recoveries(versions: tuple[Job, ...], changes: list[str]) -> None:
    assert story(*versions) == changes


@pytest.mark.parametrize(
    ("versions", "changes"),
    [
        ((RUNS, deploying(running=1), DEPLOYING, RUNS), ["started", "ended"]),
        ((RUNS, AWAITING, DEPLOYING, RUNS), ["awaits_promotion", "continues", "ended"]),
        ((DEPLOYING, deploying(DeploymentStatus.PAUSED), DEPLOYING), ["paused", "continues"]),
        ((RUNS, deploying(DeploymentStatus.WAITING_FOR_REGION)), ["awaits_region"]),
        ((DEPLOYING, FAILED, RUNS), ["failed"]),
        ((DEPLOYING, ROLLED_BACK, RUNS), ["rolled_back"]),
        ((FAILED, deploying(version=2)), ["started"]),
        ((FAILED, deploying(DeploymentStatus.FAILED, version=2)), ["failed"]),
    ],
)
def test_deployments(versions: tuple[Job, ...], changes: list[str]) -> None:
    assert story(*versions) == [f"deployment_{change}" for change in changes]


@pytest.mark.parametrize(
    ("versions", "changes"),
    [
        ((RUNS, UNREAD, RUNS), []),
        ((DOWN, UNREAD, DOWN), []),
        ((DEPLOYING, UNREAD, DEPLOYING), []),
        ((UNREAD, DOWN), []),
        ((UNREAD, DEPLOYING), []),
        ((RUNS, UNREAD, DOWN), ["job_down"]),
        ((RUNS, UNREAD, service(running=3, wanted=3)), ["job_scaled"]),
    ],
)
def test_unread_facts_are_no_change_and_hide_none(versions: tuple[Job, ...], changes: list[str]) -> None:
    assert story(*versions) == changes


@pytest.mark.parametrize(
    "with_details", [DEPLOYING, FAILED, deploying(groups=(Group(name="app", wanted=2, running=2, queued=1),))]
)
def test_gain_and_loss_of_read_job_are_no_change(with_details: Job) -> None:
    assert story(WITHOUT_DETAILS, with_details, WITHOUT_DETAILS) == []


def test_job_that_goes_down_while_read_job_is_gained_is_reported() -> None:
    assert story(WITHOUT_DETAILS, DOWN) == ["job_down"]


def test_namespace_that_appears_or_vanishes_has_no_events() -> None:
    assert changes_of(read(RUNS), read(RUNS, given_up("lab/db")), read(RUNS)) == []


@pytest.mark.parametrize(
    ("reason", "changes"),
    [(GapReason.OUTDATED, ["job_down"]), (GapReason.UNREAD, ["job_down"]), (GapReason.NOT_MONITORED, [])],
)
def test_changes_during_a_gap_count_unless_jobs_were_not_monitored(reason: GapReason, changes: list[str]) -> None:
    assert changes_of(read(RUNS), gap(reason), read(DOWN)) == changes


def test_scaling_names_the_group_and_ignores_new_groups() -> None:
    groups = (Group(name="app", wanted=5, running=5), Group(name="new", wanted=1, running=1))

    [event] = events_of(read(RUNS), read(service(groups=groups)))

    assert event.details == {"task_group": "app", "from": "2", "to": "5"}


def test_regions_are_compared_separately_and_forgotten_when_they_are_gone() -> None:
    west = RegionKey("default", "west")
    known, _ = compare_jobs({}, [read(RUNS), read(DOWN, region=west)])

    known, events = compare_jobs(known, [read(RUNS, region=west)])

    assert [(event.about.region, event.kind.name) for event in events] == [(west, "job_recovered")]
    assert list(known) == [west]


class Untouchable(Mapping):
    """Jobs that fail a test if they are looked at."""

    def __getitem__(self, key: object) -> object:
        raise AssertionError("a job was looked up")

    def __iter__(self) -> Iterator[object]:
        raise AssertionError("the jobs were listed")

    def __len__(self) -> int:
        return 1


def test_region_at_rest_costs_nothing_for_each_job() -> None:
    first = read(RUNS)
    known, _ = compare_jobs({}, [first])
    judged = replace(first.known, by_key=Untouchable())
    known = {first.region: known[first.region]._replace(newest=judged, jobs=Untouchable())}

    _, events = compare_jobs(known, [replace(first, known=replace(judged))])

    assert events == []


def test_job_that_runs_fully_again_has_not_recovered_from_its_failed_deployment() -> None:
    short = deploying(DeploymentStatus.FAILED, running=1)

    assert story(short, FAILED) == []
    assert story(short, RUNS) == ["job_recovered"]
