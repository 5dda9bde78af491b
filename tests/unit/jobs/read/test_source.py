"""A whole read: what it asks, with which token, and what it makes of limits and faults."""

from collections import Counter

import pytest

from nomad_exporter.jobs.read import facts, session
from nomad_exporter.jobs.read.access import RECHECK_SECONDS
from nomad_exporter.jobs.read.endpoints import job_list
from nomad_exporter.jobs.read.fact_kinds import HEALTH_SECONDS, SCALE_REFRESHES
from nomad_exporter.jobs.read.model import JobKey, Obstacle
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.reply import Reply
from nomad_exporter.nomad.sources import HEALTH
from nomad_exporter.regions.headers import REPLAYING
from tests.support.job_server import CORE, EVERYTHING, START, json_reply

TIMEOUT = Failure(FailureReason.TIMEOUT, "no response")
ERROR = Reply(500, b"rpc error")


def put_many(server, number):
    for index in range(number):
        server.put(f"job-{index:03}")


def unread(jobs):
    return [key.id for key, job in jobs.by_key.items() if not job.is_read]


def test_read_at_rest_asks_for_four_indexes_and_a_few_counts_and_keeps_the_jobs(server):
    put_many(server, 100)
    first = server.read()
    second = server.read()
    assert len(server.requests) == 4 + SCALE_REFRESHES
    assert second.by_key is first.by_key


def test_counts_that_change_without_an_index_are_found_in_turn(server):
    put_many(server, 3 * SCALE_REFRESHES)
    server.read()
    for scale in server.scales.values():
        scale["Running"] = 0
    for _ in range(3):
        jobs = server.read()
    assert {job.groups[0].running for job in jobs.by_key.values()} == {0}


def test_only_a_changed_job_is_read_again_and_becomes_a_new_object(server):
    put_many(server, 100)
    first = server.read()
    server.put("job-077", wanted=3, summary={"Running": 2})
    second = server.read()
    assert len(server.paths_with("/scale")) == 1 + SCALE_REFRESHES
    assert [key.id for key, job in second.by_key.items() if job is not first.by_key[key]] == ["job-077"]


def test_undecided_health_is_asked_for_until_it_is_too_late(server):
    put_many(server, 20 * SCALE_REFRESHES)
    server.put("web", scale={"Healthy": 0})
    server.read()
    server.scales["default", "web"].update(Placed=2, Unhealthy=1)
    assert server.read_job("web").groups[0].unhealthy == 1
    server.read(after=HEALTH_SECONDS)
    assert not server.paths_with("/web/scale")


def test_jobs_beyond_the_requests_of_one_read_are_unread_and_broken_jobs_come_first(server, monkeypatch):
    monkeypatch.setattr(session, "MAX_SINGLE_REQUESTS", 4)
    put_many(server, 5)
    server.put("z", summary={})
    jobs = server.read()
    assert [job.groups[0].running for job in jobs.by_key.values()] == [1, 1, None, None, None, 0]
    assert unread(jobs) == ["job-002", "job-003", "job-004", "z"]
    assert jobs.failure is None
    assert unread(server.read()) == []


def test_slow_server_gets_no_request_that_it_has_no_time_for(server):
    put_many(server, 20)
    server.seconds_per_request = 1.0
    jobs = server.read()
    assert len(server.requests) == 8
    assert len(unread(jobs)) == 18
    assert jobs.failure is None


def test_old_counts_are_not_shown_for_a_job_that_has_changed(server):
    server.put("web")
    server.read()
    server.put("web", summary={})
    server.faults["/scale"] = ERROR
    job = server.read_job("web")
    assert not job.is_read
    assert job.groups[0].running is None


def test_failed_refresh_keeps_the_counts_of_an_unchanged_job(server):
    server.put("web")
    server.read()
    server.faults["/scale"] = ERROR
    assert server.read_job("web").groups[0].running == 1


@pytest.mark.parametrize("fault", [TIMEOUT, ERROR, Reply(200, b"<html>"), Reply(404, b"<html>")])
def test_job_whose_request_always_fails_does_not_keep_the_others_unread(server, fault):
    put_many(server, 3)
    server.faults["job-000"] = fault
    server.read()
    jobs = server.read()
    assert unread(jobs) == ["job-000"]
    assert jobs.failure is not None


