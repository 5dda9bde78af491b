"""A discovered client receives only a token that has passed the test of excess rights."""

import json
from dataclasses import replace

import pytest

from nomad_exporter.cli import entry
from nomad_exporter.discovery import client_token
from nomad_exporter.discovery.log import log_discoveries
from nomad_exporter.discovery.trust import Refusal
from nomad_exporter.nomad.agent import Address, Agent, Credentials, Secret
from nomad_exporter.nomad.client.transport import Transport
from nomad_exporter.nomad.reply import Reply
from nomad_exporter.nomad.sources import SELF
from nomad_sim.api.acl import JOB_READING, MANAGEMENT, MONITORING, Acl
from tests.support.clusters import client_setups, elected_cluster, pass_time, server_setups
from tests.support.discovery import INTERVAL, Watcher, seed

HARMLESS, RENEWED, MANAGER, JOB_READER = map(Secret, ("harmless", "renewed", "manager", "job reader"))
RIGHTS = {HARMLESS: MONITORING, RENEWED: MONITORING, MANAGER: MANAGEMENT, JOB_READER: MONITORING | JOB_READING}
SEED, CLIENT, OTHER_CLIENT = "127.0.1.1", "127.0.1.101", "127.0.1.102"
FORMER_SERVER = "127.0.1.3"
POLICY = "/v1/acl/policy/monitoring?stale"
SERVERS, EVERYBODY = "s1 s2 s3", "s1 s2 s3 c1 c2"


@pytest.fixture
def file(tmp_path):
    return tmp_path / "token"


@pytest.fixture
def watch(file):
    """Return a function from the first content of the token file to a watcher of a cluster with ACLs."""

    def watch(token, host=SEED, *, without_acls=(), listed=(), allow=("127.0.1.0/24",), **rules):
        file.write_text(token.reveal())
        servers = server_setups()
        setups = [replace(each, acl=each.name not in without_acls) for each in (*servers, *client_setups(2, servers))]
        acl = Acl({token.reveal(): rights for token, rights in RIGHTS.items()})
        asked = seed(host, credentials=Credentials(token_file=file), allow=allow, **rules)
        return Watcher(asked, cluster=elected_cluster(*setups), acl=acl, listed=listed)

    return watch


def refusals(watcher):
    return {agent.name: refusal for agent, refusal in watcher.shown.refused_agents}


def with_token(watcher):
    """Return the names of the agents that are polled for more than their health."""
    return " ".join(each.snapshot.agent.name for each in watcher.store.entries() if each.snapshot[SELF].last)


def block_test(watcher):
    watcher.tamper = lambda path, reply: Reply(403, b"Forbidden") if path == POLICY else reply


def unblock_test(watcher):
    watcher.tamper = lambda path, reply: reply


def count_tests(watcher):
    return watcher.requests.count((SEED, POLICY))


@pytest.mark.parametrize("token", [MANAGER, JOB_READER], ids=["management", "list-jobs"])
def test_token_with_an_excess_reaches_no_client_until_it_is_replaced(watch, file, token):
    watcher = watch(token).run()

    assert with_token(watcher) == SERVERS
    assert refusals(watcher) == {"c1": Refusal.TOKEN_EXCESS, "c2": Refusal.TOKEN_EXCESS}
    assert [problem.kind.name for problem in watcher.faults()] == ["AGENTS_REFUSED"]
    assert watcher.tokens[CLIENT] == {None}
    assert {path.partition("?")[0] for host, path in watcher.requests if host == CLIENT} == {"/v1/agent/health"}

    file.write_text(HARMLESS.reveal())

    assert with_token(watcher.run()) == EVERYBODY
    assert watcher.tokens[CLIENT] == {None, HARMLESS}


def test_refusal_names_the_policy_and_the_right(watch):
    [problem] = watch(JOB_READER).run().faults()

    assert problem.remedy.advice.startswith(
        'The exporter\'s token has the right list-jobs for namespace "*" from the policy monitoring.'
    )


def test_token_with_an_excess_reaches_no_client_after_a_rotation(watch, file):
    watcher = watch(HARMLESS).run()
    file.write_text(MANAGER.reveal())

    assert with_token(watcher.run()) == SERVERS
    assert watcher.tokens[CLIENT] == {HARMLESS, None}


@pytest.mark.ci
def test_token_that_cannot_be_tested_reaches_no_client(watch):
    watcher = watch(HARMLESS)
    block_test(watcher)

    assert refusals(watcher.run())["c1"] is Refusal.TOKEN_UNTESTED
    assert "/v1/acl/policy/monitoring" in watcher.faults()[0].remedy.advice
    assert watcher.tokens[CLIENT] == {None}


