"""The texts that the exporter serves for its alerts."""

import re
import shlex
from dataclasses import replace
from string import Formatter

import pytest
from msgspec import structs

from nomad_exporter.agents.history import History, Transition
from nomad_exporter.nomad.agent import RegionKey
from nomad_exporter.problems.alerts.rows.other_problems import OTHER_PROBLEM
from nomad_exporter.problems.alerts.table import ALERTS
from nomad_exporter.problems.kinds import REBOOT, Kind
from nomad_exporter.problems.problem import About
from tests.support.fleets import AT, rpc
from tests.support.situations import situation_of, with_dead
from tests.unit.problems.alerts.runs import HEALTHY, ONE_DEAD, STEP, TWO_DEAD, Run, problem, settled


def test_every_placeholder_is_a_fact():
    for row in (*ALERTS, OTHER_PROBLEM):
        texts = (row.texts.summary, row.texts.description, row.texts.ended)
        placeholders = {name for text in texts for _, name, _, _ in Formatter().parse(text) if name}

        assert [name for name in placeholders if not isinstance(getattr(row.texts.facts, name, None), property)] == []


def test_texts_follow_the_fault_while_the_labels_stay():
    run = settled().see(ONE_DEAD, REBOOT + STEP)
    due = run.alerts.due.keys()

    assert run.texts_of("NomadAgentNotLive").summary.startswith("Server s3 does not respond in default/global")
    run.see(HEALTHY, STEP)
    assert run.texts_of("NomadAgentNotLive").summary == "Ended: s3 does not respond."
    assert run.alerts.due.keys() == due


def test_new_exporter_words_an_old_fault_while_it_waits_because_prometheus_may_hold_its_alert():
    [held] = settled().see(ONE_DEAD, REBOOT + STEP).values_of("id", "NomadAgentNotLive")

    run = Run().see(ONE_DEAD, STEP)

    assert run.due == {}
    assert "s3 does not respond" in run.alerts.texts[held].summary


def test_outage_of_servers_that_have_moved_has_the_remedy_of_its_problem():
    [state] = TWO_DEAD.clusters
    voter = next(iter(state.quorum.lost))
    moved = replace(state, quorums=(replace(state.quorum, moved={voter: rpc(11)}),))

    run = Run().see(replace(TWO_DEAD, clusters=[moved]), 120)

    [quorum_lost] = run.values_of("id", "NomadQuorumLost")
    [no_leader] = [each for each, texts in run.alerts.texts.items() if "has no leader" in texts.summary]
    for alert_id in (quorum_lost, no_leader):
        summary, description, _ = run.alerts.texts[alert_id]
        assert "Raft still has the old addresses of servers that have moved" in description
        assert "Not responding: s2.global, s3.global. " in f"{summary} {description}"


def flapping_run(kind):
    """Return an exporter for which only s3 has reported four transitions of this kind."""
    fleet = with_dead()
    fleet["s3"] = structs.replace(fleet["s3"], history=History().with_transitions([(kind, ())] * 4, AT))
    return settled().see(situation_of(fleet), 150)


def test_server_that_keeps_losing_the_leader_is_named_until_the_all_clear():
    run = flapping_run(Transition.LEADER_LOSSES)

    summary, description, _ = run.texts_of("NomadLeaderFlapping")
    assert summary == (
        "Server s3 keeps losing contact with the leader of default/global. "
        "s3 lost the leader at least 4 times in half an hour, but there was no election."
    )
    assert description.startswith("Check the network link between s3 and the leader")
    run.see(HEALTHY, STEP)
    assert run.texts_of("NomadLeaderFlapping").summary.startswith("Ended: server s3 keeps losing contact")


def test_repeated_elections_have_other_texts_than_lost_contact_but_the_same_labels():
    run = flapping_run(Transition.LEADER_CHANGES)

    summary, description, _ = run.texts_of("NomadLeaderFlapping")
    assert summary == (
        "Cluster default/global keeps changing its leader. "
        "The leader has changed or was lost at least 4 times in half an hour."
    )
    assert description.endswith("then the disk and the CPU of the leader.")
    assert run.alerts.due.keys() == flapping_run(Transition.LEADER_LOSSES).alerts.due.keys()


def failed_server(region, member):
    failed = replace(problem(Kind.SERVERS_FAILED, about=About(missing=(member,))), region=RegionKey("default", region))
    return settled().see_twice(HEALTHY, 600, failed).texts_of("NomadServerFailed")


def test_any_name_stays_text_in_a_command():
    region = "it's $HOME"
    member = "-{0} $(id)"

    command = re.findall("`(.*?)`", failed_server(region, member).description)[-1]

    assert shlex.split(command)[-3:] == [f"-region={region}", "--", member]


@pytest.mark.parametrize(
    ("region", "place", "option"),
    [("west", "default/west", " -region=west"), ("default", "default", " -region=default"), ("unknown", "default", "")],
)
def test_texts_name_a_region_only_if_that_helps(region, place, option):
    summary, description, _ = failed_server(region, "s4")

    assert summary.startswith(f"Other servers of {place} report")
    assert f"`nomad server members{option}`" in description
