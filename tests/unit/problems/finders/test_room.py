"""The problem of a region without room for the loss of a client."""

from dataclasses import replace

import pytest

from nomad_exporter.drain.room.model import Exemption, LossShortage, Room
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.sources import MEMBERS
from nomad_exporter.problems.finders.room import room_of_job, room_of_namespace
from nomad_exporter.problems.kinds import Kind
from nomad_exporter.problems.problem import Since
from nomad_exporter.problems.record.confirmation import confirm
from tests.support.fleets import after_poll
from tests.support.job_reports import job_key, region_of, service
from tests.support.node_lists import REGION
from tests.support.pages import NOW
from tests.support.situations import problems_of, with_dead

API, DB, WEB = map(job_key, ("api", "db", "web"))

ROOM = Room(
    shortages=[
        LossShortage("id-c1", {DB: 1}, 0, "600 MB of memory"),
        LossShortage("id-c2", {API: 300, WEB: 300}, 500, "600 MHz of CPU"),
    ],
    names={"id-c1": "c1", "id-c2": "c2"},
    judged_at=NOW + -310,
)


def found(room=ROOM, **patterns):
    jobs = region_of(service("db"))
    jobs = replace(jobs, known=replace(jobs.known, **patterns))
    return [problem for problem in problems_of(jobs=[jobs], rooms={REGION: room}) if "ROOM" in problem.kind.name]


def test_one_notice_describes_the_client_with_the_most_jobs():
    [problem] = found()

    assert problem.kind is Kind.NO_ROOM_FOR_LOSS
    assert problem.message == (
        "If c2 is lost, the other clients have no room for 2 jobs together (default/api, default/web need at least "
        "600 MHz of CPU). Other clients whose loss would leave a service short: c1. This was judged 5m ago."
    )
    assert problem.remedy.command == "nomad node status -region=global id-c2"


def test_client_with_a_critical_job_is_the_worst():
    [problem] = found(critical=("default/db",))

    assert problem.details.startswith(
        "if c1 is lost, the other clients have no room for default/db (needs at least 600 MB of memory)."
    )


@pytest.mark.parametrize(
    ("patterns", "kind"),
    [
        ({"critical": ("default/db",)}, Kind.NO_ROOM_FOR_CRITICAL_JOB),
        ({"critical": ("default/api", "default/web")}, Kind.NO_ROOM_FOR_CRITICAL_JOB),
        ({"critical": ("default/api",)}, Kind.NO_ROOM_FOR_LOSS),
        ({"critical": ("default/db",), "muted": ("*/db",)}, Kind.NO_ROOM_FOR_LOSS),
    ],
)
def test_only_a_certain_shortage_of_a_critical_job_has_an_alert(patterns, kind):
    assert [problem.kind for problem in found(**patterns)] == [kind]


@pytest.mark.parametrize(
    ("critical", "outdated_at", "is_confirmed"),
    [(("*/*",), None, True), (("*/*",), NOW + -60, True), (("*/*",), NOW + -200, False), ((), None, False)],
)
def test_shortage_of_a_critical_job_is_confirmed_once_it_was_seen_for_an_hour(critical, outdated_at, is_confirmed):
    [problem] = found(replace(ROOM, outdated_at=outdated_at), critical=critical)

    [decided] = confirm([replace(problem, since=Since(NOW.wall - 3700))], NOW.wall)

    assert decided.is_confirmed is is_confirmed


@pytest.mark.parametrize(
    ("room", "kinds"),
    [
        (Room(judged_at=NOW), []),
        (Room(exemption=Exemption.TOO_SMALL), []),
        (Room(exemption=Exemption.TOO_LARGE), [Kind.ROOM_NOT_JUDGED]),
        (replace(ROOM, failure=Failure(FailureReason.TIMEOUT, "slow")), [Kind.NO_ROOM_FOR_LOSS, Kind.ROOM_NOT_JUDGED]),
    ],
)
def test_region_that_cannot_be_judged_says_so(room, kinds):
    assert [problem.kind for problem in found(room)] == kinds


@pytest.mark.parametrize(("reason", "word"), [(FailureReason.UNAUTHORIZED, "namespaces"), (FailureReason.STATUS, "s1")])
def test_failed_read_names_the_token_or_the_server(reason, word):
    [problem] = found(Room(failure=Failure(reason, "refused"), server="s1"))

    assert word in problem.message


def test_failed_read_hides_no_failed_poll_with_the_same_remedy():
    failure = Failure(FailureReason.STATUS, "HTTP 500")
    fleet = with_dead()
    fleet["s1"] = after_poll(fleet["s1"], MEMBERS, failure)

    problems = problems_of(fleet, jobs=[region_of()], rooms={REGION: Room(failure=failure)})

    assert {Kind.POLL_FAILING, Kind.ROOM_NOT_JUDGED} <= {problem.kind for problem in problems}


@pytest.mark.parametrize(
    ("job", "expected"),
    [(DB, [(Kind.NO_ROOM_FOR_CRITICAL_JOB, "c1")]), (WEB, [(Kind.NO_ROOM_FOR_LOSS, "c2")]), (job_key("other"), [])],
)
def test_narrowed_problem_has_only_the_wanted_shortages(job, expected):
    narrowed = list(room_of_job(found(critical=("default/db",)), REGION, job, NOW))

    assert [(problem.kind, problem.message.split()[1]) for problem in narrowed] == expected
    assert not any("also" in problem.message for problem in narrowed)


@pytest.mark.parametrize(("namespace", "number"), [("default", 1), ("shop", 0)])
def test_namespace_has_the_problem_only_if_one_of_its_jobs_is_short(namespace, number):
    assert len(list(room_of_namespace(found(), namespace, NOW))) == number
