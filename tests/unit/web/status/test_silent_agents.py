"""What the status page says about agents that do not respond, in a simulated cluster that it has discovered."""

from __future__ import annotations

import re

import pytest

from nomad_exporter.agents.judge.reasons import OUTAGE_RECOVERY_GUIDE
from tests.support.clusters import pass_time
from tests.support.discovery import Watcher
from tests.support.fleets import Fleet, behind_firewall
from tests.support.html_pages import rows_of, tiles_of
from tests.support.sentences import JOBS_NOT_MONITORED, SAFE_TO_STOP, WORKS
from tests.support.situations import overview_of, with_dead


def text_of(watcher: Watcher, target: str = "/", accept: str = "*/*") -> str:
    return str(watcher.get(target, accept=accept).body.decode())


def status_of(watcher: Watcher, target: str = "/") -> str:
    """Return the first line of the text, without what it says about jobs."""
    return text_of(watcher, target).splitlines()[0].removeprefix("Status: ").removesuffix(f"; {JOBS_NOT_MONITORED}")


@pytest.mark.ci
def test_headline_names_a_lost_node_also_after_its_client_has_left_the_polls() -> None:
    watcher = Watcher().run()
    watcher.cluster.kill("c2")
    assert status_of(watcher.run(3)) == "warning: Client c2 is lost"

    pass_time(watcher.cluster, 900)

    assert watcher.run(2).names == "s1 s2 s3 c1"
    assert status_of(watcher) == "warning: Client c2 is lost"


@pytest.mark.ci
def test_replaced_client_that_is_still_polled_is_no_fault() -> None:
    watcher = Watcher().run()
    watcher.cluster.kill("c2")
    watcher.run(3).join("c3", "127.0.1.103")
    page = text_of(watcher.run(2), accept="text/html")

    assert status_of(watcher) == f"ok: {WORKS}"
    assert "Clients ✔ 2 of 2 ready Not counted: 1 replaced" in tiles_of(page)
    assert rows_of(page, "Machines")[-1][:2] == ["c2", "– replaced"]
    assert status_of(watcher, "/?agent=c2") == "unknown: c2 is replaced"
    [line] = [line for line in text_of(watcher).splitlines() if line.startswith("CRITICAL c2 ready: unresponsive: ")]
    assert line.endswith("A new node has replaced it.")
    assert watcher.get("/health/live?agent=c2").status_code == 503


@pytest.mark.ci
def test_clients_behind_nat_are_one_group_and_not_dead() -> None:
    watcher = Watcher()
    watcher.cluster.block_http("c1")
    watcher.cluster.block_http("c2")
    page = text_of(watcher.run(3), accept="text/html")

    assert status_of(watcher) == "warning: The exporter cannot reach 2 clients"
    assert page.count("--nomad.discover-filter") == 1
    assert not re.search(r'class="[^"]*\bbad\b', page)
    assert status_of(watcher, "/?role=client").startswith("warning: ")


@pytest.mark.ci
def test_client_that_has_answered_is_unreachable_only_when_its_death_would_have_been_noticed() -> None:
    watcher = Watcher().run()
    watcher.cluster.block_http("c1")
    assert status_of(watcher.run(2)) == "warning: Client c1 does not respond"

    pass_time(watcher.cluster, 360)

    assert status_of(watcher.run()) == "warning: The exporter cannot reach client c1"


@pytest.mark.ci
def test_page_of_a_client_has_only_its_own_node() -> None:
    watcher = Watcher().run()
    watcher.cluster.stop_docker("c1")
    watcher.run(2)

    assert status_of(watcher, "/?agent=c1") == "warning: Client c1 has an unhealthy driver"
    assert status_of(watcher, "/?agent=c2") == "ok: c2 is ready"


def test_dead_server_is_not_offered_as_safe_to_stop() -> None:
    watcher = Watcher().run()
    watcher.cluster.kill("s3.global")
    pass_time(watcher.cluster, 10)
    watcher.poll()
    watcher.poll()

    assert watcher.get("/health/quorum?agent=s3").status_code == 200
    assert f"{SAFE_TO_STOP}: none" in text_of(watcher)
    assert "safe to stop" not in text_of(watcher, accept="text/html")
    assert "<dd>already not responding" in text_of(watcher, "/?agent=s3", accept="text/html")


@pytest.mark.parametrize(
    ("fleet", "expected"),
    [
        pytest.param(with_dead("s2", "s3"), {"s1"}, id="dead"),
        pytest.param(behind_firewall(2, 3), {"s1", "s2", "s3"}, id="out of the exporter's reach"),
    ],
)
def test_only_a_server_that_runs_is_labelled_do_not_stop(fleet: Fleet, expected: set[str]) -> None:
    assert {row.machine.name for row in overview_of(fleet).machine_rows if row.must_keep_running} == expected


@pytest.mark.ci
def test_server_that_autopilot_has_removed_is_named() -> None:
    watcher = Watcher().run()
    watcher.cluster.kill("s3.global")
    watcher.run(4)
    assert status_of(watcher) == f"warning: {overview_of(with_dead('s3')).headline}"
    assert "2 of 2 healthy, 2 needed; not a voter: s3" in text_of(watcher, accept="text/html")

    watcher.cluster.kill("s2.global")

    assert status_of(watcher.run(2)) == f"critical: {overview_of(with_dead('s2', 's3')).headline}"


@pytest.mark.ci
def test_remedy_for_silent_voters_leaves_the_recovery_guide_to_the_runbook() -> None:
    watcher = Watcher().run()
    watcher.cluster.kill("s2.global")
    watcher.cluster.kill("s3.global")
    watcher.run(2)

    page = text_of(watcher, "/", accept="text/html")

    assert OUTAGE_RECOVERY_GUIDE not in page
    assert '<a href="runbooks#NomadQuorumLost">' in page
    for target in ("/runbooks", "/reasons"):
        assert f'<a href="{OUTAGE_RECOVERY_GUIDE}">' in text_of(watcher, target, accept="text/html")
