"""The list of problems on the status page: its groups, their order and their limits."""

from __future__ import annotations

from dataclasses import replace

import pytest

from nomad_exporter.output.reports.remedy import Remedy
from nomad_exporter.problems.kinds import Kind
from nomad_exporter.problems.situation.region_nodes import NodesGap
from nomad_exporter.problems.traits import NEVER, ProblemState
from nomad_exporter.web.status.problem_groups import MAX_ALL_PROBLEMS, MAX_PROBLEMS, arrange
from tests.support.node_lists import REGION, down, judged
from tests.support.pages import NOW
from tests.support.region_jobs import given_up, read
from tests.support.situations import overview_of, problems_of, with_dead


def test_cause_has_the_place_of_its_worst_effect_and_hides_no_effect():
    [dead] = problems_of(with_dead("c1"))
    [broken] = problems_of(jobs=[read(given_up())])
    problems = [replace(broken, cause=dead), replace(broken, name="shop/other"), dead]

    groups = arrange(problems, NOW, has_several_regions=False).groups

    assert [(group.depth, group.rows[0].name) for group in groups] == [(0, "c1"), (1, broken.name), (0, "shop/other")]


def test_outage_comes_first_with_its_effects_although_it_has_a_cause():
    overview = overview_of(with_dead("s2", "s3"), nodes={REGION: NodesGap()}, jobs=[read(given_up())])

    groups = [(group.depth, group.state, [row.name for row in group.rows]) for group in overview.problems.groups]
    assert groups == [
        (0, "critical", ["default/global"]),
        (1, "warning", ["s1"]),
        (1, "unknown", ["default/global"]),
        (0, "critical", ["shop/payments"]),
        (0, "warning", ["s2", "s3"]),
    ]
    assert overview.headline.cause == "s2, s3 do not respond"


def test_effects_are_folded_under_their_cause_unless_they_are_grave():
    [outage, _] = overview_of(with_dead("s2", "s3"), nodes={REGION: NodesGap()}).problems.incidents
    [dead_server] = overview_of(with_dead("s3")).problems.incidents
    [dead] = problems_of(with_dead("c1"))
    [broken] = problems_of(jobs=[read(given_up())])
    [dead_client] = arrange([replace(broken, cause=dead), dead], NOW, has_several_regions=False).incidents

    assert [effect.is_grave for effect in outage.effects] == [False, False]
    assert [effect.is_grave for effect in dead_server.effects] == [True]
    assert [effect.is_grave for effect in dead_client.effects] == [True]
    assert (dead_client.cause.tone, dead_client.tone) == ("warn", "bad")


def test_effect_is_listed_only_under_the_faults_of_its_own_region():
    dead, weak = sorted(problems_of(with_dead("s3")), key=lambda problem: not problem.name)
    elsewhere = [replace(dead, region=REGION._replace(name=name)) for name in ("north", "west")]

    incidents = arrange([weak, dead, *elsewhere], NOW, has_several_regions=True).incidents

    assert [([row.name for row in each.cause.rows], len(each.effects)) for each in incidents] == [
        (["s3 in default/global"], 1),
        (["s3 in default/north", "s3 in default/west"], 0),
    ]


def test_problems_share_their_advice_and_keep_their_commands():
    problems = problems_of(nodes={REGION: judged(down("a"), down("b"))})

    [group] = arrange(problems, NOW, has_several_regions=False).groups
    assert group.advice == problems[0].remedy.advice
    assert [row.command for row in group.rows] == [problem.remedy.command for problem in problems]


def test_advice_names_a_job_only_if_its_group_has_no_other():
    problems = problems_of(nodes={REGION: judged(down("a"), down("b"))})
    problems = [replace(each, remedy=Remedy("Retry JOB.", job_arguments=each.name)) for each in problems]

    [alone] = arrange(problems[:1], NOW, has_several_regions=False).groups
    [shared] = arrange(problems, NOW, has_several_regions=False).groups
    assert (alone.advice, shared.advice) == ("Retry a.", "Retry JOB.")


def test_page_promises_no_alert_for_a_problem_that_raises_none():
    [dead] = problems_of(with_dead("c1"))
    problems = [
        dead,
        replace(dead, kind=Kind.AGENT_SILENT, own_state=ProblemState.CRITICAL),
        replace(dead, about=dead.about._replace(is_muted=True)),
        replace(dead, own_wait=NEVER),
        replace(dead, own_state=ProblemState.NOTICE),
    ]

    groups = arrange(problems, NOW, has_several_regions=False).groups
    assert [group.alerting for group in groups] == ["", "pages on-call", "muted", "no alert", ""]


@pytest.mark.parametrize("kind", [Kind.CLIENT_SILENT, Kind.SERVERS_CONFLICT])
def test_critical_state_promises_a_page_only_if_its_alert_is_critical(kind):
    [dead] = problems_of(with_dead("c1"))
    problem = replace(dead, kind=kind, own_state=ProblemState.CRITICAL)

    [quiet] = arrange([problem], NOW, has_several_regions=False).groups
    [paging] = arrange([problem], NOW, has_several_regions=False, paging={problem.key}).groups

    assert (quiet.alerting, paging.alerting) == ("does not page", "pages on-call")


def test_effect_does_not_repeat_the_remedy_of_its_cause():
    [cause] = problems_of(nodes={REGION: judged(down("a"))})
    effects = [replace(cause, cause=cause), replace(cause, cause=cause, remedy=Remedy("Other advice.", "other"))]

    groups = arrange([cause, *effects], NOW, has_several_regions=False).groups
    assert [group.advice for group in groups] == [cause.remedy.advice, "", "Other advice."]
    assert [group.rows[0].command for group in groups] == [cause.remedy.command, "", "other"]


@pytest.mark.parametrize(("has_all_rows", "limit"), [(False, MAX_PROBLEMS), (True, MAX_ALL_PROBLEMS)])
def test_rows_and_groups_are_limited_and_the_rest_is_counted(has_all_rows, limit):
    [one] = problems_of(with_dead("c1"))
    alike = [replace(one, name=f"c{number}") for number in range(600)]
    different = [replace(one, remedy=Remedy(f"Advice {number}.")) for number in range(600)]

    other_kind = replace(one, kind=Kind.POLL_FAILING)

    listed = arrange([*alike, *different, other_kind], NOW, has_several_regions=False, has_all_rows=has_all_rows)

    assert (len(listed.groups[0].rows), listed.groups[0].omitted) == (limit, 600 - limit)
    assert (len(listed.groups), listed.omitted) == (limit + 1, 601 - limit)