def test_server_that_stops_responding_is_not_asked_about_every_job(server):
    put_many(server, 10)
    server.faults["/scale"] = TIMEOUT
    server.read()
    assert len(server.paths_with("/scale")) == 1


def test_job_that_is_purged_during_or_after_a_read_leaves_nothing(server):
    put_many(server, 3)
    server.faults["job-001"] = Reply(404, b"job not found")
    assert [key.id for key in server.read().by_key] == ["job-000", "job-002"]
    server.purge("job-000")
    server.purge("job-001")
    jobs = server.read()
    assert [key.id for key in jobs.by_key] == ["job-002"]
    assert "job-000" not in repr(jobs)


@pytest.mark.parametrize("path", ["/v1/jobs", "/v1/deployments?namespace=*&per_page", "filter=Status"])
def test_read_fails_without_the_list_of_jobs_or_of_deployments(server, path):
    server.put("web")
    server.faults[path] = TIMEOUT
    assert server.read().reason is FailureReason.TIMEOUT


def test_html_page_instead_of_the_list_is_a_decode_failure(server):
    page = Reply(200, b"<!doctype html><title>Nomad</title>")
    server.faults["/v1/jobs"] = page
    assert server.read() == Failure(FailureReason.DECODE, HEALTH.read(page).detail)


def test_failed_list_of_evaluations_costs_only_the_reason(server):
    server.put("web", summary={"Queued": 1})
    server.faults["/v1/evaluations"] = ERROR
    jobs = server.read()
    (group,) = jobs.by_key[JobKey("default", "web")].groups
    assert (group.queued, group.placement_reason) == (1, None)
    assert jobs.failure.status == 500


def test_answer_of_a_server_without_a_leader_is_a_failure(server):
    server.faults["/v1/jobs"] = Reply(200, b"[]", {b"x-nomad-knownleader": b"false"})
    assert server.read().is_leaderless


def test_stale_answers_can_be_refused(server):
    server.put("web")
    server.read()
    assert len(server.paths_with("&stale")) == len(server.requests)
    server.read(allows_stale=False)
    assert not server.paths_with("stale")


def test_selection_limits_the_requests_about_single_jobs(server):
    put_many(server, 3)
    server.put("job-001", namespace="shop")
    server.read(only_id="job-001", only_namespace="shop")
    assert server.paths_with("/scale") == ["/v1/job/job-001/scale?namespace=shop&stale"]


@pytest.mark.parametrize(("limit", "detail"), [("JOBS_LIMIT", "more than 2 jobs"), ("GROUPS_LIMIT", "task groups")])
def test_too_many_jobs_are_refused_with_a_remedy(server, monkeypatch, limit, detail):
    monkeypatch.setattr(job_list, limit, 2)
    put_many(server, 3)
    failure = server.read()
    assert failure.reason is FailureReason.TOO_LARGE
    assert detail in failure.detail
    assert "Agents are still monitored" in failure.remedy
    assert len(server.requests) == 1


@pytest.mark.parametrize("fields", [{"Type": "new"}, {"Stop": "yes"}, {"ID": "x" * 1001}, {"SubmitTime": 10**400}])
def test_entry_that_cannot_be_decoded_is_reported_and_costs_no_other_job(server, fields):
    server.put("web")
    server.put("odd", **fields)
    jobs = server.read()
    assert [key.id for key in jobs.by_key] == ["web"]
    assert jobs.failure.detail == "jobs that cannot be decoded: 1"


def test_ids_that_differ_only_in_control_characters_stay_distinct(server):
    server.put("a\nb", wanted=1)
    server.put("a\x1bb", wanted=2)
    assert {key.id: job.groups[0].wanted for key, job in server.read().by_key.items()} == {"a\\nb": 1, "a\\x1bb": 2}


def test_only_the_chosen_meta_is_kept_and_a_new_choice_reads_the_list_again(server):
    server.put("web", Meta={"team": "shop\n", "password": "hunter2", "empty": ""})
    server.put_periodic("backup")
    assert server.read_job("web").meta == ()
    assert not server.paths_with("meta=true")
    assert server.read_job("web", meta_keys=("team", "empty")).meta == (("team", "shop "),)
    assert "hunter2" not in repr(server.previous)


