"""The core: three endpoints of an agent are polled, and become gauges and the health bridge."""

import json
import re

import pytest
import responses

from nomad_exporter.agents.bridge import repeat_health
from nomad_exporter.agents.metrics.render import render_agent
from nomad_exporter.agents.poller import poll
from nomad_exporter.agents.store import Store
from nomad_exporter.nomad.agent import Address, Agent, Credentials, Secret
from nomad_exporter.nomad.client.credentials import SharedCredentials
from nomad_exporter.nomad.client.network import Network
from nomad_exporter.nomad.client.transport import Transport
from nomad_exporter.nomad.sources import HEALTH, MEMBERS, SELF
from nomad_exporter.output.metrics.formats import Format
from tests.support.pages import MAX_AGE, NOW, TIMEOUT, get, page_of

AGENT = Agent("s1", Address("http", "127.0.0.1", 4646), Credentials(token=Secret("the-token")))
API = "http://127.0.0.1:4646/v1/agent"

MEMBER = {"Name": "s1.global", "Addr": "10.0.0.1", "Port": 4648, "Status": "alive", "Tags": {"role": "nomad"}}
STATS = {
    "raft": {"commit_index": "144", "last_contact": "25ms"},
    "serf": {"members": "3"},
    "client": {"known_servers": "10.0.0.1:4647,10.0.0.2:4647"},
    "runtime": {"goroutines": "80"},
}
HEALTHY = {"client": {"ok": True, "message": "ok"}, "server": {"ok": True, "message": "ok"}}


@pytest.fixture
def nomad():
    """Mock the sending of requests, with the answers of a healthy agent that is both server and client."""
    with responses.RequestsMock() as mock:
        mock.get(f"{API}/self", json={"config": {}, "member": MEMBER, "stats": STATS})
        mock.get(f"{API}/members", json={"Members": [MEMBER]})
        mock.get(f"{API}/health", json=HEALTHY)
        yield mock


@pytest.fixture
def store():
    return Store([AGENT], render_agent)


def poll_all(store):
    transport = Transport(AGENT, SharedCredentials(), Network())
    for source in (HEALTH, SELF, MEMBERS):
        reading = poll(source, transport, lambda: NOW, TIMEOUT)
        store.record(AGENT, reading)


def scrape(store):
    """Return the lines of /metrics, without the two labels that every series of the agent has."""
    page = page_of(store.entries(), NOW, MAX_AGE, Format.TEXT).decode()
    page = re.sub(r'(agent="s1"|nomad_cluster="default"),?', "", page)
    return page.replace(",}", "}").replace("{}", "").splitlines()


def ask_bridge(store):
    """Return the status and the body of /health."""
    [entry] = store.entries()
    response = repeat_health(entry.snapshot, get("/health"), NOW, MAX_AGE)
    return response.status_code, json.loads(response.body)


def test_three_endpoints_become_gauges(nomad, store):
    poll_all(store)

    lines = scrape(store)
    assert "nomad_agent_raft_commit_index 144.0" in lines
    assert "nomad_agent_raft_last_contact_seconds 0.025" in lines
    assert "nomad_agent_serf_members 3.0" in lines
    assert "nomad_agent_client_known_servers 2.0" in lines
    assert "nomad_agent_runtime_goroutines 80.0" in lines
    assert 'nomad_agent_member_status{member="s1.global",status="alive"} 1.0' in lines
    assert 'nomad_agent_healthy{role="server"} 1.0' in lines


def test_bridge_repeats_the_health_without_asking_the_agent(nomad, store):
    poll_all(store)
    nomad.calls.reset()

    assert ask_bridge(store) == (200, HEALTHY)
    assert len(nomad.calls) == 0


def test_unhealthy_agent_is_up_and_the_bridge_repeats_its_500(nomad, store):
    unhealthy = HEALTHY | {"server": {"ok": False, "message": "no leader"}}
    nomad.replace("GET", f"{API}/health", status=500, json=unhealthy)
    poll_all(store)

    assert ask_bridge(store) == (500, unhealthy)
    assert 'nomad_agent_healthy{role="server"} 0.0' in scrape(store)
    assert "nomad_agent_up 1.0" in scrape(store)


def test_refused_token_is_reported_and_the_bridge_still_works(nomad, store):
    has_token = responses.matchers.header_matcher({"X-Nomad-Token": "the-token"})
    nomad.replace("GET", f"{API}/self", status=403, body="Permission denied", match=[has_token])
    poll_all(store)

    lines = scrape(store)
    assert 'nomad_exporter_poll_failing{reason="unauthorized",source="self"} 1.0' in lines
    assert not any(line.startswith("nomad_agent_raft_commit_index") for line in lines)
    assert ask_bridge(store) == (200, HEALTHY)


def test_timeout_makes_the_health_unknown_but_keeps_the_last_raft_index(nomad, store):
    poll_all(store)
    for endpoint in ("self", "members", "health"):
        nomad.replace("GET", f"{API}/{endpoint}", body=TimeoutError())
    poll_all(store)

    status, body = ask_bridge(store)
    assert status == 503
    assert body["server"]["message"].startswith("exporter: timeout")
    assert "nomad_agent_up 0.0" in scrape(store)
    assert "nomad_agent_raft_commit_index 144.0" in scrape(store)
