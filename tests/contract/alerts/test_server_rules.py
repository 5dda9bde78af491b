"""The alerts about servers that run, but are cut off or take no writes."""

from __future__ import annotations

import pytest

from tests.support.rule_cases import STATE, down, flat, healthy, not_ready
from tests.support.rule_tests import START, begun, changed, ended, firing_alerts, problem

MINUTES = START + 10
REGION = 'job="nomad",instance="e1:9441",nomad_cluster="prod",nomad_region="global"'
ALERTS = [
    "NomadApplyLag",
    "NomadQuorumLost",
    "NomadLeaderHangs",
    "NomadLeaderContactLost",
    "NomadNodeDown",
    "NomadPollFailing",
]
USELESS_LEADER = [flat(STATE + ".no_leader", 1), flat(STATE + ".ok", 0)]


def fault(*changes, instance="e1:9441"):
    return changed(healthy(instance, MINUTES), *changes)


def renamed(series, old, new):
    return {key.replace(old, new): values for key, values in series.items()}


def firing(series, folder):
    return {labels["alertname"]: texts for labels, texts in firing_alerts(series, ALERTS, MINUTES - 1, folder)}


@pytest.mark.parametrize("reason", ["leader_contact_lost", "raft_apply_lag"])
def test_useless_leader_is_one_alert_with_the_texts_of_its_problem(tmp_path, reason):
    series = fault(*USELESS_LEADER, *not_ready("s2", reason), *down("1"))
    series[problem(REGION, "leader_hangs", summary="Nobody reaches s1.", remedy="Open it.")] = [(1, MINUTES)]

    [(name, texts)] = firing(series, tmp_path).items()

    assert (name, texts["summary"]) == ("NomadLeaderHangs", "Nobody reaches s1.")
    assert texts["description"].startswith("Open it. First look:")


@pytest.mark.parametrize(("state", "alerts"), [("unknown", ["NomadLeaderHangs"]), ("degraded", [])])
def test_only_an_exporter_that_knows_better_contradicts_a_hanging_leader(tmp_path, state, alerts):
    other = fault(flat(STATE + ".ok", 0), flat(f"{STATE}.{state}", 1), instance="e2:9441")

    assert list(firing(fault(*USELESS_LEADER) | other, tmp_path)) == alerts


@pytest.mark.parametrize(
    ("version", "expected_voters", "is_told"), [("2.0.5", 3, True), ("2.0.5+ent", 3, False), ("2.0.5+ent", 5, True)]
)
def test_server_without_a_vote_is_told_unless_it_is_a_spare(tmp_path, version, expected_voters, is_told):
    series = fault(*not_ready("s2", "leader_contact_lost"), flat("voters_expected", expected_voters))
    series = renamed(renamed(series, "leader_contact_lost", "not_yet_voter"), "2.0.5", version)

    assert list(firing(series, tmp_path)) == ["NomadLeaderContactLost"] * is_told


def test_rebuilt_server_is_one_alert_with_the_texts_of_its_problem(tmp_path):
    series = fault(*not_ready("s2", "leader_contact_lost"), flat("poll_failing.*agent=.s2.*unauthorized", 1))
    series = renamed(series, "unauthorized", "other_agent")
    series = renamed(series, 'cause="leader_contact_lost"', 'cause="not_yet_voter",summary="s2 is new.",remedy="Join."')

    [(name, texts)] = firing(series, tmp_path).items()

    assert (name, texts["summary"]) == ("NomadLeaderContactLost", "Server s2 is new.")
    assert " Join. First look:" in texts["description"]


def test_new_partner_does_not_end_the_alert_about_a_hanging_leader(tmp_path):
    partner = begun(fault(instance="e2:9441"), MINUTES - 2)

    assert list(firing(fault(*USELESS_LEADER) | partner, tmp_path)) == ["NomadLeaderHangs"]


def test_lockout_does_not_end_the_alert_about_a_hanging_leader(tmp_path):
    series = ended(fault(*USELESS_LEADER), START + 4, "has_leader")

    assert list(firing(series, tmp_path)) == ["NomadLeaderHangs"]


@pytest.mark.parametrize(("has_leader", "alerts"), [(0, []), (1, ["NomadQuorumLost"])], ids=["blind", "stalled"])
def test_partner_that_only_sees_a_leader_contradicts_a_blind_exporter(tmp_path, has_leader, alerts):
    lost = fault(flat("failure_tolerance", -1), flat("has_leader", has_leader))
    partner = {key: values for key, values in fault(instance="e2:9441").items() if "failure_tolerance" not in key}

    assert list(firing(lost | partner, tmp_path)) == alerts
