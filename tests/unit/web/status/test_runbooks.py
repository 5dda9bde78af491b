"""The link from a problem to its runbook."""

from dataclasses import replace

import pytest

from nomad_exporter.agents.judge.reasons import VerdictReason
from nomad_exporter.jobs.read.model import SilentAllocations
from nomad_exporter.problems.kinds import Kind
from nomad_exporter.problems.problem import About, Problem
from nomad_exporter.problems.traits import NEVER
from nomad_exporter.web.status.runbooks import NOTICES, runbook_of
from tests.support.html_pages import html_of
from tests.support.node_lists import REGION
from tests.support.pages import NOW, app_state_of, get, handle, store_of
from tests.support.region_jobs import read, service

UNREADY = Problem(kind=Kind.AGENT_NOT_READY, region=REGION, message="", remedy=None)

[ON_SILENT_CLIENT] = read(service(silent_allocations=SilentAllocations(("c2",), (("app", 1),)))).known.not_ok


def test_every_kind_has_a_runbook_that_is_served():
    app_state = app_state_of(store_of())
    html = html_of(app_state, "/runbooks")

    for kind in Kind:
        runbook = runbook_of(UNREADY.as_kind(kind))
        assert f'id="{runbook}"' in html
        assert handle(app_state, get(f"/runbooks?alert={runbook}"), NOW).status_code == 200
        assert (runbook == NOTICES) == (kind.value.wait == NEVER)


@pytest.mark.parametrize(
    ("changes", "runbook"),
    [
        ({"kind": Kind.QUORUM_LOST}, "NomadQuorumLost"),
        ({"kind": Kind.NO_LEADER}, "NomadNoLeader"),
        ({"kind": Kind.NODE_LOST}, "NomadNodeDown"),
        ({"kind": Kind.JOB_UNREAD, "about": About(job=ON_SILENT_CLIENT)}, "NomadAgentNotLive"),
        ({"reason": VerdictReason.RAFT_APPLY_LAG}, "NomadApplyLag"),
        ({"reason": VerdictReason.NO_LEADER}, "NomadLeaderContactLost"),
        ({"reason": VerdictReason.NO_LEADER, "about": About(is_only_client=True)}, "NomadOtherProblem"),
    ],
)
def test_problem_with_several_alerts_gets_the_closest_runbook(changes, runbook):
    assert runbook_of(replace(UNREADY, **changes)) == runbook