@pytest.mark.ci
def test_clients_keep_the_last_token_while_a_new_one_cannot_be_tested(watch, file, caplog):
    watcher = watch(HARMLESS).run()
    file.write_text(RENEWED.reveal())
    block_test(watcher)
    for _ in range(2):
        log_discoveries([watcher.shown], [watcher.run().shown])

    assert with_token(watcher) == EVERYBODY
    assert watcher.tokens[CLIENT] == {HARMLESS}
    assert caplog.messages == ["cannot test the token for clients"]

    unblock_test(watcher)

    assert RENEWED in watcher.run().tokens[CLIENT]


@pytest.mark.ci
def test_reload_sends_no_untested_token(watch):
    watcher = watch(HARMLESS).run()
    watcher.reload(seed(credentials=Credentials(MANAGER), allow=["127.0.1.0/24"]))

    assert {agent.credentials for agent in watcher.discovery.agents if agent.is_client} == {Credentials(HARMLESS)}


@pytest.mark.ci
def test_token_that_changes_during_the_test_is_not_mistaken_for_the_tested_one(watch, file):
    def rotate(path, reply):
        if path == "/v1/agent/members" and watcher.requests.count((SEED, path)) == 2:
            file.write_text(HARMLESS.reveal())
        return reply

    watcher = watch(MANAGER)
    watcher.tamper = rotate

    assert with_token(watcher.run()) == SERVERS
    assert file.read_text() == HARMLESS.reveal()


@pytest.mark.ci
@pytest.mark.parametrize("dead", [["s2.global", "s3.global"], ["s1.global"]], ids=["no leader", "no seed"])
def test_new_token_is_tested_in_an_outage(watch, file, dead):
    watcher = watch(HARMLESS).run()
    for name in dead:
        watcher.cluster.kill(name)
    file.write_text(RENEWED.reveal())

    assert RENEWED in watcher.run().tokens[CLIENT]


@pytest.mark.ci
def test_own_token_of_a_listed_server_reaches_no_client(watch):
    listed = Agent("s2", Address("http", "127.0.1.2", 4646), Credentials(RENEWED))
    watcher = watch(HARMLESS, listed=[listed]).run()
    for name in ("s1.global", "s3.global"):
        watcher.cluster.kill(name)

    assert watcher.run().tokens[CLIENT] == {HARMLESS}


@pytest.mark.ci
def test_widened_policy_is_noticed_when_the_test_is_due_again(watch, monkeypatch):
    monkeypatch.setattr(client_token, "NO_EXCESS_SECONDS", 50.0)
    watcher = watch(HARMLESS).run()
    watcher.acl = Acl({HARMLESS.reveal(): RIGHTS[JOB_READER]})

    assert (with_token(watcher.run()), count_tests(watcher)) == (EVERYBODY, 1)
    assert (with_token(watcher.run()), count_tests(watcher)) == (SERVERS, 2)


@pytest.mark.ci
def test_clients_without_acls_are_polled_without_the_token(watch):
    watcher = watch(MANAGER, without_acls=EVERYBODY.split()).run()

    assert with_token(watcher) == EVERYBODY
    assert watcher.tokens[CLIENT] == {None}


@pytest.mark.ci
def test_servers_decide_whether_there_are_acls_if_the_seed_is_a_client(watch, file):
    watcher = watch(MANAGER, CLIENT, without_acls=["c1"]).run()
    assert refusals(watcher) == {"c2": Refusal.TOKEN_EXCESS}

    file.write_text(HARMLESS.reveal())

    assert watcher.run().tokens[OTHER_CLIENT] == {None, HARMLESS}


@pytest.mark.ci
def test_client_that_is_the_seed_stays_monitored(watch):
    watcher = watch(MANAGER, CLIENT).run()

    assert with_token(watcher) == f"{SERVERS} c1"
    assert watcher.tokens[OTHER_CLIENT] == {None}


@pytest.mark.ci
@pytest.mark.parametrize(("networks", "asked"), [(["127.0.1.0/24"], SEED), ([OTHER_CLIENT], CLIENT)])
def test_client_that_is_the_seed_tests_the_token_only_if_no_server_can(watch, networks, asked):
    # After the denial that ends an identity's test, a real client turns to another server, which may be dead.
    watcher = watch(HARMLESS, CLIENT, allow=networks)
    pass_time(watcher.cluster, INTERVAL)
    watcher.discover()

    assert [host for host, path in watcher.requests if path == POLICY] == [asked]
    assert "c2" in watcher.agents


