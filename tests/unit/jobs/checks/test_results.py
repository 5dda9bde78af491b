"""When a failing check is a fault, for both providers. Counts are the passing, failing and unknown allocations."""

import pytest

from tests.support.answers import REFUSED
from tests.support.check_server import SECOND, SECRET, check

EVERY_READ = {"refresh_seconds": 0.0}


def test_check_is_a_fault_at_its_second_failure_and_confirmed_at_the_third_read(server, provider):
    first, _ = server.run(provider=provider)
    assert server.counts() == (2, 0, 0)
    first.fail()
    assert server.counts(**EVERY_READ) == (1, 0, 0)

    group = server.read_group()
    assert (group.passing, group.failing, group.is_confirmed) == (1, 1, False)
    failure = group.oldest_failure
    assert (failure.provider, failure.service, failure.name) == (provider, "shop", "alive")
    assert failure.origin.allocation_id == first.id
    assert server.read_group().is_confirmed
    assert SECRET not in repr(server.previous)

    first.recover()
    assert server.counts() == (2, 0, 0)


@pytest.mark.ci
def test_one_failed_run_is_no_fault_however_often_it_is_seen(server, provider):
    [only] = server.run(count=1, provider=provider, checks=[check(interval=3600)])
    server.read()
    only.fail()
    assert server.counts(20) == (0, 0, 0)
    assert server.counts(240) == (0, 1, 0)


def test_single_failures_of_different_checks_are_no_fault(server, provider):
    [only] = server.run(count=1, provider=provider, checks=[check("alive"), check("port")])
    server.read()
    for name in ["alive", "port"] * 3:
        only.statuses = {name: "critical"}
        assert server.counts(**EVERY_READ) == (0, 0, 0)


def test_failure_at_the_first_observation_is_unknown_until_the_check_runs_again(server, provider):
    [only] = server.run(count=1, provider=provider)
    only.fail()
    job = server.read_job()
    assert (job.unknown, job.failure) == (1, None)
    assert server.counts() == (0, 1, 0)


def test_check_with_on_update_ignore_is_no_fault(server, provider):
    [only] = server.run(count=1, provider=provider, checks=[check(), check("warm", "ignore")])
    only.fail(name="warm")
    assert server.counts(4) == (1, 0, 0)


def test_group_whose_checks_are_all_ignored_is_not_asked_about(server, provider):
    server.run(provider=provider, checks=[check(on_update="ignore")])
    assert server.read().region.by_job == {}
    assert not server.paths_with("/v1/client/") + server.paths_with("/v1/health/")


def test_canary_does_not_count(server, provider):
    server.run(count=1, provider=provider)
    [canary] = server.run(count=1, provider=provider, canary=True)
    canary.fail()
    group = server.read_group(4)
    assert (group.allocations, group.failing) == (1, 0)


@pytest.mark.parametrize(("update", "reads"), [({}, 19), ({"HealthyDeadline": 900 * SECOND}, 59)])
def test_allocation_may_fail_until_its_healthy_deadline(server, provider, update, reads):
    server.start(provider, update=update)
    assert {server.counts() for _ in range(reads)} == {(0, 0, 0)}
    assert server.counts() == (0, 1, 0)


def test_start_is_over_when_the_checks_were_seen_passing(server, provider):
    new = server.start(provider)
    server.read(2)
    new.recover()
    server.read()
    new.fail()
    assert server.counts(2, **EVERY_READ) == (0, 1, 0)


@pytest.mark.parametrize(
    ("healthy", "health_check", "failing"),
    [(True, "checks", 1), (False, "checks", 1), (True, "task_states", 0), (True, "manual", 0)],
)
def test_start_is_over_when_nomad_has_judged_it_by_its_checks(server, provider, healthy, health_check, failing):
    new = server.start(provider, update={"HealthCheck": health_check})
    new.healthy = healthy
    new.judged = server.now.wall
    assert server.counts(3) == (0, failing, 0)


def test_allocation_that_is_healthy_before_it_answers_is_not_unknown_at_its_first_observation(server, provider):
    update = {"HealthCheck": "task_states"}
    server.run(count=1, provider=provider, update=update)
    server.read()
    server.start(provider, update=update).healthy = True
    assert server.counts() == (1, 0, 0)


def test_restart_is_a_new_start_although_the_last_result_still_passes(server, provider):
    [only] = server.run(count=1, provider=provider, checks=[check(interval=30)])
    server.read(2)
    only.changed = server.now.wall + 14
    only.events.append(("Restart Signaled", only.changed))
    assert server.counts() == (1, 0, 0)
    only.fail()
    assert {server.counts()[1] for _ in range(18)} == {0}
    assert server.counts(2) == (0, 1, 0)