def test_group_that_only_the_summary_still_has_is_left_out(server):
    server.put("web")["JobSummary"]["Summary"]["removed"] = {"Failed": 3, "Queued": 1}
    assert [group.name for group in server.read_job("web").groups] == ["app"]


@pytest.mark.parametrize(("version", "obstacle"), [("1.3.16", Obstacle.VERSION), ("1.4.0", None), ("1.10.5+ent", None)])
def test_nomad_before_1_4_is_not_asked(server, version, obstacle):
    assert server.read(version=version).obstacle is obstacle
    assert bool(server.requests) == (obstacle is None)


def test_token_without_permission_is_a_failure_only_if_jobs_are_required(server):
    server.token = {}
    assert server.read().obstacle is Obstacle.PERMISSION
    failure = server.read(is_required=True)
    assert failure.detail == "no valid token has the capability list-jobs"
    assert "--nomad.jobs-token-file" in failure.remedy


def test_denial_by_a_proxy_is_not_blamed_on_the_policy(server):
    server.faults["/v1/jobs"] = Reply(403, b"<html>Forbidden")
    assert server.read().reason is FailureReason.UNAUTHORIZED


def test_missing_capability_for_counts_costs_one_request_in_its_namespace(server):
    put_many(server, 5)
    server.put("cart", namespace="shop")
    server.token = {"*": {"list-jobs"}, "shop": CORE}
    jobs = server.read()
    assert len(server.paths_with("/scale")) == 2
    assert len(unread(jobs)) == 5
    assert jobs.namespaces == {"default": {"read-job-scaling", "read-job"}, "shop": {"read-job"}}
    assert jobs.failure is None
    assert "read-job-scaling" in server.read(is_required=True).failure.detail


def test_counts_end_when_the_capability_is_taken_away(server):
    put_many(server, 50)
    server.read()
    server.token = {"*": {"list-jobs"}}
    assert len(unread(server.read())) == 50


def test_namespace_that_the_list_of_deployments_leaves_out_has_no_details(server):
    server.put("web")
    server.put("cart", namespace="shop")
    server.deploy("web", "failed")
    server.token = {"*": CORE, "shop": EVERYTHING}
    assert [job.has_details for job in server.read().by_key.values()] == [False, True]
    server.token = {"*": EVERYTHING}
    assert server.read_job("web", after=RECHECK_SECONDS).deployment.status == "failed"


def test_details_come_and_go_with_the_capability_at_once(server):
    server.put("web")
    server.deploy("web", "failed")
    for capabilities in (CORE, EVERYTHING, CORE):
        server.token = {"*": capabilities}
        job = server.read_job("web")
        assert job.is_read
        assert job.has_details == (job.deployment is not None) == (capabilities is EVERYTHING)


def test_jobs_are_unread_while_it_is_unknown_whether_they_have_details(server):
    server.put("web")
    server.faults["prefix="] = ERROR
    assert not server.read_job("web").is_read
    server.faults.clear()
    assert server.read_job("web").is_read


@pytest.mark.parametrize(("seconds_per_request", "max_requests"), [(0.08, 2000), (0.4, 2000), (0.0, 60)])
def test_checks_of_access_take_turns_and_leave_room_for_jobs(server, monkeypatch, seconds_per_request, max_requests):
    monkeypatch.setattr(session, "MAX_SINGLE_REQUESTS", max_requests)
    server.seconds_per_request = seconds_per_request
    namespaces = frozenset(f"team-{number}" for number in range(100))
    for namespace in namespaces:
        server.put("web", namespace=namespace)

    checks = Counter()
    for _ in range(50):
        jobs = server.read(faulty_namespaces=namespaces)
        assert server.paths_with("/scale")
        checks.update(server.paths_with("deployments?namespace=team"))
    assert not unread(jobs)
    assert min(checks.values()) > 1


