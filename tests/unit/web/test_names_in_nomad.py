"""``?agent`` with the name that an agent has in Nomad."""

import pytest

from nomad_exporter.nomad.sources import HEALTH, MEMBERS, SELF
from tests.support.answers import agent
from tests.support.node_lists import app_state_with_nodes, node
from tests.support.pages import NOW, app_state_of, fleet, get, handle, recorded, store_of

LEADER = [recorded(source, "2.0.5/healthy/s2-leader") for source in (HEALTH, SELF, MEMBERS)]


def ask(app_state, target):
    response = handle(app_state, get(target), NOW)
    return response.status_code, response.body


@pytest.mark.parametrize(
    "path", ["/", "/metrics", "/health", "/v1/agent/health", "/health/live", "/health/quorum", "/health/problems"]
)
def test_both_names_get_the_same_answer(path):
    app_state = app_state_of(store_of(*LEADER))

    assert ask(app_state, f"{path}?agent=s2") == ask(app_state, f"{path}?agent=a1")
    assert ask(app_state, f"{path}?agent=s2.global&agent=a1") == ask(app_state, f"{path}?agent=a1")


def test_label_wins_over_a_name_in_nomad():
    store = fleet("a1", "s2")
    for reading in LEADER:
        store.record(agent("a1"), reading)

    assert b'"agent": "s2"' in ask(app_state_of(store), "/health/ready?agent=s2")[1]


@pytest.mark.parametrize(("other_node", "status"), [("c1", 200), ("bacon-mac", 404)])
def test_name_of_another_node_does_not_select_the_agent(other_node, status):
    assert ask(app_state_with_nodes(node(other_node)), "/health/live?agent=bacon-mac")[0] == status


@pytest.mark.parametrize(("question", "status"), [("live", 200), ("ready", 404), ("quorum", 404)])
def test_only_liveness_passes_before_the_names_are_known(question, status):
    assert ask(app_state_of(fleet("a1")), f"/health/{question}?agent=s2")[0] == status


@pytest.mark.parametrize(("question", "status"), [("ready", 200), ("quorum", 404)])
def test_client_alone_allows_no_stop_by_a_name_that_a_server_may_have(question, status):
    app_state = app_state_of(store_of(*(recorded(source, "2.0.5/healthy/c1-client") for source in (HEALTH, SELF))))

    assert ask(app_state, f"/health/{question}?agent=c1")[0] == status