@pytest.mark.parametrize(("first_start", "reads"), [(10, 6), (75, 10), (1000, 20)])
@pytest.mark.parametrize("restarts_again", [False, True])
def test_restart_may_take_twice_as_long_as_the_first_start(server, provider, first_start, reads, restarts_again):
    [only] = server.run(count=1, provider=provider)
    only.judged = only.changed + first_start
    server.read()
    only.add_event("Started", server.now + 1)
    only.fail()
    server.read(2)
    for _ in range(reads - 2):
        if restarts_again:
            only.add_event("Started", server.now)
        assert server.read_group().starting == 1
    assert server.counts() == (0, 1, 0)


def test_first_start_is_measured_even_if_nomad_does_not_judge_it(server, provider):
    new = server.start(provider)
    new.recover()
    server.read(2)
    new.add_event("Started", server.now + 1)
    new.fail()
    assert server.read_group(6).starting == 1
    assert server.counts() == (0, 1, 0)


def test_pause_between_two_starts_does_not_renew_the_deadline(server, provider):
    new = server.start(provider)
    server.read(17)
    new.is_listed = False
    server.read(2)
    new.is_listed = True
    new.add_event("Started", server.now)
    assert server.counts() == (0, 1, 0)


def test_pending_check_is_a_start_only_in_a_new_allocation(server):
    for each in [*server.run(count=1), server.start()]:
        each.fail("pending")
    assert server.read_group().starting == 1


def test_check_that_has_failed_and_is_pending_after_a_restart_does_not_serve(server):
    [only] = server.run(count=1)
    only.fail()
    server.read()
    only.add_event("Started", server.now)
    only.fail("pending")
    assert server.read_group().starting == 1


def test_group_may_have_no_checks_until_its_definition_is_read(server):
    server.run()
    server.faults["/v1/allocation/"] = REFUSED
    assert not server.read_group().is_defined
    server.faults = {}
    assert server.read_group().is_defined


def test_check_of_a_prestart_task_does_not_count(server):
    prestart = {"Name": "init", "Lifecycle": {"Hook": "prestart"}}
    [only] = server.run(count=1, checks=[check(), {**check("warm"), "TaskName": "init"}], other_tasks=[prestart])
    only.fail(name="warm")
    assert server.counts(3) == (1, 0, 0)


def test_unhealthy_allocation_has_recovered_for_good_once_it_passes(server, provider):
    [only] = server.run(count=1, provider=provider, healthy=False)
    only.fail()
    assert server.read_group(2).recovered == 0
    only.recover()
    assert server.read_group().recovered == 1
    only.fail()
    group = server.read_group(3)
    assert (group.recovered, group.failing, group.was_healthy) == (1, 1, True)


def test_start_after_a_reboot_is_not_covered_by_the_health_from_before(server, provider):
    [only] = server.run(count=1, provider=provider)
    only.changed = server.now.wall
    only.events.append(("Started", only.changed))
    only.fail()
    assert server.counts(10) == (0, 0, 0)


def test_single_failures_around_a_gap_are_no_fault(server, provider):
    [only] = server.run(count=1, provider=provider)
    server.read()
    only.fail()
    server.read(**EVERY_READ)
    server.faults = {"/v1/client/": REFUSED, "consul": REFUSED}
    server.read(10)
    server.faults = {}
    assert server.counts() == (0, 0, 0)


def test_change_without_a_restart_excuses_nothing(server, provider):
    [only] = server.run(count=1, provider=provider, update={"HealthCheck": "task_states"})
    server.read()
    only.changed = server.now.wall
    only.fail()
    assert server.counts(2) == (0, 1, 0)


def test_restart_does_not_end_a_fault(server, provider):
    [only] = server.run(count=1, provider=provider)
    only.fail()
    server.read(2)
    only.is_listed = False  # It is pending until its task runs again.
    assert server.read(2).region.by_job == {}
    only.is_listed = True
    only.changed = server.now.wall
    only.events.append(("Restarting", only.changed))
    assert server.counts() == (0, 1, 0)


def test_fault_is_not_confirmed_while_the_whole_group_may_follow(server, provider):
    first, second = server.run(provider=provider)
    server.read()
    first.fail()
    server.read(2, **EVERY_READ)
    second.fail()
    assert not server.read_group().is_confirmed
    group = server.read_group()
    assert (group.failing, group.is_confirmed) == (2, True)


def test_results_stay_equal_while_nothing_changes(server, provider):
    first, _ = server.run(provider=provider)
    first.fail()
    assert server.read(4).region == server.read(3).region
