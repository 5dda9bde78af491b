"""The problems of the exporter's own setup. The tests of discovery cover what the status page says about its gaps."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from nomad_exporter.nomad.sources import HEALTH, SELF
from nomad_exporter.nomad.token_excess import LIST_JOBS, MANAGEMENT, Excess
from nomad_exporter.problems.finders.all_problems import find_problems
from nomad_exporter.problems.situation.situation import situation_of_agents
from tests.support.pages import NOW, app_state_of, fleet, recorded
from tests.support.situations import problems_of


@pytest.mark.parametrize(
    ("excess", "message"),
    [
        (LIST_JOBS, "In the cluster default, the token that clients receive may list jobs."),
        (MANAGEMENT, "In the cluster default, the token that clients receive is a management token."),
    ],
)
def test_token_that_may_do_too_much_is_one_notice_with_its_remedy(excess: Excess, message: str) -> None:
    store = fleet("c1", "c2")
    for entry in store.entries():
        store.record(entry.snapshot.agent, recorded(HEALTH, "2.0.5/healthy/c1-client"))
        store.record(entry.snapshot.agent, replace(recorded(SELF, "2.0.5/healthy/c1-client"), token_excess=excess))

    [problem] = find_problems(situation_of_agents(app_state_of(store), store.entries(), NOW))

    assert problem.message.startswith(message)
    assert (problem.state, problem.remedy.advice) == ("notice", excess.remedy)


def test_failed_reload_is_a_warning_of_each_cluster():
    [problem] = problems_of(failed_reloads={"web configuration"})

    assert (problem.kind.label, problem.state, problem.region.cluster) == ("reload_failed", "warning", "default")
    assert problem.message == "The exporter still uses its previous web configuration."
