"""No credential reaches an address that a stranger could name."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

import pytest

from nomad_exporter.discovery.cluster import with_seeds
from nomad_exporter.discovery.trust import Refusal, admit
from nomad_exporter.nomad.agent import Address, Agent, Credentials, Secret, Tls, advertised_address
from nomad_exporter.nomad.models import Role
from nomad_exporter.nomad.sources import Reply
from tests.support.clusters import server_setups
from tests.support.discovery import Watcher, seed
from tests.support.scraping import lines_of

TOKEN = Credentials(Secret("secret"))
PASSWORD = Credentials(basic_auth=Secret("a:b"))
OURS, THEIRS = "127.0.1.0/24", "127.0.66.6"


def outcome(url, role=Role.CLIENT, **settings):
    """Return what a seed at 10.0.0.1 makes of an advertised address."""
    asked = seed("10.0.0.1", **settings)
    return admit(asked, asked.agent.address, "east", role, advertised_address(*url.split("://")), TOKEN.token)


@pytest.mark.parametrize("credentials", [TOKEN, Credentials(token_file=Path("t"))])
@pytest.mark.parametrize("scheme", ["http", "https"])
def test_token_without_verified_tls_stays_in_the_allowed_network(credentials, scheme):
    settings = {"role": Role.SERVER, "credentials": credentials, "scheme": scheme, "tls": Tls(skip_verify=True)}

    assert outcome(f"{scheme}://10.0.0.9:4646", **settings) is Refusal.NOT_ALLOWED
    assert outcome(f"{scheme}://10.0.0.9:4646", allow=["10.0.0.0/24"], **settings).credentials == credentials
    for host in ("10.0.1.9", "10.0.0.9.example.org", "[::ffff:10.0.1.9]", "[2001:db8::1]"):
        assert outcome(f"{scheme}://{host}:4646", allow=["10.0.0.0/24"], **settings) is Refusal.NOT_ALLOWED


@pytest.mark.parametrize("role", Role)
def test_password_goes_only_to_the_address_of_the_seed(role):
    assert outcome("http://10.0.0.9:4646", role, credentials=PASSWORD).credentials == Credentials()
    assert outcome("http://10.0.0.1:4646", role, credentials=PASSWORD).credentials == PASSWORD


@pytest.mark.ci
def test_second_seed_behind_a_proxy_is_polled_with_the_password():
    def transport(agent):
        result = Watcher.transport(watcher, agent)
        if agent.address.host == "127.0.1.2" and agent.credentials != PASSWORD:
            result.get = lambda *_, **__: Reply(401, b"")
        return result

    watcher = Watcher(seed(credentials=PASSWORD), seed("127.0.1.2", credentials=PASSWORD))
    watcher.transport = transport

    assert [agent.name for agent in watcher.run().discovery.agents if agent.credentials == PASSWORD] == ["s1", "s2"]


def test_only_servers_inherit_the_jobs_token():
    both = replace(TOKEN, jobs_token_file=Path("t"))

    assert outcome("https://10.0.0.9:4646", Role.SERVER, scheme="https", credentials=both).credentials == both
    assert outcome("https://10.0.0.9:4646", Role.CLIENT, scheme="https", credentials=both).credentials == TOKEN


def test_jobs_token_without_tls_stays_in_the_allowed_network():
    credentials = Credentials(jobs_token_file=Path("t"))

    assert outcome("http://10.0.0.9:4646", Role.SERVER, credentials=credentials) is Refusal.NOT_ALLOWED


@pytest.mark.parametrize("name", [None, "localhost", "LocalHost", "127.0.0.1", "cli.east.nomad", "client.east.nomad"])
@pytest.mark.parametrize("role", Role)
def test_certificate_must_have_the_name_of_the_role(name, role):
    agent = outcome("https://stranger.example.org:4646", role, scheme="https", tls=Tls(server_name=name))

    assert agent.tls == Tls(server_name=f"{role}.east.nomad")


def test_own_name_in_certificates_replaces_those_of_the_roles():
    tls = Tls(server_name="nomad.example.org")

    assert outcome("https://10.0.0.9:4646", scheme="https", tls=tls).tls == tls


def test_node_cannot_switch_tls_off():
    assert outcome("http://10.0.0.9:4646", scheme="https", allow=["10.0.0.0/8"]) is Refusal.NO_TLS


def test_tls_of_a_load_balancer_does_not_count_for_the_agents_behind_it():
    balancer, plain = seed("nomad.example.org", scheme="https", credentials=TOKEN), Address("http", "10.0.0.1", 4646)

    assert admit(balancer, plain, "east", Role.SERVER, plain, None) is Refusal.NOT_ALLOWED


@pytest.mark.parametrize(
    "host",
    ["127.0.0.1", "[::1]", "[::ffff:127.0.0.1]", "LOCALHOST.", "a.localhost", "169.254.1.1", "[fe80::1]", "224.0.0.1"],
)
def test_no_agent_points_the_exporter_at_its_own_machine_or_link(host):
    assert outcome(f"http://{host}:4646") is Refusal.LOCAL_ADDRESS


@pytest.mark.parametrize(
    "address",
    [
        *(":4646", "0.0.0.0:4646", "[::]:4646", "10.0.0.9", "10.0.0.9:0", "10.0.0.9:65536", "[fe80::1%eth0]:4646"),
        *("2130706433:4646", "0x7f.1:4646", "010.0.0.9:4646", "10.0.0.9@a.org:4646", "a.org/x?:4646", "a\r\nb:4646"),
    ],
)
def test_text_that_is_no_plain_address_is_refused(address):
    assert outcome(f"http://{address}", allow=["0.0.0.0/0", "::/0"]) is Refusal.NO_ADDRESS


@pytest.mark.parametrize("host", ["192.0.2.1", "[2001:db8::1]", "node-1.example.org"])
def test_any_other_address_is_polled_without_credentials(host):
    assert isinstance(outcome(f"http://{host}:4646"), Agent)


WAYS_IN = {
    "registers a node": lambda watcher: watcher.join("stranger", THEIRS),
    "registers a node with another port": lambda watcher: watcher.join("stranger", THEIRS, http=80),
    "registers a node under the name of a server": lambda watcher: watcher.join("s2", THEIRS),
    "changes the address of a node": lambda watcher: watcher.join("c1", THEIRS, id="id-global-c1"),
    "joins gossip": lambda watcher: watcher.cluster.add(replace(server_setups()[0], name="a", id="a", host=THEIRS)),
}


@pytest.mark.parametrize("way", WAYS_IN)
def test_stranger_is_counted_and_shown_but_never_contacted(way):
    watcher = Watcher(seed(credentials=TOKEN, allow=[OURS])).run()
    WAYS_IN[way](watcher)
    watcher.run()
    watcher.cluster.kill("s1.global")  # Discovery now asks the servers that it has found.
    watcher.run()

    assert THEIRS not in dict(watcher.requests)
    assert watcher.agents["s2"] == "127.0.1.2:4646"
    assert [line.value for line in lines_of(watcher.get("/metrics").body) if 'reason="not_allowed"' in line] == [1]
    assert THEIRS.encode() in watcher.get("/").body
    assert THEIRS.encode() not in watcher.get("/sd").body


def test_reload_applies_a_narrower_network_before_any_request():
    narrower = seed(credentials=TOKEN, allow=["127.0.1.0/30"])

    assert [agent.name for agent in with_seeds(Watcher().run().discovery, (narrower,)).agents] == ["s1", "s2", "s3"]


def lose_leader(watcher):
    for name in ("s2.global", "s3.global"):
        watcher.cluster.kill(name)


def lose_servers(watcher):
    watcher.tamper = lambda *_: Reply(500, b"")


def lose_nodes(watcher):
    watcher.tamper = lambda path, reply: Reply(500, b"") if "filter" in path else reply


OUTAGES = [lambda watcher: None, lose_leader, lose_servers, lose_nodes]


@pytest.mark.ci
@pytest.mark.parametrize("outage", OUTAGES)
@pytest.mark.parametrize(
    "rules", [{"servers_only": True}, {"filter": 'Name != "c1"'}, {"allow": ["127.0.1.0/30"]}], ids=str
)
def test_client_that_a_reload_excludes_is_not_contacted_whatever_fails(rules, outage):
    watcher = Watcher().run()
    outage(watcher)
    watcher.run().reload(seed(**rules)).discover()
    watcher.requests.clear()

    assert watcher.run(2).names.startswith("s1 s2 s3")
    assert "127.0.1.101" not in dict(watcher.requests)


@pytest.mark.ci
@pytest.mark.parametrize("outage", OUTAGES)
def test_new_token_replaces_the_old_token_of_the_servers_whatever_fails(outage):
    watcher = Watcher(seed(credentials=Credentials(Secret("old")), allow=[OURS])).run()
    outage(watcher)
    watcher.run().reload(seed(credentials=TOKEN, allow=[OURS])).run()

    assert [agent.credentials for agent in watcher.discovery.agents if not agent.is_client] == [TOKEN] * 3


def test_client_that_a_new_filter_selects_is_polled_without_a_gap():
    watcher = Watcher().run().reload(seed(filter='Name != "c1"'))
    assert "c2" in [agent.name for agent in watcher.discovery.agents]

    watcher.discover()
    assert watcher.names == "s1 s2 s3 c2"


@pytest.mark.ci
@pytest.mark.parametrize("rules", [{}, {"servers_only": True}], ids=str)
def test_clients_count_as_not_discovered_until_a_new_filter_is_applied(rules):
    watcher = Watcher(seed(**rules)).run()
    lose_nodes(watcher)
    assert (
        b"not_discovered" in watcher.reload(seed(filter='Name != "c1"')).run().get("/health/ready?cluster=default").body
    )

    watcher.tamper = lambda path, reply: reply
    assert watcher.run().names == "s1 s2 s3 c2"


def test_token_for_another_address_is_not_sent_to_the_agents_found_before():
    other = seed("127.0.2.1", credentials=TOKEN, allow=["127.0.0.0/8"])

    assert [*with_seeds(Watcher().run().discovery, (other,)).agents] == []


@pytest.mark.ci
def test_name_of_a_stranger_stays_text_on_the_page():
    watcher = Watcher(seed(allow=[OURS]))
    watcher.join("<script>", THEIRS)

    assert b"&lt;script&gt; at" in watcher.run().get("/", accept="text/html").body
