"""The assertions of the random histories find wrong answers, and apply only where the truth is clear."""

from __future__ import annotations

from tools.drill_nomad.histories.actions import ACTIONS
from tools.drill_nomad.histories.assertions import (
    DEMANDS,
    Answer,
    Garbage,
    Look,
    Record,
    exporters_agree,
    healthy_job_has_no_problem,
    outage_is_not_ok,
    submitted_version_is_ok,
)
from tools.drill_nomad.histories.faults import FAULTS
from tools.drill_nomad.histories.generate import generate
from tools.drill_nomad.histories.shapes import Shape
from tools.drill_nomad.histories.truth import Order, Server, Truth
from tools.drill_nomad.reports import Report

YES = Answer(True, Report("running", "ok"))
NO = Answer(False, Report("checks_failing", "down"))

SERVICE = Shape("service")
ORDER = Order(version=2, release=1, counts={"web": 1, "db": 1})
WEB = Server("web", 1, "a")
DB = Server("db", 1, "b")


def truth(at: float, *servers: Server, order: Order = ORDER) -> Truth:
    return Truth(at, order, frozenset(servers))


def seen(answer: Answer, at: float, *truths: Truth) -> Record:
    return Record(SERVICE, truths, [Look(at, answer)])


def test_yes_is_wrong_after_one_group_has_served_nobody_for_a_minute() -> None:
    truths = truth(0, WEB, DB), truth(10, DB), truth(30, DB, order=ORDER._replace(version=3))

    assert outage_is_not_ok(seen(YES, 69, *truths)) is None
    assert outage_is_not_ok(seen(YES, 70, *truths)) is False
    assert outage_is_not_ok(seen(NO, 70, *truths)) is True
    assert outage_is_not_ok(Record(SERVICE, truths, [Look(70, NO, fresh=YES)])) is False


def test_outage_excludes_other_groups_and_the_time_of_a_stop() -> None:
    assert outage_is_not_ok(seen(YES, 70, truth(0, WEB), truth(40, DB))) is None
    assert outage_is_not_ok(seen(YES, 70, truth(0, order=ORDER._replace(counts={})), truth(40))) is None


def test_no_or_a_problem_is_wrong_after_five_healthy_minutes() -> None:
    healthy = truth(0, WEB, DB)

    assert healthy_job_has_no_problem(seen(NO, 329, healthy)) is None
    assert healthy_job_has_no_problem(seen(NO, 330, healthy)) is False
    assert healthy_job_has_no_problem(seen(YES._replace(problems=("job_down",)), 330, healthy)) is False
    assert healthy_job_has_no_problem(seen(YES, 330, healthy)) is True


def test_job_is_not_healthy_with_an_old_release_or_a_missing_allocation() -> None:
    assert healthy_job_has_no_problem(seen(NO, 400, truth(0, WEB._replace(release=0), DB))) is None
    assert healthy_job_has_no_problem(seen(NO, 400, truth(0, DB))) is None


def test_rolled_back_is_wrong_soon_after_the_submitted_version_serves_in_full() -> None:
    rolled_back = Answer(True, Report("rolled_back", "ok"))

    def judge(answer: Answer, at: float = 75, **order):
        return submitted_version_is_ok(seen(answer, at, truth(0, WEB, DB, order=ORDER._replace(**order))))

    assert judge(YES) is True
    assert judge(NO) is False
    assert judge(rolled_back) is False
    assert judge(rolled_back, at=74) is None
    assert judge(rolled_back, is_rollback=True) is None
    assert judge(NO, unwanted=frozenset({WEB.allocation})) is None


def test_system_job_serves_in_full_if_it_serves_on_each_client_that_suits_it() -> None:
    order = ORDER._replace(counts={"web": 1}, clients=frozenset({"c1", "c2"}))

    def is_fulfilled_on(*clients: str):
        return truth(0, *(WEB._replace(client=client) for client in clients), order=order).fulfils(order)

    assert is_fulfilled_on("c1", "c2")
    assert is_fulfilled_on("c1", "c2", "unfit")
    assert not is_fulfilled_on("c1", "unfit")


def test_rollback_excuses_no_other_problem_and_no_later_version() -> None:
    def excuse_for(*problems: str, is_rollback: bool = True):
        healthy = truth(0, WEB, DB, order=ORDER._replace(is_rollback=is_rollback))
        return DEMANDS.find_excuse(healthy_job_has_no_problem, seen(YES._replace(problems=problems), 400, healthy))

    assert excuse_for("job_rolled_back")
    assert not excuse_for("job_rolled_back", "job_down")
    assert not excuse_for("job_rolled_back", is_rollback=False)


def test_garbage_collection_excuses_only_a_running_exporter_that_knows_more() -> None:
    def excuse_for(running: Answer, fresh: Answer, *collected: Garbage):
        return DEMANDS.find_excuse(exporters_agree, Record(SERVICE, [truth(0)], [Look(50, running, fresh)], collected))

    assert excuse_for(NO, YES, Garbage.ALLOCATION)
    assert not excuse_for(YES, NO, Garbage.ALLOCATION)
    assert not excuse_for(NO, YES)


def test_exporters_may_differ_only_for_a_while() -> None:
    def agree(first: Look):
        return exporters_agree(Record(SERVICE, [truth(0)], [first, Look(25, NO, YES), Look(50, NO, YES)]))

    assert agree(Look(0, NO, YES)) is False
    assert agree(Look(0, NO, NO)) is True
    assert agree(Look(1, NO, YES)) is None
    assert agree(Look(0, YES, YES)) is None
    assert agree(Look(0, NO, None)) is None


def test_histories_are_repeatable_and_use_every_action_and_fault() -> None:
    histories = [generate(number, (1, 11)) for number in range(300)]
    words = {word for history in histories for step in history.steps for word in step.command.split()}

    assert generate(7, (1, 11)) == histories[7]
    assert {word for word in words if not word.isdigit()} == {*ACTIONS, *FAULTS}