@pytest.mark.parametrize(("capabilities", "is_read"), [(EVERYTHING, False), (CORE, True)])
def test_namespace_that_is_checked_after_the_jobs_hides_no_failed_deployment(server, capabilities, is_read):
    server.seconds_per_request = 0.08
    for number in range(40):
        server.put("web", namespace=f"team-{number:03}")
    server.token["team-039"] = capabilities
    server.deploy("web", "failed", namespace="team-039")
    key = JobKey("team-039", "web")

    job = server.read().by_key[key]
    assert server.paths_with("deployments?namespace=team-039")
    assert (job.is_read, job.has_details) == (is_read, False)

    job = server.read().by_key[key]
    assert job.is_read
    assert (job.deployment is not None) == ("read-job" in capabilities)


def test_check_of_access_that_fails_slowly_does_not_keep_the_others_waiting(server, monkeypatch):
    send = server.send

    def send_slowly(path, *arguments, **options):
        if "deployments?namespace=broken" not in path:
            return send(path, *arguments, **options)
        server.now += 3.0
        return ERROR

    monkeypatch.setattr(server, "send", send_slowly)
    server.put("cart", namespace="broken")
    server.put("web")
    server.read()
    for _ in range(2):
        job = server.read_job("web", faulty_namespaces=frozenset({"broken", "default"}))
        assert (job.is_read, job.is_access_check_postponed) == (True, False)


def test_failed_check_of_access_in_a_faulty_namespace_counts_as_postponed(server):
    faulty = frozenset({"default"})
    server.put("web")
    server.read()
    server.faults["prefix="] = ERROR
    assert server.read_job("web", faulty_namespaces=faulty).is_access_check_postponed
    server.faults.clear()
    assert not server.read_job("web", faulty_namespaces=faulty).is_access_check_postponed


def test_namespace_that_a_new_policy_opens_appears_although_no_index_moves(server):
    server.put("cart", namespace="shop")
    server.token = {"default": EVERYTHING}
    assert not server.read().by_key
    server.token = {"*": EVERYTHING}
    assert server.read(after=job_list.MAX_LIST_AGE).namespaces == {"shop": frozenset()}


@pytest.mark.parametrize("agent_token", [{}, {"default": EVERYTHING}, {"*": CORE}], ids=["none", "narrow", "counts"])
def test_every_request_has_the_jobs_token_whatever_the_agent_token_may_read(server, agent_token):
    server.put("web")
    server.put("cart", namespace="shop")
    server.token = agent_token
    server.jobs_token = {"*": {"list-jobs", "read-job"}}
    jobs = server.read(has_jobs_token=True)
    assert jobs.namespaces == {"default": frozenset(), "shop": frozenset()}
    assert unread(jobs) == []
    assert all(with_jobs_token for _, with_jobs_token in server.requests)


def test_agent_token_never_stands_in_for_the_jobs_token(server):
    server.put("web")
    server.token = {"*": EVERYTHING}

    assert server.read(has_jobs_token=True).obstacle is Obstacle.PERMISSION
    assert all(with_jobs_token for _, with_jobs_token in server.requests)


def test_unusable_file_of_the_jobs_token_is_the_failure(server):
    missing = Failure(FailureReason.CREDENTIALS, "file is missing")
    server.faults = {"/jobs": missing}

    assert server.read(has_jobs_token=True) == missing


@pytest.mark.parametrize("faults", [{}, {"deployments": Failure(FailureReason.CREDENTIALS, "file is missing")}])
def test_jobs_token_without_read_job_is_reported_and_leaves_the_counts(server, faults):
    server.put("web")
    server.jobs_token = {"*": CORE}
    server.faults = faults
    jobs = server.read(has_jobs_token=True)
    assert unread(jobs) == []
    assert jobs.failure.detail.startswith("jobs token: ")
    assert "--nomad.jobs-token-file" in jobs.failure.remedy


def test_reason_for_a_failed_placement_changes_although_the_job_does_not(server):
    server.put("web", summary={"Queued": 1})
    reasons = []
    for resource in ("cpu", "memory"):
        placements = {"app": {"DimensionExhausted": {resource: 1}}}
        server.evaluations = [
            {"Namespace": "default", "JobID": "web", "Status": "blocked", "FailedTGAllocs": placements}
        ]
        server.evaluations_index += 1
        reasons.append(server.read_job("web").groups[0].placement_reason)

    assert reasons == ["cpu", "memory"]