@pytest.mark.ci
def test_servers_test_the_token_if_a_proxy_blocks_the_test_at_the_seed(watch):
    watcher = watch(HARMLESS)
    watcher.tamper = lambda _, reply: Reply(403, b"Forbidden") if watcher.requests[-1] == (SEED, POLICY) else reply

    assert with_token(watcher.run()) == EVERYBODY


@pytest.mark.ci
def test_token_is_not_tested_if_no_client_is_wanted(watch):
    assert count_tests(watch(HARMLESS, servers_only=True).run()) == 0


@pytest.mark.ci
@pytest.mark.parametrize("is_restarted", [False, True])
def test_client_at_the_address_of_a_dead_server_receives_no_token(watch, is_restarted):
    watcher = watch(MANAGER).run()
    watcher.cluster.kill("s3.global")
    watcher.run(4).join("c3", FORMER_SERVER, acl=True)
    if is_restarted:
        watcher = Watcher(*watcher.discovery.seeds, cluster=watcher.cluster, acl=watcher.acl)
    watcher.tokens.clear()
    watcher.run(3)

    assert watcher.tokens[FORMER_SERVER] == {None}
    assert probes_of(watcher, "s3")[1] == "several_agents"
    assert 'nomad_exporter_poll_failing{agent="s3"' not in watcher.get("/metrics").body.decode()
    assert 'nomad_agent_up{agent="s3",nomad_cluster="default"} 0.0' in watcher.get("/metrics").body.decode()
    assert probes_of(watcher, "c3") == ["ok", "ok"]
    assert "s3" not in targets_of(watcher)
    assert watcher.get("/health/quorum?agent=s3").status_code == 503


@pytest.mark.ci
@pytest.mark.parametrize("is_cut_off", [False, True])
def test_dead_server_receives_the_token_again_when_it_answers(watch, is_cut_off):
    watcher = watch(HARMLESS).run()
    watcher.cluster.kill("s3.global")
    assert probes_of(watcher.run(4), "s3") == ["unresponsive", "unresponsive"]
    assert refusals(watcher) == {}
    watcher.tokens.clear()

    if is_cut_off:
        watcher.cluster.partition("s3.global", watcher.cluster.world.agents)
    watcher.cluster.start("s3.global")

    assert probes_of(watcher.run(2), "s3") == ["ok", "no_leader" if is_cut_off else "ok"]
    assert HARMLESS in watcher.tokens[FORMER_SERVER]


@pytest.mark.ci
def test_only_running_server_gets_its_address_back_from_a_client_that_took_it_at_once(watch):
    """If the client were monitored, its own polls would show that a server is back."""
    watcher = watch(HARMLESS, servers_only=True).run()
    watcher.cluster.kill("s3.global")
    watcher.join("c3", FORMER_SERVER, acl=True)
    watcher.poll()
    watcher.run(4)
    for name in ("c3", "s1.global", "s2.global"):
        watcher.cluster.kill(name)

    watcher.cluster.start("s3.global")

    assert probes_of(watcher.run(3), "s3") == ["ok", "no_leader"]


@pytest.mark.ci
def test_old_answers_of_a_dead_server_bring_no_token_back_to_its_address(watch):
    watcher = watch(MANAGER, servers_only=True).run()
    [server] = [agent for agent in watcher.shown.agents if agent.name == "s3"]
    watcher.cluster.kill("s3.global")
    watcher.join("c3", FORMER_SERVER, acl=True)
    watcher.poller().poll(server, SELF)  # From now on, the client's answers to health are not recorded.
    pass_time(watcher.cluster, 4 * INTERVAL)
    watcher.poll()
    watcher.discover()
    assert targets_of(watcher) == ["s1", "s2"]
    watcher.tokens.clear()

    watcher.discover()
    watcher.poll()

    assert watcher.tokens[FORMER_SERVER] == {None}


@pytest.mark.ci
def test_token_follows_a_dead_server_although_no_other_server_answers(watch):
    watcher = watch(HARMLESS).run()
    watcher.cluster.kill("s3.global")
    watcher.run(4)
    watcher.cluster.kill("s1.global")
    watcher.cluster.kill("s2.global")
    assert watcher.run().discovery.failure
    watcher.tokens.clear()

    watcher.cluster.start("s3.global")

    assert probes_of(watcher.run(2), "s3") == ["ok", "no_leader"]
    assert HARMLESS in watcher.tokens[FORMER_SERVER]


def targets_of(watcher):
    return [target["labels"]["__meta_nomad_agent"] for target in json.loads(watcher.get("/sd").body)]


