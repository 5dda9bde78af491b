"""A running exporter and ``check jobs`` agree in a fixed set of histories. ``make simulate`` searches further."""

from __future__ import annotations

import pytest

from nomad_exporter.jobs.read import fact_kinds
from tests.simulation.agreement.actions import ON_CLIENT, ON_JOBS
from tests.simulation.agreement.generate import THEMES, generate
from tests.simulation.agreement.play import JobsPlay
from tests.simulation.history import History, Step
from tests.support.profiles import share

pytestmark = pytest.mark.slow  # Hours of simulated time.

GENERATED = 24
"""How many of the random histories are played, from the first one on."""

FURTHER = range(6, GENERATED)

PROMOTED_FIX = History(
    clients=1,
    steps=(Step("scale-to-one"), Step("crash-all"), Step("fix-with-canary", wait=70), Step("promote-fix")),
)
"""The promotion moves no index of the list of jobs."""

REGRESSIONS = {
    "promoted canary beside a failed allocation": PROMOTED_FIX,
    "failed deployment that a restore undoes": History(
        clients=1, steps=(Step("deploy-unhealthy", wait=130), Step("restore-snapshot"))
    ),
    "older deployment that a restore brings back": History(
        clients=1,
        steps=(
            Step("deploy-and-revert"),
            Step("save-snapshot"),
            Step("deploy-unhealthy", wait=70),
            Step("restore-snapshot"),
        ),
    ),
    "failed run that a restore undoes": History(
        clients=1, steps=(Step("dispatch-failing", wait=35), Step("restore-snapshot"))
    ),
    "restore that a new run follows before the next read": History(
        clients=1, steps=(Step("dispatch-failing", wait=35), Step("restore-snapshot"), Step("dispatch-hanging"))
    ),
    "recount after all runs were collected": History(
        clients=1, steps=(Step("wait", wait=35), Step("collect-garbage"), Step("recount"))
    ),
    "system job that has failed on a drained client": History(
        clients=2, steps=(Step("fail-on-node"), Step("drain", "c2"))
    ),
    "system job with one client lost and one drained": History(
        clients=2, steps=(Step("kill", "c1", wait=20), Step("drain", "c2"))
    ),
    "checks that fail, and pass after a restore": History(
        clients=1, steps=(Step("wait", wait=70), Step("fail-checks", wait=70), Step("restore-snapshot"))
    ),
    "run that hangs after its predecessors were collected": History(
        steps=(Step("fail-runs", wait=2), Step("loop-runs", wait=130), Step("collect-garbage", wait=130))
    ),
    "checks that fail just after a crash": History(steps=(Step("crash-one"), Step("fail-checks"))),
    "loop whose failed allocations are collected": History(
        clients=1, steps=(Step("crash-loop", wait=20), Step("heal", wait=45), Step("collect-garbage"))
    ),
}
"""Histories that once broke the agreement, or in which a cached or remembered fact is disproved."""


def test_every_action_is_generated() -> None:
    assert {action for theme in THEMES for action in theme} == ON_JOBS.keys() | ON_CLIENT.keys()


@pytest.mark.ci
@pytest.mark.parametrize("name", REGRESSIONS)
def test_readers_agree_in_a_known_history(name: str) -> None:
    if violation := JobsPlay(REGRESSIONS[name]).run().violation:
        raise violation


@pytest.mark.ci
@pytest.mark.parametrize("number", share(range(GENERATED), full=FURTHER))
def test_readers_agree_in_a_random_history(number: int) -> None:
    if violation := JobsPlay(generate(number)).run().violation:
        violation.add_note(f"To shrink it and to see the findings: make simulate REPLAY={number} ARGS=--jobs")
        raise violation


@pytest.mark.ci
def test_cache_that_trusts_the_indexes_breaks_the_agreement(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(fact_kinds, "_is_scale_unsettled", lambda *_: False)

    violation = JobsPlay(PROMOTED_FIX).run().violation

    assert violation is not None
    assert violation.invariant == "no agreement about shop/payments"
