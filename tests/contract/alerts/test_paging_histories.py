"""The promises about pages hold in a fixed set of histories. ``make simulate ARGS=--alerts`` searches further."""

from __future__ import annotations

import pytest

from tests.simulation.history import History, Step
from tests.simulation.paging import play
from tests.simulation.paging.actions import ON_ALL, ON_SERVER
from tests.simulation.paging.generate import CHANGES, LONG_WAIT, THEMES, generate
from tests.simulation.paging.play import PagingPlay
from tests.support.rule_tests import for_tests
from tools.rules import RULES

pytestmark = [
    pytest.mark.slow,
    pytest.mark.no_cover,  # Coverage does not follow greenlets.
]

REBOOT = History(layout="one agent", steps=(Step("reboot_without_nomad", wait=600),))

REGRESSIONS = {
    "wrong address of the only agent": History(
        layout="one agent", steps=(Step("break_address", wait=400), Step("correct_address"))
    ),
    "outage behind a tunnel": History(layout="tunnel", steps=(Step("kill_all", wait=400),)),
}
"""Histories that once broke a promise."""

RARE_REGRESSIONS = {
    "new name while a server is dead": History(steps=(Step("kill", "s2", wait=250), Step("rename_cluster", wait=130))),
    "lost exporter whose instance is in a second scrape job": History(
        layout="shared instance", steps=(Step("crash_exporters", wait=700),)
    ),
    "lost exporter after a new cluster": History(
        steps=(Step("add_cluster", wait=400), Step("lose_exporters", wait=700))
    ),
    "new names for the agents of sidecars, and then for their cluster": History(
        layout="sidecars", steps=(Step("rename_agents", wait=400), Step("rename_cluster_in_place", wait=400))
    ),
    "name that is corrected at once": History(steps=(Step("rename_cluster"), Step("rename_cluster"))),
    "new name in an outage": History(
        servers=5,
        steps=(Step("kill_majority", wait=130), Step("roll_pods", wait=400), Step("rename_cluster", wait=400)),
    ),
    "listed servers that stay dead for hours after a new Pod": History(
        steps=(Step("kill_all", wait=130), Step("roll_pods", wait=LONG_WAIT))
    ),
    "discovered servers that stay dead for hours after a new Pod": History(
        layout="server seed", steps=(Step("kill_all", wait=130), Step("roll_pods", wait=LONG_WAIT))
    ),
}

CASES = [
    pytest.param(REBOOT, id="reboot after which Nomad does not start"),
    *(pytest.param(history, id=name, marks=pytest.mark.ci) for name, history in REGRESSIONS.items()),
    *(pytest.param(history, id=name, marks=pytest.mark.full) for name, history in RARE_REGRESSIONS.items()),
    *(pytest.param(generate(number), id=f"random {number}", marks=pytest.mark.full) for number in range(1, 10)),
]


def test_every_action_is_generated():
    assert {action for theme in (CHANGES, *THEMES) for action in theme} == ON_ALL.keys() | ON_SERVER.keys()


@pytest.mark.ci
@pytest.mark.parametrize("history", CASES)
def test_promises_hold(history):
    violation = PagingPlay(history).run().violation

    assert violation is None


@pytest.mark.ci
def test_rules_that_miss_an_outage_break_a_promise(monkeypatch):
    forgetful = RULES.read_text().replace('alert="NomadQuorumLost"', 'alert="None"')
    monkeypatch.setattr(play, "shipped_rules", lambda _: [for_tests(forgetful)])

    violation = PagingPlay(REBOOT).run().violation

    assert violation.invariant == "outage without a page"
