"""A name in Nomad selects an agent only if it cannot mean another machine."""

from dataclasses import replace

import pytest
from msgspec import structs

from nomad_exporter.agents.nomad_names import find_by_nomad_name
from nomad_exporter.agents.snapshot import Snapshot
from nomad_exporter.nomad.models import Members
from tests.support.answers import agent
from tests.support.fleets import client, member, polled_server, raft, self_answer


def server(*others):
    members = Members((member(1, region="global"), member(2, region="global"), *others))
    return polled_server(1, self_answer(1, raft(1, 2), region="global"), members, name="host")


def in_lab(snapshot):
    return structs.replace(snapshot, agent=replace(snapshot.agent, cluster="lab"))


SILENT = Snapshot(agent("silent"))
FEDERATED = server(member(9, name="s1.west", region="west"))


@pytest.mark.parametrize(
    ("name", "fleet", "label"),
    [
        pytest.param("s1", [server()], "host", id="server"),
        pytest.param("s1.global", [FEDERATED], "host", id="server with its region"),
        pytest.param("c1", [client("box", node_name="c1")], "box", id="client"),
        pytest.param("s1", [server(), SILENT], "host", id="gossip has the name of a silent server"),
        pytest.param("", [server(), SILENT], None, id="empty name"),
        pytest.param("s2", [server()], None, id="server that is not monitored"),
        pytest.param("s1", [server(member(1, id="new", region="global"))], None, id="replaced elsewhere"),
        pytest.param("s1", [FEDERATED], None, id="same name in another region"),
        pytest.param("s1", [server(), in_lab(server())], None, id="same name in another cluster"),
        pytest.param("s1", [server(), in_lab(SILENT)], None, id="another cluster has told no name"),
        pytest.param("s1", [server(), client("box", node_name="s1")], None, id="server and client"),
        pytest.param("s2", [server(), client("box", node_name="s2")], None, id="client and unmonitored server"),
    ],
)
def test_name_must_be_unambiguous(name, fleet, label):
    found = find_by_nomad_name({name}, fleet).get(name)

    assert (found.agent.name if found else None) == label
