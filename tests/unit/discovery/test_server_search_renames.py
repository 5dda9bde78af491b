"""A server is its Raft ID: a new name replaces the old name, but a second machine replaces nothing."""

from __future__ import annotations

import json
from dataclasses import replace

import pytest

from nomad_exporter.discovery.inventory import Server
from nomad_exporter.discovery.server_search import find_old_names
from nomad_exporter.nomad.agent import Address, Agent
from nomad_exporter.nomad.sources import Reply
from nomad_exporter.problems.kinds import Kind
from tests.support.clusters import calm_cluster, elected_cluster, server_setups
from tests.support.discovery import Watcher
from tests.support.fleets import member
from tests.support.profiles import share


def rename(watcher, old, old_status=""):
    """Call a server ``new`` in all answers. With ``old_status``, gossip also keeps the old name, as in Nomad."""

    def tamper(path, reply):
        text = reply.body.decode().replace(f'"{old}.global"', '"new.global"').replace(f'"{old}"', '"new"')
        if path != "/v1/agent/members" or not old_status:
            return replace(reply, body=text.encode())
        members = json.loads(text)["Members"]
        [renamed] = [each for each in members if each["Name"] == "new.global"]
        members.append(renamed | {"Name": f"{old}.global", "Status": old_status})
        return Reply(200, json.dumps({"Members": members}).encode())

    watcher.tamper = tamper
    return watcher


def silent(watcher):
    return [problem.name for problem in watcher.faults() if problem.kind is Kind.AGENT_SILENT]


@pytest.mark.parametrize(
    ("old", "new", "known", "answering", "is_replaced"),
    [
        pytest.param(member(1), member(1), "old", "new", True, id="old name is still alive"),
        pytest.param(member(1, "failed"), member(2, id="id-1"), "old", "", True, id="new address"),
        pytest.param(member(1, "left"), member(1, "left"), "new", "", True, id="dies after the rename"),
        pytest.param(member(1, "left"), member(1, "failed"), "", "", True, id="died before the exporter started"),
        pytest.param(member(1), member(1), "", "", False, id="nothing tells the names apart"),
        pytest.param(member(1, "failed"), member(1, id="id-2"), "old", "new", False, id="another ID has the address"),
        pytest.param(member(1, "failed", id=""), member(1, id=""), "old", "new", False, id="no IDs"),
        pytest.param(member(1), member(2, id="id-1"), "old", "old new", False, id="clone"),
        pytest.param(member(1), member(2, id="id-1"), "old", "new", False, id="clone out of reach"),
        pytest.param(member(1, "left"), member(2, id="id-1"), "old", "old new", False, id="clone that is cut off"),
    ],
)
def test_name_is_replaced_only_by_the_same_server(old, new, known, answering, is_replaced):
    servers = [Server(replace(old, name="old"), None), Server(replace(new, name="new"), None)]

    old_names = find_old_names(servers, known.split(), lambda server: server.member.name in answering.split())

    assert old_names == ({"old"} if is_replaced else set())


@pytest.mark.parametrize("first_to_notice", [Watcher.poll, Watcher.discover])
def test_only_server_and_its_client_go_on_under_the_new_name(first_to_notice):
    both = replace(server_setups(1)[0], client=True)
    watcher = rename(Watcher(cluster=elected_cluster(both)).run(), "s1")
    first_to_notice(watcher)

    assert watcher.run().names == "new"
    assert watcher.faults() == []


@pytest.mark.parametrize("old_status", share(["alive", "failed", "left"]))
def test_running_and_new_exporter_ignore_the_old_name_in_gossip(old_status):
    running = Watcher(cluster=calm_cluster(3)).run()
    for watcher in (running, Watcher(cluster=running.cluster)):
        rename(watcher, "s3", old_status).poll()
        watcher.discover()

        assert watcher.names == "new s1 s2"


@pytest.mark.ci
def test_listed_server_keeps_its_label_and_is_polled_once():
    watcher = Watcher(cluster=calm_cluster(3), listed=[Agent("s3", Address("http", "127.0.1.3", 4646))]).run()

    assert rename(watcher, "s3").run().names == "s3 s1 s2"
    assert watcher.get("/health/quorum?agent=s3").status_code == 200


@pytest.mark.ci
def test_server_that_dies_after_its_rename_is_missed_under_the_new_name():
    watcher = rename(Watcher(cluster=calm_cluster(3)).run(), "s3", "left").run()
    watcher.cluster.kill("s3.global")

    assert silent(watcher.run(3)) == ["new"]


@pytest.mark.ci
def test_renamed_server_is_no_replacement_for_a_dead_server():
    setups = [replace(setup, bootstrap_expect=3) for setup in server_setups(4)]
    watcher = Watcher(cluster=elected_cluster(*setups)).run()
    watcher.cluster.kill("s4.global")

    assert silent(rename(watcher.run(3), "s3").run(2)) == ["s4"]
