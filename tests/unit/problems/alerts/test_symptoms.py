"""A symptom does not begin while its cause is due."""

from dataclasses import replace

import pytest

from nomad_exporter.jobs.judge.region import GapReason, RegionJobs, waiting_gap
from nomad_exporter.problems.alerts.symptoms import list_symptoms
from nomad_exporter.problems.alerts.table import ALERTS, JOB_ALERTS
from nomad_exporter.problems.kinds import REBOOT, Kind
from nomad_exporter.problems.problem import About
from tests.support.job_reports import job_key, region_of, service
from tests.support.node_lists import REGION
from tests.support.situations import situation_of, with_dead
from tests.unit.problems.alerts.runs import HEALTHY, ONE_DEAD, STEP, TWO_DEAD, Run, problem, settled

NOT_LIVE = "NomadAgentNotLive"
NOT_CONVERGING = "NomadServersNotConverging"
SERVER_FAILED = "NomadServerFailed"

DIVERGING = problem(Kind.GOSSIP_DIVERGES)
DIVERGING_WAIT = Kind.GOSSIP_DIVERGES.value.wait


def failed(member):
    return problem(Kind.SERVERS_FAILED, about=About(missing=(member,)))


def test_no_cause_holds_back_a_more_severe_alert_and_only_a_job_holds_back_its_alerts():
    pairs = [(cause, symptom) for cause, symptoms in list_symptoms().items() for symptom in symptoms]
    of_jobs = {row.name for row in JOB_ALERTS}

    assert [(cause, symptom) for cause, symptom in pairs if (cause[1], symptom[1]) == ("warning", "critical")] == []
    assert {cause for (cause, _), (symptom, _) in pairs if symptom in of_jobs} <= of_jobs


def test_each_cause_is_an_alert():
    assert {name for row in ALERTS for causes in row.held_by for name in causes.names} <= {row.name for row in ALERTS}


@pytest.mark.parametrize(
    ("situation", "alerts"), [(ONE_DEAD, {NOT_LIVE}), (TWO_DEAD, {"NomadQuorumLost", NOT_LIVE})], ids=["one", "two"]
)
def test_dead_servers_raise_no_symptom_however_long_they_stay_dead(situation, alerts):
    run = settled().see_twice(situation, 3600, DIVERGING, failed("s3.global")).see(situation, STEP, DIVERGING)

    assert (run.due.keys(), NOT_CONVERGING in run.held_back) == (alerts, True)


def test_dead_server_does_not_hold_back_the_alert_about_another_server():
    run = settled().see_twice(ONE_DEAD, 600, failed("s3.global"), failed("s4.global"))

    assert run.values_of("member", SERVER_FAILED) == {"s4.global"}


def test_symptom_that_outlasts_its_cause_begins_when_the_cause_ends():
    run = settled().see_twice(ONE_DEAD, DIVERGING_WAIT, DIVERGING)

    steps = [tuple(run.see(HEALTHY, STEP, DIVERGING).due) for _ in range(12)]

    assert list(dict.fromkeys(steps)) == [(NOT_LIVE,), (NOT_CONVERGING,)]


def test_cause_that_comes_later_ends_no_alert():
    run = settled().see_twice(HEALTHY, DIVERGING_WAIT, DIVERGING)

    assert run.see(ONE_DEAD, REBOOT + STEP, DIVERGING).due.keys() == {NOT_LIVE, NOT_CONVERGING}


@pytest.mark.parametrize("start", [Run, settled], ids=["successor", "partner"])
def test_symptom_is_not_judged_while_it_is_held_back(start):
    run = start().see_twice(ONE_DEAD, DIVERGING_WAIT, DIVERGING)

    assert NOT_CONVERGING not in run.judged
    assert NOT_CONVERGING in run.see(ONE_DEAD, STEP).judged


def test_symptom_with_a_shorter_wait_at_the_start_does_not_overtake_the_cause_that_the_predecessor_has_raised():
    problems = (problem(Kind.VOTERS_MISSING, own_wait=REBOOT), failed("s4.global"))
    run = Run()

    assert run.see(HEALTHY, 600, *problems).due == {}
    assert run.see(HEALTHY, STEP, *problems).due.keys() == {SERVER_FAILED}


# Jobs.

WITH_JOBS = situation_of(with_dead(), jobs=[region_of(service("web"), service("api"))])
JOBS_UNREAD = situation_of(with_dead(), jobs=[RegionJobs(REGION, waiting_gap(GapReason.UNREAD, can_ask_server=True))])
STUCK = "NomadDeploymentStuck"


def of_job(kind, name="web"):
    return problem(kind, name=f"default/{name}", about=About(job_key=job_key(name)), is_confirmed=True)


def scopes_of(alert, run):
    return {coverage.scope for coverage in run.alerts.coverages if coverage.alert == alert}


def test_job_holds_back_only_its_own_alerts():
    stuck = [of_job(Kind.DEPLOYMENT_STUCK, name) for name in ("web", "api")]

    run = settled(WITH_JOBS).see(WITH_JOBS, STEP, of_job(Kind.JOB_DEGRADED), *stuck)

    assert run.values_of("nomad_job", STUCK) == {"api"}


def test_successor_ends_the_alerts_of_other_jobs_but_not_the_one_that_it_holds_back():
    stuck, degraded = of_job(Kind.DEPLOYMENT_STUCK), of_job(Kind.JOB_DEGRADED)
    predecessor = settled(WITH_JOBS).see(WITH_JOBS, STEP, stuck)
    [alone] = predecessor.values_of("scope", STUCK)
    [beside_cause] = predecessor.see(WITH_JOBS, STEP, degraded, stuck).values_of("scope", STUCK)

    successor = settled(WITH_JOBS, degraded, stuck)

    assert scopes_of(STUCK, successor) == {alone}
    assert scopes_of("NomadJobDown", successor) >= {alone}
    assert scopes_of(STUCK, successor.see(WITH_JOBS, STEP, degraded)) == {alone, beside_cause}


def test_successor_ends_the_symptom_of_a_repaired_job_although_it_holds_back_that_of_another():
    web = [of_job(Kind.JOB_DEGRADED), of_job(Kind.DEPLOYMENT_STUCK)]
    api = [of_job(Kind.JOB_DEGRADED, "api"), of_job(Kind.DEPLOYMENT_STUCK, "api")]
    predecessor = settled(WITH_JOBS).see(WITH_JOBS, STEP, web[1]).see(WITH_JOBS, STEP, *web)
    claim = (*predecessor.values_of("id", STUCK), *predecessor.values_of("scope", STUCK))
    successor = settled(WITH_JOBS, *web, *api)

    def is_ended():
        return claim in {(coverage.id, coverage.scope) for coverage in successor.alerts.last_clear}

    successor.see(JOBS_UNREAD, 300)
    assert not is_ended()
    successor.see(WITH_JOBS, STEP, *web, *api).see(WITH_JOBS, 150, *api)
    assert is_ended()


def test_symptom_that_is_held_back_does_not_end_when_its_fault_begins_to_recur():
    degraded, stuck = of_job(Kind.JOB_DEGRADED), of_job(Kind.DEPLOYMENT_STUCK)
    successor = settled(WITH_JOBS, degraded, stuck)

    successor.see(WITH_JOBS, STEP, degraded, replace(stuck, returns=1))

    [held] = [alert for key, alert in successor.alerts.by_key.items() if key.row.name == STUCK]
    assert (held.is_held_back, held.aside) == (True, "recurring")
    assert STUCK not in {coverage.alert for coverage in successor.alerts.last_clear}
