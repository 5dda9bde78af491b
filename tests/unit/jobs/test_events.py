"""The log lines about jobs, and their limits."""

from __future__ import annotations

import logging
from collections.abc import Iterator

import pytest

from nomad_exporter.agents.events import AgentChange, poll_event
from nomad_exporter.jobs.read.model import Group, Job
from nomad_exporter.output.events.limits import MAX_EQUAL_LINES, MAX_LINES, WINDOW_SECONDS
from nomad_exporter.output.events.log import MAX_RECENT
from tests.support.answers import AGENT
from tests.support.region_jobs import deploying, given_up, read, service
from tests.support.schedules import recorded_log
from tests.support.sentences import GIVEN_UP
from tests.support.watches import Watched


class Region(Watched):
    """A watch of the jobs of one region."""

    def __init__(self, records: list[logging.LogRecord]) -> None:
        super().__init__()
        self.records = records

    def read(self, *jobs: Job, after: float = 30.0) -> None:
        """Check the ``jobs``, and make the two further checks after which no burst is left."""
        self.now += after
        self.jobs = [read(*jobs)]
        self.watch.tick()
        self.end_bursts()
        self.end_bursts()

    @property
    def lines(self) -> list[dict[str, str]]:
        return [dict(vars(record)["fields"]) for record in self.records]


@pytest.fixture
def region() -> Iterator[Region]:
    with recorded_log("nomad_exporter.output.events.log") as records:
        yield Region(records)


def services(number: int, running: int) -> list[Job]:
    return [service(f"shop/j{index:04}", running) for index in range(number)]


def test_job_that_goes_down_is_an_error(region: Region) -> None:
    region.read(service("shop/payments"))
    region.read(given_up())

    assert [(record.levelname, record.getMessage()) for record in region.records] == [("ERROR", "job down")]
    assert list(region.lines[0].items()) == [
        ("event", "job_down"),
        ("nomad_namespace", "shop"),
        ("nomad_job", "payments"),
        ("reason", "given_up"),
        ("message", f"0 of 2 running; {GIVEN_UP}"),
        ("nomad_cluster", "default"),
        ("nomad_region", "global"),
    ]


def test_scaling_has_the_counts_and_a_deployment_its_version(region: Region) -> None:
    region.read(service())
    region.read(deploying(version=7, wanted=3))

    scaled, started = region.lines
    assert (scaled["event"], scaled["task_group"], scaled["from"], scaled["to"]) == ("job_scaled", "app", "2", "3")
    assert (started["event"], started["version"]) == ("deployment_started", "7")


@pytest.mark.ci
def test_thousand_jobs_take_six_lines(region: Region) -> None:
    region.read(*services(1000, running=2))
    region.read(*services(1000, running=0))

    *single, combined = region.lines
    assert [line["nomad_job"] for line in single] == ["j0000", "j0001", "j0002", "j0003", "j0004"]
    assert (combined["event"], combined["jobs"]) == ("job_down", "995")
    assert combined["names"] == "shop/j0005,shop/j0006,shop/j0007,shop/j0008,shop/j0009,…"


def test_single_job_beyond_the_limit_keeps_its_own_line(region: Region) -> None:
    region.read(*services(MAX_EQUAL_LINES + 1, running=2))
    region.read(*services(MAX_EQUAL_LINES + 1, running=0))

    assert region.lines[-1]["nomad_job"] == "j0005"


def test_job_with_many_scaled_groups_is_counted_once(region: Region) -> None:
    for count in (1, 2):
        groups = tuple(Group(name=f"g{number}", wanted=count, running=count) for number in range(MAX_EQUAL_LINES + 2))
        region.read(service(groups=groups))

    assert (region.lines[-1]["jobs"], region.lines[-1]["names"]) == ("1", "shop/web")


def test_flapping_jobs_are_limited_and_all_counted(region: Region) -> None:
    for running in (2, 0) * 10:
        region.read(*services(50, running), after=1.0)
    region.read(*services(50, running=0), after=WINDOW_SECONDS)

    down = [line for line in region.lines if line["event"] == "job_down"]
    [truncated] = [line for line in region.lines if line.get("of") == "job_down"]
    assert len(down) == MAX_LINES
    assert sum(int(line.get("jobs", 1)) for line in down) + int(truncated["changes"]) == 10 * 50
    assert all(dated.event.about.category.is_frequent for dated in region.log.recent_events())


def test_jobs_do_not_push_out_the_events_of_agents(region: Region) -> None:
    region.log.add([poll_event(AGENT, AgentChange.RESTARTED)])

    for number in range(MAX_RECENT + 20):
        region.read(service(running=number % 2 * 2))

    oldest, *others = region.log.recent_events()
    assert oldest.event == poll_event(AGENT, AgentChange.RESTARTED)
    assert len(others) == MAX_RECENT
