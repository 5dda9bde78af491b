"""A check that waits: when it ends, and with which state."""

from __future__ import annotations

import pytest

from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.cli.check.reports import check
from nomad_exporter.cli.check.result import CommandResult
from nomad_exporter.cli.check.run import wait
from nomad_exporter.nomad.models import Check, Role
from nomad_exporter.output.reports.report import CheckState
from tests.support.answers import REFUSED, FakeClock, health
from tests.support.fleets import AT
from tests.unit.cli.check.once import DENIED, EXPIRED, ONCE, TIMED_OUT, UNRESOLVED, UNTRUSTED, failed, server

NO_LEADER = health({Role.SERVER: Check(ok=False, message="No cluster leader")})

OK, DEAD, REJECTED = [server(1)], [failed(1, REFUSED)], [failed(1, DENIED)]


class Checks:
    """Checks of ``ready`` with a fleet for each attempt, the last one for all others; each takes ``takes`` seconds."""

    def __init__(self, *fleets: list[Snapshot], takes: float = 0.0) -> None:
        self.fleets, self.takes = list(fleets), takes
        self.clock = FakeClock()
        self.limits: list[float] = []

    def __call__(self, limit: float) -> CommandResult:
        self.limits.append(limit)
        self.clock.advance(self.takes)
        return check("ready", self.fleets.pop(0) if len(self.fleets) > 1 else self.fleets[0], [], AT, ONCE)

    def wait(self, seconds: float) -> tuple[CheckState, float]:
        """Return the state at the end, and the seconds until then."""
        began = self.clock()
        result = wait(self, self.clock, self.clock.advance, seconds)
        return result.state, self.clock().since(began)


def test_yes_ends_the_wait_at_once() -> None:
    assert Checks(OK).wait(60.0) == (CheckState.OK, 0.0)


def test_check_is_repeated_each_second_until_yes() -> None:
    check = Checks(DEAD, DEAD, OK, takes=0.25)

    assert check.wait(60.0) == (CheckState.OK, 2.25)


def test_end_of_the_time_returns_the_last_state() -> None:
    state, seconds = Checks(DEAD).wait(60.0)

    assert state is CheckState.CRITICAL
    assert 58.0 <= seconds <= 60.0


def test_attempts_do_not_overrun_the_time() -> None:
    check = Checks(DEAD, takes=4.0)

    assert check.wait(10.0) == (CheckState.CRITICAL, 12.0)
    assert check.limits == [10.0, 6.0, 2.0]


def test_first_attempt_has_a_second_however_short_the_wait() -> None:
    check = Checks(DEAD)
    check.wait(0.01)

    assert check.limits == [1.0]


@pytest.mark.parametrize(
    "fleet",
    [
        pytest.param(REJECTED, id="token"),
        pytest.param([failed(1, UNTRUSTED)], id="certificate"),
        pytest.param([failed(1, UNRESOLVED)], id="name"),
        pytest.param([server(1, agent_self=DENIED)], id="token-while-healthy"),
        pytest.param([*OK, failed(2, DENIED)], id="token-of-one-agent"),
    ],
)
def test_fault_of_the_exporter_ends_the_wait_after_30_seconds(fleet: list[Snapshot]) -> None:
    assert Checks(fleet).wait(240.0) == (CheckState.UNKNOWN, 30.0)


@pytest.mark.ci
@pytest.mark.parametrize(
    "fleet",
    [
        pytest.param(DEAD, id="refused"),
        pytest.param([failed(1, TIMED_OUT)], id="timeout"),
        pytest.param([failed(1, EXPIRED)], id="expired-certificate-of-the-agent"),
        pytest.param([server(1, health=NO_LEADER)], id="no-leader"),
        pytest.param([server(1, health=NO_LEADER, agent_self=DENIED)], id="no-leader-and-token"),
        pytest.param([*REJECTED, failed(2, REFUSED)], id="token-of-one-agent-and-another-is-dead"),
    ],
)
def test_other_problems_are_waited_for(fleet: list[Snapshot]) -> None:
    state, seconds = Checks(fleet).wait(240.0)

    assert state is CheckState.CRITICAL
    assert seconds >= 238.0


def test_seconds_of_rejection_count_without_interruption() -> None:
    check = Checks(*[REJECTED] * 20, DEAD, *[REJECTED] * 20, OK)

    assert check.wait(240.0) == (CheckState.OK, 41.0)