def block(server, job_id, filtered):
    """Let Nomad find no client for a job whose tasks use two drivers."""
    server.tasks[job_id] = [{"Name": "a", "Driver": "exec"}, {"Name": "b", "Driver": "docker"}, {"Driver": "exec"}]
    placements = {"app": {"ConstraintFiltered": {filtered: 1}}}
    server.evaluations = [{"Namespace": "default", "JobID": job_id, "Status": "blocked", "FailedTGAllocs": placements}]
    server.evaluations_index += 1


def test_drivers_are_read_once_and_only_if_they_are_the_reason_for_a_failed_placement(server):
    server.put("web", summary={"Queued": 1})
    reads = []
    for filtered in ("${meta.rack} = x", "missing drivers", "missing drivers"):
        block(server, "web", filtered)
        reads.append((server.read_job("web").groups[0].drivers, len(server.paths_with("/v1/job/web?"))))

    assert reads == [((), 0), (("docker", "exec"), 1), (("docker", "exec"), 0)]


def test_job_has_the_drivers_of_its_queued_run(server):
    server.put_periodic("backup", launches=1)
    block(server, server.put_run("backup", START, "pending", Queued=1), "missing drivers")
    assert server.read_job("backup").groups[0].drivers == ("docker", "exec")


def test_failed_specification_costs_only_the_drivers(server):
    server.put("web", summary={"Queued": 1})
    block(server, "web", "missing drivers")
    server.faults["/v1/job/web?"] = ERROR
    job = server.read_job("web")
    assert (job.is_read, job.groups[0].placement_reason, job.groups[0].drivers) == (True, "driver", ())


@pytest.mark.parametrize("reply", [json_reply([]), json_reply({"JobID": "db"}), Reply(404, b"job not found")])
def test_schedule_of_a_job_whose_id_ends_like_an_endpoint_is_unknown(server, reply):
    server.put_periodic("db/scale")
    server.faults["db%2Fscale?"] = reply
    assert server.read_job("db/scale").schedule.crons == ()
    assert server.previous.failure is None


def test_counts_that_are_read_again_leave_requests_for_facts_that_were_never_read(server, monkeypatch):
    monkeypatch.setattr(session, "MAX_SINGLE_REQUESTS", 4)
    for name in "abcde":
        server.put(name, scale={"Healthy": 0})
    server.put_periodic("backup")
    server.read()
    assert unread(server.read()) == []


def test_schedule_whose_request_always_hangs_does_not_end_the_refreshes_of_counts(server):
    server.put("web")
    server.put_periodic("backup")
    server.faults["/v1/job/backup"] = TIMEOUT
    server.read()
    server.scales["default", "web"]["Running"] = 0
    assert server.read_job("web").groups[0].running == 0


def test_failed_schedule_is_read_again_although_the_counts_could_use_up_all_requests(server, monkeypatch):
    for name in "abcde":
        server.put(name, scale={"Healthy": 0})
    server.put_periodic("backup")
    server.faults["/v1/job/backup"] = ERROR
    server.read()
    server.faults.clear()
    monkeypatch.setattr(session, "MAX_SINGLE_REQUESTS", 4)
    monkeypatch.setattr(facts, "MAX_UNSETTLED", 3)
    assert unread(server.read()) == []


@pytest.mark.parametrize("count", ["Desired", "Running", "Unhealthy"])
def test_negative_count_leaves_the_job_unread(server, count):
    server.put("web", scale={count: -1})
    jobs = server.read()
    assert (unread(jobs), jobs.failure.reason) == (["web"], FailureReason.DECODE)


@pytest.mark.parametrize(("summary", "starting"), [({"Running": 1}, 1), ({"Starting": 1}, 1), ({"Unknown": 1}, 0)])
def test_allocation_that_pauses_between_the_list_and_the_counts_is_starting(server, summary, starting):
    server.put("web", summary=summary, scale={"Running": 0, "Placed": 1, "Healthy": 0})
    [group] = server.read_job("web").groups
    assert (group.running, group.starting) == (0, starting)


def test_past_jobs_of_a_server_that_replays_its_log_are_not_believed(server):
    server.put("web")
    server.read()
    server.faults["Dispatched"] = json_reply([], index=1)
    server.faults["/v1/jobs?namespace=*&per_page=1&stale"] = json_reply([], index=1)

    assert server.read() is REPLAYING
