"""The alerts about faults that the simulator lacks, most of them from the recorded answers of real Nomad."""

from dataclasses import replace

import pytest

from nomad_exporter.base.clock import Instant
from nomad_exporter.jobs.judge.all_jobs import judge_jobs
from nomad_exporter.jobs.judge.region import GapReason, RegionJobs
from nomad_exporter.nodes.read.node import Driver
from tests.simulation.stories import Once, alert_minutes, deviations, pair, restart
from tests.support.job_server import read_recording
from tests.support.node_lists import node
from tests.support.pages import NOW
from tests.support.region_jobs import REGION, deploying, gap, given_up, read, service, unread
from tests.support.replayed_exporter import ReplayedExporter
from tests.support.stack import Stack


def test_each_broken_job_of_a_real_cluster_raises_an_alert_and_no_other_job_does():
    jobs, now = read_recording()
    judged = judge_jobs((), jobs, None, now)
    verdicts = {key: job.verdict for key, job in judged.by_key.items()}
    # In a single read, the restart of a task looks like a drain.
    broken = {key for key, verdict in verdicts.items() if not verdict.ok and verdict.state != "replacing"}
    broken |= {key for key, verdict in verdicts.items() if verdict.state == "rolled_back"}
    exporter = ReplayedExporter(Instant(now + 540, 0.0))
    exporter.see(jobs=[RegionJobs(REGION, judged, age=0.0)])

    [alerts] = exporter.scrapes.alerts().values()

    assert len(broken) > 10
    assert sorted((labels["nomad_namespace"], labels["nomad_job"]) for labels in alerts) == sorted(broken)


SHARED_FAULTS = {
    "vault-sealed-new": "NomadDependencyFailing",
    "image-registry-down": "NomadDependencyFailing",
    "disk-full-docker": "NomadNodeFailing c1",
}
"""The recording that two jobs share, and the alert about their cause."""


def watch(stack, exporter, minutes):
    for _ in range(minutes):
        stack.look(60)
        exporter.see(jobs=stack.situation.jobs, nodes=stack.situation.nodes)


@pytest.mark.ci
@pytest.mark.parametrize("recording", SHARED_FAULTS)
def test_shared_fault_is_one_alert_for_a_pair_that_restarts_and_cannot_read_the_jobs_at_first(recording):
    stack = Stack().add("a", recording, on="c1").add("b", recording, on="c1")
    first = ReplayedExporter(stack.server.now)
    second = ReplayedExporter(stack.server.now, minute=4)
    watch(stack, first, 4)
    second.see(4, jobs=[gap(GapReason.UNREAD)], nodes=stack.situation.nodes)
    stack.look(4 * 60)
    stack.judged_jobs = None
    watch(stack, second, 5)
    stack.server.purge("a")
    stack.server.purge("b")
    watch(stack, second, 4)
    scrapes = restart(first.scrapes, second.scrapes)

    expected = dict.fromkeys((SHARED_FAULTS[recording], "NomadJobDown a", "NomadJobDown b"), Once(3, 13))
    assert deviations(alert_minutes(pair(scrapes, scrapes)), expected) == {}


@pytest.mark.ci
@pytest.mark.parametrize(("critical", "severity"), [((), ""), (("shop/*",), "critical ")])
def test_stuck_deployment_is_one_alert_until_it_has_ended(critical, severity):
    later = 900
    exporter = ReplayedExporter(NOW + later)
    exporter.see(2, jobs=[replace(read(deploying(), critical=critical, ago=-later), age=0.0)])

    assert alert_minutes(exporter.scrapes) == {f"{severity}NomadDeploymentStuck web": [range(1, 3)]}

    exporter.see(5, jobs=[replace(read(service(), critical=critical, ago=-later), age=0.0)])

    assert deviations(alert_minutes(exporter.scrapes), {f"{severity}NomadDeploymentStuck web": Once(1, 2)}) == {}


@pytest.mark.ci
def test_each_broken_driver_is_an_alert():
    stack = Stack()
    stack.nodes["c1"] = node("c1", drivers=(Driver("docker", False), Driver("exec", False)))
    exporter = ReplayedExporter(stack.server.now)
    watch(stack, exporter, 6)

    expected = {"NomadDriverUnhealthy docker": [range(5, 7)], "NomadDriverUnhealthy exec": [range(5, 7)]}
    assert alert_minutes(exporter.scrapes) == expected


@pytest.mark.ci
def test_restarted_exporter_resolves_nothing_while_it_has_not_read_the_job():
    first = ReplayedExporter(NOW)
    first.see(3, jobs=[read(given_up("shop/web"))])
    second = ReplayedExporter(NOW, minute=3)
    second.see(7, jobs=[replace(read(unread("shop/web"), ago=-180), age=0.0)])
    second.see(3, jobs=[read(service("shop/web"))])

    assert alert_minutes(first.scrapes + second.scrapes) == {"NomadJobDown web": [range(1, 11)]}


@pytest.mark.ci
@pytest.mark.parametrize("jobs", [read(unread()), read(service(), omitted={"jobs": 1})], ids=["unread", "omitted"])
def test_jobs_that_stay_unknown_are_told(jobs):
    exporter = ReplayedExporter(NOW)
    exporter.see(16, jobs=[jobs])

    assert deviations(alert_minutes(exporter.scrapes), {"NomadJobsIncomplete": Once(16, 16)}) == {}