def probes_of(watcher, name):
    return [json.loads(watcher.get(f"/health/{each}?agent={name}").body)["reason"] for each in ("live", "ready")]


def test_client_without_the_token_fails_its_probes_only_if_it_is_dead(watch):
    watcher = watch(MANAGER).run()
    assert watcher.get("/health/ready?cluster=default").status_code == 200

    watcher.cluster.kill("c1")
    watcher.run(2)

    assert probes_of(watcher, "c1") == ["unresponsive", "unresponsive"]
    assert probes_of(watcher, "c2") == ["ok", "ok"]

    watcher.cluster.start("c1")

    assert probes_of(watcher.run(), "c1") == ["ok", "ok"]
    assert not watcher.store.get("c1").snapshot.history.may_have_restarted


@pytest.mark.ci
def test_cut_off_client_without_the_token_stays_live_but_is_not_ready(watch):
    watcher = watch(MANAGER).run()
    watcher.cluster.disconnect("c1")

    assert probes_of(watcher.run(2), "c1") == ["ok", "servers_unreachable"]
    assert probes_of(watcher.run(32), "c1") == ["ok", "servers_unreachable"]


@pytest.mark.ci
@pytest.mark.parametrize("dead", [["s2", "s3"], ["s1", "s2", "s3"]], ids=["no leader", "no server"])
def test_outdated_list_of_nodes_makes_no_client_without_the_token_ready(watch, dead):
    watcher = watch(MANAGER).run()
    for name in dead:
        watcher.cluster.kill(f"{name}.global")

    assert probes_of(watcher.run(), "c1") == ["ok", "not_discovered"]
    assert [problem for problem in watcher.faults() if problem.name == "c1"] == []

    for name in dead:
        watcher.cluster.start(f"{name}.global")

    assert probes_of(watcher.run(2), "c1") == ["ok", "ok"]


@pytest.mark.ci
def test_reinstalled_client_without_the_token_replaces_its_dead_node(watch):
    watcher = watch(MANAGER).run()
    watcher.join("c1", CLIENT)
    watcher.run(3)

    assert watcher.store.get("c1").snapshot.agent.id == "new-c1"
    assert probes_of(watcher, "c1") == ["ok", "ok"]


@pytest.mark.ci
@pytest.mark.parametrize(
    ("arguments", "code", "states"),
    [
        (["ready"], 2, ["CRITICAL c1", "OK s1", "OK s2", "OK s3", "OK c2"]),
        (["live", "--agent=c1"], 2, ["CRITICAL c1"]),
        (["live", "--agent=c2"], 0, ["OK c2"]),
        (["ready", "--agent=s1"], 0, ["OK s1"]),
        (["quorum", "--agent=s1"], 0, ["OK s1"]),
    ],
)
def test_check_asks_clients_without_the_token(watch, monkeypatch, capsys, arguments, code, states):
    watcher = watch(MANAGER).run()
    watcher.cluster.kill("c1")
    monkeypatch.setattr(
        Transport, "get", lambda own, *rest, **options: watcher.transport(own.agent).get(*rest, **options)
    )
    monkeypatch.setattr(Transport, "token", property(lambda own: watcher.transport(own.agent).token))
    monkeypatch.setenv("NOMAD_TOKEN", MANAGER.reveal())
    flags = [f"--nomad.address=http://{SEED}:4646", "--nomad.discover", "--nomad.discover-allow=127.0.1.0/24"]

    assert entry.command().main(["check", *arguments, *flags, "--timeout=20s"], standalone_mode=False) == code
    reports = [line for line in capsys.readouterr().out.splitlines() if not line.startswith(" ")]
    assert [" ".join(line.split()[:2]) for line in reports] == states
    assert watcher.tokens[CLIENT] == {None}


@pytest.mark.ci
@pytest.mark.parametrize(
    ("has_own_token", "servers_only", "is_lacking"), [(False, False, True), (True, False, False), (False, True, False)]
)
def test_token_of_a_listed_server_waits_only_for_clients_that_need_it(
    watch, file, has_own_token, servers_only, is_lacking
):
    credentials = Credentials(RENEWED) if has_own_token else Credentials(token_file=file)
    server = Agent("s2", Address("http", "127.0.1.2", 4646), credentials=credentials)
    watcher = watch(HARMLESS, servers_only=servers_only)

    assert watcher.discovery.do_clients_lack(server, "global", RENEWED) is is_lacking
    assert watcher.run().discovery.do_clients_lack(server, "global", RENEWED) is is_lacking
