"""The failed polls of many agents, as a report names them."""

from __future__ import annotations

from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.cli.check.failures import find_failures
from nomad_exporter.nomad.failures import Failure, FailureReason
from nomad_exporter.nomad.sources import HEALTH
from tests.support.answers import REFUSED, agent
from tests.support.fleets import after_poll


def unresolved(number: int) -> Failure:
    return Failure(FailureReason.DNS, f"unknown host a{number}")


def failed(*failures: Failure) -> list[Snapshot]:
    return [
        after_poll(Snapshot(agent(f"a{number}")), HEALTH, failure) for number, failure in enumerate(failures, start=1)
    ]


def test_agents_are_named_by_their_failure_unless_it_is_known() -> None:
    found = find_failures(failed(REFUSED, unresolved(2), REFUSED))

    assert found.describe() == "a1, a3 (connection refused), a2 (dns: unknown host a2)"
    assert found.describe(omit=REFUSED) == "a2 (dns: unknown host a2)"


def test_only_the_first_failures_are_named() -> None:
    found = find_failures(failed(*map(unresolved, range(1, 1000))))

    assert found.describe().endswith("a5 (dns: unknown host a5), …")


def test_one_failure_of_each_kind_is_kept() -> None:
    assert find_failures(failed(unresolved(1), REFUSED, unresolved(3), REFUSED)).kinds == [unresolved(1), REFUSED]
