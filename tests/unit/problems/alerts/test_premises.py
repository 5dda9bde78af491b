"""Which alerts a partner may refute, and what an exporter refutes itself."""

from nomad_exporter.problems.alerts.lifecycle import as_stalled
from nomad_exporter.problems.alerts.premises import RECOVERY_SECONDS
from nomad_exporter.problems.kinds import REBOOT
from tests.support.fleets import cluster, dead
from tests.support.situations import situation_of
from tests.unit.problems.alerts.runs import HEALTHY, ONE_DEAD, STEP, TWO_DEAD, settled

NO_LEADER = "no leader in global"
RECENTLY_NO_LEADER = f"recently {NO_LEADER}"


def premises(run):
    return {labels["alert"]: labels.get("premise") for labels in map(dict, run.alerts.due)}


def test_leader_refutes_an_outage_of_its_region_and_of_the_unknown_region():
    assert {NO_LEADER, "no leader in unknown"} <= settled().refuted


def test_exporter_refutes_through_an_election_but_not_until_its_own_alert_begins():
    run = settled().see(TWO_DEAD, STEP)

    assert NO_LEADER in run.refuted
    assert (NO_LEADER in run.see(TWO_DEAD, STEP).refuted, run.due) == (False, {})
    assert premises(run.see(TWO_DEAD, STEP)) == {"NomadQuorumLost": NO_LEADER}


def test_alert_about_a_dead_server_has_a_premise_only_while_no_leader_is_seen():
    run = settled().see(ONE_DEAD, REBOOT + STEP)

    assert premises(run)["NomadAgentNotLive"] is None
    assert premises(run.see(TWO_DEAD, 2 * STEP))["NomadAgentNotLive"] == NO_LEADER
    assert not run.alerts.ended


def test_exporter_that_sees_a_leader_again_refutes_a_blind_partner_but_not_its_own_alert():
    run = settled().see(TWO_DEAD, 4 * STEP).see(HEALTHY, STEP)

    assert premises(run) == {"NomadQuorumLost": RECENTLY_NO_LEADER}
    assert run.refuted & {NO_LEADER, RECENTLY_NO_LEADER} == {NO_LEADER}
    assert RECENTLY_NO_LEADER in run.see(HEALTHY, 6 * STEP).refuted


def test_exporter_that_loses_the_leader_still_refutes_what_a_partner_says_about_the_time_before():
    assert settled().see(TWO_DEAD, 4 * STEP).refuted & {NO_LEADER, RECENTLY_NO_LEADER} == {RECENTLY_NO_LEADER}


def test_exporter_that_has_never_seen_a_leader_refutes_nothing_about_it():
    assert settled(TWO_DEAD).refuted & {NO_LEADER, RECENTLY_NO_LEADER} == set()


def test_server_that_stays_dead_after_an_outage_is_not_judged_while_a_partner_can_refute_it():
    run = settled().see(TWO_DEAD, REBOOT + STEP).see(ONE_DEAD, RECOVERY_SECONDS - STEP)

    assert (premises(run), "NomadAgentNotLive" in run.judged) == ({"NomadAgentNotLive": RECENTLY_NO_LEADER}, False)
    run.see(ONE_DEAD, STEP)
    assert (premises(run), "NomadAgentNotLive" in run.judged) == ({"NomadAgentNotLive": None}, True)


def test_no_partner_refutes_what_an_exporter_says_about_its_only_agent():
    [server] = cluster(3, monitor=[1]).values()

    run = settled(situation_of({"s1": server})).see(situation_of({"s1": dead(server)}), REBOOT + STEP)

    assert premises(run)["NomadAgentNotLive"] is None


def test_stalled_exporter_refutes_nothing_and_says_that_it_cannot_alert():
    stalled = as_stalled(settled(HEALTHY).alerts)

    assert (any(stalled.refuted.values()), stalled.watched) == (False, {"default": 0})
